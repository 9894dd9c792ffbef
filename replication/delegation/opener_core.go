package delegation

import (
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// OpenerCore is the leader's state machine for the volumes that it has delegated to other nodes. It does no I/O. It is
// not safe for concurrent use.
//
// For each event the caller calls Tick, then the method for the event, and then Effects. It also calls Tick and Effects
// at the time that Next has returned.
type OpenerCore struct {
	id       ids.ID // Channel.Opener
	last     uint64 // Channel.Number of the newest channel
	now      time.Duration
	channels []*channel // those that are open; each server has at most one
	closing  []*Handle  // the mirrors that wait until their servers have closed them
	effects  []OpenerEffect
}

// OpenerEffect is something that an OpenerCore wants done. The effects for one Handle must keep their order.
type OpenerEffect interface{ carryOut(*Opener) }

type (
	// SendTasks asks the caller to send a task batch to a server, with the timeout CallLimit, and to pass the outcome
	// to Answered.
	SendTasks struct {
		To    ids.Node
		Batch TaskBatch
	}
	// DeliverReport gives the user of a mirror a report, with the error that belongs to it. Proposals and the end of
	// the mirror have effects of their own. If the core has synthesized the report on behalf of a server that was given
	// up, the report names no Service.
	DeliverReport struct {
		Handle *Handle
		Report Report
		Err    error
	}
	// Propose asks for a command to be proposed to the catalog. The caller calls Decided when the outcome is known. The
	// caller may also report the outcome as unknown, but only once it is certain that no later command can reach the
	// Raft log before this one.
	Propose struct {
		Handle *Handle
		Body   catalog.Body
	}
	// AbandonProposal says that nobody needs the outcome of the proposal that is under way. The caller still calls
	// Decided.
	AbandonProposal struct{ Handle *Handle }
	// Ended is the last effect for a mirror. Only now may the volume be given to another server.
	Ended struct {
		Handle *Handle
		Cause  error
	}
	// ServerAbandoned says that the mirrors of a server end, because it is out of reach or its process has ended.
	ServerAbandoned struct {
		Server ids.Node
		Why    error
	}
	// CloseUnconfirmed says that a server has not reported in time that it has closed a mirror.
	CloseUnconfirmed struct{ Handle *Handle }
)

// NewOpenerCore returns a core without mirrors. No other core may ever have had the same id.
func NewOpenerCore(id ids.ID) *OpenerCore { return &OpenerCore{id: id} }

// Tick sets the core's clock. The origin of that clock is arbitrary.
func (o *OpenerCore) Tick(now time.Duration) { o.now = now }

// Effects handles expired timeouts, and begins the task batches that are due. It returns the actions that the core has
// requested since the last call of Effects.
func (o *OpenerCore) Effects() []OpenerEffect {
	for _, h := range slices.Clone(o.closing) {
		if o.now >= h.closeBy {
			o.emit(CloseUnconfirmed{h})
			o.endMirror(h, h.cause)
		}
	}
	for _, c := range slices.Clone(o.channels) {
		if c.state != calling && o.now >= c.due {
			o.beginRound(c)
		}
	}
	out := o.effects
	o.effects = nil
	return out
}

// Next returns the core's next deadline, at which the caller has to call Tick and Effects. The result ok is false if
// there is no deadline.
func (o *OpenerCore) Next() (at time.Duration, ok bool) {
	var next earliest
	for _, h := range o.closing {
		next.note(h.closeBy)
	}
	for _, c := range o.channels {
		if c.state != calling {
			next.note(c.due)
		}
	}
	return next.at, next.isSet
}

func (o *OpenerCore) emit(e OpenerEffect) { o.effects = append(o.effects, e) }

// channelTo returns the open channel to a server, or nil.
func (o *OpenerCore) channelTo(server ids.Node) *channel {
	for _, c := range o.channels {
		if c.server == server {
			return c
		}
	}
	return nil
}

// Open asks the node p.Self to open a mirror under p.Generation. waitsForSpace says whether writes may wait for space
// in a full pool. A DeliverReport with ReportOpened follows, or Ended.
func (o *OpenerCore) Open(p mirror.Params, waitsForSpace bool) (*Handle, error) {
	id := Service{Volume: p.Volume.ID, Epoch: p.Epoch, Generation: p.Generation}
	c := o.channelTo(p.Self)
	switch {
	case p.Generation == 0:
		return nil, fmt.Errorf("%w: another node can serve volume %s only under a generation", mirror.ErrParams,
			id.Volume)
	case c != nil && c.mirrors[id] != nil:
		return nil, fmt.Errorf("%w: volume %s has been given to node %s under generation %d already", mirror.ErrParams,
			id.Volume, p.Self, id.Generation)
	case c == nil:
		o.last++
		c = &channel{id: Channel{o.id, o.last}, server: p.Self, mirrors: map[Service]*Handle{}, counted: o.now}
		o.channels = append(o.channels, c)
	}
	h := &Handle{c: c, id: id, pendingStarts: map[uint64]Task{}}
	c.mirrors[id] = h
	h.addTask(Task{Kind: TaskOpen, Params: &p, WaitsForSpace: waitsForSpace})
	return h, nil
}

// Suspect says that the process of a node may have ended. If the node serves volumes, the leader contacts that node at
// once, to check that its process still runs.
func (o *OpenerCore) Suspect(n ids.Node) {
	if c := o.channelTo(n); c != nil {
		c.suspected = true
		c.wake()
	}
}

// StopLeading says that the node has stopped leading. The servers are not told of anything that happens to the present
// mirrors from now on. The core gets the new id, so that it answers reports on its old channels with ReportAck.Unknown.
func (o *OpenerCore) StopLeading(id ids.ID) {
	o.id = id
	for _, c := range slices.Clone(o.channels) {
		o.closeChannel(c)
	}
}
