package main

import (
	"encoding/json"
	"io"
	"net/http"

	"github.com/hashicorp/raft"
)

type command struct{ Method, Key, Value string }

// store is the state machine. The library calls it from one goroutine.
type store struct {
	Values map[string]string
	// The last entry that was applied.
	Index, Term uint64
}

// Apply returns a string, or nil for a key without a value.
func (s *store) Apply(entry *raft.Log) interface{} {
	var c command
	if err := json.Unmarshal(entry.Data, &c); err != nil {
		panic(err)
	}
	s.Index, s.Term = entry.Index, entry.Term
	stateApplied(entry)
	if c.Method == http.MethodPut {
		s.Values[c.Key] = c.Value
	}
	if value, isFound := s.Values[c.Key]; isFound {
		return value
	}
	return nil
}

func (s *store) Snapshot() (raft.FSMSnapshot, error) {
	data, err := json.Marshal(s)
	return encoded(data), err
}

func (s *store) Restore(from io.ReadCloser) error {
	restored := store{Values: map[string]string{}}
	if err := json.NewDecoder(from).Decode(&restored); err != nil {
		return err
	}
	*s = restored
	stateSnapshot(s.Index, s.Term)
	return nil
}

type encoded []byte

// Persist leaves it to the library to close or cancel the sink.
func (data encoded) Persist(sink raft.SnapshotSink) error {
	_, err := sink.Write(data)
	return err
}

func (encoded) Release() {}
