package atrest

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/say"
)

// Status returns nil for a cluster without encryption.
func (m *Manager) Status(ctx context.Context) *api.DiskEncryption {
	if !m.cfg.Cluster.State().AtRest.IsOn() {
		return nil
	}
	f := m.cfg.Facts(ctx)
	st := f.State
	out := &api.DiskEncryption{KeyID: st.AtRest.Key, KeyServer: st.AtRest.Server.URL,
		ChangingKeys: len(st.WithFormerKeys()) > 0}
	_, has := m.cfg.Local.Ring.Find(st.AtRest.Key)
	out.KeyLost = !has
	for _, t := range m.Tasks(st) {
		out.Waits, out.Done, out.Total = t.Why, t.Done, t.Total
	}
	out.Spares, out.PlainVolumes = m.spares(st), plainVolumes(st)
	if !hasPlainPool(st) {
		out.Left = leftToDo(st, out.Spares)
	}
	for _, n := range st.Present() {
		if n.Name == st.AtRest.Server.Node { // After its removal the nodes unlock each other.
			out.KeyServer = n.Name
		}
		policy, lock := st.PolicyOf(n), st.AtRest.Locks[n.ID]
		shown := api.NodeLocks{Name: n.Name, State: lock.State, PlainPools: st.PlainPools(n),
			UnlockedBy: policy.Names(), Need: policy.Need, Bound: lock.Bound == policy.Digest()}
		known, _ := f.Node(n.ID)
		for _, x := range f.LockFaults(known) {
			shown.Problems = append(shown.Problems, x.Text(n.Name))
		}
		if known.Machine == nil {
			shown.Problems = []string{n.Name + " does not answer: if it is locked, its console says what it waits for"}
		}
		out.Nodes = append(out.Nodes, shown)
	}
	out.Start = StartNeeds(len(out.Nodes), out.KeyServer)
	return out
}

// StartNeeds says what the machines of a cluster need when all of them have been off. keyServer may be empty.
func StartNeeds(nodes int, keyServer string) string {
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

// Tasks is the task.Source for the conversion, and for a change of keys.
func (m *Manager) Tasks(st *catalog.State) []task.Task {
	if !st.AtRest.IsOn() {
		return nil
	}
	t := task.Task{ID: "disk-encryption", Kind: task.DiskEncryption, Title: "encryption of the disks",
		State: task.Running, Node: st.Nodes[st.AtRest.Turn].Name}
	heldUp, hasPlain := *m.heldUp.Load(), hasPlainPool(st)
	if !hasPlain && t.Node == "" && len(st.PlainNodes()) == 0 {
		t.Title = "change of the keys for the disks"
	}
	switch {
	case t.Node != "":
		t.Why = cmp.Or(heldUp, t.Node+" restarts to encrypt its state")
	case heldUp != "" && len(st.PlainNodes()) > 0:
		t.State, t.Why = task.Waiting, heldUp
	case len(st.Unbound()) > 0:
		t.Why = "new keys have not reached " + say.Names(st.Unbound())
	case len(st.PlainNodes()) > 0:
		t.Why = "the state of " + say.Names(st.PlainNodes()) + " is still plain"
	case len(st.WithFormerKeys()) > 0:
		t.Why = "former keys are still on " + say.Names(st.WithFormerKeys())
	case hasPlain:
		m.throughPools(st, &t)
	default:
		return nil
	}
	return []task.Task{t}
}
