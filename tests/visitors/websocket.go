// Clients with a WebSocket. A request is a message that the server must echo.

package main

import (
	"errors"
	"net"
	"net/http"
	"os"
	"strconv"
	"syscall"
	"time"

	"github.com/gorilla/websocket"
)

// A socket connects on its first use, and again after an error. Like a browser's, it stays open when an
// answer is late.
type socket struct {
	connection *websocket.Conn
	// Closed when the connection has ended.
	messages chan string
	sent     int
	path     []byte
}

func visitOverWebSocket(client int) {
	var kept socket
	for ticks := time.Tick(*every); ; <-ticks {
		if record(client, kept.request) == nil {
			time.Sleep(*rest)
		}
	}
}

func (s *socket) request(line *request) error {
	deadline := time.After(*timeout)
	if s.connection == nil {
		if err := s.connect(); err != nil {
			return err
		}
	}
	line.Connection, line.Path = s.connection.LocalAddr().String(), s.path
	err := s.echo(deadline)
	if err != nil && !isTimeout(err) {
		s.connection.Close()
		s.connection = nil
	}
	return err
}

func (s *socket) connect() error {
	// TCP keep-alive would make an idle client the first to send.
	tcp := net.Dialer{KeepAlive: -1}
	if *port != 0 {
		tcp.LocalAddr, tcp.Control = &net.TCPAddr{Port: *port}, reusePort
	}
	dialer := websocket.Dialer{NetDialContext: tcp.DialContext, HandshakeTimeout: *timeout}
	connection, response, err := dialer.Dial("ws://"+*address+"/socket", http.Header{"Host": {*host}})
	if err == nil {
		s.connection, s.messages = connection, receive(connection)
		s.path = []byte(response.Header.Get(pathHeader))
	}
	return err
}

// Like an NFS client, the socket closes with a reset, which frees its port at once.
func reusePort(_, _ string, raw syscall.RawConn) error {
	return raw.Control(func(socket uintptr) {
		syscall.SetsockoptInt(int(socket), syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1)
		syscall.SetsockoptLinger(int(socket), syscall.SOL_SOCKET, syscall.SO_LINGER, &syscall.Linger{Onoff: 1})
	})
}

func (s *socket) echo(deadline <-chan time.Time) error {
	s.sent++
	text := strconv.Itoa(s.sent)
	if err := s.connection.WriteMessage(websocket.TextMessage, []byte(text)); err != nil {
		return err
	}
	for {
		select {
		case message, open := <-s.messages:
			if !open {
				return errors.New("the WebSocket has ended")
			}
			if message == text {
				return nil
			}
		case <-deadline:
			return os.ErrDeadlineExceeded
		}
	}
}

// receive delivers the messages of a connection, and closes the channel at its end.
func receive(connection *websocket.Conn) chan string {
	messages := make(chan string)
	go func() {
		defer close(messages)
		for {
			_, message, err := connection.ReadMessage()
			if err != nil {
				return
			}
			messages <- string(message)
		}
	}()
	return messages
}
