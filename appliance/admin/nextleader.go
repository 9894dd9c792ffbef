package admin

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// misfit says why hosts lose their storage when the node next leads, although they have it while the node now leads.
// It is empty if they do not. views has what the nodes say of the virtual address. shares tells whether there are
// exported shares.
func misfit(now, next catalog.Node, views map[ids.Node]health.VirtualView, shares bool) string {
	here := views[now.ID]
	there, answers := views[next.ID]
	follows := here.Portal != "" && here.Fault == "" && answers // hosts have the address now, and it should follow
	switch {
	case follows && there.Portal != here.Portal:
		return fmt.Sprintf("virtual.portal is %s on %s, and %s on %s", here.Portal, now.Name,
			cmp.Or(there.Portal, "not set"), next.Name)
	case follows && there.Fault != "" && !there.Outside:
		return fmt.Sprintf("%s cannot take over the virtual address: %s", next.Name, there.Fault)
	case shares && now.NFS != "" && next.NFS == "":
		return fmt.Sprintf("%s does not serve shares, because address.nfs is not set there", next.Name)
	}
	return ""
}

// lostWithLeader says whether hosts lose their storage if the leader dies, because the next one lacks what they need.
// It is empty if they do not.
func lostWithLeader(st *catalog.State, leader ids.Node, opinions map[ids.Node]cluster.Liveness,
	views map[ids.Node]health.VirtualView) string {
	var others []catalog.Node
	for _, n := range st.NodesByName() {
		if n.ID != leader && !n.Witness && opinions[n.ID] == cluster.Alive {
			others = append(others, n)
		}
	}
	return lostWith(st.Nodes[leader], others, views, len(st.Shares) > 0)
}

// lostWith does the work of lostWithLeader. others are the living storage nodes besides the leader.
func lostWith(leader catalog.Node, others []catalog.Node, views map[ids.Node]health.VirtualView, shares bool) string {
	var why []string
	for _, n := range others {
		if text := misfit(leader, n, views, shares); text != "" {
			why = append(why, text)
		}
	}
	if len(why) == 0 {
		return ""
	}
	lose := "lose"
	if len(why) < len(others) {
		lose = "may lose"
	}
	return fmt.Sprintf("If %s dies now, hosts %s their storage: %s.", leader.Name, lose,
		strings.Join(why, "; "))
}

// withoutNFS names another living node that serves shares, if the leader does not. Then no client can reach a share.
func withoutNFS(st *catalog.State, leader ids.Node, opinions map[ids.Node]cluster.Liveness) (other string) {
	if len(st.Shares) == 0 || st.Nodes[leader].NFS != "" {
		return ""
	}
	for _, n := range st.NodesByName() {
		if n.NFS != "" && !n.Witness && opinions[n.ID] == cluster.Alive {
			return n.Name
		}
	}
	return ""
}

// mayLead refuses to hand the leadership to a node if hosts would lose their storage by that.
func (b *Backend) mayLead(ctx context.Context, next catalog.Node) error {
	st := b.Cluster.State()
	why := misfit(st.Nodes[b.Cluster.Self()], next, b.virtualOf(ctx, time.Second), len(st.Shares) > 0)
	if why == "" {
		return nil
	}
	return api.Errorf(api.ErrConflict, "mend that in pmsapp.toml and restart the node that was changed; pmsapp leader "+
		"transfer --yes, without a name, hands over all the same",
		"hosts would lose their storage if %s led: %s", next.Name, why)
}
