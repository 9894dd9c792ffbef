package admin

import (
	"cmp"
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/nodes/survivor"
)

// GoAlone implements api.Backend.
func (b *Backend) GoAlone(ctx context.Context, g api.GoAlone) (api.Alone, error) {
	n := survivor.Node{Name: b.Name, Cluster: b.Cluster, Disks: b.Node, Status: b.Controller.Status,
		Event: b.EventLog.Add}
	if b.Config.Virtual.Interface != "" {
		n.Virtual = b.Virtual
	}
	return n.GoAlone(ctx, g)
}

// noLeaderHint says what to do when the leader cannot be asked.
func (b *Backend) noLeaderHint() string {
	hint := ""
	if b.Cluster.Leader().IsZero() {
		hint = survivor.Hint(b.Cluster.Voters(), b.Cluster.Self(), b.Cluster.Witness())
	}
	return cmp.Or(hint, "repeat the command in a few seconds; pmsapp status tells more")
}
