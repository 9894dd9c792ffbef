package distant

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// closeWait is how long Close waits until the server has closed the mirror.
const closeWait = 500 * time.Millisecond

// Mirror is the leader's end of a mirror on another node. It has the methods of mirror.Mirror. As a block.Device it
// refuses every request, because hosts use the other node.
type Mirror struct {
	c   *channel
	id  Service
	cfg mirror.Config
	log *slog.Logger

	opened  chan struct{} // closed when the server has opened the mirror
	drained chan struct{} // closed when a drain is complete
	shut    chan struct{} // closed when the server has closed the mirror
	done    chan struct{} // closed when this end has ended; see end

	ctx  context.Context // ends when no proposal is to be made any more
	stop context.CancelFunc
	work sync.WaitGroup // the goroutine that proposes

	// Opener.mu guards the fields below.
	geometry  block.Geometry
	status    mirror.Status
	waiting   map[uint64]question // by the number of the task
	proposals []proposal          // those that wait for the one that is under way
	proposing bool                // the goroutine that proposes is running
	refusing  bool                // no further proposal is accepted
	owed      owed                // calls of functions of cfg that are still to come
	cause     error               // why the mirror has ended or is about to; nil if it is not
	ending    bool                // end was called
	settled   bool                // nothing that the server reports counts any more
}

// question is a task whose outcome a caller waits for.
type question struct {
	task   Task
	answer chan error // has room for the answer
}

func newMirror(c *channel, id Service, cfg mirror.Config) *Mirror {
	m := &Mirror{c: c, id: id, cfg: cfg, opened: make(chan struct{}), drained: make(chan struct{}),
		shut: make(chan struct{}), done: make(chan struct{}), waiting: map[uint64]question{}}
	m.log = cfg.Log.With("volume", id.Volume.String(), "epoch", uint64(id.Epoch), "term", id.Term,
		"server", c.server.String())
	m.ctx, m.stop = context.WithCancel(context.Background())
	return m
}

// Server returns the node on which the mirror runs.
func (m *Mirror) Server() ids.Node { return m.c.server }

// Geometry implements block.Device.
func (m *Mirror) Geometry() block.Geometry {
	m.c.o.mu.Lock()
	defer m.c.o.mu.Unlock()
	return m.geometry
}

// errElsewhere is the error of every request to a Mirror.
var errElsewhere = fmt.Errorf("another node serves the volume: %w", block.ErrEnded)

// Submit implements block.Device.
func (m *Mirror) Submit(r *block.Request) {
	r.Err = errElsewhere
	r.Done(r)
}

// add gives the server a task, and returns the task's number. Opener.mu is held.
func (m *Mirror) add(t Task) uint64 {
	t.Service = m.id
	signal(m.c.wake)
	return m.c.out.add(t)
}

// tell gives the server a task.
func (m *Mirror) tell(t Task) {
	m.c.o.mu.Lock()
	defer m.c.o.mu.Unlock()
	m.add(t)
}

// ask gives the server a task, and returns its outcome. If the mirror ends before the server has answered, ask returns
// the cause. It does not wait for long, because the mirror ends when the server is silent.
func (m *Mirror) ask(t Task) error {
	answer := make(chan error, 1)
	m.c.o.mu.Lock()
	m.waiting[m.add(t)] = question{t, answer}
	m.c.o.mu.Unlock()
	select {
	case err := <-answer:
		return err
	case <-m.done:
	}
	select {
	case err := <-answer: // it has come just before the end
		return err
	default:
		return m.Err()
	}
}

// StartResync is like mirror.Mirror.StartResync. The server has as long as ctx to reach the joiner, and StartResync
// waits for its answer in any case. So the caller always knows whether the resync has begun.
func (m *Mirror) StartResync(ctx context.Context, j mirror.Joiner) error {
	t := Task{Kind: startResync, Joiner: &j, Within: dialWait}
	if end, ok := ctx.Deadline(); ok {
		t.Within = time.Until(end)
	}
	return m.ask(t)
}

// StopResync is like mirror.Mirror.StopResync.
func (m *Mirror) StopResync(node ids.Node) { m.tell(Task{Kind: stopResync, Node: node}) }

// Retire is like mirror.Mirror.Retire.
func (m *Mirror) Retire(node ids.Node, set []ids.Node) {
	m.tell(Task{Kind: retire, Node: node, Nodes: set})
}

// MakeRoom is like mirror.Mirror.MakeRoom.
func (m *Mirror) MakeRoom(node ids.Node, made bool) {
	m.tell(Task{Kind: makeRoom, Node: node, Made: made})
}

// StartScrub is like mirror.Mirror.StartScrub.
func (m *Mirror) StartScrub(o mirror.ScrubOrder) error {
	return m.ask(Task{Kind: startScrub, Scrub: &o})
}

// StopScrub is like mirror.Mirror.StopScrub.
func (m *Mirror) StopScrub() { m.tell(Task{Kind: stopScrub}) }

// ScrubWhole is like mirror.Mirror.ScrubWhole.
func (m *Mirror) ScrubWhole(nodes []ids.Node) { m.tell(Task{Kind: scrubWhole, Nodes: nodes}) }

// StartFlatten is like mirror.Mirror.StartFlatten.
func (m *Mirror) StartFlatten() error { return m.ask(Task{Kind: startFlatten}) }

// StopFlatten is like mirror.Mirror.StopFlatten.
func (m *Mirror) StopFlatten() { m.tell(Task{Kind: stopFlatten}) }

// Resize is like mirror.Mirror.Resize. The server also tells its hosts.
func (m *Mirror) Resize(size int64) {
	m.c.o.mu.Lock()
	defer m.c.o.mu.Unlock()
	m.geometry.Size = size
	m.add(Task{Kind: resize, Size: size})
}

// SetDurability is like mirror.Mirror.SetDurability. The server tells its hosts of a volatile cache before it
// acknowledges a write from memory.
func (m *Mirror) SetDurability(memory, volatile bool) {
	m.c.o.mu.Lock()
	defer m.c.o.mu.Unlock()
	m.geometry.Volatile = volatile
	m.add(Task{Kind: setDurability, Memory: memory, Volatile: volatile})
}

// Cut is like mirror.Mirror.Cut. If the mirror has ended, Config.Cut is called at once.
func (m *Mirror) Cut(o mirror.CutOrder) {
	m.c.o.mu.Lock()
	isOver := m.settled
	if !isOver {
		m.owed.cut = &o
		m.add(Task{Kind: makeCut, Cut: &o})
	}
	m.c.o.mu.Unlock()
	if isOver {
		m.failCut(o, mirror.ErrClosed)
	}
}

// Drain is like mirror.Mirror.Drain.
func (m *Mirror) Drain(ctx context.Context) error {
	m.tell(Task{Kind: drain})
	select {
	case <-m.drained:
		return nil
	case <-m.done:
		return m.Err()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Done is like mirror.Mirror.Done. When the channel is closed, no proposal of the mirror is under way, none will be
// made, and no function of its Config is called any more (except by Cut).
func (m *Mirror) Done() <-chan struct{} { return m.done }

// Err is like mirror.Mirror.Err. If the server was given up because it is out of reach, has ended or has restarted,
// the error is a peer.ErrLost.
func (m *Mirror) Err() error {
	select {
	case <-m.done:
	default:
		return nil
	}
	m.c.o.mu.Lock()
	defer m.c.o.mu.Unlock()
	return m.cause
}

// Close ends the mirror with a cause. It waits for the server at most closeWait. If the server has not answered by
// then, that is written to the log, and the mirror may still be open there: only a higher term ends it for certain.
// After Close, the same is true as when Done is closed. Close must not be called by a function of the Config.
func (m *Mirror) Close(cause error) { m.close(cause, closeWait) }

// close does what Close says, but waits for the server only as long as wait.
func (m *Mirror) close(cause error, wait time.Duration) {
	if cause == nil {
		cause = mirror.ErrClosed
	}
	m.c.o.mu.Lock()
	isFirst, isOpen := m.cause == nil, !m.c.closed
	if isFirst {
		m.cause, m.refusing = cause, true
		m.add(Task{Kind: closeIt, Failure: pack(cause)})
	}
	m.c.o.mu.Unlock()
	if !isFirst {
		<-m.done
		return
	}
	m.stop()
	if isOpen {
		m.awaitServer(wait)
	}
	m.end(cause)
	<-m.done
}

// awaitServer waits until the server has closed the mirror, but only for so long.
func (m *Mirror) awaitServer(wait time.Duration) {
	late := time.NewTimer(wait)
	defer late.Stop()
	select {
	case <-m.shut:
	case <-m.done:
	case <-late.C:
		m.log.Warn("the server has not confirmed that the volume is closed; a higher term will end it there",
			"waited", wait)
	}
}

// end ends this end of the mirror, and returns at once. done is closed when the last proposal has ended: until then
// the volume must not be given to another server, because the proposal could be applied after those of that server.
func (m *Mirror) end(cause error) {
	m.c.o.mu.Lock()
	defer m.c.o.mu.Unlock()
	if m.ending {
		return
	}
	m.ending, m.refusing = true, true
	if m.cause == nil {
		m.cause = cause
	}
	m.stop()
	go func() {
		m.work.Wait()
		m.settle()
		close(m.done)
	}()
}
