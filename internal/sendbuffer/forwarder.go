package sendbuffer

import (
	"net"
	"time"
)

// Forwarder writes what a proxy passes on. A proxy cannot reorder bytes. So while its outgoing link is the limit, it
// keeps its buffers short, and the queue forms at the sender, which can. It is not safe for concurrent use.
type Forwarder struct {
	to    net.Conn
	from  Buffer // may be nil
	limit Limit
	began time.Time
}

// NewForwarder returns the writer for the bytes that a proxy reads from one connection, and passes on to another. A
// proxy that limits its receive buffer itself passes nil for from.
func NewForwarder(to, from net.Conn) *Forwarder {
	return &Forwarder{to: to, from: bufferOf(from), limit: For(to), began: time.Now()}
}

func (f *Forwarder) Write(b []byte) (int, error) {
	now, wasOn := time.Since(f.began), f.limit.IsOn()
	f.limit.NoteShared(now) // it cannot see who uses the connection
	f.limit.Adjust(now)

	switch {
	case f.from == nil || wasOn == f.limit.IsOn():
	case wasOn:
		f.from.LimitUnread(0)
	default:
		f.from.LimitUnread(MaxUnsent)
	}
	return f.to.Write(b)
}
