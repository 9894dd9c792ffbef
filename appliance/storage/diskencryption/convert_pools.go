package diskencryption

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file reports how far the unencrypted pools have been replaced by encrypted ones. Package replace does the
// replacing (docs/adr/conversion.md).

// Replacer is the part of *storage.Manager that replaces pools.
type Replacer interface {
	// CheckSpares returns the records for spare disks, or why one cannot replace its pool. It changes nothing.
	CheckSpares(context.Context, []api.Spare) ([]catalog.SpareDisk, error)
	// DrainTasks has a task for each replacement that has begun.
	DrainTasks(*catalog.State) []task.Task
	// HeldUp says why the replacement of a pool does not begin, or does not go on.
	HeldUp(*catalog.State) map[catalog.Place][]string
}

// spareCommands checks the spare disks of a call, and returns the commands that record them.
func (m *Manager) spareCommands(ctx context.Context, named *[]api.Spare) (all []catalog.Body, err error) {
	if named == nil || len(*named) == 0 {
		return nil, nil
	}
	spares, err := m.cfg.Replacer.CheckSpares(ctx, *named)
	for _, x := range spares {
		all = append(all, catalog.PutSpare{Spare: x})
	}
	return all, err
}

// spareStatuses returns the replacements of unencrypted pools: those that are ordered or under way, and those that were
// completed with a spare disk.
func (m *Manager) spareStatuses(st *catalog.State) (all []api.SpareStatus) {
	var heldUp map[catalog.Place][]string
	if hasUnencryptedPool(st) {
		heldUp = m.cfg.Replacer.HeldUp(st)
	}
	for _, n := range st.PresentNodes() {
		show := func(id ids.Pool, pool, by, state string) {
			all = append(all, api.SpareStatus{Node: n.Name, Pool: pool, By: by, State: state,
				Why: strings.Join(heldUp[catalog.Place{Node: n.ID, Pool: id}], "; ")})
		}
		for _, x := range st.DiskEncryption.Spares {
			if x.Node == n.ID && x.RemovalStarted && !st.HasPoolOf(x) {
				show(x.Pool, x.Path, x.NewPath, api.SpareDone)
			}
		}
		for _, p := range n.Pools {
			if r, _ := st.RemovalOf(n.ID, p.ID); r.NewPath != "" && st.NeedsEncryption(catalog.Place{Node: n.ID,
				Pool: p.ID}) {
				show(p.ID, p.Path, r.NewPath, api.SpareMoving)
			}
		}
		for _, x := range st.WaitingSpares() {
			if x.Node == n.ID {
				show(x.Pool, x.Path, x.NewPath, api.SpareWaiting)
			}
		}
	}
	return all
}

// describePoolProgress fills in the progress of t, the task for the encryption of disks, in the last phase: all state
// directories are encrypted, and some pools are not. The task is shown as waiting if no pool is being replaced or
// queued.
func (m *Manager) describePoolProgress(st *catalog.State, t *task.Task) {
	replacements := m.cfg.Replacer.DrainTasks(st)
	var going, stuck []string
	left, moving := 0, map[string]bool{} // by the names of nodes
	for _, x := range m.spareStatuses(st) {
		switch what := x.Pool + " of " + x.Node; {
		case x.State == api.SpareDone:
			continue
		case x.Why != "":
			stuck = append(stuck, what+" is held up: "+x.Why)
		case x.State == api.SpareMoving:
			going, moving[x.Node] = append(going, what+" moves to "+x.By), true
		case !moving[x.Node] && hasRemoval(st, x.Node):
			stuck = append(stuck, what+" waits for another replacement or removal on that node")
		default:
			left++
		}
		for _, r := range replacements {
			if r.Node == x.Node && r.Pool == x.Pool {
				t.Done, t.Total, t.Seconds = t.Done+r.Done, t.Total+r.Total, -1
			}
		}
	}
	switch {
	case left > 0 && !st.Maintenance.IsZero():
		stuck = append(stuck, "the next pool waits for the end of the maintenance of "+st.NodeName(st.Maintenance))
	case left == 1:
		going = append(going, "one pool waits for its turn")
	case left > 1:
		going = append(going, fmt.Sprintf("%d pools wait for their turns", left))
	}
	if t.Why = strings.Join(append(going, stuck...), "; "); len(going) == 0 {
		t.State = task.Waiting
	}
	for _, n := range st.PresentNodes() {
		if plain := st.UnencryptedPoolPaths(n); t.Why == "" && len(plain) > 0 {
			t.Node, t.Pool = n.Name, plain[0]
			t.Blocked = !hasRemoval(st, n.Name)
			t.Why = fmt.Sprintf("a pool is still unencrypted: pmsapp pool replace %s %s NEW-DISK", n.Name,
				humanize.Word(t.Pool))
		}
	}
}

func hasRemoval(st *catalog.State, node string) bool {
	return slices.ContainsFunc(st.Removals, func(r catalog.Removal) bool { return st.NodeName(r.Node) == node })
}

func hasUnencryptedPool(st *catalog.State) bool {
	return slices.ContainsFunc(st.PresentNodes(),
		func(n catalog.Node) bool { return len(st.UnencryptedPoolPaths(n)) > 0 })
}

// unencryptedVolumes names the volumes with a replica in an unencrypted pool.
func unencryptedVolumes(st *catalog.State) (names []string) {
	for _, v := range st.VolumesByName() {
		if slices.ContainsFunc(v.Replicas, st.NeedsEncryption) {
			names = append(names, v.Name)
		}
	}
	return names
}

// remainingAdminSteps lists the manual steps that remain after spare disks have replaced the unencrypted pools, such as
// overwriting the old disks. An old disk that was reused as the spare disk of another pool gets different advice. It
// must not be overwritten while in use, but its unused blocks still contain unencrypted data, because formatting does
// not erase them.
func remainingAdminSteps(st *catalog.State, all []api.SpareStatus) (left []string) {
	var old, reused []string
	for _, x := range all {
		switch n, _ := st.NodeNamed(x.Node); {
		case x.State != api.SpareDone:
		case slices.ContainsFunc(n.Pools, func(p catalog.Pool) bool { return p.Path == x.Pool }):
			reused = append(reused, x.Pool+" of "+x.Node)
		default:
			old = append(old, x.Pool+" of "+x.Node)
		}
	}
	if len(old)+len(reused) == 0 {
		return nil
	}
	if len(old) > 0 {
		left = append(left, "Overwrite the old pools, which still have the unencrypted data: "+humanize.Listed(old,
			"and")+
			". Take them out of pmsapp.toml if it names them. First check with pmsapp disk list that each path still "+
			"means the same disk, and that no pool uses it.")
	}
	if len(reused) > 0 {
		left = append(left, "The paths of some old pools are in use again: "+humanize.Listed(reused, "and")+
			". Unless you have overwritten such a disk in between, its unused blocks still have unencrypted data. "+
			"Then replace its pool first, and overwrite the disk afterwards.")
	}
	return append(left, "Delete the copies of the catalog from before the encryption.",
		"Run pmsapp cluster rekey, because the system disks may keep unencrypted blocks. That also ends this reminder.",
		"Replace all tokens and passwords, and create new repositories for backups "+
			"(/usr/share/doc/pmsapp/ENCRYPTION.md).")
}
