package sendbuffer

import (
	"net"
	"time"
)

// backlogFor is how long the receive buffer stays limited after the outgoing link last had a backlog. It has to end by
// itself, because a short receive buffer may be the very reason why no backlog forms any more.
const backlogFor = time.Second

// Forwarder writes what a proxy passes on. A proxy cannot reorder bytes. So while its outgoing link is the limit, it
// keeps its buffers short, and the queue forms at the sender, which can. It is not safe for concurrent use.
type Forwarder struct {
	to            net.Conn
	from          Buffer // may be nil
	limit         meteredLimit
	isFromLimited bool
}

// NewForwarder returns the writer for the bytes that a proxy reads from one connection, and passes on to another. A
// proxy that limits its receive buffer itself passes nil for from.
func NewForwarder(to, from net.Conn) *Forwarder {
	return &Forwarder{to: to, from: bufferOf(from), limit: meter(to)}
}

func (f *Forwarder) Write(b []byte) (int, error) {
	f.limit.note(len(b), true, false) // it cannot see who uses the connection, so it assumes that several do

	wasLimited := f.isFromLimited
	f.isFromLimited = f.limit.IsOn() && f.limit.now-f.limit.backlogAt < backlogFor
	switch {
	case f.from == nil || wasLimited == f.isFromLimited:
	case wasLimited:
		f.from.LimitUnread(0)
	default:
		f.from.LimitUnread(MaxUnsent)
	}
	return f.to.Write(b)
}
