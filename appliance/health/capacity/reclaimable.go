package capacity

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file computes how much space deletions would free, and picks one that ends a shortage.

// Shortfall returns how many bytes must be freed so that a pool no longer counts as almost full.
func (p Pool) Shortfall() int64 { return max(p.HostReserve(), fullBelow) - p.Free }

// FreedByPurge returns how many bytes surely become free in a pool if the trash is purged.
func (c Cluster) FreedByPurge(p Pool) (bytes int64) {
	for _, d := range inTrash(c.State, p.ID, c.Used, c.Now) {
		if !d.isUpperBound {
			bytes += d.bytes
		}
	}
	return bytes
}

// UsedByReplicas returns how many bytes of pool p are used by the catalog's volumes, including those in the trash. The
// result known is false if the usage of one of their replicas in p was not measured. It iterates over the catalog,
// because c.Used may still contain volumes that were purged.
func (c Cluster) UsedByReplicas(p Pool) (bytes int64, known bool) {
	known = c.Used != nil
	count := func(v catalog.Volume) {
		t, isMeasured := c.Used.At(v.ID, p.ID)
		known = known && (isMeasured || !p.Has(v.Replicas))
		bytes += t.Data + t.Undo
	}

	for _, v := range c.State.Volumes { // Each status calls this often, so nothing is sorted.
		count(v)
	}
	for _, t := range c.State.Trash {
		count(t.Volume)
	}

	if !known {
		return 0, false
	}

	return bytes, true
}

// OtherFiles returns how many bytes of a pool's file system are used by files that are not pmsApp's. It returns 0
// unless these files use more than half of the file system.
func (c Cluster) OtherFiles(p Pool) int64 {
	ours, known := c.UsedByReplicas(p)
	if others := p.Size - p.Free - ours; known && others > p.Size/2 && !p.isDevice() &&
		len(c.Controller.Leftovers) == 0 {
		return others
	}
	return 0
}

// BestDeletion proposes one deletion that is certain to end the lack of space in a pool. It returns a description and
// the CLI command, or two empty strings if there is no such deletion. It never proposes to delete a snapshot of a
// volume that the parameter spared lists.
func (c Cluster) BestDeletion(p Pool, spared []ids.Volume) (do, command string) {
	enough := max(p.Shortfall(), p.HostReserve()/2) // with less, the pool would soon be full again
	if frees := c.FreedByPurge(p); frees >= enough {
		if d := inTrash(c.State, p.ID, c.Used, c.Now)[0]; !d.isUpperBound && d.bytes >= enough {
			return "Purge the largest volume in the trash, which frees " + d.freedSpace() + ".", d.command
		}
		return "Purge the volumes in the trash, which frees " + humanize.Bytes(frees) + ".",
			"pmsapp volume list --trash"
	}
	free, _ := oldSnapshots(c.State, p.ID, c.Used, c.Now)
	for _, d := range free {
		if d.bytes >= enough && !d.needsOlderDeleted && !slices.Contains(spared, d.volume) {
			// The advice asks the admin to check the files first. A new leader does not know whose space usage has
			// grown lately, so the list spared may lack a volume that ransomware has encrypted. This snapshot would
			// then hold the only intact files of that volume.
			return "If its volume's files are intact, delete the snapshot that keeps " + d.freedSpace() + ".", d.command
		}
	}
	return "", ""
}
