package main

import (
	"context"
	"io"
	"net"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/systemtest/bench/load"
)

// echo is a bare TCP connection, whose messages are each answered with one byte. It shows what the network itself
// costs. Raft and the probes of links have sockets of their own, too.
type echo struct{ from, to *machine }

// Run sends messages of c.Bytes, one after the other.
func (e echo) Run(ctx context.Context, c load.Case, length time.Duration) (r load.Result, _ error) {
	var l net.Listener
	if err := e.to.run(func() (err error) { l, err = net.Listen("tcp", e.to.address+":0"); return err }); err != nil {
		return r, err
	}
	defer l.Close()
	go answer(l, c.Bytes) // ends with the connection

	conn, err := e.from.dial(ctx, "tcp", l.Addr().String())
	if err != nil {
		return r, err
	}
	defer conn.Close()

	message := make([]byte, c.Bytes)
	for began := time.Now(); r.Took < length && ctx.Err() == nil; r.Took = time.Since(began) {
		sent := time.Now()
		if _, err := conn.Write(message); err != nil {
			return r, err
		}
		if _, err := conn.Read(message[:1]); err != nil {
			return r, err
		}
		r.Times = append(r.Times, time.Since(sent))
	}

	slices.Sort(r.Times)
	r.Count = len(r.Times)
	return r, ctx.Err()
}

// answer serves one connection.
func answer(l net.Listener, bytes int) {
	conn, err := l.Accept()
	if err != nil {
		return
	}
	defer conn.Close()

	for message := make([]byte, bytes); err == nil; {
		if _, err = io.ReadFull(conn, message); err == nil {
			_, err = conn.Write(message[:1])
		}
	}
}
