package vnet

import (
	"bytes"
	"cmp"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"
)

// end is one end of a stream.
type end struct {
	addr netip.AddrPort
	peer *end

	changed         *sync.Cond   // is shared by both ends; its lock guards the fields below
	unread          bytes.Buffer // what the peer has written
	limit           int          // a lower size of the receive buffer; 0: none
	closed          bool
	readBy, writeBy deadline
}

// buffer is the size of the receive buffer in bytes: a write blocks while the peer has this much unread data.
const buffer = 4 << 20

type deadline struct {
	at    time.Time
	alarm *time.Timer // wakes who waits; nil if at is zero
}

func pipe(from, to netip.AddrPort) (near, far *end) {
	changed := sync.NewCond(new(sync.Mutex))
	near, far = &end{addr: from, changed: changed}, &end{addr: to, changed: changed}
	near.peer, far.peer = far, near
	return near, far
}

// usable returns the error for a read or write if this end is closed or the given deadline has passed, and otherwise
// nil.
func (e *end) usable(op string, by time.Time) error {
	switch {
	case e.closed:
		return &net.OpError{Op: op, Net: "tcp", Err: net.ErrClosed}
	case !by.IsZero() && !time.Now().Before(by):
		return &net.OpError{Op: op, Net: "tcp", Err: os.ErrDeadlineExceeded}
	}
	return nil
}

func (e *end) Read(b []byte) (int, error) {
	e.changed.L.Lock()
	defer e.changed.L.Unlock()
	for {
		switch err := e.usable("read", e.readBy.at); {
		case err != nil:
			return 0, err
		case e.unread.Len() > 0:
			e.changed.Broadcast()
			return e.unread.Read(b)
		case e.peer.closed:
			return 0, io.EOF
		}
		e.changed.Wait()
	}
}

// Write succeeds also if the peer has closed its end, as the first write to such a TCP connection does.
func (e *end) Write(b []byte) (int, error) {
	e.changed.L.Lock()
	defer e.changed.L.Unlock()
	for {
		switch err := e.usable("write", e.writeBy.at); {
		case err != nil:
			return 0, err
		case e.peer.closed:
			return len(b), nil
		case e.peer.unread.Len() < cmp.Or(e.peer.limit, buffer):
			e.changed.Broadcast()
			return e.peer.unread.Write(b)
		}
		e.changed.Wait()
	}
}

// change calls f with the lock, and then wakes all who wait.
func (e *end) change(f func()) error {
	e.changed.L.Lock()
	defer e.changed.L.Unlock()
	f()
	e.changed.Broadcast()
	return nil
}

func (e *end) Close() error { return e.change(func() { e.closed = true }) }

func (e *end) set(d *deadline, t time.Time) error {
	return e.change(func() {
		if d.alarm != nil {
			d.alarm.Stop()
		}
		if *d = (deadline{at: t}); !t.IsZero() {
			d.alarm = time.AfterFunc(time.Until(t), func() { e.change(func() {}) })
		}
	})
}

func (e *end) SetReadDeadline(t time.Time) error  { return e.set(&e.readBy, t) }
func (e *end) SetWriteDeadline(t time.Time) error { return e.set(&e.writeBy, t) }

func (e *end) SetDeadline(t time.Time) error {
	e.SetWriteDeadline(t)
	return e.SetReadDeadline(t)
}

func (e *end) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(e.addr) }
func (e *end) RemoteAddr() net.Addr { return e.peer.LocalAddr() }
