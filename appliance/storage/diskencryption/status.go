package diskencryption

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

func (m *Manager) registerTasks(r *subject.Registry) {
	r.AddTasks(m.Tasks)
	r.AddOutcome(api.TaskDiskEncryption, outcome)
}

// outcome is the task.Outcome of the encryption.
func outcome(st *catalog.State, _ task.Ref) task.Task {
	isOn := st.DiskEncryption.IsOn()

	return task.Of(isOn && remainingWork(st) == "" && !hasUnencryptedPool(st), isOn)
}

// remainingWork says what the nodes have yet to do for their state and their keys. It is empty only if each of them has
// reported that it is finished.
func remainingWork(st *catalog.State) string {
	switch converting := st.Nodes[st.DiskEncryption.ConvertingNode].Name; {
	case converting != "":
		return converting + " restarts to encrypt its state"
	case len(st.UnboundNodes()) > 0:
		return "new keys have not reached " + humanize.Names(st.UnboundNodes())
	case len(st.UnencryptedNodes()) > 0:
		return "the state of " + humanize.Names(st.UnencryptedNodes()) + " is still unencrypted"
	case len(st.NodesWithFormerKeys()) > 0:
		return "former keys are still on " + humanize.Names(st.NodesWithFormerKeys())
	case len(st.StaleNodes()) > 0:
		return "the state of " + humanize.Names(st.StaleNodes()) + " is not renewed yet"
	case st.ExposedSecrets().ClusterKeys:
		return "the keys of the cluster are being changed"
	}

	return ""
}

// Status describes the disk encryption of the cluster and of each node. It returns nil for a cluster without
// encryption.
func (m *Manager) Status(ctx context.Context) *api.DiskEncryption {
	if !m.cfg.Cluster.State().DiskEncryption.IsOn() {
		return nil
	}
	f := m.cfg.Status.FreshFacts(ctx)
	st := f.State
	out := &api.DiskEncryption{KeyID: st.DiskEncryption.Key, KeyServer: st.DiskEncryption.Server.URL,
		Thumbprint: st.DiskEncryption.Server.Key.ID, ChangingKeys: m.isChangingKeys(st)}
	for _, x := range f.Exposures() {
		if x.What != warning.OwnKeyServer { // It is listed below, among the problems of its node.
			out.Exposures = append(out.Exposures, x.Text())
		}
	}
	_, has := m.cfg.Local.Ring.Find(st.DiskEncryption.Key)
	out.KeyLost = !has
	for _, t := range m.Tasks(st) {
		out.Waits, out.Done, out.Total = t.Why, t.Done, t.Total
	}
	out.Spares, out.PlainVolumes = m.spareStatuses(st), unencryptedVolumes(st)
	if !hasUnencryptedPool(st) {
		out.Left = remainingAdminSteps(st, out.Spares)
	}
	for _, n := range st.PresentNodes() {
		if n.Name == st.DiskEncryption.Server.Node { // After its removal the nodes unlock each other.
			out.KeyServer = n.Name
		}
		policy, lock := st.UnlockPolicyOf(n), st.DiskEncryption.NodeStatus[n.ID]
		shown := api.NodeLocks{Name: n.Name, State: lock.StateEncrypted, PlainPools: st.UnencryptedPoolPaths(n),
			UnlockedBy: policy.Names(), Need: policy.Need, Bound: lock.BoundPolicy == policy.Digest()}
		known, _ := f.Node(n.ID)
		for _, x := range f.LockFaults(known) {
			shown.Problems = append(shown.Problems, x.Text(n.Name))
		}
		if known.Machine == nil {
			shown.Problems = []string{n.Name + " does not answer: if it is locked, its console says what it waits for"}
		} else if known.Machine.HasKeyServer {
			own := warning.Exposure{What: warning.OwnKeyServer, Names: []string{n.Name}}
			shown.Problems = append(shown.Problems, own.Text())
		}
		out.Nodes = append(out.Nodes, shown)
	}
	out.Start = ColdStartRequirements(len(out.Nodes), out.KeyServer)
	return out
}

// isChangingKeys reports whether a change of keys is under way. It is false while the re-encryption of a state
// directory waits for an admin. Scripts poll until it is false, and would otherwise hang.
func (m *Manager) isChangingKeys(st *catalog.State) bool {
	return len(st.NodesWithFormerKeys()) > 0 || st.ExposedSecrets().ClusterKeys && !m.latestStep.Load().needsAdmin
}

// ColdStartRequirements returns a text that tells the admin what the nodes need to unlock their disks after all of them
// have been off. keyServer is the name or URL of the key server, or empty if the nodes unlock each other.
func ColdStartRequirements(nodes int, keyServer string) string {
	const moved = " If the addresses change while the machines are off, they need the sheet, too."
	switch {
	case strings.Contains(keyServer, "://"):
		return "A machine that starts needs the key server " + keyServer + ", or else the recovery sheet." + moved
	case keyServer != "" && nodes > 1:
		return fmt.Sprintf("A machine that starts needs the key server %s, or else the recovery sheet. %[1]s itself "+
			"stays locked until %d of the %d machines are on.%s", keyServer, nodes/2+1, nodes, moved)
	case nodes == 2:
		return "A machine that starts stays locked until the other one is on. Alone, it needs the recovery sheet." +
			moved
	case nodes == 1:
		return "Each start of the machine needs the recovery sheet, because no other node can unlock it."
	}
	return fmt.Sprintf("A machine that starts stays locked until %d of the %d machines are on. With fewer, it needs "+
		"the recovery sheet.%s", nodes/2+1, nodes, moved)
}

// Tasks returns a task while the disks are being encrypted, or their keys are being changed. It is a task.Source.
func (m *Manager) Tasks(st *catalog.State) []task.Task {
	if !st.DiskEncryption.IsOn() {
		return nil
	}
	t := task.Task{ID: "disk-encryption", Kind: api.TaskDiskEncryption, Title: "encryption of the disks",
		State: task.Running, Node: st.Nodes[st.DiskEncryption.ConvertingNode].Name}
	heldUp, hasUnencrypted := m.latestStep.Load().heldUp, hasUnencryptedPool(st)
	if !hasUnencrypted && (t.Node == "" || st.ExposedSecrets().ClusterKeys) && len(st.UnencryptedNodes()) == 0 {
		t.Title = "change of the keys for the disks"
	}
	switch work := remainingWork(st); {
	case t.Node != "":
		t.Why = cmp.Or(heldUp, work)
	case heldUp != "" && len(st.NodesToConvert()) > 0:
		t.State, t.Why = task.Waiting, heldUp
	case work != "":
		t.Why = work
	case hasUnencrypted:
		m.describePoolProgress(st, &t)
	default:
		return nil
	}
	return []task.Task{t}
}
