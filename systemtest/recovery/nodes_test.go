package recovery

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/agedsite"
)

func restartNode(r *trial) {
	r.Console = node2
	r.CutPower(node1)
	r.workOn()

	r.interruptCopy(node2, func() { r.Start(node1) })
}

func replaceNode(r *trial) {
	r.destroyMachine(node2)
	r.workOn()
	r.AddNode()

	r.interruptCopy(node1, func() { r.adminInBackground("node replace node2 node4") })
	r.waitRemoved("node2")
}

func removeNode(r *trial) {
	r.Console = node2
	r.destroyMachine(node1)
	r.workOn()
	r.admin("node remove node1 --yes --keep-admin-token")

	r.interruptCopy(node2, func() { r.AddNode() })
}

// giveUpVolume deletes a volume that only the dead node had, so that the node can be removed.
func giveUpVolume(r *trial) {
	const lost = "lost"
	r.Run("volume create %s --size 8M --nodes node2 --replicas 1 --over-subscribe", lost)
	r.Run("lun export %s --everybody --yes", lost)
	r.lead(node2)

	r.destroyMachine(node2)
	r.workOn()
	r.admin("volume force-unexport %s --yes", lost)
	r.admin("volume delete %s --purge --yes", lost)
	r.admin("node remove node2 --yes")

	r.interruptCopy(node1, func() { r.AddNode() })
}

func reinstall(r *trial) {
	r.CutPower(node2)
	r.Must(r.Cluster.LoseState(node2))
	r.isTargetUntrusted = true // No out-of-sync bitmap is valid for a new identity.
	r.workOn()

	r.interruptCopy(node1, func() { r.Join(node2, "--reinstalled") })
}

func loseCatalog(r *trial) {
	r.CutPower(node2)
	r.Must(os.Truncate(filepath.Join(r.StateDisk(node2).Path, "catalog.db"), 100))
	r.isTargetUntrusted = true // The node comes back under a new identity.
	r.workOn()

	r.interruptCopy(node1, func() { r.Start(node2) })
}

func restoreIdentity(r *trial) {
	path, intact := r.corruptIdentity(node2)
	r.writeDurably(path, intact)

	r.interruptCopy(node1, func() { r.Start(node2) })
}

func replaceIdentity(r *trial) {
	r.corruptIdentity(node2)
	r.moveStateAway(node2)
	r.isTargetUntrusted = true

	r.interruptCopy(node1, func() { r.Join(node2, "--reinstalled") })
}

// corruptIdentity leaves a node off with a corrupt file identity, and returns the file's path and its former content.
func (r *trial) corruptIdentity(node int) (path string, intact []byte) {
	r.CutPower(node)

	path = filepath.Join(r.StateDisk(node).Path, "identity")
	intact, err := os.ReadFile(path)
	r.Must(err)
	r.writeDurably(path, intact[:len(intact)/2])

	_, err = r.Try(node, "serve")
	if err == nil || !strings.Contains(err.Error(), path) {
		r.T.Fatalf("expected the node to exit, and to name %s, got %v", path, err)
	}

	r.workOn()

	return path, intact
}

func (r *trial) writeDurably(path string, content []byte) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_TRUNC|os.O_SYNC, 0)
	r.Must(err)
	defer file.Close()

	_, err = file.Write(content)
	r.Must(err)
}

func restoreMachine(r *trial) {
	state, _ := r.SaveDisk(r.StateDisk(node2))
	pool, _ := r.SaveDisk(r.Pool(node2))
	r.workOn()

	r.CutPower(node2)
	r.RevertDisk(r.StateDisk(node2), state)
	r.RevertDisk(r.Pool(node2), pool)
	r.isTargetUntrusted = true
	r.WaitGuest()

	r.interruptCopy(node1, func() { r.Start(node2) })
}

func retireNode(r *trial) {
	r.AddNode()
	r.Run("resync limit 0")
	r.admin("node drain node2")
	r.admin("node remove node2 --yes")
	r.admin("cluster wait")
	r.destroyMachine(node2)

	r.interrupt(node1, func() { r.admin("cluster rekey") })
	r.admin("admin token --new")
}

// replaceStolenSecrets also cuts the power afterwards, and starts node1 without a quorum.
func replaceStolenSecrets(r *trial) {
	stolen := []string{r.AdminToken(), r.AddToken("monitor")}
	r.destroyMachine(node2)
	r.workOn()

	r.admin("node remove node2 --yes")
	r.admin("cluster rekey")
	r.ReplaceAdminToken()
	r.admin("token remove monitor")
	rightful := []string{r.AdminToken(), r.AddToken("monitor")}

	r.CutPower(r.Running()...)
	r.Start(node1)

	for i := range stolen {
		r.Retry("node1 to accept a new token", func(ctx context.Context) error {
			if err := r.TryToken(ctx, node1, stolen[i]); err == nil {
				r.T.Fatal("expected a stolen token to be refused after the restart, but it works")
			}

			return r.TryToken(ctx, node1, rightful[i])
		})

		// Without a leader a node cannot tell a revoked token from one that is newer than its catalog.
		err := r.TryToken(r.Ctx, node1, stolen[i])
		if !errors.Is(err, api.ErrNoLeader) {
			r.T.Fatalf("expected a stolen token to be refused, got %v", err)
		}
	}

	r.Start(witness)
	r.WaitGuest()

	r.interruptCopy(node1, func() { r.AddNode() })
}

func maintain(r *trial) {
	r.Console = node2
	r.admin("node maintenance node1")
	r.Must(r.Cluster.Terminate(node1, agedsite.Timeout))
	r.workOn()

	r.interruptCopy(node2, func() { r.Start(node1) })
	r.admin("node maintenance node1 --end")
}

func handOver(r *trial) {
	r.interrupt(node1, func() { r.Run("hand-over") })
}

func chooseServer(r *trial) {
	r.interrupt(node1, func() { r.Run("volume set %s --server node2", agedsite.ArchiveVolume) })
	r.workOn()
	r.admin("volume set %s --server auto", agedsite.ArchiveVolume)
}

// destroyMachine ends a node and its pool for good.
func (r *trial) destroyMachine(node int) {
	r.CutPower(node)
	r.FailDisk(r.Pool(node))
}

func (r *trial) waitRemoved(name string) {
	r.T.Helper()

	r.WaitStatus("the removal of "+name, func(status api.Status) bool {
		return !slices.ContainsFunc(status.Nodes, func(n api.Node) bool { return n.Name == name })
	})
}
