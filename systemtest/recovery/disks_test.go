package recovery

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/agedsite"
)

func scrub(r *trial) {
	r.MakeUnreadable(r.Pool(node2), agedsite.ArchiveVolume, agedsite.Address{Offset: 30 * agedsite.MiB})
	r.MakeUnreadable(r.Pool(node2), agedsite.GuestVolume+"@"+agedsite.LockedSnapshot, agedsite.Address{})

	r.interrupt(node1, func() { r.Run("volume scrub %s", agedsite.GuestVolume) })
	r.WaitHealthy()
	r.admin("volume scrub %s", agedsite.ArchiveVolume)
}

func evacuate(r *trial) {
	failing := r.Pool(node1)
	r.AddNode()

	r.interruptCopy(node1, func() { r.Run("pool evacuate node1 %s", failing.Path) })
	r.admin("pool remove node1 %s", failing.Path)
	r.FailDisk(failing)
}

func replaceFailingDisk(r *trial) {
	failing := r.Pool(node1)
	spare := r.AddDisk(node1, agedsite.Directory)

	r.interruptCopy(node1, func() { r.adminInBackground("pool replace node1 %s %s", failing.Path, spare.Path) })
	r.waitPoolRemoved(failing)
	r.FailDisk(failing)
}

func freeSpace(r *trial) {
	r.Snapshot(agedsite.CloneVolume, "needless")
	r.writeOn()
	r.fillPool()

	r.interrupt(r.FullNode(), func() {
		r.Forget(agedsite.CloneVolume + "@needless")
		r.admin("snapshot delete %s needless --yes", agedsite.CloneVolume)

		r.Must(r.Discard(agedsite.ArchiveVolume, 24*agedsite.MiB, 16*agedsite.MiB))
	})

	r.Forget(growingVolume)
	r.admin("lun unexport %s", growingVolume)
	r.admin("volume delete %s --purge --yes", growingVolume)
}

func addDisk(r *trial) {
	r.fillPool()
	added := r.AddDisk(node1, agedsite.WholeDisk)

	r.interruptCopy(node1, func() {
		r.Run("pool add %s", added.Path)
		r.adminInBackground("volume replica move %s --from node1 --pool %s", agedsite.ArchiveVolume, added.Path)
	})

	r.Retry("space for new blocks", func(context.Context) error {
		return r.Write(growingVolume, 60*agedsite.MiB, 4*agedsite.MiB)
	})
}

// growingVolume is the volume that fills a pool.
const growingVolume = "growing"

// fillPool writes until a write is refused. The guest is stopped, because its writes could be refused, too.
func (r *trial) fillPool() {
	r.T.Helper()
	r.StopGuest()

	// A full pool may delete scheduled snapshots, and nothing else.
	for _, dataset := range r.Datasets() {
		if strings.Contains(dataset, "@"+agedsite.Schedule) {
			r.Forget(dataset)
		}
	}

	r.CreateVolume(growingVolume, 64*agedsite.MiB)

	var err error
	for offset := int64(0); err == nil; offset += agedsite.MiB {
		err = r.Write(growingVolume, offset, agedsite.MiB)
	}

	if !errors.Is(err, initiator.ErrSCSI) {
		r.T.Fatalf("expected the full pool to refuse a write, got %v", err)
	}
}

func replaceDisk(r *trial) {
	dead := r.Pool(node1)
	r.FailDisk(dead)
	r.workOn()
	spare := r.AddDisk(node1, agedsite.WholeDisk)

	r.interruptCopy(node2, func() { r.adminInBackground("pool replace node1 %s %s", dead.Path, spare.Path) })
	r.waitPoolRemoved(dead)
}

// rebuildElsewhere gives a failed disk up while there is no new one, so that its replicas go to another node.
func rebuildElsewhere(r *trial) {
	dead := r.Pool(node1)
	r.AddNode()
	r.FailDisk(dead)
	r.workOn()

	r.interruptCopy(node2, func() { r.adminInBackground("pool replace node1 %s", dead.Path) })
	r.waitPoolRemoved(dead)
}

func replugWholeDisk(r *trial)  { r.replug(node1, node2) }
func remountDirectory(r *trial) { r.replug(node2, node1) }

// replug pulls out a node's disk, and gives it back under another path. The rig needs the node to be off for that.
func (r *trial) replug(node, other int) {
	r.Console = other
	disk := r.Pool(node)
	r.FailDisk(disk)
	r.workOn()

	r.CutPower(node)
	r.ReplugDisk(disk)
	r.WaitGuest()

	r.interruptCopy(other, func() {
		r.Start(node)
		r.Run("pool add %s --node %s", disk.Path, r.Cluster.Nodes[node].Name)
	})
}

func (r *trial) waitPoolRemoved(d *agedsite.Disk) {
	r.T.Helper()

	isOld := func(p api.Pool) bool { return p.Path == d.Path }
	r.WaitStatus("the removal of the old pool", func(status api.Status) bool {
		return !slices.ContainsFunc(status.Nodes, func(n api.Node) bool { return slices.ContainsFunc(n.Pools, isOld) })
	})
}

// revertDisk starts the restored node while the others run.
func revertDisk(r *trial) {
	image, _ := r.SaveDisk(r.Pool(node1))
	r.workOn()

	r.Console = node2
	r.CutPower(node1)
	r.RevertDisk(r.Pool(node1), image)
	r.isTargetUntrusted = true
	r.WaitGuest()

	r.interruptCopy(node2, func() { r.Start(node1) })
}

// serveRevertedDisk starts the restored node while the other one is off. The admin forces the volumes that wait,
// so that hosts write on top of old data.
func serveRevertedDisk(r *trial) {
	// The manual says that the loss of a second's writes can go unnoticed, so the volumes rest before and after them.
	r.WaitClean(agedsite.ArchiveVolume)
	image, saved := r.SaveDisk(r.Pool(node1))
	r.writeOn()
	r.WaitClean(agedsite.CloneVolume)
	r.CutPower(r.Running()...)
	r.RevertDisk(r.Pool(node1), image)
	abandoned := r.diverge(saved)

	r.Start(node1, witness)
	for _, volume := range writtenVolumes {
		r.forceUnlessServed(volume, "node1")
	}
	r.writeOn()

	r.interruptCopy(node1, func() { r.Start(node2) })
	rescued := r.expectRescued(abandoned)

	const volume = agedsite.GuestVolume

	r.StopGuest()
	r.Diverge(volume, abandoned)
	r.admin("snapshot restore %s %s --yes", volume, rescued[volume])
}
