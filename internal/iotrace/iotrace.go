// Package iotrace follows a sample of the requests to one volume, from a host's socket to the answer, and records when
// they reach each stage of their processing. Package appliance/monitor/tracing makes a report of that.
//
// The packages on the I/O path have a pointer to a Trace or a Request. While nobody traces the volume, the pointer is
// nil, and checking it is all that a request costs.
package iotrace

import (
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// maxSamples is how many requests a trace keeps. When there are more, the trace keeps every third of them
// (thinningFactor), and divides its sampling rate by three. The sample thus covers the whole time evenly. The factor is
// three because it is coprime to the usual queue depths. A sampling stride that shares a factor with the queue depth
// might hit only the first request of each batch.
const maxSamples, thinningFactor = 6000, 3

// Kind is what a request does.
type Kind uint8

const (
	Read Kind = iota + 1
	Write
	Flush
)

// Point is a stage in the processing of a request. A request reaches the stages in the order of the constants.
type Point uint8

const (
	Arrived   Point = iota // the command was read from the host's socket
	Received               // its data has arrived, too
	Submitted              // it has passed the check of SCSI reservations, and was submitted to the mirror
	Started                // all earlier requests that overlap it have ended
	Completed              // the mirror has the result
	Answered               // the answer was handed to the host's socket
	points
)

// Call is the timing of one message that the mirror has sent to a replica's node on behalf of a traced request.
type Call struct {
	Node ids.Node
	// Confirm is set if the node only had to confirm that it knows no newer leader. Otherwise it had to read or write.
	Confirm bool
	// Sent and Answered are times since the beginning of the trace. Answered is 0 if there is no answer yet.
	Sent, Answered time.Duration
	Link           LinkWait
	Disk           DiskWait
}

// DiskWait is the part of a Call that was spent at the node's disk because another volume uses it, too.
type DiskWait struct {
	Took      time.Duration
	Neighbour ids.Volume // the other volume with the most I/O in flight; zero if that was less than the volume's own
}

// LinkWait is the part of a Call that is known to have been spent waiting for the link to its node.
type LinkWait struct {
	Took   time.Duration
	IsFull bool // much data was on the link meanwhile
}

// Record describes one traced request, with the times of its stages and of its calls to nodes.
type Record struct {
	Kind      Kind
	Off, Len  int64  // bytes
	Initiator string // the host's iSCSI name; empty for a request of the file server
	// At has the time of each Point since the beginning of the trace; 0 if the request has not reached it.
	At      [points]time.Duration
	Calls   []Call
	Aborted bool // the host has given up the request, or its session has ended
}

// Request is a request that a trace follows.
type Request struct {
	trace *Trace
	rec   Record // guarded by trace.mu
}

// Trace follows the requests to one volume. Its methods are safe for concurrent use.
type Trace struct {
	begun time.Time

	mu       sync.Mutex // guards the fields below, and rec in each Request
	seen     int        // how many requests have arrived
	stride   int        // the sampling interval: one request in this many is traced
	requests []*Request
	trips    map[ids.Node][]time.Duration
	delays   map[ids.Node][]Delay
	ended    bool
}

// New begins a trace.
func New() *Trace {
	return &Trace{begun: time.Now(), stride: 1, trips: map[ids.Node][]time.Duration{},
		delays: map[ids.Node][]Delay{}}
}

// Begun returns when the trace began. All other times count from then.
func (t *Trace) Begun() time.Time { return t.begun }

// Now returns the time since the beginning of the trace.
func (t *Trace) Now() time.Duration { return time.Since(t.begun) }

// Begin notes that a request has arrived. The parameter now is the time since the trace began. Begin returns nil if the
// request is not in the sample.
func (t *Trace) Begin(r Record, now time.Duration) *Request {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.seen++
	if t.ended || t.seen%t.stride != 0 {
		return nil
	}
	if len(t.requests) == maxSamples {
		for i := range maxSamples / thinningFactor {
			t.requests[i] = t.requests[i*thinningFactor+thinningFactor-1]
		}
		clear(t.requests[maxSamples/thinningFactor:])
		t.requests = t.requests[:maxSamples/thinningFactor]
		t.stride *= thinningFactor
		if t.seen%t.stride != 0 {
			return nil
		}
	}
	q := &Request{trace: t, rec: r}
	q.rec.At[Arrived] = max(now, 1)
	t.requests = append(t.requests, q)
	return q
}

// Delay is a slow network round trip to a node: one that involved no disk, and still took at least LeastDelay. From and
// To are its start and end, measured from the beginning of the trace.
type Delay struct{ From, To time.Duration }

// LeastDelay is the time from which a round trip counts as slow.
const LeastDelay = 2 * time.Millisecond

// RecordRoundTrip records the duration of a network round trip to a node that involved no disk I/O. The caller calls it
// as soon as the answer arrives, and has only one such round trip in flight for each node.
func (t *Trace) RecordRoundTrip(node ids.Node, took time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.ended && len(t.trips[node]) < maxSamples {
		t.trips[node] = append(t.trips[node], took)
	}
	if !t.ended && took >= LeastDelay && len(t.delays[node]) < maxSamples {
		now := t.Now()
		t.delays[node] = append(t.delays[node], Delay{now - took, now})
	}
}

// Result is what a trace has found out.
type Result struct {
	Lasted  time.Duration
	Seen    int // how many requests have arrived; Records has a sample of them
	Records []Record
	Trips   map[ids.Node][]time.Duration // how long messages to other nodes and their answers took, without any disk
	Delays  map[ids.Node][]Delay         // the round trips that took at least LeastDelay, oldest first
}

// End ends the trace. Requests that are still under way are in the result, too.
func (t *Trace) End() Result {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ended = true
	r := Result{Lasted: t.Now(), Seen: t.seen, Trips: t.trips, Delays: t.delays,
		Records: make([]Record, len(t.requests))}
	for i, q := range t.requests {
		r.Records[i] = q.rec
		r.Records[i].Calls = slices.Clone(q.rec.Calls) // answers may still come, and change the original
	}
	return r
}

// In tells whether the request belongs to the trace t.
func (q *Request) In(t *Trace) bool { return q.trace == t }

// Reach notes that the request reaches a point now.
func (q *Request) Reach(p Point) { q.ReachAt(p, q.trace.Now()) }

// ReachAt records the time at which the request has reached the stage p. A SCSI command may need two requests to the
// mirror. In that case the trace keeps the first request's times for Submitted and Started, and the last one's time for
// Completed.
func (q *Request) ReachAt(p Point, now time.Duration) {
	q.trace.mu.Lock()
	defer q.trace.mu.Unlock()
	if q.rec.At[p] == 0 || p == Completed {
		q.rec.At[p] = now
	}
}

// Abort notes that the host gets no answer.
func (q *Request) Abort() {
	q.trace.mu.Lock()
	q.rec.Aborted = true
	q.trace.mu.Unlock()
}

// RecordCall records that the mirror has sent a message to a node for this request. The parameter sent is the time of
// that, and the parameter confirm says that the node only has to confirm the epoch.
func (q *Request) RecordCall(node ids.Node, confirm bool, sent time.Duration) {
	q.trace.mu.Lock()
	q.rec.Calls = append(q.rec.Calls, Call{Node: node, Confirm: confirm, Sent: sent})
	q.trace.mu.Unlock()
}

// RecordResponse stores the time of a node's answer in the oldest unanswered Call that has this node and this value of
// the parameter confirm.
func (q *Request) RecordResponse(node ids.Node, confirm bool, now time.Duration) {
	q.recordResponse(node, confirm, now, LinkWait{}, DiskWait{})
}

// RecordAnswer is like RecordResponse for a read or a write, and also stores its waits in shared queues.
func (q *Request) RecordAnswer(node ids.Node, now time.Duration, link LinkWait, disk DiskWait) {
	q.recordResponse(node, false, now, link, disk)
}

func (q *Request) recordResponse(node ids.Node, confirm bool, now time.Duration, link LinkWait, disk DiskWait) {
	q.trace.mu.Lock()
	defer q.trace.mu.Unlock()
	for i := range q.rec.Calls {
		if c := &q.rec.Calls[i]; c.Node == node && c.Confirm == confirm && c.Answered == 0 {
			c.Answered, c.Link, c.Disk = now, link, disk
			return
		}
	}
}
