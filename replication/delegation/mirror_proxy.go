package delegation

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// Mirror is the leader's proxy for a mirror on another node. It has the methods of mirror.Mirror. As a block.Device it
// refuses every request, because hosts use the other node.
type Mirror struct {
	o   *Opener
	h   *Handle
	cfg mirror.Config

	opened     chan struct{} // closed when the server has opened the mirror
	drained    chan struct{} // closed by setDrained, when a drain is complete
	setDrained func()
	done       chan struct{} // closed when this proxy has ended
	cause      error         // why it has ended; set before done is closed

	proposing context.Context // ends when nobody needs the outcome of a proposal any more
	abandon   context.CancelFunc

	// Opener.mu guards the fields below.
	geometry block.Geometry
	status   mirror.Status
	waiting  map[uint64]chan error // buffered channels for the outcomes of tasks, by task number
	calls    []func()              // see queueCallback; the first one is running
}

func newMirror(o *Opener, h *Handle, cfg mirror.Config) *Mirror {
	m := &Mirror{o: o, h: h, cfg: cfg, opened: make(chan struct{}), drained: make(chan struct{}),
		done: make(chan struct{}), waiting: map[uint64]chan error{}}
	m.setDrained = sync.OnceFunc(func() { close(m.drained) })
	m.proposing, m.abandon = context.WithCancel(context.Background())
	return m
}

// Server returns the node on which the mirror runs.
func (m *Mirror) Server() ids.Node { return m.cfg.Params.Self }

// Geometry returns the volume's size and block sizes from a local copy, without asking the server.
func (m *Mirror) Geometry() block.Geometry {
	m.o.mu.Lock()
	defer m.o.mu.Unlock()
	return m.geometry
}

// errElsewhere is the error of every request to a Mirror.
var errElsewhere = fmt.Errorf("another node serves the volume: %w", block.ErrEnded)

// Submit fails every request at once with errElsewhere, because hosts must send their I/O to the server.
func (m *Mirror) Submit(r *block.Request) {
	r.Err = errElsewhere
	r.Done(r)
}

// sendTask gives the server a task. It returns false if the mirror has ended.
func (m *Mirror) sendTask(t Task) (ok bool) {
	m.o.step(func(c *OpenerCore) { _, ok = c.SendTask(m.h, t) })
	return ok
}

// runTask gives the server a task, and returns its outcome. If the mirror ends before the server has answered, runTask
// returns the cause. It needs no timeout of its own, because the mirror ends if the server is silent for
// silenceTimeout.
func (m *Mirror) runTask(t Task) error {
	answer := make(chan error, 1)
	m.o.step(func(c *OpenerCore) {
		if number, ok := c.SendTask(m.h, t); ok {
			m.waiting[number] = answer
		}
	})
	select {
	case err := <-answer:
		return err
	case <-m.done:
	}
	select {
	case err := <-answer: // the answer has come just before the mirror ended
		return err
	default:
		return m.Err()
	}
}

// StartResync asks the server to begin a resync of the replica j. The deadline of ctx limits only how long the server
// may take to reach the node of that replica. StartResync waits for the server's answer even after ctx has ended. So
// the caller always knows whether the resync has begun.
func (m *Mirror) StartResync(ctx context.Context, j mirror.Joiner) error {
	t := Task{Kind: TaskStartResync, Joiner: &j, Within: dialWait}
	if end, ok := ctx.Deadline(); ok {
		t.Within = time.Until(end)
	}
	return m.runTask(t)
}

// StopResync asks the server to stop the resync of a node's replica. It does not wait for an answer.
func (m *Mirror) StopResync(node ids.Node) { m.sendTask(Task{Kind: TaskStopResync, Node: node}) }

// Retire asks the server to remove the healthy replica on node from the in-sync set, provided that the in-sync set
// still equals the parameter set. It does not wait for an answer.
func (m *Mirror) Retire(node ids.Node, set []ids.Node) {
	m.sendTask(Task{Kind: TaskRetire, Node: node, Nodes: set})
}

// SpaceReclaimed answers the server's request for space in the full pool of a node. The parameter made says whether
// space was freed.
func (m *Mirror) SpaceReclaimed(node ids.Node, made bool) {
	m.sendTask(Task{Kind: TaskSpaceReclaimed, Node: node, Reclaimed: made})
}

// StartScrub asks the server to begin a scrub, and waits until the server has begun or refused it.
func (m *Mirror) StartScrub(o mirror.ScrubRequest) error {
	return m.runTask(Task{Kind: TaskStartScrub, Scrub: &o})
}

// StopScrub asks the server to stop the scrub, if there is one. It does not wait for an answer.
func (m *Mirror) StopScrub() { m.sendTask(Task{Kind: TaskStopScrub}) }

// ScrubWhole tells the server on which nodes a scrub must also read the data that the clone shares with its source.
func (m *Mirror) ScrubWhole(nodes []ids.Node) { m.sendTask(Task{Kind: TaskScrubWhole, Nodes: nodes}) }

// Verify asks the server to read some ranges from the disks.
func (m *Mirror) Verify(ranges []block.Extent) { m.sendTask(Task{Kind: TaskVerify, Ranges: ranges}) }

// ReplaceUnreadable asks the server to write a block that no member can read, and waits for the outcome. The server
// bounds that wait as for a host's write.
func (m *Mirror) ReplaceUnreadable(_ context.Context, off int64, data []byte) error {
	return m.runTask(Task{Kind: TaskReplace, Offset: off, Data: data})
}

// StartFlatten asks the server to begin flattening the clone, and waits until the server has begun or refused that.
func (m *Mirror) StartFlatten() error { return m.runTask(Task{Kind: TaskStartFlatten}) }

// StopFlatten asks the server to stop the flatten, if there is one. It does not wait for an answer.
func (m *Mirror) StopFlatten() { m.sendTask(Task{Kind: TaskStopFlatten}) }

// Resize tells the server that the volume has grown. The server passes the new size on to its hosts.
func (m *Mirror) Resize(size, padding int64) {
	m.o.step(func(c *OpenerCore) {
		m.geometry.Size, m.geometry.Padding = size, padding
		c.SendTask(m.h, Task{Kind: TaskResize, Size: size, Padding: padding})
	})
}

// SetDurability tells the server whether writes may be acknowledged from memory (the parameter memory), and whether
// hosts are to see a volatile write cache (the parameter volatile). The server tells its hosts of a volatile cache
// before it acknowledges a write from memory.
func (m *Mirror) SetDurability(memory, volatile bool) {
	m.o.step(func(c *OpenerCore) {
		m.geometry.Volatile = volatile
		c.SendTask(m.h, Task{Kind: TaskSetDurability, Memory: memory, Volatile: volatile})
	})
}

// StepSnapshotPoint asks the server for the next step of a snapshot point. Config.PointStepDone is called with the
// outcome, at once if the mirror has already ended.
func (m *Mirror) StepSnapshotPoint(o mirror.PointRequest) {
	if !m.sendTask(Task{Kind: TaskPointStep, Point: &o}) && m.cfg.PointStepDone != nil {
		m.cfg.PointStepDone(failedPointReport(o, mirror.ErrClosed))
	}
}

// Drain asks the server to finish the requests under way, to begin no new ones, and to clear the write-intent bits. It
// returns nil when the server has done so, and an error if the mirror or ctx ends first.
func (m *Mirror) Drain(ctx context.Context) error {
	m.sendTask(Task{Kind: TaskDrain})
	select {
	case <-m.drained:
		m.expireStatus()
		return nil
	case <-m.done:
		return m.Err()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Done returns a channel that is closed when the mirror has ended. From then on no proposal of the mirror is under way,
// none will be made, and no function of its Config is called any more (except by StepSnapshotPoint).
func (m *Mirror) Done() <-chan struct{} { return m.done }

// Err returns why the mirror has ended, or nil if it has not. If the leader gave the server up because the server is
// out of reach, has ended or has restarted, the error is a peer.ErrLost.
func (m *Mirror) Err() error {
	select {
	case <-m.done:
		return m.cause
	default:
		return nil
	}
}

// Silence returns how long the server had been silent when the leader gave it up. It is 0 unless the mirror has ended
// because of that silence.
func (m *Mirror) Silence() time.Duration {
	if errors.Is(m.Err(), errServerSilent) {
		return silenceTimeout
	}
	return 0
}

// Close ends the mirror with a cause. It waits at most CloseWait for the server's confirmation. Without one, it logs a
// warning, and the mirror may still be open on the server until the volume gets a higher generation. When Close
// returns, the mirror makes no more catalog proposals or callbacks (see Done). Close must not be called by a function
// of the Config.
func (m *Mirror) Close(cause error) { m.close(cause, CloseWait) }

// close asks the server to close the mirror, and blocks until the proxy has ended. The parameter wait is the timeout
// for the server's confirmation.
func (m *Mirror) close(cause error, wait time.Duration) {
	m.o.step(func(c *OpenerCore) { c.Close(m.h, cause, wait) })
	<-m.done
}
