package snapshot

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// Config identifies the snapshot that a Device reads, and says how to reach the nodes that store it.
type Config struct {
	Volume   ids.Volume
	Point    ids.ID         // the id of the snapshot point
	Geometry block.Geometry // the geometry of the snapshot; MaxLen is at most 8 MiB
	// Nodes returns the nodes that may have the complete snapshot, the best one first. It must not block.
	Nodes func() []ids.Node
	// Members returns those of these nodes that are in the in-sync set. Only their live bytes are the current content
	// of the volume.
	Members  func() []ids.Node
	Sessions Sessions
	// Live is the mirror of the volume. A Read of 0 bytes is used to ask whether it still serves the volume.
	Live block.Device
	// Hold is how long a read waits until a node that has the bytes can be reached. After that it ends with
	// block.ErrHeld.
	Hold time.Duration
	// SkipsAbsent makes a read end with block.ErrMedium if the nodes in reach cannot read the bytes, although an absent
	// node may have them. It is for a reader that only reports bad blocks, and never for one that copies a snapshot.
	SkipsAbsent bool
	Observer    Observer // may be nil
	// ReadFailed is called with the range of each read that no reachable node could serve, because of corrupt or
	// unreadable blocks. It must not block, and may be nil.
	ReadFailed func(block.Extent)
}

// Observer is told how a Device is used.
type Observer interface {
	// Reading is called before each read of the snapshot's bytes, and during the preflight of a rollback to it. Queries
	// for ranges do not count.
	Reading()
	// Closed is called at the end of Close.
	Closed()
}

// Sessions gives access to the leader's sessions with the nodes.
type Sessions interface {
	// Session returns a live session with a node. If there is none, it tries once to open one; see mirror.Sessions.
	Session(ctx context.Context, node ids.Node) (peer.Session, error)
}

// ErrReadOnly is returned for requests that would change a snapshot.
var ErrReadOnly = errors.New("snapshot: a snapshot cannot be written to")

// maxRead is how many bytes one command to a node reads, at most.
const maxRead = 8 << 20

// Device presents a snapshot as a block.Device. It answers Read and Map while the volume is served. Requests that
// would change the snapshot end with ErrReadOnly. It is safe for concurrent use.
type Device struct {
	cfg    Config
	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	// lacksBase says that Changed has timed out waiting for a node with the base snapshot, and does not wait again.
	lacksBase atomic.Bool
	// isBackground is set by ReadInBackground.
	isBackground atomic.Bool

	mu     sync.Mutex             // guards what follows
	ended  bool                   // whether Close was called
	work   sync.WaitGroup         // the requests under way
	failed map[ids.Node]time.Time // by node: when it last lacked the snapshot, or could not be reached
}

// Open returns a Device. It sends nothing to a node before the first request.
func Open(cfg Config) *Device {
	d := &Device{cfg: cfg, failed: map[ids.Node]time.Time{}}
	d.ctx, d.cancel = context.WithCancel(context.Background())
	return d
}

// Close ends the requests under way, and all later ones, with block.ErrEnded. It waits until those under way have
// ended.
func (d *Device) Close() {
	d.mu.Lock()
	d.ended = true
	d.mu.Unlock()
	d.cancel()
	d.work.Wait()
	if d.cfg.Observer != nil {
		d.cfg.Observer.Closed()
	}
}

func (d *Device) noteReading() {
	if d.cfg.Observer != nil {
		d.cfg.Observer.Reading()
	}
}

// Geometry returns the size and the block sizes of the snapshot (block.Device).
func (d *Device) Geometry() block.Geometry { return d.cfg.Geometry }

// Live returns the mirror of the snapshot's volume.
func (d *Device) Live() block.Device { return d.cfg.Live }

// Submit starts a Read, Map or Flush in a goroutine, and calls r.Done when it has ended. Any other request fails at
// once with ErrReadOnly (block.Device).
func (d *Device) Submit(r *block.Request) {
	g := &d.cfg.Geometry
	switch {
	case r.Op != block.Read && r.Op != block.Map && r.Op != block.Flush:
		r.Err = ErrReadOnly
	case r.Off < 0 || r.Len < 0 || r.Off > g.Size-r.Len || (r.Off|r.Len)%int64(g.Logical) != 0,
		r.Op == block.Read && (int64(len(r.Data)) != r.Len || r.Len > g.MaxLen):
		r.Err = block.ErrRange
	default:
		d.mu.Lock()
		if !d.ended {
			d.work.Go(func() { d.execute(r) })
			d.mu.Unlock()
			return
		}
		d.mu.Unlock()
		r.Err = block.ErrEnded
	}
	r.Done(r)
}

// execute answers a request from the replicas, and calls r.Done. Concurrently it asks the mirror whether this node
// still serves the volume, and fails the request if not.
func (d *Device) execute(r *block.Request) {
	confirmed := make(chan error, 1)
	d.cfg.Live.Submit(&block.Request{Op: block.Read, Done: func(q *block.Request) { confirmed <- q.Err }})
	r.Err = nil
	switch {
	case r.Op == block.Read && r.Len > 0:
		r.Err = d.ReadAt(d.ctx, r.Data, r.Off)
	case r.Op == block.Map && r.Len > 0:
		r.Extents, r.Err = d.Extents(d.ctx, r.Off, r.Len, r.Grain, r.Most)
	}
	if err := <-confirmed; err != nil {
		r.Err = err
	}
	if d.ctx.Err() != nil {
		r.Err = block.ErrEnded
	}
	r.Done(r)
}

// ReadAt fills b with the bytes of the snapshot at off. Offset and length are multiples of 512. It does not check
// whether the volume is still served. The error is block.ErrMedium if no node can read some of the bytes.
func (d *Device) ReadAt(ctx context.Context, b []byte, off int64) error {
	for len(b) > 0 {
		n := min(len(b), maxRead)
		if err := d.read(ctx, b[:n], off); err != nil {
			return err
		}
		b, off = b[n:], off+int64(n)
	}
	return nil
}

const blockSize = 4096 // the unit in which a disk may fail to read

// read reads at most maxRead bytes of the snapshot. After a medium error it splits the range in halves, so that
// different nodes can supply different parts.
func (d *Device) read(ctx context.Context, b []byte, off int64) error {
	_, err := d.query(ctx, peer.Command{Kind: peer.ReadSnapshot, Off: off, Len: int64(len(b)), Data: b})
	if n := len(b) / 2 / blockSize * blockSize; errors.Is(err, block.ErrMedium) && n > 0 {
		// No node can read all of it, but each may be able to read some parts.
		if err = d.read(ctx, b[:n], off); err != nil {
			return err
		}
		return d.read(ctx, b[n:], off+int64(n))
	}
	return err
}

// Extents returns the parts of a range that have data, as block.Map does, in units of 16 KiB.
func (d *Device) Extents(ctx context.Context, off, n, grain, most int64) ([]block.Extent, error) {
	a, err := d.query(ctx, peer.Command{Kind: peer.SnapshotExtents, Off: off, Len: n, Grain: grain, MaxExtents: most})
	return extents(a, err, off, n)
}

// extents returns the ranges in a response to a query about n bytes at off. If no node could answer, it returns the
// whole range, so that the caller reads it and gets the error.
func extents(a peer.Response, err error, off, n int64) ([]block.Extent, error) {
	if errors.Is(err, block.ErrMedium) {
		return []block.Extent{{Off: off, Len: n}}, nil
	}
	return a.Extents, err
}

// ErrNowhere is returned if all nodes have answered that they do not have the complete snapshot. It is a
// block.ErrMedium, since a host cannot get the bytes any more.
var ErrNowhere = fmt.Errorf("no node has the whole snapshot: %w", block.ErrMedium)
