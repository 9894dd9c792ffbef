package history

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// inSite runs a test with the two storage nodes of a site. It begins 5 s after midnight, so that whole steps later
// the newest step is recorded.
func inSite(t *testing.T, f func(t *testing.T, s *site, a, b *node)) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		time.Sleep(5 * time.Second)
		f(t, s, s.nodes[0], s.nodes[1])
	})
}

// TestFigures: all nodes give the same answer, also for a volume that the leader does not serve. A short slow time
// is still seen in a long step.
func TestFigures(t *testing.T) {
	inSite(t, func(t *testing.T, s *site, a, b *node) {
		s.server.Store(b)
		time.Sleep(5*time.Minute + 5*time.Second)
		s.latency.Store(int64(202 * time.Millisecond))
		time.Sleep(3 * time.Second)
		s.latency.Store(int64(2 * time.Millisecond))
		time.Sleep(4*time.Minute + 52*time.Second)
		want := api.HistoryPoint{Time: time.Date(2000, 1, 1, 0, 5, 0, 0, time.UTC), Seconds: 300, P99: 0.245,
			Write:   api.HistoryIO{IOPS: 10, Throughput: 40960, Latency: 0.004},
			Space:   &api.HistorySpace{Size: 2000, Used: 400, Snapshots: 60},
			Busiest: []api.HistoryLoad{{Volume: "vm", IOPS: 10, Throughput: 40960}}}
		for _, n := range s.nodes {
			h, err := n.life.Load().History(t.Context(), api.LastDay)
			if err != nil || len(h.Points) != 2 || !reflect.DeepEqual(h.Points[1], want) {
				t.Errorf("%+v, %v", h, err)
			}
		}
		got := *a.history("vm", "").Points[0].Space
		if got != (api.HistorySpace{Size: 1 << 30, Used: 100, Snapshots: 30}) {
			t.Errorf("the volume has %+v", got)
		}
		h, err := a.life.Load().PoolHistory(t.Context(), b.pool.String(), api.LastYear)
		if err != nil || len(h.Points) != 1 || h.Points[0].Space.Size != 1000 || h.Points[0].Seconds != 600 {
			t.Errorf("the pool has %+v, %v", h, err)
		}
		if files, _ := os.ReadDir(s.nodes[2].dir); len(files) > 0 {
			t.Errorf("the witness has written %v", files)
		}
	})
}

func TestRefusals(t *testing.T) {
	inSite(t, func(t *testing.T, s *site, a, b *node) {
		k, ctx := a.life.Load(), t.Context()
		if _, err := k.History(ctx, "month"); !errors.Is(err, api.ErrInvalid) {
			t.Error(err)
		}
		if _, err := k.VolumeHistory(ctx, "nobody", ""); !errors.Is(err, api.ErrNotFound) {
			t.Error(err)
		}
		for _, id := range []string{"/srv/pool", ids.Pool{}.String(), ids.NewPool().String()} {
			if _, err := k.PoolHistory(ctx, id, ""); !errors.Is(err, api.ErrNotFound) {
				t.Error(id, err)
			}
		}
		a.stop()
		b.stop()
		if h, err := s.nodes[2].life.Load().History(ctx, ""); !errors.Is(err, api.ErrNoLeader) {
			t.Errorf("a witness that is alone answers %+v, %v", h, err)
		}
	})
}

// TestFailover: the survivor has what the dead leader has served, the leader gets what it has missed, and a restart of
// all nodes loses nothing.
func TestFailover(t *testing.T) {
	inSite(t, func(_ *testing.T, s *site, a, b *node) {
		time.Sleep(2 * time.Minute)
		a.stop() // its 50 writes of this step are lost
		s.lead(b)
		time.Sleep(10 * time.Minute)
		b.has(api.LastHour, 72, 7150)
		a.start()
		time.Sleep(time.Second)
		b.stop()
		a.stop()
		time.Sleep(20 * time.Minute)
		a.start()
		time.Sleep(time.Second)
		a.has(api.LastHour, 72, 7150)
		a.has(api.LastDay, 3, 7150)
		a.stop()
		time.Sleep(30 * time.Hour)
		a.start()
		time.Sleep(time.Second)
		a.has(api.LastDay, 0, 0)
		a.has(api.LastWeek, 1, 7150)
		a.has(api.LastYear, 1, 7150)
	})
}

// TestPartition: a node that was cut off has recorded that nothing happened. The record of the leader's side replaces
// it.
func TestPartition(t *testing.T) {
	inSite(t, func(_ *testing.T, _ *site, a, b *node) {
		b.cutOff.Store(true)
		time.Sleep(6 * time.Minute)
		b.has(api.LastDay, 2, 0)
		b.cutOff.Store(false)
		time.Sleep(time.Minute)
		for _, n := range []*node{a, b} {
			n.has(api.LastHour, 42, 4200)
			n.has(api.LastDay, 2, 4200)
		}
	})
}

// TestOlderNode: while a node of an older release leads there is no history. While it follows there is one.
func TestOlderNode(t *testing.T) {
	inSite(t, func(_ *testing.T, s *site, a, b *node) {
		a.old.Store(true)
		time.Sleep(time.Minute)
		b.has(api.LastHour, 0, 0)
		s.lead(b)
		time.Sleep(time.Minute)
		b.has(api.LastHour, 6, 550)
	})
}

// TestClocksDiffer: no sample counts twice, and none is lost, if the clock of another node is a little off.
func TestClocksDiffer(t *testing.T) {
	inSite(t, func(_ *testing.T, s *site, a, b *node) {
		s.server.Store(b)
		b.free.Store(0) // so that all frames are a's own
		for _, ahead := range []time.Duration{0, -3 * time.Second, 0, 3 * time.Second, -time.Second, 0} {
			b.ahead.Store(int64(ahead))
			time.Sleep(time.Minute)
		}
		a.has(api.LastHour, 36, 3600)
	})
}

// TestClockJumps: clocks that are wrong by years for a minute cost that minute, and at most as much of the past.
func TestClockJumps(t *testing.T) {
	for _, jump := range []time.Duration{3 * 366 * 24 * time.Hour, -3 * 366 * 24 * time.Hour} {
		inSite(t, func(_ *testing.T, _ *site, a, b *node) {
			for _, ahead := range []time.Duration{0, 0, 0, 0, 0, jump, 0, 0, 0, 0} {
				a.ahead.Store(int64(ahead))
				b.ahead.Store(int64(ahead))
				time.Sleep(time.Minute)
			}
			a.has(api.LastHour, 54, 5400)
			a.has(api.LastDay, 2, 5400)
			b.has(api.LastYear, 1, 5400)
		})
	}
}

// TestCorruptFiles: files that are corrupt or gone come back from the other node.
func TestCorruptFiles(t *testing.T) {
	inSite(t, func(t *testing.T, _ *site, a, _ *node) {
		time.Sleep(6 * time.Minute)
		files, _ := filepath.Glob(filepath.Join(a.dir, "history", "*"))
		for i, file := range files {
			b, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			b[i*7%len(b)] ^= 1
			if err := os.WriteFile(file, b[:len(b)-i%3*20], 0o600); err != nil {
				t.Fatal(err)
			}
		}
		a.has(api.LastHour, 0, 0)
		a.has(api.LastDay, 0, 0)
		time.Sleep(interval)
		a.has(api.LastDay, 2, 3700)
		if err := os.RemoveAll(filepath.Join(a.dir, "history")); err != nil {
			t.Fatal(err)
		}
		a.has(api.LastHour, 0, 0)
		time.Sleep(interval)
		a.has(api.LastHour, 38, 3800)
	})
}

// TestFullDisk: a node leaves the last space to its catalog, answers with the other node's files, and catches up.
func TestFullDisk(t *testing.T) {
	inSite(t, func(t *testing.T, _ *site, a, b *node) {
		a.free.Store(minFreeSpace - 1)
		time.Sleep(time.Minute)
		if files, _ := os.ReadDir(a.dir); len(files) > 0 {
			t.Errorf("it has written %v", files)
		}
		a.has(api.LastHour, 6, 600)
		a.free.Store(minFreeSpace)
		time.Sleep(interval)
		b.stop()
		a.has(api.LastHour, 7, 700)
	})
}

// TestHangingDisk: while the disk of a node hangs, the other node gets its samples, and the node can end.
func TestHangingDisk(t *testing.T) {
	inSite(t, func(_ *testing.T, _ *site, a, b *node) {
		a.life.Load().storeLock <- struct{}{}
		time.Sleep(time.Minute)
		b.has(api.LastHour, 6, 600)
		a.has(api.LastHour, 6, 600)
		a.stop()
	})
}

// TestRenameAndTrash: the history stays with the volume, and a new volume with the old name has none.
func TestRenameAndTrash(t *testing.T) {
	inSite(t, func(t *testing.T, s *site, a, _ *node) {
		live := s.state.Load()
		trashed := *live
		vm := live.Volumes[s.vm]
		trashed.Volumes, trashed.Trash = nil, map[ids.Volume]catalog.TrashedVolume{s.vm: {Volume: vm}}
		time.Sleep(time.Minute)
		s.state.Store(&trashed)
		time.Sleep(time.Minute)
		back, other := *live, ids.NewVolume()
		vm.Name = "erp"
		back.Volumes = maps.Clone(live.Volumes)
		back.Volumes[s.vm], back.Volumes[other] = vm, catalog.Volume{ID: other, Name: "vm"}
		s.state.Store(&back)
		a.has(api.LastHour, 0, 0)
		if h := a.history("erp", ""); len(h.Points) != 12 || h.Points[11].Space == nil {
			t.Errorf("%+v", h)
		}
	})
}

// TestEventMarkers: a history has the events of its time and subject, and of a flood the most severe ones.
func TestEventMarkers(t *testing.T) {
	inSite(t, func(t *testing.T, s *site, a, _ *node) {
		st, now := *s.state.Load(), time.Now()
		add := func(kind event.Kind, level string, v ids.Volume, ago time.Duration) {
			st.Events = append(st.Events, catalog.Event{Index: uint64(len(st.Events)), Time: now.Add(-ago),
				Kind: string(kind), Text: level, Volume: v})
		}
		add(event.TookOver, "info", ids.Volume{}, 2*time.Hour)
		add(event.TookOver, "info", ids.Volume{}, time.Minute)
		add("command", "info", ids.Volume{}, time.Minute)
		add(event.ResyncStarted, "info", ids.NewVolume(), time.Minute)
		for range 5 {
			add(event.ResyncStarted, "info", s.vm, 0)
		}
		add("outage", "critical", ids.Volume{}, 0)
		s.state.Store(&st)
		var got []uint64
		for _, e := range a.history("vm", "").Events {
			got = append(got, e.Index)
		}
		if !slices.Equal(got, []uint64{1, 4, 5, 9}) {
			t.Errorf("the events are %v", got)
		}
	})
}
