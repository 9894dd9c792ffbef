package sendbuffer

import (
	"net"
	"sync/atomic"
	"time"
)

// fullFor is how long a link counts as full after its backlog. A sender that compresses may remove the backlog,
// and would otherwise stop and start all the time.
const fullFor = 5 * time.Second

// minGauged is the least data that counts. Small requests are not compressed, so they should not pay for samples.
const minGauged = 8 << 10

// Gauge tells whether the link of a connection is what limits its sender, however many users it has. Unlike for a
// Limit, most samples must show a backlog, because busy processors cause one now and then on any link.
type Gauge struct {
	buffer    Buffer // nil: the link never counts as full
	began     time.Time
	fullUntil atomic.Int64 // a time since began; 0: the link was never full

	// Only NoteSent uses these fields.
	bytes    int           // of data since it last read the clock
	sampleAt time.Duration // when to look at the buffer again
	slowness int           // rises with each backlog on a slow link, and falls with every other sample
}

// NewGauge returns the Gauge of a connection.
func NewGauge(c net.Conn) *Gauge { return &Gauge{buffer: bufferOf(c), began: time.Now()} }

// NoteSent notes that the connection has just taken some bytes of data. At that moment even a sender with a queue depth
// of 1 has a backlog on a slow link. NoteSent does not block. Only one goroutine at a time may call it.
func (g *Gauge) NoteSent(bytes int) {
	if bytes < minGauged {
		return
	}

	g.bytes += bytes
	if g.bytes < minBacklog {
		return
	}
	g.bytes = 0

	now := time.Since(g.began)
	if now < g.sampleAt || g.buffer == nil {
		return
	}
	g.sampleAt = now + sampleEvery

	if unsent, rate := g.buffer.Backlog(); unsent < minBacklog || rate >= fastRate {
		g.slowness = max(g.slowness-1, 0)
		return
	}

	g.slowness = min(g.slowness+1, maxSlowness)
	if g.slowness >= slowSamples {
		g.fullUntil.Store(int64(now + fullFor))
	}
}

// IsFull reports whether the link is slow, and has lately had a lasting backlog. Any goroutine may call it.
func (g *Gauge) IsFull() bool {
	until := time.Duration(g.fullUntil.Load())
	return until != 0 && time.Since(g.began) < until
}
