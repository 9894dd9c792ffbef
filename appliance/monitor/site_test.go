package monitor

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/change/memcluster"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/monitor/history"
	"github.com/pmsapp/pmsapp/appliance/monitor/metrics"
	"github.com/pmsapp/pmsapp/appliance/monitor/notify"
	"github.com/pmsapp/pmsapp/appliance/monitor/support"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iotrace"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// site is a cluster in memory with three storage nodes, each of which has a Manager. node1 leads, and serves vm1.
type site struct {
	*memcluster.Cluster
	on []*node
	vm catalog.Volume
}

func newSite(t *testing.T) *site {
	s := &site{Cluster: memcluster.New(t, memcluster.Shape{Storage: 3})}
	s.vm = s.Volume("vm1", 1<<30, s.Nodes[0], s.Nodes[1])
	for _, member := range s.Nodes {
		n := &node{member: member, open: &fakeMirror{ended: make(chan struct{})}}
		n.Manager = New(Config{Name: member.Name, File: config.Config{State: t.TempDir()}, Node: n, Cluster: member,
			Requests: member.Requests(), Counts: &metrics.Volumes{}, Recent: support.NewLog(1 << 10),
			Log: slog.New(slog.DiscardHandler), Now: time.Now,
			Steady: func() (time.Time, bool) { return time.Now(), true }})
		member.HandleRPC(n.registerRPC)
		s.on = append(s.on, n)
	}
	return s
}

// serveOn lets another node than the leader serve vm1.
func (s *site) serveOn(n *node) {
	st := s.State()
	v := st.Volumes[s.vm.ID]
	s.Do(catalog.RecordServed{Epoch: st.Epoch,
		Volumes: []catalog.VolumeVersion{{Volume: v.ID, Version: v.Version, Server: n.member.Self()}}})
}

// node implements Node, and has its Manager.
type node struct {
	*Manager
	member *memcluster.Node
	open   *fakeMirror
	traced *iotrace.Trace // what the target adds requests to
}

func (n *node) Health(context.Context) notify.Health {
	return notify.Health{Status: api.Status{Answered: n.member.Name}, Words: health.Facts{State: n.member.State()}}
}
func (n *node) Names() events.Names              { return health.Facts{} }
func (n *node) ServesHosts(context.Context) bool { return n.member.IsLeader() }
func (n *node) Reports() map[string]any          { return map[string]any{"health.json": "well"} }
func (n *node) Readings() history.Readings {
	return history.Readings{VolumeIO: n.cfg.Counts.Counted()}
}
func (n *node) Mirror(ids.Volume) controller.Mirror        { return n.open }
func (n *node) TraceTarget(_ ids.Volume, t *iotrace.Trace) { n.traced = t }
func (n *node) Served(_ context.Context, name string) (catalog.Volume, error) {
	if v, ok := n.member.State().VolumeNamed(name); ok {
		return v, nil
	}
	return catalog.Volume{}, api.ErrNotFound
}

// fakeMirror is a mirror that gets no requests, and that can be traced.
type fakeMirror struct {
	controller.Mirror
	ended    chan struct{}
	isTraced bool
	traces   int // how many have begun
}

func (m *fakeMirror) StartTrace(*iotrace.Trace, bool) bool {
	if m.isTraced {
		return false
	}
	m.isTraced, m.traces = true, m.traces+1
	return true
}
func (m *fakeMirror) StopTrace()            { m.isTraced = false }
func (m *fakeMirror) Ping()                 {}
func (m *fakeMirror) Done() <-chan struct{} { return m.ended }
func (m *fakeMirror) Status() mirror.Status { return mirror.Status{} }
