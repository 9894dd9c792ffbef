package luns

import (
	"context"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/cluster"
)

// DroppedSessionsMethod asks a node for the sessions that have recently ended without a logout.
const DroppedSessionsMethod cluster.Method[struct{}, []api.Session] = "dropped-sessions"

// ownDroppedSessions says only who was logged in to which target, how, and from where.
func (b *Backend) ownDroppedSessions() (all []api.Session) {
	for _, l := range b.Target.DroppedSessions() {
		all = append(all, api.Session{Node: b.Name, Initiator: strings.ToLower(l.Initiator), Target: l.Target,
			Remote: l.Remote.String(), RequiresCHAP: l.RequiresCHAP, MutualCHAP: l.IsMutual,
			OutdatedSecret: b.Targets.HasOutdatedSecret(l.Login), ExpiresIn: l.ExpiresIn.Seconds()})
	}

	return all
}

// RecentSessions returns the present sessions at all nodes, and those that have recently ended without a logout. The
// present ones are asked for first, so a session that is dropped meanwhile is in one of the two lists.
func (b *Backend) RecentSessions(ctx context.Context) api.Sessions {
	st := b.Cluster.State()
	all := b.ClusterSessions(ctx, st, time.Second)

	dropped, _ := calls.CallStorageNodes(ctx, b.Cluster, time.Second, DroppedSessionsMethod) // all.Silent names them.
	dropped[b.Cluster.Self()] = b.ownDroppedSessions()
	all.Sessions = append(all.Sessions, MergeSessions(st, dropped, nil).Sessions...)

	return all
}
