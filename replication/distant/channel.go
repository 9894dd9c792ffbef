package distant

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

const (
	// beat is the longest pause between two messages with news from a server. It is also how long a call may take
	// before it is repeated.
	beat = 250 * time.Millisecond
	// silence is how long the leader waits for a server that sends no news, or takes no tasks.
	silence = time.Second
	// pause is how long a caller waits after a call that has failed.
	pause = 50 * time.Millisecond
)

// Reasons why a server is given up. Each is also a peer.ErrLost.
var (
	errSilent = fmt.Errorf("the node that serves the volume has not been in reach for %v: %w", silence, peer.ErrLost)
	errAnew   = fmt.Errorf("pmsapp has restarted on the node that serves the volume: %w", peer.ErrLost)
	errGone   = fmt.Errorf("pmsapp does not run any more on the node that serves the volume: %w", peer.ErrLost)
)

// channel is the leader's end of a Channel. It has the mirrors that one server runs for this leader. It is closed when
// its last mirror has ended, or when the server is out of reach; then all its mirrors end. A server whose news come by
// a closed channel is told to close its mirrors.
type channel struct {
	o      *Opener
	id     Channel
	server ids.Node
	wake   chan struct{} // there is a task to be sent, or the channel is closed

	// turn is held while reports are taken. So the functions of a mirror.Config are called one at a time. It is locked
	// before Opener.mu, and guards taken and the field owed of mirrors.
	turn  sync.Mutex
	taken uint64 // how many reports were taken

	mirrors map[Service]*Mirror
	process ids.ID // Order.Server; zero until the server has told it
	out     outbox[Task]
	closed  bool
	unheard time.Duration // since the last news
	untaken time.Duration // for how long calls to the server have failed
	// doubted is set by Opener.Doubt, and cleared when an order is made. If its call fails, untaken keeps the next ones
	// coming.
	doubted bool

	// asking has room for one: who asks the server for the status of its mirrors puts something in, and guards asked.
	asking chan struct{}
	asked  time.Time // when the server was last asked
}

func newChannel(o *Opener, id Channel, server ids.Node) *channel {
	return &channel{o: o, id: id, server: server, wake: make(chan struct{}, 1), mirrors: map[Service]*Mirror{},
		asking: make(chan struct{}, 1)}
}

// signal wakes the goroutine that waits for c, or makes its next wait end at once.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// run sends tasks to the server until the channel is closed.
func (c *channel) run() {
	last := time.Now()
	for {
		o, isNeeded, isOpen := c.order()
		if !isOpen {
			return
		}
		var a Answer
		var err error
		began := time.Now()
		if isNeeded {
			err = c.call(o, &a, beat)
		}
		now := time.Now()
		if err := c.judge(a, err, now.Sub(last), now.Sub(began)); err != nil {
			c.fail(err)
			return
		}
		last = now
		switch {
		case err != nil:
			time.Sleep(pause)
		case len(o.Tasks) < batch:
			select {
			case <-c.wake:
			case <-time.After(beat):
			}
		}
	}
}

// order returns the next order. It is needed if it has tasks, or if there is a sign that the server's process has ended
// or restarted: it has missed a beat, it is doubted, or the last call has failed. The first order only asks for the
// process.
func (c *channel) order() (o Order, isNeeded, isOpen bool) {
	c.o.mu.Lock()
	defer c.o.mu.Unlock()
	o.Channel, o.Server = c.id, c.process
	if c.process.IsZero() {
		return o, true, !c.closed
	}
	o.First, o.Tasks = c.out.next()
	isNeeded = len(o.Tasks) > 0 || c.unheard >= 2*beat || c.doubted || c.untaken > 0
	c.doubted = false
	return o, isNeeded, !c.closed
}

func (c *channel) call(o Order, a *Answer, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return c.o.cfg.Call(ctx, c.server, o, a)
}

// judge takes the answer to an order, or the error of the call. It returns an error if the server has to be given up.
// turn is how long the last turn of run took, and call how long its call took. If this process stood still meanwhile,
// the server is not to blame. So each counts at most as two beats.
func (c *channel) judge(a Answer, err error, turn, call time.Duration) error {
	c.o.mu.Lock()
	defer c.o.mu.Unlock()
	c.unheard += min(turn, 2*beat)
	switch {
	case err != nil:
		c.untaken += min(call, 2*beat) + pause
	case c.process.IsZero():
		c.process, a.Unknown = a.Server, false
		signal(c.wake)
	default:
		c.untaken = 0
		c.out.took(a.Taken)
	}
	switch {
	case c.closed:
		return nil
	case a.Unknown:
		return errAnew
	case errors.Is(err, syscall.ECONNREFUSED):
		return errGone
	case c.unheard > silence || c.untaken > silence:
		return errSilent
	}
	return nil
}

// fail closes the channel, and ends all its mirrors.
func (c *channel) fail(why error) {
	c.o.cfg.Log.Warn("a node that serves volumes is given up", "node", c.server.String(), "error", why)
	c.o.mu.Lock()
	all := c.close()
	c.o.mu.Unlock()
	for _, m := range all {
		m.end(why)
	}
}

// close closes the channel, and returns its mirrors. Opener.mu is held.
func (c *channel) close() []*Mirror {
	c.closed = true
	if c.o.channels[c.server] == c {
		delete(c.o.channels, c.server)
	}
	signal(c.wake)
	return slices.Collect(maps.Values(c.mirrors))
}

// remove forgets a mirror that has ended. Opener.mu is held.
func (c *channel) remove(m *Mirror) {
	delete(c.mirrors, m.id)
	if len(c.mirrors) == 0 {
		c.close()
	}
}

// errGap is returned for news that are not complete. A correct server never sends them.
var errGap = errors.New("reports are missing before this one")

// take takes the reports that are new.
func (c *channel) take(n News) (Reply, error) {
	c.turn.Lock()
	defer c.turn.Unlock()
	reports, ok := fresh(c.taken, n.First, n.Reports)
	if !ok {
		return Reply{}, errGap
	}
	for _, r := range reports {
		c.taken++
		c.o.mu.Lock()
		m := c.mirrors[r.Service]
		c.o.mu.Unlock()
		if m != nil {
			m.take(c.taken, r)
		}
	}
	c.o.mu.Lock()
	defer c.o.mu.Unlock()
	return Reply{Taken: c.taken, Closed: c.closed}, nil
}
