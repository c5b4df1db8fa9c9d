// Visitors runs clients of one kind until it is killed, and prints a line of JSON for each of their
// requests. With the kind "server" it is their application.
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"log"
	"net"
	"os"
	"sync"
	"time"
)

var (
	kind    = flag.String("kind", "server", "server, new, sticky, http2, listener, websocket or udp")
	address = flag.String("address", "127.0.0.1:8080", "where to listen or connect")
	host    = flag.String("host", "", "the host that requests name")
	count   = flag.Int("count", 1, "the number of clients")
	every   = flag.Duration("every", time.Second, "the time between two requests of a client")
	burst   = flag.Int("burst", 1, "the number of HTTP requests that a client sends at once")
	rest    = flag.Duration("rest", 0, "how long a WebSocket stays idle after each answer")
	port    = flag.Int("port", 0, "the local port of every connection of a single WebSocket client")
	arp     = flag.Bool("arp", false, "broadcast ARP requests when the server starts at POD_IP")
	timeout = flag.Duration("timeout", time.Second, "the time that a request may take")
)

func main() {
	flag.Parse()
	if *kind == "server" {
		if err := serve(); err != nil {
			log.Fatal(err)
		}
		return
	}
	visit, known := map[string]func(client int){
		"new":       visitOnNewConnections,
		"sticky":    visitWithCookie,
		"listener":  listen,
		"udp":       visitOverUDP,
		"http2":     visitOverHTTP2,
		"websocket": visitOverWebSocket,
	}[*kind]
	if !known {
		log.Fatalf("unknown kind %q", *kind)
	}
	var clients sync.WaitGroup
	for client := range *count {
		clients.Go(func() {
			time.Sleep(*every * time.Duration(client) / time.Duration(*count))
			visit(client)
		})
	}
	clients.Wait()
}

// A request is one line of the output. Its times are seconds since 1970.
type request struct {
	Client int `json:"client"`
	// The local address; absent if the client got no connection.
	Connection string  `json:"connection,omitempty"`
	Began      float64 `json:"began"`
	Ended      float64 `json:"ended"`
	Outcome    string  `json:"outcome"`
	Error      string  `json:"error,omitempty"`
	// The path, as the server reports it.
	Path json.RawMessage `json:"path,omitempty"`
}

// record runs one request, which fills in its connection and its path, and prints the result.
func record(client int, send func(*request) error) error {
	line := request{Client: client, Began: now(), Outcome: "answered"}
	err := send(&line)
	line.Ended = now()
	if err != nil {
		line.Outcome, line.Error = "error", err.Error()
	}
	if isTimeout(err) {
		line.Outcome = "timeout"
	}
	if err := json.NewEncoder(os.Stdout).Encode(line); err != nil {
		log.Fatal(err)
	}
	return err
}

func isTimeout(err error) bool {
	var cause net.Error
	return errors.As(err, &cause) && cause.Timeout()
}

func now() float64 {
	return float64(time.Now().UnixMicro()) / 1e6
}
