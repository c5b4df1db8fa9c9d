// Clients that send HTTP requests at a fixed rate, whether earlier ones are answered or not.

package main

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"time"
)

func visitOnNewConnections(client int) {
	visit(client, &http.Transport{DisableKeepAlives: true})
}

// The library sends no pings to check its connection, and opens another after a reset.
func visitOverHTTP2(client int) {
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	visit(client, &http.Transport{Protocols: &protocols})
}

func visit(client int, transport *http.Transport) {
	transport.DialContext = (&net.Dialer{Timeout: *timeout}).DialContext
	for ticks := time.Tick(*every); ; <-ticks {
		go record(client, func() (string, error) { return get(transport) })
	}
}

func get(transport *http.Transport) (string, error) {
	var connection string
	traced := httptrace.WithClientTrace(context.Background(), &httptrace.ClientTrace{
		GotConn: func(info httptrace.GotConnInfo) { connection = info.Conn.LocalAddr().String() },
	})
	limited, cancel := context.WithTimeout(traced, *timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(limited, http.MethodGet, "http://"+*address, nil)
	if err != nil {
		return "", err
	}
	request.Host = *host
	response, err := transport.RoundTrip(request)
	if err != nil {
		return connection, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return connection, errors.New(response.Status)
	}
	_, err = io.Copy(io.Discard, response.Body)
	return connection, err
}
