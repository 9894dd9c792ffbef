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

// connect returns a connection for messages of a length.
func (e echo) connect(ctx context.Context, bytes int) (net.Conn, error) {
	var l net.Listener
	err := e.to.run(func() (err error) {
		l, err = net.Listen("tcp", e.to.address+":0")
		return err
	})
	if err != nil {
		return nil, err
	}
	defer l.Close()

	near, err := e.from.dial(ctx, "tcp", l.Addr().String())
	if err != nil {
		return nil, err
	}

	far, err := l.Accept()
	if err != nil {
		near.Close()
		return nil, err
	}
	go answer(far, bytes) // ends with the connection

	return near, nil
}

// transfer sends one message, and returns when all of it has arrived.
func (e echo) transfer(ctx context.Context, message []byte) error {
	conn, err := e.connect(ctx, len(message))
	if err != nil {
		return err
	}
	defer conn.Close()

	return exchange(conn, message)
}

// Run sends messages of c.Bytes, one after the other.
func (e echo) Run(ctx context.Context, c load.Case, length time.Duration) (r load.Result, _ error) {
	conn, err := e.connect(ctx, c.Bytes)
	if err != nil {
		return r, err
	}
	defer conn.Close()

	message := make([]byte, c.Bytes)
	for began := time.Now(); r.Took < length && ctx.Err() == nil; r.Took = time.Since(began) {
		sent := time.Now()
		if err := exchange(conn, message); err != nil {
			return r, err
		}
		r.Times = append(r.Times, time.Since(sent))
	}

	slices.Sort(r.Times)
	r.Count = len(r.Times)
	return r, ctx.Err()
}

// exchange sends a message, and waits for its answer.
func exchange(conn net.Conn, message []byte) error {
	if _, err := conn.Write(message); err != nil {
		return err
	}

	_, err := conn.Read(make([]byte, 1))
	return err
}

// answer serves one connection.
func answer(conn net.Conn, bytes int) {
	defer conn.Close()

	part := make([]byte, min(bytes, 256<<10))
	for {
		for left := bytes; left > 0; left -= len(part) {
			if _, err := io.ReadFull(conn, part[:min(left, len(part))]); err != nil {
				return
			}
		}

		if _, err := conn.Write(part[:1]); err != nil {
			return
		}
	}
}
