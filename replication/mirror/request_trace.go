package mirror

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/iotrace"
)

// tracing is the state of a running I/O trace. It changes nothing in what the Core decides.
type tracing struct {
	trace *iotrace.Trace // nil: nobody traces the volume
	since time.Duration  // Core.now when the trace began
	// The field all is set if the trace also follows requests that are submitted without a block.Request.Trace. These
	// are the requests of a share, which do not pass through the iSCSI target.
	all bool
	// isQuick has the nodes whose last answer took less than iotrace.LeastDelay. The link to them is not timed, because
	// the message for that would distort the figures.
	isQuick slotMask
}

// StartTrace makes t follow the requests of clients until StopTrace is called. If the parameter all is set, it also
// follows requests that have no block.Request.Trace. StartTrace returns false, and does nothing, if another trace is
// running.
func (m *Mirror) StartTrace(t *iotrace.Trace, all bool) (started bool) {
	m.withCore(func(c *Core) {
		if c.tracing.trace == nil {
			c.tracing = tracing{trace: t, since: t.Begun().Sub(m.start), all: all}
			started = true
		}
	})
	return started
}

// StopTrace ends the trace that is running. Steps of requests under way are still noted in it.
func (m *Mirror) StopTrace() { m.withCore(func(c *Core) { c.tracing.trace = nil }) }

// Ping asks the nodes of the other members to confirm the epoch, so that a trace can measure the round-trip time
// without disk I/O.
func (m *Mirror) Ping() { m.withCore((*Core).ping) }

func (c *Core) ping() {
	c.arrival++
	for i := range c.slots {
		if i != 0 && c.members.has(i) {
			c.wantConfirm(i, c.arrival)
		}
	}
	c.runPending()
}

// traceNow returns the time since the trace began.
func (c *Core) traceNow() time.Duration { return c.now - c.tracing.since }

// traceRequest makes the trace follow a request that has arrived.
func (c *Core) traceRequest(q *request) {
	t, r := c.tracing.trace, q.r
	switch {
	case r.Trace != nil && r.Trace.In(t):
		q.trace = r.Trace
	case r.Trace == nil && c.tracing.all && r != &c.cache.ownFlush:
		q.trace = c.traceLocalRequest(r)
	}
	if q.trace != nil {
		q.trace.ReachAt(iotrace.Submitted, c.traceNow())
	}
}

// traceLocalRequest makes the trace follow a request that did not come through the iSCSI target, if it is in the
// trace's sample.
func (c *Core) traceLocalRequest(r *block.Request) *iotrace.Request {
	rec := iotrace.Record{Off: r.Off, Len: r.Len}
	switch {
	case r.Op == block.Flush:
		rec = iotrace.Record{Kind: iotrace.Flush}
	case r.Op == block.Read && r.Len > 0: // one without a length only asks for confirmations
		rec.Kind = iotrace.Read
	case r.Op == block.Write:
		rec.Kind = iotrace.Write
	default:
		return nil
	}
	return c.tracing.trace.Begin(rec, c.traceNow())
}

func (q *request) isTraced() bool { return q.trace != nil || q.merge.isTraced }

// traces returns the records of a request, and of the writes that are merged into it.
func (q *request) traces() (all []*iotrace.Request) {
	if q.trace != nil {
		all = append(all, q.trace)
	}
	for _, follower := range q.merge.followers {
		all = append(all, follower.traces()...)
	}

	return all
}

// traceCall notes that a part of a traced request was sent to a node.
func (c *Core) traceCall(q *request, k *call) {
	i := int(k.slot)
	k.at, k.TimeLink = c.now, !c.tracing.isQuick.has(i)
	for _, t := range q.traces() {
		t.RecordCall(c.slots[i].node, false, c.traceNow())
	}
}

// traceAnswer notes that a node has answered a part of a traced request.
func (c *Core) traceAnswer(q *request, k *call) {
	i, took := int(k.slot), c.now-k.at
	c.tracing.isQuick &^= bit(i)
	if took < iotrace.LeastDelay {
		c.tracing.isQuick |= bit(i)
	}

	// Commands queue at the sender for whatever is slower: the link, or the disk that keeps the command window full.
	link := iotrace.LinkWait{Took: k.Link.InTransit, IsFull: k.Link.IsFull}
	if 2*link.Took >= took-k.Link.Queued {
		link.Took += k.Link.Queued
	}
	for _, t := range q.traces() {
		disk := iotrace.DiskWait{Took: k.Disk.Took, Neighbour: k.Disk.Neighbour}
		t.RecordAnswer(c.slots[i].node, c.traceNow(), link, disk)
	}
}

// traceEnd notes that a traced request has its result.
func (c *Core) traceEnd(q *request) {
	q.trace.ReachAt(iotrace.Completed, c.traceNow())
	if q.r.Trace == nil { // nobody else follows it
		q.trace.ReachAt(iotrace.Answered, c.traceNow())
	}
	q.trace = nil
}

// traceWait notes that a traced request waits until the node of slot i confirms that it knows no newer leader.
func (c *Core) traceWait(q *request, i int) {
	s, sent := &c.slots[i], c.traceNow()
	if s.inFlight && s.sentUpTo >= q.received {
		sent = s.sentAt - c.tracing.since
	}
	q.trace.RecordCall(s.node, true, sent)
}
