package storage

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/target/scsi"
)

// thresholdPollInterval is how often the leader checks how full the pools are.
const thresholdPollInterval = 5 * time.Second

func (m *Manager) registerLUNThresholds(r *subject.Registry) {
	r.AddLoops(m.thresholdLoop())
}

// thresholdLoop notifies hosts and the event log when a pool behind a LUN fills up. It also updates the space figures
// that the LUNs report in their SCSI log pages.
func (m *Manager) thresholdLoop() base.Loop {
	var seen capacity.Thresholds
	return base.Loop{Name: "pool-thresholds", Every: thresholdPollInterval, While: base.Leading(m.cfg.Cluster),
		Begin: func() {
			seen = capacity.Thresholds{}
			m.polledPools.Store(nil)
			m.polledReports.Store(nil)
		},
		Step: func(ctx context.Context) error { m.checkThresholds(ctx, &seen); return nil }}
}

func (m *Manager) checkThresholds(ctx context.Context, f *capacity.Thresholds) {
	reports := m.pollPools(ctx, 2*time.Second)
	m.polledReports.Store(&reports)

	for _, p := range workingPools(poolsBy(poolReport.nominal, reports)) {
		if p.IsAlmostFull() {
			m.cfg.Controller.PoolAlmostFull(catalog.Place{Node: p.Node, Pool: p.ID})
		}
	}

	pools := workingPools(poolsBy(poolReport.real, reports))
	m.polledPools.Store(&pools)
	st, fills := m.cfg.Cluster.State(), map[ids.Volume]bool{}
	for _, p := range pools {
		reached := f.Update(p.ID, p.Size, p.Free)
		if reached == 0 {
			continue
		}
		m.cfg.EventLog.Add(event.Event{Kind: event.PoolFilling, Node: p.Node, Args: event.Args{Pool: p.Path,
			Percent: reached, Bytes: p.Free}})
		for _, v := range st.Volumes {
			if slices.ContainsFunc(v.Replicas, func(r catalog.Place) bool { return r.Pool == p.ID }) {
				fills[v.ID] = true
			}
		}
	}
	var own []lunSpace
	others := map[ids.Node][]lunSpace{} // for the nodes that serve volumes in the leader's place
	for _, v := range st.Volumes {
		p, ok := capacity.Fullest(v.Replicas, pools)
		if !ok {
			continue
		}
		reported := lunSpace{Volume: v.ID, Space: scsi.Space{Used: p.Size - p.Free, Available: p.Free},
			ReachedThreshold: fills[v.ID]}
		own = append(own, reported)
		if server, is := m.cfg.Admin.Elsewhere(v.ID); is {
			others[server] = append(others[server], reported)
		}
	}
	m.notifyHostsOfSpace(own)
	for server, list := range others {
		cctx, cancel := context.WithTimeout(ctx, time.Second)
		if _, err := cluster.Call(cctx, m.cfg.Cluster, server, callLUNSpace, list); err != nil {
			m.cfg.Log.Debug("a node could not be sent how full the pools are", "node", st.Nodes[server].Name,
				"err", err)
		}
		cancel()
	}
}

// WritableBytes returns how much more hosts can write to a volume before a pool of an in-sync replica is full, by the
// last poll. It returns math.MaxInt64 if none of these pools has answered.
func (m *Manager) WritableBytes(v ids.Volume) int64 {
	pools := m.polledPools.Load()
	if pools == nil {
		return math.MaxInt64
	}

	fullest, known := capacity.Fullest(m.cfg.Cluster.State().Volumes[v].InSync, *pools)
	if !known || fullest.Size <= 0 {
		return math.MaxInt64
	}

	return fullest.Writable()
}

// lunSpace is what is reported to the hosts of a volume about the space in its pools.
type lunSpace struct {
	Volume           ids.Volume `json:"Volume"`
	Space            scsi.Space `json:"Space"`
	ReachedThreshold bool       `json:"Fills"` // a pool has crossed a fill threshold since the last poll
}

// notifyHostsOfSpace passes the space figures to the hosts that use these volumes through this node.
func (m *Manager) notifyHostsOfSpace(all []lunSpace) {
	for _, x := range all {
		m.cfg.Targets.SetSpace(x.Volume, x.Space)
		if x.ReachedThreshold {
			m.cfg.Targets.SoftThreshold(x.Volume)
		}
	}
}

// handleLUNSpace receives the leader's space figures for the volumes that this node serves, and passes them to the
// hosts.
func (m *Manager) handleLUNSpace(_ context.Context, all []lunSpace) (none struct{}, err error) {
	m.notifyHostsOfSpace(all)
	return none, nil
}
