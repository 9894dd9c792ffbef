package vnet

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

const here, there = "192.0.2.1:7", "192.0.2.2:7"

func want(t *testing.T, err, target error) {
	t.Helper()
	if !errors.Is(err, target) {
		t.Fatalf("got %v, want %v", err, target)
	}
}

func TestStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n Network
		l, err := n.Listen(there)
		want(t, err, nil)
		_, err = n.Listen(there)
		want(t, err, syscall.EADDRINUSE)
		near, err := n.Dial(t.Context(), "tcp", there)
		want(t, err, nil)
		far, err := l.Accept()
		want(t, err, nil)

		began := time.Now()
		want(t, far.SetDeadline(began.Add(time.Hour)), nil)
		_, err = far.Read(make([]byte, 1))
		if want(t, err, os.ErrDeadlineExceeded); time.Since(began) != time.Hour {
			t.Error("the deadline came after", time.Since(began))
		}
		want(t, far.SetDeadline(time.Time{}), nil)
		time.AfterFunc(time.Minute, func() {
			io.WriteString(near, "last words")
			near.Close()
		})
		if b, err := io.ReadAll(far); err != nil || string(b) != "last words" {
			t.Errorf("%q, %v", b, err)
		}

		waits, err := n.Dial(t.Context(), "tcp", there)
		want(t, errors.Join(err, l.Close()), nil)
		_, err = waits.Read(make([]byte, 1))
		want(t, err, io.EOF)
		_, err = n.Dial(t.Context(), "tcp", there)
		want(t, err, syscall.ECONNREFUSED)
	})
}

func TestPackets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n Network
		a, err := n.ListenPacket(here)
		want(t, err, nil)
		b, err := n.ListenPacket(there)
		want(t, err, nil)
		_, err = a.WriteTo([]byte("x"), b.LocalAddr())
		want(t, err, nil)
		got := make([]byte, 9)
		if size, from, err := b.ReadFrom(got); err != nil || string(got[:size]) != "x" || from.String() != here {
			t.Error(size, from, err)
		}
		time.AfterFunc(time.Hour, func() { b.Close() })
		_, _, err = b.ReadFrom(got)
		want(t, err, net.ErrClosed)
	})
}
