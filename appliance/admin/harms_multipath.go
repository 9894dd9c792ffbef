package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// pathHistoryMethod asks a node by which paths hosts have had a volume.
const pathHistoryMethod cluster.Method[targets.PathQuery, targets.PathHistory] = "path-history"

func (b *Backend) ownPathHistory(_ context.Context, q targets.PathQuery) (targets.PathHistory, error) {
	return b.Targets.PathHistory(q), nil
}

// harmsToMultipath names the hosts whose multipath devices would write on after a volume's content has gone back. No
// fence stops these, because their next sessions look like those of a host that has booted.
func (b *Backend) harmsToMultipath(ctx context.Context, v catalog.Volume) []api.Harm {
	if v.Share || api.Accepts(ctx, api.CutsHost) {
		return nil
	}

	st := b.Cluster.State()

	var hosts []string
	for _, initiator := range targets.MultipathInitiators(b.pathHistories(ctx, st, v)) {
		hosts = append(hosts, cmp.Or(st.HostOf(initiator), initiator))
	}

	if len(hosts) == 0 {
		return nil
	}

	slices.Sort(hosts)
	hosts = slices.Compact(hosts)

	text := fmt.Sprintf("%s may still have %s as a multipath device, which outlives a logout: a file system that is "+
		"mounted there would write on, and corrupt the volume. So first unmount it, and remove the device, on Linux "+
		"with multipath -f", humanize.Names(hosts), v.Name)

	return []api.Harm{{Kind: api.CutsHost, Text: text, Hosts: hosts, Volumes: []string{v.Name}}}
}

// pathHistories has an entry for each storage node.
func (b *Backend) pathHistories(ctx context.Context, st *catalog.State, v catalog.Volume) []targets.PathHistory {
	q := targets.PathQuery{Volume: v.ID, Fence: v.HostFence.Index}
	others := slices.DeleteFunc(calls.Others(b.Cluster), func(id ids.Node) bool { return st.Nodes[id].Witness })
	answers, _ := calls.CallAll(ctx, b.Cluster, time.Second, others, pathHistoryMethod, q)

	all := []targets.PathHistory{b.Targets.PathHistory(q)}
	for _, id := range others {
		all = append(all, answers[id])
	}

	return all
}
