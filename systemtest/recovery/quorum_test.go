package recovery

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/agedsite"
)

func goAlone(r *trial) {
	r.Console = node2
	r.CutPower(node1)
	r.admin("cluster force-quorum --yes")
	r.workOn()

	r.interruptCopy(node2, func() { r.Start(node1) })
}

func bothGoAlone(r *trial) {
	parted := r.CutPower(node1)
	r.admin("cluster force-quorum --yes")
	r.writeOn()
	r.CutPower(node2)
	r.diverge(parted)

	r.Start(node1)
	r.admin("cluster force-quorum --yes")
	r.writeOn()
	r.StopGuest()

	r.Start(node2)
	r.Retry("both nodes to exit", func(context.Context) error {
		running := r.Running()
		if len(running) > 0 {
			return fmt.Errorf("the nodes with the indexes %v run", running)
		}

		return nil
	})
	r.step("the meeting of both nodes")

	r.Must(os.Remove(filepath.Join(r.StateDisk(node1).Path, "split")))
	r.Start(node1)
	r.admin("node remove node2 --yes")

	// The admin does not need the other node's data any more.
	for _, dataset := range r.diverged {
		r.Forget(dataset)
	}
	r.FailDisk(r.Pool(node2))

	r.interruptCopy(node1, func() { r.AddNode() })
}

func forceLastOfThree(r *trial) {
	r.makeFreeSpace() // Each replica of node1 is resynced, and the missed snapshot comes on top.

	r.CutPower(node1, witness)
	r.beginNewCluster(node2)
	r.workOn()

	r.Start(node1, witness)
	r.admin("node rejoin node3")
	r.interruptCopy(node2, func() { r.Run("node rejoin node1 --yes") })
}

func joinByHand(r *trial) {
	r.CutPower(node2, witness)
	r.beginNewCluster(node1)
	r.workOn()

	r.moveStateAway(witness)
	r.Join(witness, "")

	r.moveStateAway(node2)
	r.interruptCopy(node1, func() { r.Join(node2, "") })
}

// keepNewSide cuts node2 off with writes in flight. The others serve on, and die before node2 is forced.
func keepNewSide(r *trial) {
	r.lead(node2)
	parted := r.CutPower(node2)
	r.writeOn()
	r.CutPower(node1, witness)
	abandoned := r.diverge(parted)

	r.Start(node2)
	r.beginNewCluster(node2)
	r.writeOn()

	r.Start(node1, witness)
	r.waitSplitBrain()
	r.admin("node rejoin node3")
	r.interruptCopy(node2, func() { r.Run("node rejoin node1 --yes") })
	r.expectRescued(abandoned)
}

// keepFormerSide lets node1 and the witness serve while the new cluster of node2 is off, and keeps their data.
func keepFormerSide(r *trial) {
	r.makeFreeSpace() // Both histories need space.

	parted := r.CutPower(node1, witness)
	r.beginNewCluster(node2)
	r.writeOn()
	r.CutPower(node2)
	abandoned := r.diverge(parted)

	r.Start(node1, witness)
	r.writeOn()
	r.StopGuest()

	r.Start(node2)
	r.waitSplitBrain()
	r.Must(r.Cluster.Terminate(node2, agedsite.Timeout))
	r.Must(r.Cluster.Terminate(witness, agedsite.Timeout))
	r.beginNewCluster(node1)

	r.Start(node2, witness)
	r.admin("node rejoin node3")
	r.interruptCopy(node1, func() { r.Run("node rejoin node2 --yes") })
	r.expectRescued(abandoned)
}

func restoreCatalog(r *trial) {
	r.CutPower(node2)
	r.workOn()
	r.CutPower(node1, witness)
	r.StopGuest()
	r.Must(r.Cluster.LoseState(node2))
	r.Must(r.Cluster.LoseState(witness))

	backup := filepath.Join(r.T.TempDir(), "catalog")
	r.admin("catalog backup --offline %s", backup)
	r.moveStateAway(node1)
	r.admin("init --restore %s", backup)
	r.ForgetRevokedTokens()

	r.Start(node1)
	r.Join(node2, "")
	r.Join(witness, "")

	for _, volume := range r.volumes() {
		if volume.Name != agedsite.ArchiveVolume {
			r.forceRecommended(volume.Name)
		}
	}
	r.interruptCopy(node1, func() { r.forceRecommended(agedsite.ArchiveVolume) })
}

// adoptNewerVolume restores a backup of the catalog that lacks a volume.
func adoptNewerVolume(r *trial) {
	const newer = "newer"

	r.makeFreeSpace() // If node2's replicas are recommended, each one of node1 is resynced.

	backup := filepath.Join(r.T.TempDir(), "catalog")
	r.Run("catalog backup %s", backup)
	sheet := r.keepCatalogSheet()
	r.CreateVolume(newer, 8*agedsite.MiB)
	r.Must(r.Write(newer, 0, agedsite.MiB))
	created, err := r.Client().Volume(r.Ctx, newer)
	r.Must(err)

	r.StopGuest()
	r.CutPower(r.Running()...)
	for _, node := range []int{node1, node2, witness} {
		r.Must(r.Cluster.LoseState(node))
	}

	r.admin("init --restore %s --sheet %s", backup, sheet)
	r.ForgetRevokedTokens()
	r.Start(node1)
	r.Join(node2, "")
	r.Join(witness, "")
	r.isTargetUntrusted = true

	r.admin("volume adopt %s --name %s", created.ID, newer)
	for _, volume := range r.volumes() {
		if volume.Name != agedsite.ArchiveVolume {
			r.forceRecommended(volume.Name)
		}
	}
	r.Export(newer)

	// The replicas have stopped together, so there is nothing to copy.
	r.interrupt(node1, func() { r.forceRecommended(agedsite.ArchiveVolume) })
}

// startFirstStopped shuts the hosts down in turn while the guest is off, and starts only the one that stopped first.
func startFirstStopped(r *trial) {
	// The saved file trees of snapshots count as freed space of the share. If more than a 32nd of a share is freed
	// space, a new leader begins to zero it, and the share is no longer idle. A larger share stays below that limit.
	r.Run("share resize %s 256M", agedsite.Share)

	r.StopGuest()
	r.Verify() // It ends when the guest's last writes have.

	r.Console = node2
	r.CutPower(node1)
	r.WaitStatus("all volumes without node1", func(status api.Status) bool {
		return !slices.ContainsFunc(status.Volumes, func(v api.Volume) bool {
			return !v.Served || isInSyncOn(v, "node1")
		})
	})
	r.CutPower(node2, witness)

	r.Console = node1
	r.Start(node1, witness)
	r.workOn()

	r.interruptCopy(node1, func() { r.Start(node2) })
}

func isInSyncOn(v api.Volume, node string) bool {
	return slices.ContainsFunc(v.Replicas, func(x api.Replica) bool {
		return x.Node == node && x.State == api.ReplicaInSync
	})
}

func forceOlderReplica(r *trial) {
	parted := r.CutPower(node2)
	r.writeOn()
	r.CutPower(node1)
	abandoned := r.diverge(parted)

	r.Console = node2
	r.Start(node2)
	for _, volume := range writtenVolumes {
		r.admin("volume force %s --replica node2 --yes", volume)
	}
	r.writeOn()

	r.interruptCopy(node2, func() { r.Start(node1) })
	r.expectRescued(abandoned)
}

func (r *trial) beginNewCluster(survivor int) {
	r.T.Helper()

	r.StopGuest()
	r.Console = survivor
	r.admin("cluster force-quorum --new-cluster --yes")
}

func (r *trial) moveStateAway(node int) {
	state := r.StateDisk(node).Path
	r.Must(os.Rename(state, state+".old"))
	r.Must(os.Mkdir(state, 0o700))
}

func (r *trial) waitSplitBrain() {
	r.T.Helper()

	r.WaitStatus("the warning of a split brain", func(status api.Status) bool {
		return slices.ContainsFunc(status.Alerts, func(a api.Alert) bool { return a.Kind == "split-brain" })
	})
}

func (r *trial) status() api.Status {
	return r.WaitStatus("a leader", func(api.Status) bool { return true })
}

func (r *trial) volumes() []api.Volume { return r.status().Volumes }

// lead makes a node the leader, and so the one that serves the guest.
func (r *trial) lead(node int) {
	name := r.Cluster.Nodes[node].Name
	if r.status().Leader != name {
		r.Run("hand-over %s", name)
	}

	r.WaitHealthy()
	r.WaitGuest()
}
