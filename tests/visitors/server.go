// The application: "/" names its pod and node over HTTP/1.1 and HTTP/2, "/socket" echoes the messages of a
// WebSocket, and "/stream" sends two lines a second. At
// SIGTERM it stops accepting, finishes its requests and exits, which ends its WebSockets and streams.

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/gorilla/websocket"
)

// The header in which each response has its path.
const pathHeader = "X-Path"

// A path says who answers a request, and by which way the request came.
type path struct {
	Pod     string `json:"pod"`
	Address string `json:"address"`
	Peer    string `json:"peer"`
	// The proxy's own peer.
	Forwarded string `json:"forwarded,omitempty"`
	Host      string `json:"host"`
}

func describe(peer, forwarded, host string) []byte {
	text, _ := json.Marshal(path{os.Getenv("HOSTNAME"), cmp.Or(os.Getenv("POD_IP"), "0.0.0.0"), peer, forwarded, host})
	return text
}

func serveWithPath(response http.ResponseWriter, request *http.Request) {
	response.Header().Set(pathHeader, string(describe(request.RemoteAddr, request.Header.Get("X-Forwarded-For"), request.Host)))
	http.DefaultServeMux.ServeHTTP(response, request)
}

// broadcastARP makes the kernel ask for an unused address of the pod's /24. Those requests update the entries that
// other pods have for a former pod at this address.
func broadcastARP() error {
	pod, err := netip.ParseAddr(os.Getenv("POD_IP"))
	if err != nil {
		return err
	}
	unused := pod.As4()
	unused[3] = 254
	socket, err := net.DialUDP("udp4", nil, &net.UDPAddr{IP: unused[:], Port: 9})
	if err != nil {
		return err
	}
	defer socket.Close()
	_, err = socket.Write([]byte{0})
	return err
}

func serve() error {
	if *arp {
		if err := broadcastARP(); err != nil {
			return err
		}
	}
	http.HandleFunc("GET /{$}", func(response http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(response, "pod=%s node=%s\n", os.Getenv("HOSTNAME"), os.Getenv("NODE_NAME"))
	})
	http.HandleFunc("GET /socket", serveSocket)
	http.HandleFunc("GET /stream", serveStream)
	// Without TCP keep-alive, an idle connection has no segments at all.
	listener, err := (&net.ListenConfig{KeepAlive: -1}).Listen(context.Background(), "tcp", *address)
	if err != nil {
		return err
	}
	var protocols http.Protocols
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true)
	server := http.Server{Protocols: &protocols, Handler: http.HandlerFunc(serveWithPath)}
	running, stop := context.WithCancel(context.Background())
	server.BaseContext = func(net.Listener) context.Context { return running }
	server.RegisterOnShutdown(stop)
	terminated, failed := make(chan os.Signal, 1), make(chan error, 1)
	signal.Notify(terminated, syscall.SIGTERM)
	go func() { failed <- server.Serve(listener) }()
	go func() { failed <- serveUDP() }()
	select {
	case err := <-failed:
		return err
	case <-terminated:
		return server.Shutdown(context.Background())
	}
}

func serveStream(response http.ResponseWriter, request *http.Request) {
	for ticks := time.Tick(time.Second / 2); ; {
		fmt.Fprintln(response, "news")
		http.NewResponseController(response).Flush()
		select {
		case <-ticks:
		case <-request.Context().Done():
			return
		}
	}
}

func serveSocket(response http.ResponseWriter, request *http.Request) {
	connection, err := new(websocket.Upgrader).Upgrade(response, request, response.Header())
	if err != nil {
		return
	}
	defer connection.Close()
	for message := range receive(connection) {
		if connection.WriteMessage(websocket.TextMessage, []byte(message)) != nil {
			return
		}
	}
}
