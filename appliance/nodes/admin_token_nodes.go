package nodes

import (
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file finds the nodes whose disks have the admin token, and demands a choice before one of them leaves the
// cluster (docs/adr/secrets.md).

// rpcHasAdminToken asks a node whether its state directory has the admin token with a digest.
const rpcHasAdminToken calls.Method[[]byte, bool] = "has-admin-token"

const (
	adminTokenInterval = 30 * time.Second
	adminTokenTimeout  = 2 * time.Second
)

func (m *Manager) registerAdminTokenNodes(r *subject.Registry) {
	r.AddRPC(calls.Bind(rpcHasAdminToken, m.hasAdminToken))
	r.AddLoops(base.Loop{Name: "admin-token-nodes", Every: adminTokenInterval, AtOnce: true,
		While: base.Leading(m.cfg.Cluster), Step: m.recordAdminTokenNodes})
}

func (m *Manager) hasAdminToken(_ context.Context, digest []byte) (bool, error) {
	return m.cfg.HasAdminToken(digest), nil
}

// askForAdminToken returns the answers of the nodes, by their names.
func (m *Manager) askForAdminToken(ctx context.Context, st *catalog.State) map[string]bool {
	byName := map[string]bool{}
	for id, has := range calls.CallNodes(ctx, m.cfg.Cluster, adminTokenTimeout, st.NodesByName(), rpcHasAdminToken,
		st.Admin, m.hasAdminToken) {
		byName[st.NodeName(id)] = has
	}

	return byName
}

// adminTokenNodes returns the sorted names of the nodes that have the admin token. For those that do not answer, the
// record in the catalog counts.
func adminTokenNodes(recorded []string, answers map[string]bool) []string {
	names := slices.DeleteFunc(slices.Clone(recorded), func(name string) bool {
		_, hasAnswered := answers[name]
		return hasAnswered
	})

	for name, has := range answers {
		if has {
			names = append(names, name)
		}
	}

	slices.Sort(names)

	return names
}

// recordAdminTokenNodes keeps the answers for the time when a node is dead.
func (m *Manager) recordAdminTokenNodes(ctx context.Context) error {
	st := m.cfg.Cluster.State()
	if st.MayWrite(catalog.SecretMakersSince) != nil {
		return nil
	}

	names := adminTokenNodes(st.AdminTokenNodes, m.askForAdminToken(ctx, st))
	if slices.Equal(names, st.AdminTokenNodes) {
		return nil
	}

	record := catalog.RecordAdminTokenNodes{Digest: st.Admin, Nodes: names}

	return m.cfg.Requests.Propose(ctx, catalog.Command{Body: record})
}

// checkAdminTokenStays returns a refusal if the admin token would leave with a node. A silent node is suspected only
// while no node is known to have the token.
func checkAdminTokenStays(node string, recorded []string, answers map[string]bool) error {
	holders := adminTokenNodes(recorded, answers)
	_, hasAnswered := answers[node]

	has := "has"
	switch {
	case slices.Contains(holders, node):
	case len(holders) == 0 && !hasAnswered:
		has = "may have"
	default:
		return nil
	}

	return api.Errorf(api.ErrConflict.In("keep_admin_token"), "first run pmsapp admin token --new on a node that "+
		"stays, and give programs the new token; or, if nobody else gets that disk, keep the token with "+
		"--keep-admin-token (API: keep_admin_token=true)",
		"the disk of %s %s the admin token, so whoever gets it would be an admin of this cluster", node, has)
}

// CheckAdminTokenStays returns a refusal if the admin token would leave with the disk of a node.
func (m *Manager) CheckAdminTokenStays(ctx context.Context, node string) error {
	st := m.cfg.Cluster.State()

	return checkAdminTokenStays(node, st.AdminTokenNodes, m.askForAdminToken(ctx, st))
}
