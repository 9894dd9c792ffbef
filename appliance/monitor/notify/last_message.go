package notify

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
)

// This file tells a receiver at its former address who has removed or changed it (DESIGN.md, "The last message").

const (
	// changeWithin is how long after ExpectChange the change may be committed. It is longer than any call takes.
	changeWithin = 5 * minute
	// A last message is tried lastAttempts times. The pauses double from firstLastPause, and add up to about an hour.
	lastAttempts   = 9
	firstLastPause = 15 * time.Second
	// While more than maxRepeatedLast last messages are under way, those that fail are not repeated.
	maxRepeatedLast = 4 * catalog.MaxReceivers
)

// lastMessages has the receivers that this node was asked to remove or change.
type lastMessages struct {
	underWay atomic.Int64

	mu       sync.Mutex                // guards what follows
	expected map[string]expectedChange // by the name of the receiver
	due      []lastMessage
}

type expectedChange struct {
	former catalog.Receiver
	index  uint64 // of the state that has these settings
	at     time.Time
}

// lastMessage is a message to the former settings of a receiver. Receiver.Until is the index of the change.
type lastMessage struct {
	to      catalog.Receiver
	message Message
}

// ExpectChange must be called before a receiver is removed or changed. If the catalog then announces such a change,
// this node sends a last message with the present settings, even if it has ceased to lead. It does not block.
func (n *Notifier) ExpectChange(name string) {
	n.last.mu.Lock()
	defer n.last.mu.Unlock()

	st := n.Cluster.State()
	n.last.collect(st, n.Sender)

	if r, exists := st.Receivers[name]; exists {
		if n.last.expected == nil {
			n.last.expected = map[string]expectedChange{}
		}

		n.last.expected[name] = expectedChange{former: r, index: st.Index, at: time.Now()}
	}
}

// collect composes the messages about the expected changes that have happened. The caller holds mu.
func (l *lastMessages) collect(st *catalog.State, sender string) {
	for name, x := range l.expected {
		newer := eventsAfter(st.Events, x.index)
		i := slices.IndexFunc(newer, func(e catalog.Event) bool { return announcesChangeOf(e, name) })

		if i >= 0 {
			to := x.former
			to.Until, to.Missed = newer[i].Index, slices.Concat(to.Missed, to.Later)
			m := compose(st, to, sender)
			m.ID += "-last"
			l.due = append(l.due, lastMessage{to, m})
		}

		if i >= 0 || time.Since(x.at) > changeWithin {
			delete(l.expected, name)
		}
	}
}

// announcesChangeOf tells whether an event says that somebody has removed or changed a receiver. That receiver gets the
// event whatever its level.
func announcesChangeOf(e catalog.Event, receiver string) bool {
	return e.Kind == string(event.ProtectionReduced) && events.Decode(e).Args.Name == receiver
}

// lastMessageLoop runs on all nodes, so that a transfer of the leadership does not suppress a message.
func (n *Notifier) lastMessageLoop() base.Loop {
	return base.Loop{Name: "last-messages", Every: checkEvery, Step: func(ctx context.Context) error {
		n.last.mu.Lock()
		defer n.last.mu.Unlock()

		n.last.collect(n.Cluster.State(), n.Sender)
		for _, x := range n.last.due {
			base.Go(ctx, func() { n.sendLast(ctx, x) })
		}

		n.last.due = nil

		return nil
	}}
}

func (n *Notifier) sendLast(ctx context.Context, x lastMessage) {
	n.last.underWay.Add(1)
	defer n.last.underWay.Add(-1)

	if _, hasAddress := n.atSameAddress(x.to); hasAddress && !await.Sleep(ctx, firstLastPause) {
		return
	}

	x.message.ClusterName = n.Cluster.State().ClusterName
	n.explain(ctx, &x.message)

	for attempt := 1; ; attempt++ {
		if r, hasAddress := n.atSameAddress(x.to); hasAddress && r.Delivered >= x.to.Until {
			return // It has got the news with its new settings.
		}

		err := n.Send(ctx, x.to, x.message)
		if err == nil {
			n.Log.Info("a receiver has got its last message", "receiver", x.to.Name, "message", x.message.ID)
			return
		}

		if attempt == lastAttempts || n.last.underWay.Load() > maxRepeatedLast {
			n.Log.Warn("a receiver that was removed or changed could not be notified", "receiver", x.to.Name)
			return
		}

		if !await.Sleep(ctx, firstLastPause<<(attempt-1)) {
			return
		}
	}
}

// atSameAddress returns the present settings of a receiver, and whether they still lead to the same people.
func (n *Notifier) atSameAddress(former catalog.Receiver) (catalog.Receiver, bool) {
	r := n.Cluster.State().Receivers[former.Name]

	return r, r.Added == former.Added && r.Form == former.Form && r.URL == former.URL && r.To == former.To
}
