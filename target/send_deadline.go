package target

import (
	"net"
	"sync"
	"time"
)

// writeDeadline sets the deadline for writes to the connection of a session. The writer goroutine extends the deadline
// with each batch. The goroutine that ends the session sets a final deadline, which the writer must not extend, even if
// the two race.
type writeDeadline struct {
	mu    sync.Mutex // guards the fields below
	at    time.Time  // zero: the connection has no deadline
	final bool
}

// extend moves the deadline to now + need + limit. The parameter need is the time that the next writes should take, and
// limit is how long the initiator may stall beyond that. If limit is 0, the deadline is removed.
func (d *writeDeadline) extend(c net.Conn, need, limit time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch want := time.Now().Add(need + limit); {
	case d.final:
	case limit == 0:
		if !d.at.IsZero() { // The timeouts were changed: there was a limit before.
			d.set(c, time.Time{})
		}
	case d.at.Before(want) || d.at.After(want.Add(limit/4)):
		d.set(c, want.Add(limit/8)) // The deadline gets some slack, so that the next writes need not set it again.
	}
}

// setFinal sets the final deadline, unless there is an earlier final one.
func (d *writeDeadline) setFinal(c net.Conn, wait time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if at := time.Now().Add(wait); !d.final || at.Before(d.at) {
		d.final = true
		d.set(c, at)
	}
}

func (d *writeDeadline) isFinal() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.final
}

func (d *writeDeadline) set(c net.Conn, at time.Time) {
	d.at = at
	c.SetWriteDeadline(at)
}

// setBatchDeadline sets the deadline for writing a batch. If the initiator has not read the batch by then, the session
// is dropped: the initiator is either dead, or ties up memory that other sessions need.
func (o *sender) setBatchDeadline(batch []sendItem) {
	bytes := 0
	for i := range batch {
		if t := batch[i].task; t != nil {
			bytes += len(t.DataIn) - t.sentIn
		} else if t := batch[i].reading; t != nil {
			bytes += int(batch[i].count) - t.sentIn
		}
	}
	o.s.deadline.extend(o.s.conn, time.Duration(bytes)*time.Second/minReceiveRate, o.s.tunables().stallTimeout())
}
