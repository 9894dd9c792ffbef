package outages

import (
	"context"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/looptest"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// site stands for a cluster of the nodes a, b and c with two volumes. The test says who leads and what is served.
type site struct {
	t    *testing.T
	dir  string
	stop map[string]func()

	mu       sync.Mutex // guards the fields below
	st       *catalog.State
	term     uint64
	leader   ids.Node
	volumes  []controller.VolumeStatus
	watches  map[ids.Node]*Watch // of the nodes that run
	reported []event.Event
}

func node(name string) ids.Node { return ids.Node{name[0]} }

func (s *site) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *site) running() (all map[ids.Node]*Watch) {
	s.locked(func() { all = maps.Clone(s.watches) })
	return all
}

func (s *site) start(names ...string) {
	for _, name := range names {
		w := New(Config{Self: node(name), File: filepath.Join(s.dir, name), Log: slog.New(slog.DiscardHandler),
			State: func() (st *catalog.State) { s.locked(func() { st = s.st }); return st },
			Contact: func() (term uint64, leader ids.Node, _ time.Time) {
				s.locked(func() { term, leader = s.term, s.leader })
				return term, leader, time.Now()
			},
			Status: func() (out controller.Status) {
				s.locked(func() { out.Epoch, out.Volumes = peer.Epoch(s.term), slices.Clone(s.volumes) })
				out.Leading = true
				return out
			},
			Ask: func(_ context.Context, term uint64) map[ids.Node]ContactReport {
				all := map[ids.Node]ContactReport{}
				for id, other := range s.running() {
					all[id] = other.ReportContact(term)
				}
				return all
			},
			RecordEvent: func(e event.Event) { s.locked(func() { s.reported = append(s.reported, e) }) },
		})
		s.locked(func() { s.watches[w.Self] = w })
		ctx, cancel := context.WithCancel(s.t.Context())
		done := make(chan struct{})
		go func() { looptest.Run(ctx, w.Loops()); close(done) }()
		s.stop[name] = func() { cancel(); <-done }
	}
}

// away stops some nodes, and lets a time pass. If isLed is false, the others have no leader meanwhile.
func (s *site) away(d time.Duration, isLed bool, names ...string) {
	if !isLed {
		s.locked(func() { s.leader = ids.Node{} })
	}
	for _, name := range names {
		s.stop[name]()
		s.locked(func() { delete(s.watches, node(name)) })
	}
	time.Sleep(d)
}

// lead lets a node take over, with the volumes in these states.
func (s *site) lead(name string, states ...controller.State) {
	s.locked(func() { s.term, s.leader = s.term+1, node(name) })
	s.set(states...)
}

// set gives the volumes their states. Without states, all are served.
func (s *site) set(states ...controller.State) {
	s.locked(func() {
		st := *s.st
		st.Leader, st.Epoch, st.Volumes, s.volumes = s.leader, s.term, maps.Clone(st.Volumes), nil
		for i, name := range []string{"v1", "v2"} {
			id, state := ids.Volume{byte(i + 1)}, controller.Serving
			if len(states) > 0 {
				state = states[i]
			}
			v := st.Volumes[id]
			if v.Name = name; state == controller.Serving {
				v.LastServed = s.term
			}
			st.Volumes[id] = v
			s.volumes = append(s.volumes, controller.VolumeStatus{Volume: id, State: state, Reason: "c is away"})
		}
		s.st = &st
	})
	for _, w := range s.running() {
		w.Changed()
	}
}

// TestOutages: each outage gets one event, whose kind, cause and length are right. Node a leads at first.
func TestOutages(t *testing.T) {
	const second, waits, serving = time.Second, controller.Waits, controller.Serving
	type want struct {
		kind   event.Kind
		cause  event.Case
		nodes  []string
		took   time.Duration
		others int64
	}
	for name, c := range map[string]struct {
		run  func(s *site)
		want []want
	}{
		"a hand-over":      {func(s *site) { s.away(300*time.Millisecond, false); s.lead("b") }, nil},
		"a slow hand-over": {func(s *site) { s.away(3*second, false); s.lead("b") }, nil},
		"the leader hands over and stops": {func(s *site) { s.away(300*time.Millisecond, false, "a"); s.lead("b") },
			nil},
		"a follower is away": {func(s *site) { s.away(time.Hour, true, "c"); s.start("c") }, nil},
		"the leader dies": {func(s *site) { s.away(2*second, false, "a"); s.lead("b") },
			[]want{{event.Failover, event.LeaderOffline, []string{"a"}, 2 * second, 0}}},
		"two nodes are away": {func(s *site) { s.away(21*second, false, "a", "c"); s.start("c"); s.lead("b") },
			[]want{{event.Outage, event.NoQuorum, []string{"a", "c"}, 21 * second, 0}}},
		"the network is cut": {func(s *site) { s.away(2*time.Minute, false); s.lead("a") },
			[]want{{event.NoLeader, event.NoElection, nil, 2 * time.Minute, 0}}},
		"all are off, and the next leader was off before": {func(s *site) {
			s.away(10*time.Minute, true, "b")
			s.away(time.Hour, false, "a", "c")
			s.start("b", "c")
			s.lead("b")
		}, []want{{event.Outage, event.AllOff, []string{"a", "b", "c"}, time.Hour, 0}}},
		"the survivor restarts to force quorum": {func(s *site) {
			s.away(time.Hour, false, "a", "c")
			s.away(second, false, "b")
			s.locked(func() {
				st := *s.st
				st.Former = []ids.Node{node("a"), node("c")}
				s.st = &st
			})
			s.start("b")
			s.lead("b")
		}, []want{{event.NoLeader, event.NoQuorum, []string{"a", "c"}, time.Hour + second, 0}}},
		"a leader in between serves nothing": {func(s *site) {
			s.away(2*second, false, "a")
			s.lead("b", waits, waits)
			time.Sleep(30 * second)
			s.start("a")
			s.lead("a")
		}, []want{{event.Outage, event.LeaderOffline, []string{"a"}, 32 * second, 0}}},
		"replicas are away": {func(s *site) {
			s.set(controller.Holding, waits)
			time.Sleep(20 * second)
			s.set(serving, waits)
			time.Sleep(5 * second)
			s.set()
		}, []want{{event.Outage, "", nil, 25 * second, 0}}},
		"a volume is held for a moment": {func(s *site) {
			s.set(controller.Holding,
				serving)
			time.Sleep(3 * second)
			s.set()
		}, nil},
		"one volume stays away": {func(s *site) { s.away(2*second, false, "a"); s.lead("b", serving, waits) },
			[]want{{event.Failover, event.LeaderOffline, []string{"a"}, 2 * second, 1}}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			synctest.Test(t, func(t *testing.T) {
				s := &site{t: t, dir: dir, stop: map[string]func(){}, st: catalog.Empty(),
					watches: map[ids.Node]*Watch{}}
				for _, n := range []string{"a", "b", "c"} {
					s.st.Nodes[node(n)] = catalog.Node{Name: n, Version: catalog.Version}
				}
				s.start("a", "b", "c")
				s.lead("a")
				time.Sleep(time.Minute + pollInterval/2)
				began := time.Now()
				c.run(s)
				s.away(2*batchDelay, true)
				s.away(0, false, "a", "b", "c")
				if len(s.reported) != len(c.want) {
					t.Fatalf("%+v", s.reported)
				}
				for i, w := range c.want {
					e, a := s.reported[i], s.reported[i].Args
					if e.Kind != w.kind || a.Case != w.cause || !slices.Equal(a.Nodes, w.nodes) ||
						a.Others != w.others || (a.Until.Sub(a.Since)-w.took).Abs() > 2*pollInterval ||
						a.Since.Before(began.Add(-pollInterval)) {
						t.Errorf("%s, %s: %s", e.Kind, a.Case, e.Text())
					}
				}
			})
		})
	}
}

// FuzzDecode: a file is either refused, or is exactly what would be written.
func FuzzDecode(f *testing.F) {
	f.Add(contact{7, node("a"), time.Unix(1e9, 5)}.encode())
	f.Add([]byte{fileVersion})
	f.Fuzz(func(t *testing.T, b []byte) {
		if c := decode(b); c != (contact{}) && !slices.Equal(c.encode(), b) {
			t.Errorf("%x is read as %+v", b, c)
		}
	})
}
