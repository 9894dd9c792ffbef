package distant

import (
	"context"
	"fmt"
	"log/slog"
	"sync"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// OpenerConfig is what an Opener needs.
type OpenerConfig struct {
	// Call sends an order to a node's Server, and decodes the answer into out.
	Call func(ctx context.Context, to ids.Node, o Order, out *Answer) error
	Log  *slog.Logger
}

// Opener opens mirrors on other nodes, for the leader. Its methods are safe for concurrent use. When the last
// mirror has ended, its goroutines end, too.
type Opener struct {
	cfg OpenerConfig

	// mu guards the fields below and, unless they say otherwise, those of channels and mirrors. It is never held while
	// anything outside this package is called.
	mu       sync.Mutex
	id       ids.ID // Channel.Opener
	last     uint64 // Channel.Number of the newest channel
	channels map[ids.Node]*channel
}

// NewOpener returns an Opener.
func NewOpener(cfg OpenerConfig) *Opener {
	return &Opener{cfg: cfg, id: ids.New(), channels: map[ids.Node]*channel{}}
}

// Open opens a mirror on the node c.Params.Self, under c.Params.Term, which must be higher than all earlier terms of
// the volume in this epoch. The server has to open its sessions first, so ctx should allow 2 s. If Open
// returns an error, the mirror may have been opened all the same: only a higher term ends it for certain.
func (o *Opener) Open(ctx context.Context, c mirror.Config) (*Mirror, error) {
	m, err := o.begin(c)
	if err != nil {
		return nil, err
	}
	select {
	case <-m.opened:
		return m, nil
	case <-m.done:
		return nil, m.Err()
	case <-ctx.Done():
		err := fmt.Errorf("node %s has not opened the volume in time: %w", m.Server(), context.Cause(ctx))
		m.close(err, 0)
		return nil, err
	}
}

// begin asks the server to open a mirror.
func (o *Opener) begin(c mirror.Config) (*Mirror, error) {
	p := c.Params
	id := Service{Volume: p.Volume.ID, Epoch: p.Epoch, Term: p.Term}
	o.mu.Lock()
	defer o.mu.Unlock()
	ch := o.channels[p.Self]
	switch {
	case p.Term == 0:
		return nil, fmt.Errorf("%w: another node can serve volume %s only under a term", mirror.ErrParams, id.Volume)
	case ch != nil && ch.mirrors[id] != nil:
		return nil, fmt.Errorf("%w: volume %s has been given to node %s under term %d already", mirror.ErrParams,
			id.Volume, p.Self, id.Term)
	case ch == nil:
		o.last++
		ch = newChannel(o, Channel{o.id, o.last}, p.Self)
		o.channels[p.Self] = ch
		go ch.run()
	}
	m := newMirror(ch, id, c)
	ch.mirrors[id] = m
	m.add(Task{Kind: open, Params: &p, MakesRoom: c.Room != nil})
	return m, nil
}

// Handle takes what a node's Server reports about its mirrors, or asks for them.
func (o *Opener) Handle(_ context.Context, from ids.Node, n News) (Reply, error) {
	c, reply := o.channelOf(from, n.Channel)
	if c == nil {
		return reply, nil
	}
	return c.take(n)
}

// channelOf returns the channel by which news have come, and notes that its server is alive. If there is none, the
// reply tells the server why.
func (o *Opener) channelOf(from ids.Node, id Channel) (*channel, Reply) {
	o.mu.Lock()
	defer o.mu.Unlock()
	c := o.channels[from]
	switch {
	case id.Opener != o.id:
		return nil, Reply{Unknown: true}
	case c == nil || c.id != id:
		return nil, Reply{Closed: true}
	}
	c.unheard = 0
	return c, Reply{}
}

// Doubt says that the process of a node may have ended. If the node serves volumes, it is asked at once. Doubt does not
// block.
func (o *Opener) Doubt(n ids.Node) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if c := o.channels[n]; c != nil {
		c.doubted = true
		signal(c.wake)
	}
}

// Leave is called when the node stops leading, before its mirrors are closed. The servers are then not told of
// anything that happens to these mirrors. They go on until the next leader fences them.
func (o *Opener) Leave() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.id = ids.New()
	for _, c := range o.channels {
		c.close()
	}
}
