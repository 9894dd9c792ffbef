package capacity

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// deletable is something that can be deleted permanently, to free space in a pool.
type deletable struct {
	command           string // the command that deletes it
	volume            ids.Volume
	bytes             int64 // how many bytes become free; -1: not known
	isUpperBound      bool  // fewer bytes may become free
	needsOlderDeleted bool  // the bytes become free only if all older snapshots of the volume are deleted, too
}

func (d deletable) freedSpace() string {
	switch {
	case d.bytes < 0:
		return ""
	case d.isUpperBound:
		return "up to " + humanize.Bytes(d.bytes)
	case d.needsOlderDeleted:
		return humanize.Bytes(d.bytes) + " once the older ones are deleted"
	}
	return humanize.Bytes(d.bytes)
}

// totalFreed returns, as text, how much space the given deletions free together.
func totalFreed(all []deletable) string {
	sum := deletable{}
	for _, d := range all {
		sum.bytes += d.bytes
		sum.isUpperBound = sum.isUpperBound || d.isUpperBound || d.needsOlderDeleted
	}
	return sum.freedSpace()
}

// surelyFreed returns how many bytes the given deletions free together at least.
func surelyFreed(all []deletable) (bytes int64) {
	for _, d := range all {
		if !d.isUpperBound && !d.needsOlderDeleted {
			bytes += d.bytes
		}
	}
	return bytes
}

func deleteCommands(all []deletable) string {
	var out []string
	for _, d := range all {
		text := d.command
		if frees := d.freedSpace(); frees != "" {
			text += " (" + frees + ")"
		}
		out = append(out, text)
	}
	return strings.Join(out, ", ")
}

// minFreedBytes is the least space that a deletion must free to appear in the advice. Deletions that free an unknown
// amount appear, too.
const minFreedBytes = 1 << 20

// inTrash returns the volumes in the trash that have a replica in a pool and may be purged.
func inTrash(st *catalog.State, pool ids.Pool, used Used, now time.Time) (all []deletable) {
	for _, t := range st.Trash {
		there := func(p catalog.Place) bool { return p.Pool == pool }
		if !slices.ContainsFunc(t.Volume.Replicas, there) || st.MayPurge(t, now) != nil {
			continue
		}
		name := t.Volume.Name
		if len(st.TrashNamed(name)) > 1 {
			name = t.Volume.ID.String() // several volumes had this name, so the command needs the id
		}
		d := deletable{command: "pmsapp volume purge " + name, bytes: t.Volume.Size, isUpperBound: true}
		if takes, known := used[replicaIn{t.Volume.ID, pool}]; known {
			d.bytes, d.isUpperBound = takes.Data+takes.Undo, false
		}
		if d.bytes >= minFreedBytes {
			all = append(all, d)
		}
	}
	slices.SortFunc(all, func(a, b deletable) int {
		return cmp.Or(cmp.Compare(b.bytes, a.bytes), strings.Compare(a.command, b.command))
	})
	return all
}

// oldSnapshots returns the snapshots in a pool that may be deleted, in two lists. The result free lists the snapshots
// whose deletion certainly frees space, the largest first. The result mayFree lists those whose deletion may free
// nothing, beginning with the snapshots of unknown size.
//
// Deleting the oldest snapshot of a volume frees all copy-on-write data that is kept for it. Deleting a newer snapshot
// frees only the chunks for which the next older snapshot has its own copy, because the older snapshots still read the
// other chunks. So if an older snapshot cannot be deleted, the amount freed is not known, and may be zero.
func oldSnapshots(st *catalog.State, pool ids.Pool, used Used, now time.Time) (free, mayFree []deletable) {
	var found []catalog.Snapshot
	for _, list := range st.Snapshots {
		for _, x := range list {
			if slices.Contains(x.CompleteIn, pool) {
				found = append(found, x)
			}
		}
	}
	slices.SortFunc(found, func(a, b catalog.Snapshot) int {
		return cmp.Or(a.Time.Compare(b.Time), slices.Compare(a.ID[:], b.ID[:]))
	})
	volumes, clones := map[ids.Volume]olderSnapshots{}, st.Clones()
	for _, x := range found {
		v, live := st.Volumes[x.Volume]
		live = live && v.Hidden == nil && len(clones[x.ID]) == 0 // data shared with clones is not freed
		size, known := used[replicaIn{x.Volume, pool}].Points[x.ID]
		older := volumes[x.Volume]
		if !live || !isDeletable(v, x, now) {
			volumes[x.Volume] = olderSnapshots{exist: true, stays: true, size: size, unknown: !known}
			continue
		}
		d := deletable{command: "pmsapp snapshot delete " + humanize.Arguments("", v.Name, x.Name), bytes: size,
			volume: v.ID, isUpperBound: older.stays, needsOlderDeleted: older.exist}
		if older.stays && !older.unknown {
			d.bytes = min(size, older.size)
		}
		if !known {
			d.bytes = -1
		}
		older.exist, older.size, older.unknown = true, older.size+size, older.unknown || !known
		volumes[x.Volume] = older
		switch {
		case known && d.bytes < minFreedBytes:
		case known && !d.isUpperBound:
			free = append(free, d)
		default:
			mayFree = append(mayFree, d)
		}
	}
	slices.SortStableFunc(free, func(a, b deletable) int { return cmp.Compare(b.bytes, a.bytes) })
	slices.SortStableFunc(mayFree, func(a, b deletable) int {
		if (a.bytes < 0) != (b.bytes < 0) {
			return cmp.Compare(a.bytes, b.bytes)
		}
		return cmp.Compare(b.bytes, a.bytes)
	})
	return free, mayFree
}

// olderSnapshots is the per-volume state of the loop in oldSnapshots, which visits snapshots from the oldest to the
// newest. It summarizes the volume's snapshots that are older than the one being visited.
type olderSnapshots struct {
	exist bool // the volume has older snapshots
	stays bool // one of the older snapshots cannot be deleted
	// size is the number of bytes kept for the snapshots from the newest undeletable one up to the current one. The
	// current snapshot shares at most that much with its predecessors.
	size    int64
	unknown bool // the value of the field size is not known
}

// isDeletable tells whether an admin can delete a snapshot of v now. That is impossible if it is locked or exported, or
// if a rollback of the volume needs it.
func isDeletable(v catalog.Volume, x catalog.Snapshot, now time.Time) bool {
	g := v.Rollback
	return !x.IsLocked(now) && x.Export == nil && (g == nil || g.To != x.ID && g.Before != x.ID)
}
