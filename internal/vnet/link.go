package vnet

import (
	"bytes"
	"cmp"
	"net"
	"sync"
	"time"
)

// segment is how many bytes a Link delivers at a time.
const segment = 16 << 10

// Link is the sending side of a stream on a link with a limited rate. What is written waits in a send buffer, as in a
// socket. Deadlines do not apply to writes.
type Link struct {
	net.Conn

	changed *sync.Cond // its lock guards the fields below
	unsent  bytes.Buffer
	rate    int // bytes per second; 0: nothing passes
	size    int // of the send buffer, in bytes
	limit   int // a lower size that LimitUnsent has set; 0: none
	closed  bool
}

// NewLink limits what is written to c to a rate in bytes per second, behind a send buffer of the given size in bytes.
func NewLink(c net.Conn, rate, size int) *Link {
	l := &Link{Conn: c, changed: sync.NewCond(new(sync.Mutex)), rate: rate, size: size}
	go l.deliver() // ends when the link is closed
	return l
}

// SetRate changes the rate. At 0 the link delivers nothing, and loses nothing.
func (l *Link) SetRate(rate int) { l.change(func() { l.rate = rate }) }

// SetBuffer changes the size of the send buffer.
func (l *Link) SetBuffer(size int) { l.change(func() { l.size = size }) }

// LimitUnsent reduces the send buffer, as TCP_NOTSENT_LOWAT does. 0 removes the limit.
func (l *Link) LimitUnsent(bytes int) { l.change(func() { l.limit = bytes }) }

// LimitUnread reduces the receive buffer of a stream of this package, as SO_RCVBUF does. 0 removes the limit.
func (l *Link) LimitUnread(bytes int) {
	if e, ok := l.Conn.(*end); ok {
		e.change(func() { e.limit = bytes })
	}
}

// Backlog returns how many bytes wait in the send buffer, and the rate.
func (l *Link) Backlog() (unsent int, rate uint64) {
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	return l.unsent.Len(), uint64(l.rate)
}

// Close closes the stream, and drops what was not delivered.
func (l *Link) Close() error {
	l.change(func() { l.closed = true })
	return l.Conn.Close()
}

func (l *Link) change(f func()) {
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	f()
	l.changed.Broadcast()
}

// Write returns when the send buffer has taken all of b.
func (l *Link) Write(b []byte) (written int, _ error) {
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	for written < len(b) {
		space := min(cmp.Or(l.limit, l.size)-l.unsent.Len(), len(b)-written)
		switch {
		case l.closed:
			return written, net.ErrClosed
		case space <= 0:
			l.changed.Wait()
		default:
			l.unsent.Write(b[written:][:space])
			written += space
			l.changed.Broadcast()
		}
	}
	return written, nil
}

func (l *Link) deliver() {
	buf := make([]byte, segment)
	for {
		n, rate := l.take(buf)
		if n == 0 {
			return
		}

		time.Sleep(time.Duration(n) * time.Second / time.Duration(rate))
		_, _ = l.Conn.Write(buf[:n]) // after an error the bytes are lost, as on any closed connection
	}
}

// take waits for bytes that may pass, and returns their number and the present rate. It returns 0 if the link is
// closed.
func (l *Link) take(buf []byte) (n, rate int) {
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	for !l.closed && (l.unsent.Len() == 0 || l.rate == 0) {
		l.changed.Wait()
	}
	if l.closed {
		return 0, 0
	}

	l.changed.Broadcast()
	return copy(buf, l.unsent.Next(len(buf))), l.rate
}
