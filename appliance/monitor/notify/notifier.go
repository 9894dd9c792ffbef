package notify

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Cluster is what a Notifier needs from its node.
type Cluster interface {
	// Leads tells whether this node is the leader, and has applied all catalog commands that were committed before its
	// election.
	Leads() bool
	// State returns the catalog as this node has it.
	State() *catalog.State
	// Propose commits a command to the catalog. It tries until the outcome is known, or until this node stops leading.
	Propose(ctx context.Context, b catalog.Body) error
	// Health returns the present state of the cluster. After an error its warnings and problems may be incomplete, but
	// its Words can still be used.
	Health(ctx context.Context) (Health, error)
}

// Config has what New needs to make a Notifier.
type Config struct {
	Cluster Cluster
	Sender  string // the node's name
	Log     *slog.Logger
	// Now returns the cluster time, and whether it has run without jumps for long enough to be trusted.
	Now func() (now time.Time, certain bool)
	// Send delivers a message to a receiver. If the field is nil, the package's function Send is used.
	Send func(context.Context, catalog.Receiver, Message) error
}

// Notifier sends messages about events and warnings to people, while its node leads.
type Notifier struct {
	Config
	last lastMessages

	mu sync.Mutex // guards what follows
	// contacts maps each receiver's name to the result of the latest messages to it. It is empty while another node
	// leads.
	contacts map[string]deliveryRecord
}

// New makes a Notifier.
func New(c Config) *Notifier {
	if c.Send == nil {
		c.Send = Send
	}
	return &Notifier{Config: c, contacts: map[string]deliveryRecord{}}
}

const (
	pollInterval = minute / 6  // how often the warnings are read
	checkEvery   = time.Second // how often to check whether this node leads, and whether there is something to send
	// unreachableAfter is for how long a receiver must have been out of reach before pmsapp status warns of it.
	unreachableAfter = 5 * minute
)

// Loops returns the loop that records when an alarm begins or ends, and the loops that send messages.
func (n *Notifier) Loops() []base.Loop {
	var (
		alarms *alarmTracker
		served map[uint64]bool // receivers for which deliverTo was started, by Receiver.Added
	)
	return []base.Loop{{
		Name: "alarms", Every: pollInterval, While: n.isActive,
		Begin: func() { alarms = newAlarmTracker() },
		Step:  func(ctx context.Context) error { return n.updateAlarms(ctx, alarms) },
	}, {
		Name: "notifications", Every: checkEvery, While: n.isActive,
		Begin: func() { served = map[uint64]bool{} },
		Step: func(ctx context.Context) error {
			for _, r := range n.Cluster.State().Receivers {
				if !served[r.Added] {
					served[r.Added] = true
					base.Go(ctx, func() { n.deliverTo(ctx, r.Name, r.Added) })
				}
			}
			return nil
		},
		End: func() {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.contacts = map[string]deliveryRecord{}
		},
	}, n.lastMessageLoop()}
}

// isActive tells whether this node has to send messages now, because Raft has elected it. It does not wait for the
// take-over (base.Leads), because people most need a message when no node can take over.
func (n *Notifier) isActive() bool { return n.Cluster.Leads() }

// updateAlarms reads the warnings, and records in the catalog which alarms begin or end. If that fails, a later poll
// finds the same changes again.
func (n *Notifier) updateAlarms(ctx context.Context, w *alarmTracker) error {
	h, err := n.Cluster.Health(ctx)
	if err != nil {
		return err // as long as the warnings are unknown, none begins or ends
	}
	now, st := time.Now(), n.Cluster.State()
	begin, end := w.update(now, pollInterval, h.Warnings, st)
	if len(begin)+len(end) == 0 {
		return nil
	}
	return n.Cluster.Propose(ctx, alarmCommand(st, h.Words, begin, end, now))
}

// deliverTo sends a receiver all its messages, until ctx ends or the receiver is removed.
func (n *Notifier) deliverTo(ctx context.Context, name string, added uint64) {
	s, reports := deliveryLoop{Notifier: n}, newReporter(n)
	tick := time.NewTicker(checkEvery)
	defer tick.Stop()
	for first := true; ; first = false {
		r, ok := n.Cluster.State().Receivers[name]
		if !ok || r.Added != added {
			return
		}
		if first { // the previous leader may have sent the message in progress
			s.unconfirmed = r.Until > r.Delivered
		}
		s.step(ctx, r)
		reports.step(ctx, r)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}
