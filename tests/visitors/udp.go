// A UDP session, in which the server answers each datagram with its path.

package main

import (
	"log"
	"net"
	"time"
)

func visitOverUDP(client int) {
	session, err := net.Dial("udp", *address)
	if err != nil {
		log.Fatal(err)
	}
	answer := make([]byte, 512)
	for ticks := time.Tick(*every); ; <-ticks {
		record(client, func(line *request) error {
			session.SetDeadline(time.Now().Add(*timeout))
			if _, err := session.Write([]byte("?")); err != nil {
				return err
			}
			length, err := session.Read(answer)
			line.Connection, line.Path = session.LocalAddr().String(), answer[:length]
			return err
		})
	}
}

func serveUDP() error {
	socket, err := net.ListenPacket("udp", *address)
	for err == nil {
		var peer net.Addr
		if _, peer, err = socket.ReadFrom(make([]byte, 1)); err == nil {
			socket.WriteTo(describe(peer.String(), "", ""), peer)
		}
	}
	return err
}
