// Like store.c, with a goroutine for each request.
package main

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
)

var (
	lock   sync.Mutex
	values [64]int
	writes int
)

func compact() {
	for os.Args[2] == "computation" {
		writes++
	}
}

//go:noinline
func store(key, value int) {
	values[key] = value
	writes++
	if writes == 3 {
		compact() /* store */
	}
}

func serve(client net.Conn) {
	defer client.Close()
	text, length := make([]byte, 1024), 0
	for !bytes.Contains(text, []byte("\r\n\r\n")) {
		more, err := client.Read(text[length:])
		if err != nil {
			return
		}
		length += more
	}
	if os.Args[1] != "1" {
		if peer, err := net.Dial("tcp", "10.0.0.1:8000"); err == nil {
			peer.Write(text[:length])
			reply, _ := io.ReadAll(peer)
			client.Write(reply)
			peer.Close()
		}
		return
	}
	lock.Lock()
	defer lock.Unlock()
	method, key, value, status := "", 0, 0, 200
	if count, _ := fmt.Sscanf(string(text), "%s /k%d/%d", &method, &key, &value); count == 3 {
		store(key, value)
	} else if values[key] == 0 {
		status = 404
	}
	fmt.Fprintf(client, "HTTP/1.1 %d X\r\nConnection: close\r\n\r\n%d", status, values[key])
}

func main() {
	listener, err := net.Listen("tcp4", ":8000")
	for err == nil {
		var client net.Conn
		if client, err = listener.Accept(); err == nil { /* accept */
			go serve(client)
		}
	}
	panic(err)
}
