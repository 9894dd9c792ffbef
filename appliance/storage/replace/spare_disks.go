package replace

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/input"
)

// This file handles spare disks: blank disks that an admin names to replace unencrypted pools by encrypted ones
// (docs/adr/conversion.md). It checks them, and starts each replacement once all nodes have encrypted their state
// directories. From then on the replacement is an ordinary recorded removal.

// encryptionOverhead is an upper bound for the space that encryption takes from a blank disk. A node whose state
// directory is still unencrypted does not account for that space.
const encryptionOverhead = 16 << 20

// CheckSpares returns the records for some spare disks, or an error if one could not replace its pool now. It changes
// nothing, and leaves out the replacements that have begun already.
func (m *Manager) CheckSpares(ctx context.Context, named []api.Spare) (all []catalog.SpareDisk, err error) {
	st := m.c.Cluster.State()
	for _, w := range named {
		w.Pool, w.By = input.DiskPath(w.Pool), input.DiskPath(w.By)
		if repeatsSpareOrder(st, w) {
			continue
		}
		x, err := m.checkSpare(ctx, st, w)
		if err == nil {
			all, err = append(all, x), checkNotNamedTwice(st, all, x)
		}
		if apiErr, is := errors.AsType[*api.Error](err); is {
			return nil, api.Errorf(apiErr.In("replace"), apiErr.Hint, "nothing was changed, because %s", apiErr.Message)
		} else if err != nil {
			return nil, fmt.Errorf("nothing was changed: %w", err)
		}
	}
	return all, nil
}

// repeatsSpareOrder reports whether w repeats the order for a spare disk whose replacement is in progress or done. If
// the old pool is gone and another unencrypted pool now has its path, w is a new order.
func repeatsSpareOrder(st *catalog.State, w api.Spare) bool {
	return slices.ContainsFunc(st.DiskEncryption.Spares, func(x catalog.SpareDisk) bool {
		_, isUnderWay := st.RemovalOf(x.Node, x.Pool)
		isDone := !st.HasPoolOf(x) && !slices.Contains(st.UnencryptedPoolPaths(st.Nodes[x.Node]), w.Pool)
		return x.RemovalStarted && (isUnderWay || isDone) && x.NewPath == w.By &&
			(w.Node == st.Nodes[x.Node].Name || w.Node == x.Node.String()) &&
			(w.Pool == x.Path || w.Pool == x.Pool.String())
	})
}

func (m *Manager) checkSpare(ctx context.Context, st *catalog.State, w api.Spare) (x catalog.SpareDisk, err error) {
	old, err := m.poolNamed(w.Node, w.Pool)
	if err != nil {
		return x, err
	}
	x = catalog.SpareDisk{Node: old.node.ID, Pool: old.pool, Path: pathOf(old), NewPath: w.By}
	switch name := old.node.Name; {
	case w.By == "" || w.By == x.Path:
		return x, api.Errorf(api.ErrInvalid, "pmsapp disk list shows the blank ones",
			"%s of %s needs another disk to move to", x.Path, name)
	case st.DiskEncryption.IsOn() && !st.NeedsEncryption(catalog.Place{Node: x.Node, Pool: x.Pool}):
		return x, api.Errorf(api.ErrConflict, "pmsapp encryption status lists the unencrypted pools",
			"%s of %s is encrypted already", x.Path, name)
	case old.isDrained(st):
		return x, api.Errorf(api.ErrConflict, "end that first: pmsapp pool evacuate "+name+" "+humanize.Word(x.Path)+
			" --cancel", "%s of %s is being emptied", x.Path, name)
	}
	s, _, err := m.inspectReplacement(ctx, poolReplaceRequest{old: old, by: w.By, spare: &x})
	if err == nil && s.isOffline {
		err = api.Errorf(api.ErrConflict, "start it first", "%s does not answer", old.node.Name)
	}
	disk := ""
	if err == nil {
		disk, err = m.c.Node.SpareDisk(ctx, old.node, w.By)
	}
	if err == nil {
		err = m.checkReplacement(ctx, m.c.Cluster.State(), s)
	}
	if apiErr, is := errors.AsType[*api.Error](err); is && apiErr.Field == "by" { // its hint may suggest a directory
		err = api.Errorf(apiErr, "name a blank disk, partition or logical volume; pmsapp disk list shows what is on "+
			"each disk", "%s", apiErr.Message)
	}
	x.Disk = disk
	return x, err
}

// checkNotNamedTwice refuses the spare x if an earlier spare of the same call (before) names the same pool or disk, or
// if the disk is already reserved as the spare of another pool.
func checkNotNamedTwice(st *catalog.State, before []catalog.SpareDisk, x catalog.SpareDisk) error {
	node := st.Nodes[x.Node].Name
	if slices.ContainsFunc(before, func(o catalog.SpareDisk) bool { return o.Pool == x.Pool }) {
		return api.Errorf(api.ErrInvalid, "name one disk for each pool", "%s of %s is named twice", x.Path, node)
	}
	for _, o := range slices.Concat(before, st.WaitingSpares()) {
		if o.Pool != x.Pool && o.Node == x.Node && o.Disk == x.Disk {
			return api.Errorf(api.ErrInvalid, "name a disk of its own for each pool",
				"%s of %s is the disk that %s is to move to", x.NewPath, node, o.Path)
		}
	}
	return nil
}

// beginDueSpares starts replacing unencrypted pools by their spare disks, for those that need not wait any longer (see
// isDue).
func (m *Manager) beginDueSpares(ctx context.Context) (failed error) {
	for _, x := range m.c.Cluster.State().WaitingSpares() {
		failed = errors.Join(failed, m.beginSpare(ctx, x))
	}
	return failed
}

// isDue reports whether the replacement by a spare disk may begin. It waits until all nodes have restarted to encrypt
// their state directories. Only then is the new pool sure to be encrypted, and no such restart interrupts the copying.
// A node replaces one pool at a time.
func isDue(st *catalog.State, x catalog.SpareDisk) bool {
	return slices.Contains(st.WaitingSpares(), x) && len(st.UnencryptedNodes()) == 0 && st.Maintenance.IsZero() &&
		!slices.ContainsFunc(st.Removals, func(r catalog.Removal) bool { return r.Node == x.Node })
}

func (m *Manager) beginSpare(ctx context.Context, x catalog.SpareDisk) error {
	end, err := m.lockNode(ctx, x.Node.String())
	if err != nil {
		return err
	}
	defer end()
	st := m.c.Cluster.State()
	if !isDue(st, x) {
		return nil
	}
	var out api.Emptying
	n := st.Nodes[x.Node]
	x.Path = pathOf(scope{n, x.Pool}) // the disk may have got another name since the order
	disk, err := m.c.Node.SpareDisk(ctx, n, x.NewPath)
	if err == nil && disk != x.Disk {
		err = api.Errorf(api.ErrConflict, "find the disk with pmsapp disk list, and name it again: "+
			SpareCommand(n.Name, x.Path, "/dev/DISK"), "%s of %s may not be the disk that was named", x.NewPath, n.Name)
	}
	if err == nil {
		out, _, err = m.replacePool(ctx, rand.Text(), poolReplaceRequest{old: scope{n, x.Pool}, by: x.NewPath,
			spare: &x})
	}
	m.status.recordStep(catalog.Removal{Node: x.Node, Pool: x.Pool}, out, err, time.Time{})
	return err
}

// orderCommands returns the catalog commands that turn the order for a spare disk into a recorded removal. They are
// committed atomically with the drain. So no leader finds the pool drained without an order, or drains it again after a
// cancellation.
func (s poolReplacement) orderCommands() []catalog.Body {
	if s.spare == nil || s.spare.Disk == "" { // the spare disk is only being checked
		return nil
	}
	taken := *s.spare
	taken.RemovalStarted = true
	return []catalog.Body{catalog.PutSpare{Spare: taken}, catalog.PutRemoval{Removal: catalog.Removal{Node: taken.Node,
		Pool: taken.Pool, Path: taken.Path, Replace: true, NewPath: s.path, NewPool: s.to.pool}}}
}

// SpareCommand returns the CLI command that names a spare disk for a pool.
func SpareCommand(node, pool, disk string) string {
	return "pmsapp encryption on --replace " + humanize.Word(node+":"+pool+"="+disk)
}
