package extensions

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/admin"
	"github.com/pmsapp/pmsapp/appliance/admin/filerestore"
	"github.com/pmsapp/pmsapp/appliance/admin/luns"
	"github.com/pmsapp/pmsapp/appliance/admin/shareadmin"
	"github.com/pmsapp/pmsapp/appliance/monitor"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// idleFor is how long mapped LUNs and shares must be without I/O before they are demoted.
const idleFor = 2 * time.Second

// standbyHosts finds out which hosts use volumes, and keeps them out while the volumes are demoted.
type standbyHosts struct {
	cluster      *cluster.Cluster
	admin        *admin.Backend
	fileRestore  *filerestore.Backend
	luns         *luns.Backend
	monitor      *monitor.Manager
	shareAdmin   *shareadmin.Backend
	applyExports func() error
}

// InUse counts a session with a volume's own target. Hosts stay logged in to the target of mapped LUNs, and NFS has no
// sessions, so these count only by their I/O.
func (a standbyHosts) InUse(ctx context.Context, volumes []catalog.Volume) ([]string, error) {
	st, who := a.cluster.State(), map[string]bool{}
	sessions := a.luns.ClusterSessions(ctx, st, 2*time.Second).Sessions
	watched := map[string]uint64{}
	for _, v := range volumes {
		if _, exported := st.Exports[v.ID]; exported && !v.Demoted {
			for _, host := range a.admin.ShowSettings(st, v).HostsUsing(sessions) {
				who[host+" is logged in to "+v.Name] = true
			}
		} else if len(st.Maps[v.ID]) > 0 || len(st.Shares[v.ID].Rules) > 0 {
			watched[v.Name] = 0
		}
		if len(a.fileRestore.RestoreTasks(v.ID)) > 0 {
			who["files are being restored in "+v.Name] = true
		}
	}
	for round := 0; round < 2 && len(watched) > 0; round++ {
		counts, err := a.monitor.IO(ctx)
		if err != nil || round == 0 && !await.Sleep(ctx, idleFor) {
			return nil, fmt.Errorf("watching the I/O of hosts: %w", cmp.Or(err, ctx.Err()))
		}
		for _, v := range counts.Volumes {
			if before, is := watched[v.Name]; is {
				if watched[v.Name] = v.Read.Count() + v.Write.Count(); round > 0 && watched[v.Name] != before {
					who[v.Name+" is being read or written"] = true
				}
			}
		}
	}
	return slices.Sorted(maps.Keys(who)), nil
}

func (a standbyHosts) WithoutHosts(ctx context.Context, volumes []catalog.Volume,
	commit func([]catalog.ServedVolume) error) error {
	served, readmit, err := a.luns.LockOutAllHosts(ctx, volumes)
	if err != nil {
		return err
	}
	defer readmit()
	shares := slices.DeleteFunc(slices.Clone(volumes), func(v catalog.Volume) bool { return !v.Share })
	unblock, err := a.shareAdmin.BlockClients(ctx, shares...)
	defer unblock()
	if err == nil {
		err = commit(served)
	}
	return cmp.Or(err, a.applyExports()) // before the hosts are let in again
}
