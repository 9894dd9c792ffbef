package mirror

import (
	"errors"
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// Params are the parameters of New. Before it calls New, the caller has taken over the volume from the former leader
// (invariant 7): Epoch is committed; every member's node has confirmed that it refuses lower epochs; members that did
// not confirm it, or whose replica is out of date (invariant 14), have left the in-sync set; and the catalog says that
// the volume is served under Epoch.
type Params struct {
	// Volume is the volume as it is in the catalog after all these steps, with the current Version and InSync.
	Volume catalog.Volume `json:"Volume"`
	// Epoch is the leader's epoch. Every proposal names it.
	Epoch peer.Epoch `json:"Epoch"`
	// Generation is the volume's generation if the leader has delegated the volume to another node, and 0 if the leader
	// serves it. Every command to a replica names it.
	Generation uint32 `json:"Term"`
	// Self is the node of this mirror, which is the leader's if Generation is 0. There is always a session with it,
	// even if it has no replica of the volume, because every answer to a client needs the confirmation of this node,
	// too (invariant 11).
	Self ids.Node `json:"Self"`
	// Members has one entry for each member of Volume.InSync, in any order.
	Members []Member `json:"Members"`
	// Prior is the epoch under which the volume was served before Epoch; 0 if it never was.
	Prior peer.Epoch `json:"Prior"`
	// Physical is the size of the largest physical block of any replica, in bytes: a power of two from 512 to 65536; 0
	// means 4096. Two writes overlap if they touch the same block of this size (invariant 3).
	Physical int `json:"Physical"`
	// Tunables are the times and sizes that can be adjusted.
	Tunables Tunables `json:"Tunables"`
}

// Member is one member of the in-sync set, as its node described it when it accepted the epoch (peer.FencedReplica).
// The Core's first command to each member asks which regions are active.
type Member struct {
	Node ids.Node `json:"Node"`
	// Seq is the highest write-intent sequence number that the replica has recorded.
	Seq peer.Seq `json:"Seq"`
	// Durable is the highest write-intent sequence number that, according to this replica, all members had recorded.
	Durable peer.Seq `json:"Durable"`
	// Incarnation changes when the replica may have lost writes that it had only in memory. The value is from the
	// moment at which the replica's node accepted the epoch. If Volume.Volatile lists the replica, it lists this same
	// incarnation.
	Incarnation ids.ID `json:"Incarnation"`
	// Linked says that the replica belongs to a clone and still depends on its source snapshot (peer.Spec.Source). It
	// reads from that snapshot wherever it has no bytes of its own.
	Linked bool `json:"Linked"`
}

// Tunables adjust one mirror. A field that is zero stands for the default.
type Tunables struct {
	// Hold is the configuration's hold_timeout: the longest time for which a request may wait (invariant 5). Default
	// 30 s.
	Hold time.Duration `json:"Hold"`
	// Grace is how long a member that is lost may take to come back before its removal is proposed, if another member
	// is in reach. If an attempt to reach the lost member fails, its removal is proposed at once. Default 250 ms.
	Grace time.Duration `json:"Grace"`
	// LastGrace is how long the mirror waits for members out of reach when every member in reach has failed a write.
	// After that they are removed, and the write ends with ErrMedium. Default 5 s.
	LastGrace time.Duration `json:"LastGrace"`
	// Retry is the first pause before the mirror repeats a proposal whose outcome is unknown, or tries again to reach
	// a member. The pause doubles with each failure, up to eight times this value. Default 100 ms.
	Retry time.Duration `json:"Retry"`
	// IntentExpiry is the shortest time for which a region keeps its write-intent bit after the last write to it. Once
	// the bit is cleared, the next write to the region has to wait until the bit is set and flushed again. So if
	// clients often write again to regions whose intent bit was just cleared, the time becomes longer, up to
	// MaxIntentExpiry. Expired bits are cleared together, once in each IntentExpiry. Defaults: 10 s, and eight times
	// IntentExpiry.
	IntentExpiry    time.Duration `json:"Cool"`
	MaxIntentExpiry time.Duration `json:"CoolMost"`
	// FlushEvery is the longest time for which an acknowledged write stays only in memory, as long as the disks work.
	// Default 2 s.
	FlushEvery time.Duration `json:"FlushEvery"`
	// Slow and SlowWindow say when a member is too slow. Its mean time for a write is compared with those of the other
	// members in windows of SlowWindow. The member is removed if in three windows in a row its mean was at least Slow,
	// and at least eight times that of every other member. Defaults: 100 ms and 10 s.
	Slow       time.Duration `json:"Slow"`
	SlowWindow time.Duration `json:"SlowWindow"`
	// HotRegions is how many regions may have a write-intent bit. If there are more, the intent bits of those that were
	// not written to for the longest time are cleared early. Default 32768.
	HotRegions int `json:"HotRegions"`
	// MaxIO is the length of the longest command to a member, in bytes: a multiple of 64 KiB. A longer request is
	// split into several commands. A Read or Write of the device may be up to eight times as long. Default 1 MiB.
	MaxIO int64 `json:"MaxIO"`
	// MaxZero is the length of the longest Zero command to a member, in bytes. Default 4 MiB.
	MaxZero int64 `json:"MaxZero"`
	// MinZeroLookup is the length, in bytes, from which a Zero request first asks the members for holes, which need not
	// be zeroed. Default 1 MiB.
	MinZeroLookup int64 `json:"Look"`
	// Chunk is the longest range that a copy locks at a time, in bytes: at most 256 KiB (invariant 3). Default 256
	// KiB.
	Chunk int64 `json:"Chunk"`
	// Reconcilers is how many chunks of dirty regions (where members may differ) are reconciled at the same time for
	// waiting requests. The same limit applies separately to chunks that are reconciled in the background. Default 8.
	Reconcilers int `json:"Reconcilers"`
	// Resyncers is how many chunks a resync copies at the same time on an idle volume, where no client has sent a
	// request for a second. Client I/O lowers this number: to half if the last request came less than a second ago, to
	// at most two if it came less than 10 ms ago, and to one while a request is under way. Default 16.
	Resyncers int `json:"Resyncers"`
	// Progress is the checkpoint interval of a resync: how often the members record which regions the joiner (the
	// replica being resynced) has received. If the resync is interrupted, the next one resumes from the last
	// checkpoint. Default 2 s.
	Progress time.Duration `json:"Progress"`
	// Lookup is the minimum length, in bytes, of a missed range for which a resync first looks for holes. Shorter
	// ranges are treated as data without asking. Default 1 MiB, so that the holes of a whole region are skipped.
	Lookup int64 `json:"Lookup"`
	// Window is how many bytes of the volume a resync checks for holes at a time. Default 64 MiB.
	Window int64 `json:"Window"`
	// Reserve is the shortest run of data, in bytes, for which an empty joiner is asked to reserve space before the
	// run is copied. Default 1 MiB.
	Reserve int64 `json:"Reserve"`
	// Budgeted says that all copies of a node share one budget: before each chunk of a resync or a scrub, the Core
	// sends a RequestBudget effect and waits for BudgetGranted.
	Budgeted bool `json:"Budgeted"`
	// WaitsForSpace says that writes may wait when a pool is full: the Core then sends a RequestSpace effect, and waits
	// for SpaceReclaimed.
	WaitsForSpace bool `json:"MakesRoom"`
}

// ErrParams is returned by New if Params are incomplete or contradict each other.
var ErrParams = errors.New("mirror: invalid parameters")

func (t Tunables) withDefaults() Tunables {
	d := func(p *time.Duration, v time.Duration) {
		if *p <= 0 {
			*p = v
		}
	}
	d(&t.Hold, 30*time.Second)
	d(&t.Grace, 250*time.Millisecond)
	d(&t.LastGrace, 5*time.Second)
	d(&t.Retry, 100*time.Millisecond)
	d(&t.IntentExpiry, 10*time.Second)
	d(&t.MaxIntentExpiry, 8*t.IntentExpiry)
	d(&t.FlushEvery, 2*time.Second)
	d(&t.Slow, 100*time.Millisecond)
	d(&t.SlowWindow, 10*time.Second)
	d(&t.Progress, 2*time.Second)
	n := func(p *int, v int) {
		if *p <= 0 {
			*p = v
		}
	}
	n(&t.HotRegions, 32768)
	n(&t.Reconcilers, 8)
	n(&t.Resyncers, 16)
	if t.MaxIO <= 0 {
		t.MaxIO = 1 << 20
	}
	if t.MaxZero <= 0 {
		t.MaxZero = 4 << 20
	}
	if t.MinZeroLookup <= 0 {
		t.MinZeroLookup = 1 << 20
	}
	if t.Lookup <= 0 {
		t.Lookup = 1 << 20
	}
	if t.Window <= 0 {
		t.Window = 64 << 20
	}
	if t.Reserve <= 0 {
		t.Reserve = 1 << 20
	}
	if t.Chunk <= 0 || t.Chunk > maxChunk {
		t.Chunk = maxChunk
	}
	return t
}

// maxChunk is the longest range, in bytes, that a background copy locks against writes at a time (invariant 3).
const maxChunk = 256 << 10

// maxSlots bounds the nodes that a mirror works with at a time: the members, a joiner, and the mirror's own node.
const maxSlots = 8

func (p *Params) validate() error {
	v := &p.Volume
	bad := func(format string, a ...any) error {
		return fmt.Errorf("%w: volume %v: %s", ErrParams, v.ID, fmt.Sprintf(format, a...))
	}
	if p.Physical == 0 {
		p.Physical = 4096
	}
	switch {
	case p.Epoch == 0 || p.Self.IsZero() || v.ID.IsZero():
		return bad("no epoch, node or volume")
	case v.Logical != 512 && v.Logical != 4096:
		return bad("logical block of %d bytes", v.Logical)
	case v.Size <= 0 || v.Size%int64(v.Logical) != 0:
		return bad("size of %d bytes", v.Size)
	case v.Region < 64<<10 || v.Region > 4<<20 || v.Region&(v.Region-1) != 0:
		return bad("region of %d bytes", v.Region)
	case p.Physical < v.Logical || p.Physical > 65536 || p.Physical&(p.Physical-1) != 0:
		return bad("physical block of %d bytes", p.Physical)
	case len(v.InSync) == 0 || len(v.InSync) > maxSlots-2:
		return bad("%d members", len(v.InSync))
	case len(p.Members) != len(v.InSync):
		return bad("%d members given, %d in the set", len(p.Members), len(v.InSync))
	}
	for i, m := range p.Members {
		if !inSet(v.InSync, m.Node) {
			return bad("node %v is not in the set", m.Node)
		}
		for _, o := range p.Members[:i] {
			if o.Node == m.Node {
				return bad("node %v twice", m.Node)
			}
		}
	}
	return nil
}

func inSet(set []catalog.Place, n ids.Node) bool {
	for _, p := range set {
		if p.Node == n {
			return true
		}
	}
	return false
}

func (p *Params) geometry(t Tunables) block.Geometry {
	return block.Geometry{Size: p.Volume.Size, Logical: p.Volume.Logical, Physical: p.Physical, MaxLen: 8 * t.MaxIO,
		Volatile: p.Volume.Memory || len(p.Volume.Volatile) > 0, Losses: p.Volume.Losses, Padding: p.Volume.Padding}
}
