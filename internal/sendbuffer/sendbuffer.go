// Package sendbuffer lets the users of one connection share its link. Nothing overtakes the bytes that a socket has
// taken. So a sender that lets small messages go first has to keep these bytes few (Limit), if several users share a
// link that is the limit. At other times that would only cost processor time. A server orders its responses by a Queue,
// and a proxy writes through a Forwarder. A Gauge tells when compression would pay.
package sendbuffer

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// MaxUnsent is how many bytes may wait in a limited buffer, and PieceLen how many the sender should then write at a
// time. At 1 Gbit/s they are 3 ms together.
const MaxUnsent, PieceLen = 256 << 10, 128 << 10

const (
	// sharedFor is how long the link counts as shared after Limit.NoteShared.
	sharedFor = time.Minute
	// sampleEvery is how often the buffer is looked at while the link is shared.
	sampleEvery = 20 * time.Millisecond
	// minBacklog is how many unsent bytes show that the sender waits for the link.
	minBacklog = PieceLen / 2
	// fastRate is the rate in bytes per second above which even a full socket delays nobody for long.
	fastRate = 400_000_000
	// The link is the limit while Limit.slowness is at least slowSamples. It never exceeds maxSlowness.
	slowSamples, maxSlowness = 4, 8
	// longBatch is how many bytes a sender writes at a time without the limit. More would save no system call.
	longBatch = 1 << 20
	// maxShortTrip is the longest round trip at which a limited receive buffer still carries more than 2 Gbit/s.
	maxShortTrip = 500 * time.Microsecond
)

// Buffer is where the bytes of a connection wait for the link. A connection that is no socket may implement it.
type Buffer interface {
	// Backlog returns how many bytes wait, and the recent rate of the link in bytes per second.
	Backlog() (unsent int, rate uint64)
	// LimitUnsent makes writes wait while this many bytes are unsent. 0 removes the limit.
	LimitUnsent(bytes int)
	// LimitUnread makes the other end wait while this many bytes are unread, unless that would leave the link idle.
	// 0 removes the limit.
	LimitUnread(bytes int)
}

// Limit decides when the buffer of a connection is limited. Its times count from any fixed moment. The zero value never
// limits anything. It is not safe for concurrent use.
type Limit struct {
	buffer      Buffer // nil: there is no way to limit it
	isOn        bool
	sharedUntil time.Duration // until when the link counts as shared
	sampleAt    time.Duration // when to look at the buffer again
	backlogAt   time.Duration // when it last had a backlog on a slow link
	slowness    int           // rises with each backlog on a slow link, and falls with each on a fast one
}

// For returns the Limit of a connection.
func For(c net.Conn) Limit { return Limit{buffer: bufferOf(c)} }

// bufferOf returns the Buffer of a connection, or nil if it has none.
func bufferOf(c net.Conn) Buffer {
	switch c := c.(type) {
	case Buffer:
		return c
	case interface{ NetConn() net.Conn }: // TLS
		return bufferOf(c.NetConn())
	case syscall.Conn:
		if raw, err := c.SyscallConn(); err == nil {
			return &socketBuffer{raw: raw}
		}
	}
	return nil
}

// NoteShared notes that a message has met much data of another user.
func (l *Limit) NoteShared(now time.Duration) { l.sharedUntil = now + sharedFor }

// Adjust turns the limit on or off. The sender calls it before each batch. It does not block, and makes no system call
// while the link is not shared.
func (l *Limit) Adjust(now time.Duration) {
	isShared := now < l.sharedUntil
	if !isShared && !l.isOn || now < l.sampleAt || l.buffer == nil {
		return
	}
	l.sampleAt = now + sampleEvery

	switch unsent, rate := l.buffer.Backlog(); {
	case unsent < minBacklog:
	case rate < fastRate:
		l.slowness, l.backlogAt = min(l.slowness+1, maxSlowness), now
	default:
		l.slowness = max(l.slowness-1, 0)
	}

	wasOn := l.isOn
	l.isOn = isShared && l.slowness >= slowSamples
	switch {
	case l.isOn: // each time, because a stream that has moved to another link has a new socket
		l.buffer.LimitUnsent(MaxUnsent)
	case wasOn:
		l.buffer.LimitUnsent(0)
	}
}

// IsOn reports whether the buffer is limited.
func (l *Limit) IsOn() bool { return l.isOn }

// BatchLen returns after how many bytes of data the sender should flush, and choose again what goes next.
func (l *Limit) BatchLen() int {
	if l.isOn {
		return PieceLen
	}
	return longBatch
}

// socketBuffer is the Buffer of a TCP socket. It ignores errors, because only latency depends on it.
type socketBuffer struct {
	raw        syscall.RawConn
	formerSize int // of the receive buffer, before LimitUnread fixed it

	sample func(fd uintptr) // the method sampleBacklog; stored to avoid allocations in the data path
	unsent int
	rate   uint64
}

func (b *socketBuffer) Backlog() (unsent int, rate uint64) {
	if b.sample == nil {
		b.sample = b.sampleBacklog
	}

	b.unsent, b.rate = 0, 0
	_ = b.raw.Control(b.sample)

	return b.unsent, b.rate
}

func (b *socketBuffer) sampleBacklog(fd uintptr) {
	if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
		b.unsent, b.rate = int(info.Notsent_bytes), info.Delivery_rate
	}
}

// LimitUnsent does not limit the bytes in flight, so it costs a link with a long round trip no throughput.
func (b *socketBuffer) LimitUnsent(bytes int) {
	_ = b.raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes)
	})
}

// LimitUnread fixes the size of the receive buffer, or lets the kernel choose it again. That size also limits the bytes
// in flight, so a link with a long round trip is left alone.
func (b *socketBuffer) LimitUnread(bytes int) {
	_ = b.raw.Control(func(fd uintptr) {
		if bytes == 0 {
			_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_BUF_LOCK, 0)

			// Linux 6.1 enlarges a buffer only when the throughput exceeds its former peak, which a small buffer
			// prevents. A low-water mark enlarges it at once, without a privilege and without fixing its size.
			_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVLOWAT, b.formerSize/2)
			_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVLOWAT, 1)
		} else if isNear(int(fd)) {
			b.formerSize, _ = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF)
			_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF, bytes/2) // the kernel doubles a size
		}
	})
}

// isNear reports whether a socket's shortest round trip is at most maxShortTrip.
func isNear(fd int) bool {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	return err == nil && time.Duration(info.Min_rtt)*time.Microsecond <= maxShortTrip
}
