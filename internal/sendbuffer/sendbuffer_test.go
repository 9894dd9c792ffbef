package sendbuffer

import (
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// countingBuffer has a fixed backlog, and counts the calls, each of which would be a system call.
type countingBuffer struct {
	net.Conn
	unsent, limit, unread, calls int
	rate                         uint64
}

func (b *countingBuffer) Backlog() (int, uint64) {
	b.calls++
	return b.unsent, b.rate
}

func (b *countingBuffer) LimitUnsent(bytes int) {
	b.calls++
	b.limit = bytes
}

func (b *countingBuffer) LimitUnread(bytes int) {
	b.calls++
	b.unread = bytes
}

func (b *countingBuffer) Write(p []byte) (int, error) { return len(p), nil }

// sendFor sends a batch in each millisecond of a second.
func sendFor(l *Limit, from time.Duration) {
	for now := from; now < from+time.Second; now += time.Millisecond {
		l.Adjust(now)
	}
}

func TestOnlyASharedSlowLinkIsLimited(t *testing.T) {
	const gigabit = 125_000_000
	for name, c := range map[string]struct {
		buffer           countingBuffer
		isShared         bool
		limit, mostCalls int
	}{
		"one user":     {countingBuffer{unsent: 4 << 20, rate: gigabit}, false, 0, 0},
		"a fast link":  {countingBuffer{unsent: 4 << 20, rate: 10 * gigabit}, true, 0, 50},
		"an idle link": {countingBuffer{rate: gigabit}, true, 0, 50},
		"a full link":  {countingBuffer{unsent: 4 << 20, rate: gigabit}, true, MaxUnsent, 100},
	} {
		l := Limit{buffer: &c.buffer}
		if c.isShared {
			l.NoteShared(0)
		}

		sendFor(&l, 0)
		if c.buffer.limit != c.limit || c.buffer.calls > c.mostCalls {
			t.Errorf("%s: the limit is %d after %d calls, expected %d after at most %d", name, c.buffer.limit,
				c.buffer.calls, c.limit, c.mostCalls)
		}
	}
}

func TestLimitFollowsANewSocketAndEndsWithTheSharing(t *testing.T) {
	b := &countingBuffer{unsent: MaxUnsent, rate: 1}
	l := Limit{buffer: b}
	l.NoteShared(0)
	sendFor(&l, 0)

	b.limit = 0 // the stream has moved
	sendFor(&l, time.Second)
	if b.limit != MaxUnsent {
		t.Errorf("the new socket has the limit %d, expected %d", b.limit, MaxUnsent)
	}

	sendFor(&l, sharedFor)
	if b.limit != 0 || l.IsOn() {
		t.Errorf("the limit is %d when the link is no longer shared, expected none", b.limit)
	}
}

// loopbackBuffer returns the buffer of a connected socket.
func loopbackBuffer(t *testing.T) *socketBuffer {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })

	c, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return bufferOf(c).(*socketBuffer)
}

func (b *socketBuffer) option(level, name int) (value int, err error) {
	_ = b.raw.Control(func(fd uintptr) { value, err = unix.GetsockoptInt(int(fd), level, name) }) // value stays 0
	return value, err
}

func TestSocketTakesTheLimit(t *testing.T) {
	b := loopbackBuffer(t)
	b.LimitUnsent(MaxUnsent)

	if got, err := b.option(unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT); got != MaxUnsent {
		t.Errorf("TCP_NOTSENT_LOWAT is %d (%v), expected %d", got, err, MaxUnsent)
	}
}

func TestNearSocketLimitsAndReleasesItsReceiveBuffer(t *testing.T) {
	b, near := loopbackBuffer(t), false
	_ = b.raw.Control(func(fd uintptr) { near = isNear(int(fd)) }) // a busy machine may have delayed the handshake

	for _, bytes := range []int{MaxUnsent, 0} {
		b.LimitUnread(bytes)
		locks, err := b.option(unix.SOL_SOCKET, unix.SO_BUF_LOCK)
		if err != nil {
			t.Skip("needs Linux 5.14: ", err)
		}

		if want := near && bytes > 0; (locks != 0) != want {
			t.Errorf("with a limit of %d bytes SO_BUF_LOCK is %d, expected a fixed size: %v", bytes, locks, want)
		}
	}
}

func TestReleasedReceiveBufferGrowsBackAtOnce(t *testing.T) {
	b := loopbackBuffer(t)
	b.formerSize = 16 * MaxUnsent
	b.LimitUnread(0)

	b.LimitUnread(MaxUnsent)
	b.LimitUnread(0)

	if _, err := b.option(unix.SOL_SOCKET, unix.SO_BUF_LOCK); err != nil {
		t.Skip("needs Linux 5.14: ", err)
	}

	size, _ := b.option(unix.SOL_SOCKET, unix.SO_RCVBUF)
	mark, _ := b.option(unix.SOL_SOCKET, unix.SO_RCVLOWAT)
	if size <= 2*MaxUnsent || mark != 1 {
		t.Errorf("expected far more than %d bytes and a low-water mark of 1, got %d and %d", MaxUnsent, size, mark)
	}
}
