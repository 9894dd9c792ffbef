package vnet

import (
	"net"
	"sync/atomic"
	"syscall"
	"testing"
)

// Direct is an in-memory connection that also offers a real file descriptor, for testing code that bypasses Write with
// raw system calls.
type Direct struct {
	net.Conn
	Writes atomic.Int64 // the number of calls of Write; what is sent by the descriptor does not count
	fds    [2]int       // what is written to the first one is read from the second one, and passed on
}

// NewDirect wraps c in a Direct. Its file descriptors stay open until the test ends.
func NewDirect(t testing.TB, c net.Conn) *Direct {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_NONBLOCK|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		syscall.Close(fds[0])
		syscall.Close(fds[1])
	})
	return &Direct{Conn: c, fds: fds}
}

func (d *Direct) Write(b []byte) (int, error) {
	d.Writes.Add(1)
	return d.Conn.Write(b)
}

// SyscallConn returns a raw connection that supports only writing. What is written to its descriptor is forwarded to
// the wrapped connection.
func (d *Direct) SyscallConn() (syscall.RawConn, error) { return raw{d}, nil }

type raw struct{ d *Direct }

func (raw) Control(func(uintptr)) error   { return syscall.ENOTSUP }
func (raw) Read(func(uintptr) bool) error { return syscall.ENOTSUP }

func (r raw) Write(f func(uintptr) bool) error {
	f(uintptr(r.d.fds[0]))
	for b := make([]byte, 8<<10); ; {
		n, _ := syscall.Read(r.d.fds[1], b) // It fails when nothing is left.
		if n <= 0 {
			return nil
		}
		if _, err := r.d.Conn.Write(b[:n]); err != nil {
			return err
		}
	}
}
