// The facts that the library's own log lines lack. See docs/raft-facts.md.

package main

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"os"

	"github.com/hashicorp/raft"
)

func describe(entry *raft.Log) string {
	sum := crc32.ChecksumIEEE(entry.Data)
	return fmt.Sprintf("index=%d term=%d digest=%d-%x", entry.Index, entry.Term, entry.Type, sum)
}

// statingLog states each entry once it is durable.
type statingLog struct{ raft.LogStore }

func (l statingLog) StoreLogs(entries []*raft.Log) error {
	if err := l.LogStore.StoreLogs(entries); err != nil {
		return err
	}
	var lines bytes.Buffer
	for _, entry := range entries {
		fmt.Fprintf(&lines, "raft-fact: appended %s :end\n", describe(entry))
	}
	// A line that is lost only leaves less to check.
	os.Stdout.Write(lines.Bytes())
	return nil
}

func stateApplied(entry *raft.Log) {
	fmt.Printf("raft-fact: applied %s :end\n", describe(entry))
}

// stateSnapshot takes the last entry that the state machine had applied when it made the snapshot.
func stateSnapshot(index, term uint64) {
	fmt.Printf("raft-fact: snapshot index=%d term=%d :end\n", index, term)
}
