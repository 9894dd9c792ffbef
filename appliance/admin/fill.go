package admin

import (
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/calls"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/target/scsi"
)

// softThresholds returns how full a pool is, in percent, when hosts are told that it fills up.
func softThresholds() [3]int64 { return [...]int64{75, 85, 95} }

// slack is by how many percent a pool must fall below a threshold before reaching it is reported again.
const slack = 2

// almostFull stands for a 20th of a pool. This last part is for the writes of hosts: when less is free, snapshots that
// a schedule has made are given up.
const almostFull = 20

// fillEvery is how often the leader checks how full the pools are.
const fillEvery = 5 * time.Second

// fill remembers which thresholds were reported to hosts. It does no I/O.
type fill struct {
	told map[ids.Pool]int // how many thresholds each pool has reached
}

// seen takes the size and the free space of a pool in bytes. It returns the threshold in percent that the pool has
// reached since the last call, or 0.
func (f *fill) seen(p ids.Pool, size, free int64) int64 {
	if size <= 0 || free < 0 || free > size {
		return 0
	}
	used := float64(size-free) / float64(size) * 100
	level, at := f.told[p], softThresholds()
	for level > 0 && used < float64(at[level-1]-slack) {
		level--
	}
	reached := int64(0)
	for level < len(at) && used >= float64(at[level]) {
		reached = at[level]
		level++
	}
	f.told[p] = level
	return reached
}

// pooled is a pool of the cluster, as its node describes it.
type pooled struct {
	node       ids.Node
	pool       ids.Pool
	path       string
	size, free int64 // in bytes
}

// watchFill tells hosts and the event log when a pool behind a LUN fills up. It also gives the LUNs the sizes that
// their log pages report. It works only while this node leads.
func (b *Backend) watchFill(ctx context.Context) {
	calls.WhileLeading(ctx, b.Cluster, fillEvery, func() *fill { return &fill{told: map[ids.Pool]int{}} },
		b.lookAtFill)
}

func (b *Backend) lookAtFill(ctx context.Context, f *fill) {
	pools := answered(b.poolsOf(ctx, 2*time.Second))
	st, fills := b.Cluster.State(), map[ids.Volume]bool{}
	for _, p := range pools {
		if p.free < p.size/almostFull {
			b.Controller.Filling(catalog.Place{Node: p.node, Pool: p.pool})
		}
		reached := f.seen(p.pool, p.size, p.free)
		if reached == 0 {
			continue
		}
		b.EventLog.Add(event.Event{Kind: event.PoolFilling, Node: p.node, Args: event.Args{Pool: p.path,
			Percent: int64(reached), Bytes: p.free}})
		for _, v := range st.Volumes {
			if slices.ContainsFunc(v.Replicas, func(r catalog.Place) bool { return r.Pool == p.pool }) {
				fills[v.ID] = true
			}
		}
	}
	var own []lunSpace
	others := map[ids.Node][]lunSpace{} // for the nodes that serve volumes in the leader's place
	for _, v := range st.Volumes {
		s, ok := fullest(v, pools)
		if !ok {
			continue
		}
		told := lunSpace{Volume: v.ID, Space: s, Fills: fills[v.ID]}
		own = append(own, told)
		if server, is := b.elsewhere(v.ID); is {
			others[server] = append(others[server], told)
		}
	}
	b.tellSpace(own)
	for server, list := range others {
		cctx, cancel := context.WithTimeout(ctx, time.Second)
		if err := b.Cluster.Call(cctx, server, "lun-space", list, nil); err != nil {
			b.Log.Debug("a node could not be told how full the pools are", "node", nodeName(st, server), "err", err)
		}
		cancel()
	}
}

// lunSpace is what the hosts of a volume are told about the space in its pools.
type lunSpace struct {
	Volume ids.Volume
	Space  scsi.Space
	Fills  bool // a pool has reached a threshold since the last time
}

// tellSpace tells hosts about the space of the volumes that they use through this node.
func (b *Backend) tellSpace(all []lunSpace) {
	for _, x := range all {
		b.Targets.SetSpace(x.Volume, x.Space)
		if x.Fills {
			b.Targets.SoftThreshold(x.Volume)
		}
	}
}

// tellSpaceHere does the same when the leader asks for it.
func (b *Backend) tellSpaceHere(_ context.Context, all []lunSpace) (none struct{}, err error) {
	b.tellSpace(all)
	return none, nil
}

// answered returns the pools that work, of all nodes that answered.
func answered(said map[ids.Node][]api.Pool) (out []pooled) {
	for node, pools := range said {
		for _, p := range pools {
			if id, err := ids.Parse(p.ID); err == nil && p.State == "ok" {
				out = append(out, pooled{node: node, pool: ids.Pool(id), path: p.Path, size: p.Size, free: p.Free})
			}
		}
	}
	return out
}

// fullest returns the space of the fullest pool that has a replica of a volume, because a write needs space in each of
// its pools.
func fullest(v catalog.Volume, pools []pooled) (s scsi.Space, ok bool) {
	for _, p := range pools {
		if !slices.ContainsFunc(v.Replicas, func(r catalog.Place) bool { return r.Pool == p.pool }) {
			continue
		}
		if !ok || p.free < s.Available {
			s, ok = scsi.Space{Used: p.size - p.free, Available: p.free}, true
		}
	}
	return s, ok
}
