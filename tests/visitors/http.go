// Clients that send HTTP requests at a fixed rate, whether earlier ones are answered or not, clients that keep
// a cookie, and clients that only listen.

package main

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptrace"
	"time"
)

func visitOnNewConnections(client int) {
	visit(client, &http.Transport{DisableKeepAlives: true}, nil)
}

func visitWithCookie(client int) {
	jar, _ := cookiejar.New(nil)
	visit(client, &http.Transport{DisableKeepAlives: true}, jar)
}

// The library sends no pings to check its connection, and opens another after a reset.
func visitOverHTTP2(client int) {
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	visit(client, &http.Transport{Protocols: &protocols}, nil)
}

func visit(client int, transport *http.Transport, jar http.CookieJar) {
	transport.DialContext = (&net.Dialer{Timeout: *timeout}).DialContext
	browser := &http.Client{Transport: transport, Jar: jar, Timeout: *timeout}
	read := func(line *request) error {
		body, err := get(browser, "/", line)
		if err == nil {
			defer body.Close()
			_, err = io.Copy(io.Discard, body)
		}
		return err
	}
	for ticks := time.Tick(*every); ; <-ticks {
		// Two requests that overlap could get different cookies, which would look like a moved session.
		if jar != nil {
			record(client, read)
			continue
		}
		for range *burst {
			go record(client, read)
		}
	}
}

// listen records each line of a stream as a request. It connects again as soon as the stream ends, or has been
// silent for the timeout.
func listen(client int) {
	var connection net.Conn
	dial := func(_ context.Context, network, to string) (_ net.Conn, err error) {
		connection, err = (&net.Dialer{Timeout: *every, KeepAlive: -1}).Dial(network, to)
		return connection, err
	}
	browser := &http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true, ResponseHeaderTimeout: *every}}
	for ticks := time.Tick(*every); ; <-ticks {
		var first *request
		var body io.ReadCloser
		err := record(client, func(line *request) (err error) {
			first = line
			body, err = get(browser, "/stream", line)
			return err
		})
		for lines := bufio.NewReader(body); err == nil; {
			connection.SetReadDeadline(time.Now().Add(*timeout))
			err = record(client, func(line *request) error {
				line.Connection, line.Path = first.Connection, first.Path
				_, err := lines.ReadString('\n')
				return err
			})
		}
	}
}

func get(browser *http.Client, path string, line *request) (io.ReadCloser, error) {
	traced := httptrace.WithClientTrace(context.Background(), &httptrace.ClientTrace{
		GotConn: func(info httptrace.GotConnInfo) { line.Connection = info.Conn.LocalAddr().String() },
	})
	request, err := http.NewRequestWithContext(traced, http.MethodGet, "http://"+*address+path, nil)
	if err != nil {
		return nil, err
	}
	request.Host = *host
	response, err := browser.Do(request)
	if err != nil {
		return nil, errors.Unwrap(err)
	}
	if response.StatusCode != http.StatusOK {
		response.Body.Close()
		return nil, errors.New(response.Status)
	}
	line.Path = []byte(response.Header.Get(pathHeader))
	return response.Body, nil
}
