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
	"net/netip"
	"sync/atomic"
	"syscall"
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
	transport.DialContext = (&net.Dialer{Timeout: *timeout, ControlContext: noteSource}).DialContext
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

// sourceKey names the place in a request's context where noteSource stores its result.
type sourceKey struct{}

// noteSource notes the local address of a socket that still exists after a moment. The kernel chooses that address
// only when the socket connects, and the error of a dial does not name it.
func noteSource(ctx context.Context, _, _ string, socket syscall.RawConn) error {
	source := ctx.Value(sourceKey{}).(*atomic.Value)
	time.AfterFunc(100*time.Millisecond, func() {
		socket.Control(func(descriptor uintptr) {
			name, _ := syscall.Getsockname(int(descriptor))
			switch name := name.(type) {
			case *syscall.SockaddrInet4:
				source.Store(netip.AddrPortFrom(netip.AddrFrom4(name.Addr), uint16(name.Port)).String())
			case *syscall.SockaddrInet6:
				source.Store(netip.AddrPortFrom(netip.AddrFrom16(name.Addr), uint16(name.Port)).String())
			}
		})
	})
	return nil
}

func get(browser *http.Client, path string, line *request) (io.ReadCloser, error) {
	var source atomic.Value
	traced := httptrace.WithClientTrace(context.WithValue(context.Background(), sourceKey{}, &source), &httptrace.ClientTrace{
		GotConn: func(info httptrace.GotConnInfo) { line.Connection = info.Conn.LocalAddr().String() },
	})
	request, err := http.NewRequestWithContext(traced, http.MethodGet, "http://"+*address+path, nil)
	if err != nil {
		return nil, err
	}
	request.Host = *host
	response, err := browser.Do(request)
	if err != nil {
		if line.Connection == "" {
			line.Attempt, _ = source.Load().(string)
		}
		return nil, errors.Unwrap(err)
	}
	if response.StatusCode != http.StatusOK {
		response.Body.Close()
		return nil, errors.New(response.Status)
	}
	line.Path = []byte(response.Header.Get(pathHeader))
	return response.Body, nil
}
