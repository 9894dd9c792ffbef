package notify

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Cluster is what a Notifier needs from its node.
type Cluster interface {
	// Leads tells whether this node leads, and has the effects of all commands that were committed before.
	Leads() bool
	// State returns the catalog as this node has it.
	State() *catalog.State
	// Propose commits a command to the catalog. It tries until the outcome is known, or until this node stops leading.
	Propose(ctx context.Context, b catalog.Body) error
	// Warnings returns the present warnings. Similar ones are not merged yet.
	Warnings(ctx context.Context) ([]warning.Warning, error)
}

// Config has what New needs to make a Notifier.
type Config struct {
	Cluster Cluster
	Sender  string // the node's name
	Log     *slog.Logger
	// Now returns the time on which the nodes agree, and whether it has run evenly for so long that it can be trusted.
	Now func() (now time.Time, certain bool)
	// Send delivers a message to a receiver. If it is nil, the function Send of this package does it.
	Send func(context.Context, catalog.Receiver, Message) error
}

// Notifier sends messages about events and warnings to people, while its node leads.
type Notifier struct {
	Config

	mu sync.Mutex // guards what follows
	// contacts has the results of the latest messages, by the receivers' names. It is empty while another node leads.
	contacts map[string]known
}

// New makes a Notifier.
func New(c Config) *Notifier {
	if c.Send == nil {
		c.Send = Send
	}
	return &Notifier{Config: c, contacts: map[string]known{}}
}

const (
	lookEvery  = minute / 6  // how often the warnings are read
	checkEvery = time.Second // how often to check whether this node leads, and whether there is something to send
	// away is for how long a receiver must have been out of reach before pmsapp status warns of it.
	away = 5 * minute
)

// Run sends messages whenever this node leads, until ctx ends.
func (n *Notifier) Run(ctx context.Context) {
	tick := time.NewTicker(checkEvery)
	defer tick.Stop()

	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if n.works() {
			n.lead(ctx)
		}
	}
}

// works tells whether this node has to send messages now: it leads, and all nodes know receivers and alarms.
func (n *Notifier) works() bool { return n.Cluster.Leads() && n.Cluster.State().MayTell() }

// lead sends messages until this node stops leading or ctx ends. All work that it has begun is over when it returns.
func (n *Notifier) lead(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	var work sync.WaitGroup
	defer func() {
		cancel()
		work.Wait()
		n.mu.Lock()
		n.contacts = map[string]known{}
		n.mu.Unlock()
	}()
	work.Go(func() { n.watch(ctx) })
	tick := time.NewTicker(checkEvery)
	defer tick.Stop()
	served := map[uint64]bool{} // receivers for which serve was started, by Receiver.Added
	for n.works() {
		for _, r := range n.Cluster.State().Receivers {
			if !served[r.Added] {
				served[r.Added] = true
				work.Go(func() { n.serve(ctx, r.Name, r.Added) })
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// watch reads the warnings regularly until ctx ends. It records in the catalog when an alarm begins or ends.
func (n *Notifier) watch(ctx context.Context) {
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for w := newWatch(); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		present, err := n.Cluster.Warnings(ctx)
		if err != nil {
			continue // as long as the warnings are unknown, none begins or ends
		}
		now, st := time.Now(), n.Cluster.State()
		begin, end := w.look(now, lookEvery, present, st)
		if len(begin)+len(end) == 0 {
			continue
		}
		// If this fails, a later look finds the same changes again.
		if err := n.Cluster.Propose(ctx, change(st, begin, end, now)); err != nil {
			n.Log.Debug("warnings were not recorded", "err", err)
		}
	}
}

// serve sends a receiver all its messages, until ctx ends or the receiver is removed.
func (n *Notifier) serve(ctx context.Context, name string, added uint64) {
	s, reports := server{Notifier: n}, newReporter(n)
	tick := time.NewTicker(checkEvery)
	defer tick.Stop()
	for first := true; ; first = false {
		r, ok := n.Cluster.State().Receivers[name]
		if !ok || r.Added != added {
			return
		}
		if first { // the previous leader may have sent the message in progress
			s.unsure = r.Until > r.Told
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
