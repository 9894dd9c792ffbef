package leaderaffinity

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/input"
	"github.com/pmsapp/pmsapp/target"
)

// RoundTripsMethod asks a node for the round-trip times to its hosts.
const RoundTripsMethod calls.Method[struct{}, []RoundTrip] = "trips"

// RoundTrip is the shortest round trip between a node and a host, on one of the host's sessions.
type RoundTrip struct {
	Initiator string        `json:"Initiator"`
	Shortest  time.Duration `json:"Shortest"` // 0: not measured
}

// hostObserver has what a leader has observed of its hosts. Its methods are safe for concurrent use.
type hostObserver struct {
	mu      sync.Mutex        // guards what follows
	minutes []Sample          // the last ones, at most Window, the oldest first
	next    map[uint16]uint32 // target.Traffic.Next of each session at the last sample, by TSIH; nil: there was none
	files   uint64            // how much was read and written in shares by the last sample, in commands
}

// reset forgets everything, because this node has become leader.
func (w *hostObserver) reset() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.minutes, w.next, w.files = nil, nil, 0
}

// last returns a copy of the stored samples, the oldest first.
func (w *hostObserver) last() []Sample {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.minutes)
}

// addSample adds a sample. The parameter `now` has the sessions of hosts with this node. The parameter files counts the
// I/O in shares since this node has started. The map trips has the round-trip times that each node has measured, by the
// node's name. The function nameOf maps an initiator's iSCSI name to the name of its host. The first call only
// remembers the counters.
func (w *hostObserver) addSample(now []target.Traffic, files uint64, trips map[string][]RoundTrip,
	nameOf func(string) string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before, filesBefore := w.next, w.files
	w.next, w.files = make(map[uint16]uint32, len(now)), files
	m := Sample{Commands: map[string]int64{}, Files: int64(files - filesBefore),
		Trips: map[string]map[string]time.Duration{}}
	for _, t := range now {
		w.next[t.TSIH] = t.Next
		host := nameOf(t.Login.Initiator)
		m.Commands[host] += 0 // the host is listed, even if it has sent nothing
		if last, known := before[t.TSIH]; known {
			m.Commands[host] += int64(t.Next - last)
		}
	}
	for node, all := range trips {
		for _, t := range all {
			host := nameOf(t.Initiator)
			if m.Trips[host] == nil {
				m.Trips[host] = map[string]time.Duration{}
			}
			if old := m.Trips[host][node]; old == 0 || t.Shortest > 0 && t.Shortest < old {
				m.Trips[host][node] = t.Shortest
			}
		}
	}
	if before == nil {
		return
	}
	w.minutes = append(w.minutes, m)
	w.minutes = slices.Clone(w.minutes[max(0, len(w.minutes)-Window):])
}

// hostNames returns a function that maps an initiator's iSCSI name to the name of its host in the catalog. If the
// catalog has no such host, the function returns the iSCSI name.
func hostNames(st *catalog.State) func(initiator string) string {
	names := map[string]string{}
	for _, h := range st.Hosts {
		for _, iqn := range h.IQNs {
			names[iqn] = h.Name
		}
	}
	return func(initiator string) string {
		name, _ := input.Initiator(initiator)
		return cmp.Or(names[name], name, initiator)
	}
}

func (m *Mover) registerLoops(r *subject.Registry) {
	r.AddLoops(m.Loops()...)
}

// OwnRoundTrips returns the round trips between this node and its hosts. The leader collects them by the RPC "trips".
func (m *Mover) OwnRoundTrips() []RoundTrip {
	all := []RoundTrip{}
	for _, t := range m.Node.Traffic() {
		all = append(all, RoundTrip{Initiator: t.Login.Initiator, Shortest: t.RoundTrip})
	}
	return all
}

// Loops returns the loop in which the leader observes the hosts. It hands the leadership over when another node is
// co-located with the busiest host.
func (m *Mover) Loops() []base.Loop {
	return []base.Loop{{Name: "leader-beside", Every: Period, While: base.Leading(m.Cluster), Begin: m.hosts.reset,
		Step: func(ctx context.Context) error { m.observeHosts(ctx, &m.hosts); return nil }}}
}

func (m *Mover) observeHosts(ctx context.Context, w *hostObserver) {
	st := m.Cluster.State()
	configured, _ := calls.CallStorageNodes(ctx, m.Cluster, time.Second, RoundTripsMethod)
	configured[m.Cluster.Self()] = m.OwnRoundTrips()
	trips := make(map[string][]RoundTrip, len(configured))
	for id, all := range configured {
		trips[st.Nodes[id].Name] = all
	}
	w.addSample(m.Node.Traffic(), m.Node.FilesDone(st), trips, hostNames(st))
	if !st.LeaderAffinity.On || len(w.last()) < Window {
		return
	}
	if v := m.whereToLead(ctx, st); v.To != "" {
		m.moveToVerdict(ctx, st, v)
	}
}
