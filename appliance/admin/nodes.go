package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/say"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// RemoveNode implements api.Backend.
func (b *Backend) RemoveNode(ctx context.Context, request, name string) error {
	st := b.Cluster.State()
	id, again := meant(st, request, "node "+name)
	m := st.Nodes[ids.Node(id)]
	if !again {
		var err error
		if m, err = b.named(name); err != nil {
			return unlessReplaced(st, name, err)
		}
		id = ids.ID(m.ID)
	}
	if err := b.mayRemove(ctx, m, again); err != nil {
		return err
	}
	if err := b.mean(ctx, request, "node "+name, id); err != nil { // recording it again changes nothing
		return err
	}
	command, _, err := b.requests.ID(ctx, request)
	if err != nil {
		return err
	}
	if err := b.Controller.RemoveNode(ids.Node(id), func() (decided bool, err error) {
		// Raft may still have the node, even if the catalog has not. If the caller gives up, the removal goes on,
		// because its outcome has to be known.
		err = b.Cluster.RemoveNode(context.WithoutCancel(ctx), command, ids.Node(id))
		return !errors.Is(err, cluster.ErrUnknown), err
	}); err != nil {
		return b.whyNeeded(ctx, m, err)
	}
	b.forgetServer(ctx, ids.Node(id))
	return nil
}

// mayLoseVote refuses to remove a node if no node could lead without it, because too many of the remaining votes are
// away, or no storage node is left.
func mayLoseVote(f health.Facts, id ids.Node) error {
	n, _ := f.Node(id)
	node := n.Name
	then := f.Outlook().Removed(node)
	if n.State == health.Dead || !then.Look().Leaderless {
		return nil // the vote of a dead node does not help anyway
	}
	isIt := func(name string) bool { return name == node }
	away := slices.DeleteFunc(f.VotersAway(), isIt)
	all, alive := then.Votes()
	if bad := slices.DeleteFunc(f.FaultyNodes(), isIt); len(away) == 0 && len(bad) > 0 {
		return api.Errorf(api.ErrConflict, "pmsapp status tells what to do about "+listed(bad, "and"),
			"%s is needed while the state %s of %s not work: without it no node could be elected, and all hosts would "+
				"wait", node, plural(bad, "directory", "directories"), listed(bad, "and")+plural(bad, " does", " do"))
	}
	if len(away) == 0 {
		return api.Errorf(api.ErrConflict, "join another storage node first: pmsapp node token",
			"without %s no node could serve volumes", node)
	}
	return api.Errorf(api.ErrConflict, fmt.Sprintf("start %s first; one that never comes back can be removed instead: "+
		"pmsapp node remove %s", listed(away, "and"), away[0]),
		"%s is needed while %s %s away: without it %d of %d votes would be there, no node could lead, and all hosts "+
			"would wait", node, listed(away, "and"), plural(away, "is", "are"), alive, all)
}

// neededHint says how to remove a node whose replicas are in in-sync sets. If it has the only replica of a volume, it
// does not help to stop the node. If no node could lead without the node's vote, the node must go on running until it
// is removed.
func neededHint(st *catalog.State, f health.Facts, m catalog.Node) string {
	if wait := whileDrained(st, f, m); wait != "" {
		return wait
	}
	only := func(v catalog.Volume) bool {
		return len(v.InSync) > 0 && !slices.ContainsFunc(v.InSync, func(p catalog.Place) bool { return p.Node != m.ID })
	}
	for _, v := range st.AllVolumes() {
		if v.Foreign && slices.ContainsFunc(v.InSync, func(p catalog.Place) bool { return p.Node == m.ID }) {
			return fmt.Sprintf("since the catalog was restored %s waits: have it go on with a replica elsewhere "+
				"(pmsapp volume force %s), or give it up (%s)", v.Name, inCommands(v), givesUp(v))
		}
		if only(v) {
			return fmt.Sprintf("it has the only copy of %s: start it and drain it (pmsapp node drain %s), or, if it "+
				"never comes back, go on with an older replica (pmsapp volume force %s) or give the data up (%s)",
				v.Name, m.Name, inCommands(v), givesUp(v))
		}
	}
	for _, t := range st.Trash {
		if only(t.Volume) {
			return fmt.Sprintf("pmsapp volume purge %s gives it up; pmsapp volume restore %s brings it back, and "+
				"pmsapp node drain %s moves it", t.Volume.Name, t.Volume.Name, m.Name)
		}
	}
	if f.Outlook().Dead(m.Name).Look().Leaderless {
		return removeRunning(st, m)
	}
	return "stop pmsapp there first: its replicas leave the in-sync sets"
}

// whileDrained says how many replicas a node still has that is being drained. It is empty if the node is not drained,
// if it has no replica left that can move, or if it does not run. While replicas move, the node must not be stopped:
// their volumes may have no other copy yet.
func whileDrained(st *catalog.State, f health.Facts, m catalog.Node) string {
	if n, _ := f.Node(m.ID); !m.Draining || n.State != health.Alive {
		return ""
	}
	var left []string
	for _, v := range st.AllVolumes() {
		if !v.Foreign && catalog.HasNode(v.Replicas, m.ID) {
			left = append(left, v.Name)
		}
	}
	if len(left) == 0 {
		return ""
	}
	return fmt.Sprintf("wait, and let %s run: it is being drained, and %d %s left there; pmsapp node drain %s waits "+
		"until it is empty", m.Name, len(left), plural(left, "replica is", "replicas are"), m.Name)
}

// removeRunning says how to remove a node that must not be stopped before, because the cluster needs its vote.
func removeRunning(st *catalog.State, m catalog.Node) string {
	var steps, volumes []string
	deleted := "" // says what the ids among the volumes stand for
	for _, v := range st.AllVolumes() {
		if catalog.HasNode(v.Replicas, m.ID) {
			if v.Hidden != nil {
				deleted += fmt.Sprintf(". %s is the id of volume %s, which is deleted and kept for its clones", v.ID,
					v.Name)
			}
			volumes = append(volumes, inCommands(v))
			steps = append(steps, fmt.Sprintf("pmsapp volume replica remove %s --node %s", inCommands(v), m.Name))
		}
	}
	if len(volumes) > say.MostNamed { // all are named, because no list has those that are only kept for their clones
		steps = []string{fmt.Sprintf("pmsapp volume replica remove V --node %s for each volume V of %s", m.Name,
			strings.Join(volumes, " "))}
	}
	steps = append(steps, "pmsapp node remove "+m.Name)
	return fmt.Sprintf("do not stop %s: without its vote no node could lead, and all hosts would wait. While it runs, "+
		"type %s. Or let another node join first: pmsapp node token%s", m.Name, strings.Join(steps, ", then "), deleted)
}

// Transfer implements api.Backend.
func (b *Backend) Transfer(ctx context.Context, _ string, t api.Transfer) error {
	var to ids.Node
	if t.To != "" {
		m, err := b.named(t.To)
		if err != nil {
			return err
		}
		switch {
		case m.ID == b.Cluster.Self():
			b.mover.KeepChosen(ctx)
			return nil
		case m.Witness:
			return api.Errorf(api.ErrConflict, "name a storage node: pmsapp node list shows them",
				"%s is a witness: it never serves", m.Name)
		}
		if err := staysLeader(b.Cluster.State(), m, b.Cluster.Self(), b.Cluster.Opinions()); err != nil {
			return err
		}
		if err := b.mayLead(ctx, m); err != nil {
			return err
		}
		to = m.ID
		b.mover.KeepChosen(ctx)
	}
	err := b.Controller.HandOver(ctx, to)
	if !errors.Is(err, controller.ErrNoTarget) {
		return err
	}
	if t.To != "" {
		return api.Errorf(api.ErrConflict, "pmsapp status tells how it is; without a name the leadership goes to the "+
			"node that serves most", "%s cannot lead now, so %s goes on: it does not answer, or has just started",
			t.To, b.Name)
	}
	return api.Errorf(api.ErrConflict, "start another storage node; pmsapp status shows them",
		"no other storage node could lead now, so %s goes on", b.Name)
}

// staysLeader refuses to hand the leadership to a node that is being drained. It would hand the leadership on at once,
// and hosts would wait twice. It keeps the leadership only if every other storage node that runs is being drained, too.
func staysLeader(st *catalog.State, next catalog.Node, self ids.Node, opinions map[ids.Node]cluster.Liveness) error {
	takes := func(n catalog.Node) bool {
		return n.ID != next.ID && !n.Witness && !n.Draining && (n.ID == self || opinions[n.ID] == cluster.Alive)
	}
	if !next.Draining || !slices.ContainsFunc(st.NodesByName(), takes) {
		return nil
	}
	return api.Errorf(api.ErrConflict, fmt.Sprintf("pmsapp node drain %s --cancel ends that", next.Name),
		"%s is being drained, so it would hand the leadership on at once, and hosts would wait twice", next.Name)
}

// ShutdownCluster implements api.Backend. It closes all volumes first, so that the nodes can be started again in any
// order.
func (b *Backend) ShutdownCluster(ctx context.Context, _ string) error {
	b.Node.CloseVolumes(ctx)
	_, failed := calls.Ask[struct{}](ctx, b.Cluster, 5*time.Second, calls.Others(b.Cluster), "stop", struct{}{})
	b.Node.Stop()
	if len(failed) == 0 {
		return nil
	}
	var who []string
	for id, err := range failed {
		who = append(who, fmt.Sprintf("node %s could not be told: %v", nodeName(b.Cluster.State(), id), err))
	}
	slices.Sort(who)
	return api.Errorf(api.ErrInternal, "stop them there", "all volumes are closed, this node stops, but: %s",
		strings.Join(who, "; "))
}

// mayLead refuses to hand the leadership to a node if it is in maintenance, or hosts would lose their storage.
func (b *Backend) mayLead(ctx context.Context, next catalog.Node) error {
	st := b.Cluster.State()
	if st.InMaintenance(next.ID) {
		return api.Errorf(api.ErrConflict, fmt.Sprintf("pmsapp node maintenance %s --end ends that", next.Name),
			"%s is in maintenance, so it would hand the leadership on at once", next.Name)
	}
	views := b.virtualOf(ctx, time.Second)
	node := func(c catalog.Node) health.Node {
		n := health.Node{Name: c.Name, NFS: c.NFS}
		if v, answered := views[c.ID]; answered {
			n.Virtual = &v
		}
		return n
	}
	why := health.Misfit(node(st.Nodes[b.Cluster.Self()]), node(next), len(st.Shares) > 0)
	if why == "" {
		return nil
	}
	return api.Errorf(api.ErrConflict, "mend that in pmsapp.toml and restart the node that was changed; pmsapp leader "+
		"transfer --yes, without a name, hands over all the same",
		"hosts would lose their storage if %s led: %s", next.Name, why)
}
