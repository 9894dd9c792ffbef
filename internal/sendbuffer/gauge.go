package sendbuffer

import (
	"net"
	"sync/atomic"
	"time"
)

// fullFor is how long a link counts as full after its last backlog. A sender that compresses may remove the backlog,
// and would otherwise stop and start all the time.
const fullFor = 5 * time.Second

// Gauge tells whether the link of a connection is what limits its sender, however many users it has.
type Gauge struct {
	began     time.Time
	fullUntil atomic.Int64 // a time since began; 0: the link is not full

	sampler     // only NoteSent uses this field and the next one
	bytes   int // of data since it last read the clock
}

// NewGauge returns the Gauge of a connection.
func NewGauge(c net.Conn) *Gauge {
	return &Gauge{began: time.Now(), sampler: sampler{buffer: bufferOf(c)}}
}

// NoteSent notes that the connection has just taken some bytes of data. At that moment even a sender with a queue depth
// of 1 has a backlog on a slow link. NoteSent does not block. Only one goroutine at a time may call it.
func (g *Gauge) NoteSent(bytes int) {
	g.bytes += bytes
	if g.bytes < minBacklog {
		return
	}
	g.bytes = 0

	g.sample(time.Since(g.began))
	if g.isSlow() {
		g.fullUntil.Store(int64(g.backlogAt + fullFor))
	} else {
		g.fullUntil.Store(0)
	}
}

// IsFull reports whether the link is slow, and has lately had a backlog. Any goroutine may call it.
func (g *Gauge) IsFull() bool {
	until := time.Duration(g.fullUntil.Load())
	return until != 0 && time.Since(g.began) < until
}
