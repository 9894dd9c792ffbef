package shareadmin

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/nfs"
)

const (
	// busiestListed is how many clients and files of a share are reported.
	busiestListed = 10
	// scanPauseFactor is how many times as long as a scan for paths has taken the next one waits.
	scanPauseFactor = 20
)

func (b *Backend) registerLoad(r *subject.Registry) {
	r.AddCalls(api.Bind(api.GetShareLoadsEndpoint, b.ShareLoads))
}

// ShareLoads returns the busiest clients and files of each share that is in use.
func (b *Backend) ShareLoads(context.Context) ([]api.ShareLoad, error) {
	st, loads := b.Cluster.State(), map[ids.Volume]nfs.ShareLoad{}
	for id := range st.Trees {
		if load := b.NFS.Busiest(id, busiestListed); len(load.Clients) > 0 {
			loads[id] = load
		}
	}

	paths := b.busyPaths.get(func() filePaths {
		found := filePaths{}
		for id, load := range loads {
			found[id] = st.Trees[id].Paths(inodesOf(load))
		}

		return found
	})

	all := []api.ShareLoad{}
	for v := range st.VisibleVolumes() {
		if load, isInUse := loads[v.ID]; isInUse {
			all = append(all, showLoad(v.Name, load, paths[v.ID]))
		}
	}

	return all, nil
}

func inodesOf(load nfs.ShareLoad) (all []uint64) {
	for _, f := range load.Files {
		all = append(all, f.Of)
	}

	return all
}

func showLoad(share string, load nfs.ShareLoad, paths map[uint64]string) api.ShareLoad {
	perSecond := func(n int64) float64 { return float64(n) / load.Over.Seconds() }
	rates := func(l nfs.Load) api.NFSRates {
		return api.NFSRates{Reads: perSecond(l.Reads), Writes: perSecond(l.Writes), ReadBytes: perSecond(l.ReadBytes),
			WrittenBytes: perSecond(l.WrittenBytes)}
	}

	out := api.ShareLoad{Share: share, Files: []api.FileLoad{}}
	for _, c := range load.Clients {
		out.Clients = append(out.Clients,
			api.ClientLoad{Client: c.Of.String(), NFSRates: rates(c.Load), OtherCalls: perSecond(c.Others)})
	}

	for _, f := range load.Files {
		path := paths[f.Of]
		if f.Of == nfs.SnapshotInodes {
			path = "/.snapshots"
		} else if path == "" { // It was deleted, or has become busy since the last scan.
			path = fmt.Sprintf("(file %d)", f.Of)
		}

		out.Files = append(out.Files, api.FileLoad{File: path, NFSRates: rates(f.Load)})
	}

	return out
}

// filePaths has paths by share and inode number. It is immutable.
type filePaths map[ids.Volume]map[uint64]string

// pathCache limits the time spent on finding paths. That scans all directories of a share, which may have millions of
// files, and clients ask every few seconds.
type pathCache struct {
	mu       sync.Mutex // guards the fields below; held during a scan
	paths    filePaths
	nextScan time.Time
}

// get returns the result of scan, or its last result if that is too recent for its cost.
func (c *pathCache) get(scan func() filePaths) filePaths {
	c.mu.Lock()
	defer c.mu.Unlock()

	if began := time.Now(); !began.Before(c.nextScan) {
		c.paths = scan()
		c.nextScan = time.Now().Add(scanPauseFactor * time.Since(began))
	}

	return c.paths
}
