// Package sockread reads from sockets without waking a second thread.
//
// An ordinary Read tells Go's scheduler that a system call begins. If the process was idle, this wakes the thread that
// watches for long system calls, and that thread then polls for a while. With one request at a time the process is idle
// before each request, and this costs a third of its processor time. A read from a non-blocking socket never waits, so
// the scheduler need not know of it.
package sockread

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// most is how many bytes one system call reads at most. The goroutine cannot be preempted while they are copied.
const most = 1 << 20

// New returns a reader for src, which only one goroutine at a time may use. It waits for data, keeps deadlines, and
// notices Close as src does. If src is not a TCP connection, New returns src itself.
func New(src io.Reader) io.Reader {
	// The race detector only knows what an ordinary Read does to its buffer.
	if c, ok := src.(*net.TCPConn); ok && !raceDetector {
		if r, err := newReader(c); err == nil {
			return r
		}
	}
	return src
}

type reader struct {
	conn *net.TCPConn
	raw  syscall.RawConn
	try  func(fd uintptr) bool // r.tryOnce; stored to avoid an allocation for each call

	// These are the argument and the results of tryOnce.
	buf   []byte
	n     int
	errno syscall.Errno
}

func newReader(c *net.TCPConn) (*reader, error) {
	raw, err := c.SyscallConn()
	r := &reader{conn: c, raw: raw}
	r.try = r.tryOnce
	return r, err
}

// Read implements io.Reader. Its errors are those of the connection's own Read.
func (r *reader) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	r.buf = b[:min(len(b), most)]
	err := r.raw.Read(r.try)
	r.buf = nil
	switch {
	case err != nil:
		if op, ok := err.(*net.OpError); ok {
			op.Op = "read"
		}
		return 0, err
	case r.errno != 0:
		return 0, &net.OpError{Op: "read", Net: "tcp", Source: r.conn.LocalAddr(), Addr: r.conn.RemoteAddr(),
			Err: os.NewSyscallError("read", r.errno)}
	case r.n == 0:
		return 0, io.EOF
	}
	return r.n, nil
}

// tryOnce reads what has arrived. It returns false if nothing has.
func (r *reader) tryOnce(fd uintptr) bool {
	for {
		n, _, e := syscall.RawSyscall(syscall.SYS_READ, fd, uintptr(unsafe.Pointer(&r.buf[0])), uintptr(len(r.buf)))
		if e != syscall.EINTR {
			r.n, r.errno = int(n), e
			return e != syscall.EAGAIN
		}
	}
}
