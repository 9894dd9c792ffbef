package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/schedules"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// troubles returns all warnings: what is wrong now, or may do harm soon. Each text says what to do. A new kind of
// warning needs a row here, and one in the table of docs/EVENTS.md. Programs rely on the kinds, so they never change.
// Package notify decides how people are told of each kind (mannerOf).
func (b *Backend) troubles(st *catalog.State, voters map[ids.Node]bool, s api.Status, r controller.Status,
	said answers) []trouble {
	return []trouble{
		{"two-voters", twoVoters(voters, s.Nodes)},
		{"no-leader", leaderless(s, voters, st.Cluster.IsZero(), b.Cluster.LookedFor())},
		{"node-away", nodesAway(s.Nodes)},
		{"link", linkWarnings(s.NarrowLinks)},
		{"state-disk", stateDisks(byName(st, said.health))},
		{"no-pool", withoutPool(s.Nodes, st.Cluster.IsZero())},
		{"pool-failed", poolsFailed(s.Nodes)},
		{poolFull, poolsFull(s.Nodes, st.Alarms)},
		{poolFills, poolsFilling(s.Nodes, st.Alarms)},
		{"pool-place", poolsMisplaced(s.Nodes)},
		{"replica-missing", replicasMissing(s)},
		{"snapshot-copies", snapshotsLacking(st, r)},
		{"volume-waits", volumesWaiting(s)},
		{"host-path", strandedWarnings(said.stranded, b.Virtual)},
		{"volume-server", serversMissing(st, b.Virtual != "")},
		{"clone-chain", longChains(st)},
		{"clone-source", sourcesWaiting(st, r, s)},
		{"leftover-replica", leftovers(st, r.Leftovers)},
		{"virtual-address", append(virtualWarnings(byName(st, said.virtual)), b.unbound(s)...)},
		{"clock", clocksApart(byName(st, said.health))},
		{"power", powerTroubles(byName(st, said.health))},
		{"catalog-backup", append(backupsOld(byName(st, said.health)), backupsOpen(b.Config.Backup.URL)...)},
		{"catalog-full", filling(st.Filled())},
		{"draining", drainWarnings(st, s.Nodes)},
		{"resync-held", copyWarnings(st)},
		{"target-name", nameWarnings(st)},
		{"releases", releases(s.Nodes)},
		{"upgrade", upgradeWarnings(st)},
		{"schedule", b.schedules.Troubles(st)},
		{"schedule-limit", schedules.OverLimit(st)},
		{"schedule-paused", schedules.Paused(st, b.NFS.Now())},
		{"keys", keyWarnings(st)},
		{"shares-address", b.sharesAddress(st)},
		{"receiver", b.notifier.Troubles()},
	}
}

// trouble has the present warnings of one kind.
type trouble struct {
	kind  string
	texts []string
}

// alerts returns the warnings as pmsapp status shows them. Many similar ones are merged into one line.
func alerts(all []trouble) []api.Alert {
	out := []api.Alert{}
	for _, a := range all {
		for _, text := range groupWarnings(a.texts) {
			out = append(out, api.Alert{Kind: a.kind, Text: text})
		}
	}
	return out
}

// byName returns the answers of nodes by the names of the nodes.
func byName[A any](st *catalog.State, said map[ids.Node]A) map[string]A {
	out := make(map[string]A, len(said))
	for id, a := range said {
		out[nodeName(st, id)] = a
	}
	return out
}

func (b *Backend) sharesAddress(st *catalog.State) []string {
	if len(st.Shares) == 0 {
		return nil
	}
	return shareWarnings(st.NodesByName(), b.Virtual != "")
}

// twoVoters warns that the cluster cannot lose any node, and says what kind of node to add.
func twoVoters(voters map[ids.Node]bool, nodes []api.Node) []string {
	if count(voters) != 2 {
		return nil
	}
	add := "a witness (pmsapp join --witness)"
	if storageNodes(nodes) < 2 {
		add = "a storage node (pmsapp join), which gives the third vote and room for second copies"
	}
	return []string{"two nodes vote: when either dies, service ends until it is back; add " + add}
}

func count(voters map[ids.Node]bool) (n int) {
	for _, v := range voters {
		if v {
			n++
		}
	}
	return n
}

// leaderless warns that no node leads, and names the nodes that have to come back. empty means that this node has no
// catalog yet. looked has the addresses at which it looks for the other nodes.
func leaderless(s api.Status, voters map[ids.Node]bool, empty bool, looked []string) []string {
	if s.Leader != "" {
		return nil
	}
	alive, away := 0, []string(nil)
	for _, n := range s.Nodes {
		switch {
		case !n.Voter:
		case n.State == "dead":
			away = append(away, n.Name)
		default:
			alive++
		}
	}
	all := count(voters)
	text := fmt.Sprintf("no node leads: %d of %d voting nodes are needed", all/2+1, all)
	if need := all/2 + 1 - alive; need > 0 && len(away) > 0 {
		text += fmt.Sprintf("; waiting for %s", strings.Join(away, " or "))
		if need > 1 {
			text += fmt.Sprintf(" (%d of them)", need)
		}
		text += lookedFor(looked)
	}
	for _, n := range s.Nodes {
		if n.Fault != "" && n.Role != "witness" {
			text += fmt.Sprintf("; %s cannot lead: %s", n.Name, n.Fault)
		}
	}
	if empty {
		text += "; which volumes there are is not known here before that"
	}
	return []string{text}
}

func nodesAway(nodes []api.Node) (out []string) {
	for _, n := range nodes {
		switch n.State {
		case "dead":
			out = append(out, fmt.Sprintf("node %s does not answer", n.Name))
		case notJoined:
			out = append(out, fmt.Sprintf("node %s has not joined since the catalog was restored", n.Name))
		}
	}
	return out
}

// releases warns while the nodes run different releases. A test version counts as the release that it belongs to.
func releases(nodes []api.Node) []string {
	by := map[string][]string{}
	for _, n := range nodes {
		if release, _, _ := strings.Cut(n.Version, "+"); release != "" && n.State != notJoined {
			by[release] = append(by[release], n.Name)
		}
	}
	if len(by) < 2 {
		return nil
	}
	var all []string
	for release, names := range by {
		all = append(all, release+" on "+strings.Join(names, ", "))
	}
	slices.Sort(all)
	return []string{fmt.Sprintf("the nodes run several releases (%s): that may stay so for a while, not for good; "+
		"install the newer one on the others, one after the other", strings.Join(all, "; "))}
}

// bindWithin is how long a new leader may take to get the virtual address.
const bindWithin = 5 * time.Second

// watchVirtual records when this node last had the virtual address, or did not need it because it did not lead.
func (b *Backend) watchVirtual(ctx context.Context) {
	if b.VirtualAddress == nil {
		return
	}
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		if now := time.Now(); !b.Leading() || b.VirtualAddress.Bound() {
			b.had.Store(&now)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// unbound warns if no node has the virtual address, although this node leads and knows no reason for that.
func (b *Backend) unbound(s api.Status) []string {
	if had := b.had.Load(); s.Bound || had == nil || !b.Leading() || time.Since(*had) < bindWithin ||
		b.VirtualAddress.Trouble() != "" {
		return nil
	}
	return []string{fmt.Sprintf("virtual address %s: no node has it, so hosts without multipath are cut off; pmsapp "+
		"hand-over has another node take it", s.Virtual)}
}
