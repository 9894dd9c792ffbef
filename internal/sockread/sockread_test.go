package sockread

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

// pair returns both ends of a connection, and a reader for the first one.
func pair(t *testing.T) (r *reader, near, far *net.TCPConn) {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if near, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { near.Close() })
	if far, err = l.AcceptTCP(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { far.Close() })
	if r, err = newReader(near); err != nil {
		t.Fatal(err)
	}
	return r, near, far
}

// TestStream: all bytes arrive in their order, also if there are more than one system call reads, and then the end.
func TestStream(t *testing.T) {
	r, _, far := pair(t)
	sent := make([]byte, 3*most+1)
	rand.NewChaCha8([32]byte{}).Read(sent)
	go func() {
		far.Write(sent)
		far.Close()
	}()
	got := make([]byte, len(sent))
	if _, err := io.ReadFull(r, got); err != nil || !bytes.Equal(got, sent) {
		t.Fatal("the bytes differ:", err)
	}
	if n, err := r.Read(nil); n != 0 || err != nil {
		t.Errorf("a read of nothing: %d, %v", n, err)
	}
	if n, err := r.Read(got); n != 0 || err != io.EOF {
		t.Errorf("at the end: %d, %v", n, err)
	}
}

// TestErrors: a read ends for the same reasons as the connection's own, and its error says so.
func TestErrors(t *testing.T) {
	for want, cause := range map[error]func(near, far *net.TCPConn){
		os.ErrDeadlineExceeded: func(near, _ *net.TCPConn) { near.SetReadDeadline(time.Unix(1, 0)) },
		net.ErrClosed:          func(near, _ *net.TCPConn) { near.Close() },
		syscall.ECONNRESET:     func(_, far *net.TCPConn) { far.SetLinger(0); far.Close() },
	} {
		r, near, far := pair(t)
		go cause(near, far)
		n, err := r.Read(make([]byte, 1))
		if op := new(net.OpError); n != 0 || !errors.Is(err, want) || !errors.As(err, &op) || op.Op != "read" {
			t.Errorf("%d, %v; want %v", n, err, want)
		}
	}
}
