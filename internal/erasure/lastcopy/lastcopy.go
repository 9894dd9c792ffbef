// Package lastcopy says what only one disk, pool or node has (invariant 43), and whether an admin has consented to its
// loss. DESIGN.md has the argument.
package lastcopy

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Kind says what a last copy is a copy of. The values are a part of the REST interface.
type Kind string

// These are the kinds of last copies.
const (
	Volume    Kind = "volume"    // the newest data of a volume
	Trash     Kind = "trash"     // the newest data of a volume in the trash
	Snapshots Kind = "snapshots" // snapshots that are of neither kind below
	Sources   Kind = "sources"   // deleted snapshots that clones read
	Rescued   Kind = "rescued"   // snapshots with writes that the volume has lost
	Blocks    Kind = "blocks"    // ranges that the other replicas cannot read
)

// Kinds returns all kinds.
func Kinds() []Kind { return []Kind{Volume, Trash, Snapshots, Sources, Rescued, Blocks} }

// Scope is a node, one of its pools, or the replica of one volume there.
type Scope struct {
	Node   ids.Node
	Pool   ids.Pool   // zero: all pools of the node
	Volume ids.Volume // zero: all volumes
}

func (s Scope) contains(p catalog.Place) bool {
	return p.Node == s.Node && (s.Pool.IsZero() || p.Pool == s.Pool)
}

// Facts is what the leader knows.
type Facts struct {
	State *catalog.State
	Away  map[ids.Pool]bool // the pools that cannot be read now
	// Served has the volumes that the controller looks after. For the others only the catalog counts.
	Served map[ids.Volume]ServedVolume
}

// ServedVolume is what the leader knows of a volume beyond the catalog.
type ServedVolume struct {
	Unreadable []block.Extent        // unaccepted ranges, which the catalog may not list yet
	Unlocated  int64                 // unreadable bytes whose ranges are not known
	Corrupt    map[ids.ID][]ids.Pool // by snapshot, the pools in which its index is corrupt
	Kept       []catalog.Place       // the retired replicas that the leader does not erase
}

// Copy is what only one replica has of a volume, of one kind.
type Copy struct {
	// ID names this very loss, as in "erp:snapshots:3fa29c1e".
	ID     string
	Kind   Kind
	Volume ids.Volume
	Name   string // of the volume
	Place  catalog.Place

	Snapshots []string // their names; for Blocks, those of the snapshots with unreadable ranges
	Bytes     int64    // for Blocks: how much is unreadable
	HasLock   bool     // one of the snapshots is locked

	IsAway    bool // its pool cannot be read now
	IsRetired bool // its volume does not use the replica any more
}

// Find returns all that only the scope has, in the order of the volumes' names.
func Find(f Facts, s Scope) (all []Copy) {
	for _, v := range f.State.Volumes {
		all = append(all, f.findIn(s, &v)...)
	}

	for _, t := range f.State.Trash {
		all = append(all, f.findIn(s, &t.Volume)...)
	}

	slices.SortFunc(all, func(a, b Copy) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })

	return all
}

func (f Facts) findIn(s Scope, v *catalog.Volume) (all []Copy) {
	if !s.Volume.IsZero() && s.Volume != v.ID {
		return nil
	}

	if v.Hidden != nil && v.Hidden.Purged && !f.State.HasClones(v.ID) {
		return nil // It was given up, and the leader is about to delete it.
	}

	for _, places := range [][]catalog.Place{v.Replicas, v.Retired} {
		for _, p := range places {
			if s.contains(p) {
				all = append(all, replica{f, s, v, p}.lastCopies()...)
			}
		}
	}

	return all
}

// replica is a replica within a scope.
type replica struct {
	Facts
	scope  Scope
	volume *catalog.Volume
	place  catalog.Place
}

func (r replica) lastCopies() (all []Copy) {
	v := r.volume
	if slices.Contains(v.InSync, r.place) && !slices.ContainsFunc(v.InSync, r.isReliable) {
		if _, isDeleted := r.State.InTrash(v.ID); isDeleted && !r.State.HasClones(v.ID) {
			return []Copy{r.newCopy(Trash, nil, nil)}
		}

		return []Copy{r.newCopy(Volume, nil, nil)}
	}

	if r.isReleased() && !r.Away[r.place.Pool] {
		return nil // The leader has examined it, and is erasing it.
	}

	only, unreadable := map[Kind][]*catalog.Snapshot{}, r.unreadableRanges()
	for i := range r.State.Snapshots[v.ID] {
		x := &r.State.Snapshots[v.ID][i]

		switch lost := x.Corruption.OrNone().Unaccepted(); {
		case !slices.Contains(x.CompleteIn, r.place.Pool):
		case !r.isElsewhere(x):
			only[kindOf(x)] = append(only[kindOf(x)], x)
		case len(lost) > 0 && (r.mayHaveUntriedBlocks() || r.awaitsScrub()):
			only[Blocks], unreadable = append(only[Blocks], x), block.Union(slices.Concat(unreadable, lost))
		}
	}

	for _, kind := range []Kind{Snapshots, Sources, Rescued} {
		if len(only[kind]) > 0 {
			all = append(all, r.newCopy(kind, only[kind], nil))
		}
	}

	if len(unreadable) > 0 {
		all = append(all, r.newCopy(Blocks, only[Blocks], unreadable))
	}

	return all
}

func kindOf(x *catalog.Snapshot) Kind {
	switch {
	case x.Hidden:
		return Sources
	case x.IsRescued():
		return Rescued
	}

	return Snapshots
}

// isReliable tells whether another replica counts as a copy.
func (r replica) isReliable(p catalog.Place) bool {
	return !r.scope.contains(p) && !r.Away[p.Pool] && !r.volume.Leaves(p.Node)
}

func (r replica) isElsewhere(x *catalog.Snapshot) bool {
	corrupt := r.Served[r.volume.ID].Corrupt[x.ID]

	return slices.ContainsFunc(r.volume.Replicas, func(p catalog.Place) bool {
		return r.isReliable(p) && slices.Contains(x.CompleteIn, p.Pool) && !slices.Contains(corrupt, p.Pool)
	})
}

// isReleased tells whether the replica is retired, and the leader sees no reason to keep it.
func (r replica) isReleased() bool {
	served, isServed := r.Served[r.volume.ID]

	return isServed && slices.Contains(r.volume.Retired, r.place) && !slices.Contains(served.Kept, r.place)
}

// mayHaveUntriedBlocks tells whether the replica may have intact what the others cannot read. Reads have tried the
// members that are in reach, and a replica that is being removed has just been one, or else will be kept.
func (r replica) mayHaveUntriedBlocks() bool {
	v, p := r.volume, r.place
	if !r.Away[p.Pool] && (slices.Contains(v.InSync, p) || slices.Contains(v.Replicas, p) && v.Leaves(p.Node)) {
		return false
	}

	stale, isKnown := v.StaleReplicaIn(p.Pool)

	return !r.isReleased() && (!isKnown || stale.Synced || stale.Rejoins)
}

// awaitsScrub tells whether the replica is a member that may have rejoined with snapshots which no scrub has read yet.
func (r replica) awaitsScrub() bool {
	return r.volume.ScrubDue && slices.Contains(r.volume.InSync, r.place)
}

// unreadableRanges returns the ranges of the live data that only this replica may have.
func (r replica) unreadableRanges() []block.Extent {
	if !r.mayHaveUntriedBlocks() {
		return nil
	}

	served, isServed := r.Served[r.volume.ID]

	switch {
	case !isServed:
		return r.volume.Corruption.OrNone().Unaccepted()
	case served.Unlocated > 0:
		return []block.Extent{{Len: served.Unlocated}} // Only the amount is shown.
	}

	return served.Unreadable
}

func (r replica) newCopy(kind Kind, snapshots []*catalog.Snapshot, ranges []block.Extent) Copy {
	c := Copy{Kind: kind, Volume: r.volume.ID, Name: r.volume.Name, Place: r.place, Bytes: block.TotalLen(ranges),
		IsAway: r.Away[r.place.Pool], IsRetired: slices.Contains(r.volume.Retired, r.place)}

	loss := fmt.Appendf(nil, "%s %s %s", c.Volume, c.Place.Pool, kind)
	for _, x := range snapshots {
		c.Snapshots, c.HasLock = append(c.Snapshots, x.Name), c.HasLock || x.HasLock()
		loss = append(loss, x.ID[:]...)
	}

	for _, x := range ranges {
		loss = fmt.Appendf(loss, " %d+%d", x.Off, x.Len)
	}

	sum := sha256.Sum256(loss)
	c.ID = fmt.Sprintf("%s:%s:%x", c.Name, kind, sum[:4])

	return c
}
