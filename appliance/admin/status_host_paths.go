package admin

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/admin/luns"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/hosts/singlepath/hostpaths"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/panicguard"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

func (b *Backend) ownHostPaths() hostpaths.Report {
	return hostpaths.Report{Mounts: b.NFS.MountsInUse(), Redirects: b.Targets.Redirects()}
}

// gatherHostPaths asks the storage nodes how hosts reach their volumes, which takes at most a second. It also returns
// the hosts that cannot reach them now. Nothing is cached, because a host may have logged in a moment ago.
func (b *Backend) gatherHostPaths(ctx context.Context, st *catalog.State) ([]whatif.Path,
	[]health.HostsWithoutPath) {
	survey := hostpaths.Survey{State: st, Leader: b.Cluster.Self(), Virtual: b.VirtualAddress.Portals(),
		Reports: map[ids.Node]hostpaths.Report{}}

	var work panicguard.Group
	work.Go(func() { survey.Sessions = b.LUNs.Survey(ctx) })
	if hostpaths.NeedsReports(st) {
		survey.Reports, _ = calls.CallStorageNodes(ctx, b.Cluster, time.Second,
			hostpaths.ReportMethod)
	}
	work.Wait()

	survey.Reports[survey.Leader] = b.ownHostPaths()
	paths := b.hostPaths.Paths(survey)

	return paths, append(luns.HostsWithoutPath(st, survey.Sessions), health.MountsAtFollowers(st, paths)...)
}

// showIfDies lists, for each node, the volumes that stop if it dies, and the hosts that lose their paths.
func showIfDies(deaths []whatif.FailureImpact, losses []whatif.PathLoss) (all []api.IfDies) {
	for _, d := range deaths {
		all = append(all, api.IfDies{Node: d.Node, Everything: d.Everything, Volumes: d.Volumes})
	}

	for _, loss := range losses {
		i := slices.IndexFunc(all, func(d api.IfDies) bool { return d.Node == loss.Node })
		if i < 0 {
			i = len(all)
			all = append(all, api.IfDies{Node: loss.Node})
		}

		all[i].Hosts = append(all[i].Hosts, showHostLoss(loss))
	}

	slices.SortFunc(all, func(a, b api.IfDies) int { return strings.Compare(a.Node, b.Node) })

	return all
}
