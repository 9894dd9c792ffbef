package admin

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/nodes"
	"github.com/pmsapp/pmsapp/appliance/nodes/drill"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// harmsOfRecalls names the hosts that could not follow the volumes which the leader takes back after a change.
func (b *Backend) harmsOfRecalls(ctx context.Context, before, after *catalog.State) []api.Harm {
	steps := recalls(before, after, b.Config.Virtual.Portal)
	if len(steps) == 0 {
		return nil
	}

	return nodes.HarmsOf(b.FreshFacts(ctx).PathObstacles(steps...))
}

// recalls returns a step for each node that has to give volumes back to the leader because of a change.
func recalls(before, after *catalog.State, virtualInFile string) (steps []whatif.Step) {
	byServer := map[string][]string{}

	for id, was := range before.Volumes {
		server := before.ServerOf(was)
		if server.IsZero() || server == before.Leader {
			continue
		}

		if drill.IsCanaryName(was.Name) { // The drill finds the next server by itself.
			continue
		}

		if fallsBack(after, after.Volumes[id], virtualInFile) && !fallsBack(before, was, virtualInFile) {
			name := before.NodeName(server)
			byServer[name] = append(byServer[name], was.Name)
		}
	}

	for server, volumes := range byServer {
		steps = append(steps, whatif.Recall(server, volumes...))
	}

	return steps
}

// fallsBack tells whether the leader serves a volume in place of its preferred server. Unlike a move to the preferred
// server, that does not wait until the hosts can follow.
func fallsBack(st *catalog.State, v catalog.Volume, virtualInFile string) bool {
	preferred := v.PreferredServer()
	if preferred.IsZero() || preferred == st.Leader {
		return false
	}

	hasOnePath := len(health.WithOnePath(st, v.ID, st.VirtualPortal(virtualInFile) != "")) > 0
	lacksReplica := preferred != v.ServedBy && !catalog.HasNode(v.InSync, preferred)

	return hasOnePath || lacksReplica || st.InMaintenance(preferred)
}
