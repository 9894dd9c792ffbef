package schedules

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/clustertime"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
	"github.com/pmsapp/pmsapp/replication/controller"
	reader "github.com/pmsapp/pmsapp/replication/snapshot"
)

// freezeSite is the cluster and the controller of a Manager, with a real catalog. It needs virtual time. Its hourly
// schedule freezes guests, and is due when the site is new. All volumes count as changed.
type freezeSite struct {
	mu sync.Mutex // guards f.st
	f  *follower
	m  *Manager
	// refused names a volume whose snapshots fail.
	refused string
}

// newFreezeSite makes a site with these volumes. A volume such as vm-100-a is a disk of guest 100.
func newFreezeSite(t *testing.T, backsUp bool, names ...string) *freezeSite {
	s := &freezeSite{f: newFollower(t, time.Now().Add(-time.Minute), 3600, schedule.Keep{Last: 5}, names...)}
	st := s.f.st
	x := st.Schedules[s.f.id]
	if x.Freeze = true; backsUp {
		x.BackupTo = ids.ID{1}
		st.Repositories = map[ids.ID]catalog.Repository{x.BackupTo: {ID: x.BackupTo}}
	}
	st.Schedules[x.ID] = x
	disks := map[string][]string{}
	for _, name := range names {
		if parts := strings.Split(name, "-"); len(parts) == 3 {
			disks[parts[1]] = append(disks[parts[1]], name)
		}
	}
	for id, names := range disks {
		s.setGuest("vm-", id, names[0], names...)
	}
	s.newLeader()
	return s
}

func (s *freezeSite) setGuest(prefix, id, holder string, disks ...string) {
	g := catalog.Guest{Prefix: prefix, ID: id}
	for _, name := range disks {
		g.Disks = append(g.Disks, catalog.GuestDisk{Key: name, Volume: name})
	}
	s.must(catalog.SetGuest{Volume: s.f.named(holder), Guest: g})
}

func (s *freezeSite) must(b catalog.Body) {
	s.f.t.Helper()
	if _, err := s.Propose(s.f.t.Context(), catalog.Command{Body: b}); err != nil {
		s.f.t.Fatal(err)
	}
}

// newLeader replaces the Manager, and so loses all that a leader keeps in memory.
func (s *freezeSite) newLeader() {
	s.m = New(Config{Cluster: s, Controller: s, Log: slog.New(slog.DiscardHandler), Time: clustertime.New(time.Now),
		Volumes: s, Space: s})
}

func (*freezeSite) Describe(st *catalog.State, x catalog.Snapshot) api.Snapshot {
	return api.Snapshot{Volume: st.Volumes[x.Volume].Name, Consistency: api.ConsistencyOf(x.IsFrozen())}
}

func (*freezeSite) ID() ids.Cluster                       { return ids.Cluster{} }
func (*freezeSite) Self() ids.Node                        { return ids.Node{} }
func (*freezeSite) IsLeader() bool                        { return true }
func (*freezeSite) LostBytes(ids.Volume) map[ids.ID]int64 { return nil }

func (*freezeSite) Measure(context.Context, []catalog.Volume) capacity.Used { return nil }

func (s *freezeSite) NominalSpaceNow(context.Context) capacity.Cluster {
	return capacity.Cluster{State: s.State()}
}

func (*freezeSite) OpenSnapshot(catalog.Snapshot) (*reader.Device, error) {
	return nil, errors.New("no node answers")
}

func (s *freezeSite) State() *catalog.State {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.f.st
}

func (s *freezeSite) Propose(ctx context.Context, c catalog.Command) (catalog.Result, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return catalog.Result{}, s.f.commit(ctx, c.Body)
}

func (s *freezeSite) Status() (out controller.Status) {
	for v, state := range s.f.serving {
		out.Volumes = append(out.Volumes, controller.VolumeStatus{Volume: v, State: state})
	}
	return out
}

func (s *freezeSite) Snapshot(ctx context.Context, req controller.Snapshot) ([]catalog.Snapshot, error) {
	b, st := req.Template, s.State()
	b.Epoch, b.Time = 1, time.Now()
	for _, v := range req.Volumes {
		if st.Volumes[v].Name == s.refused {
			return nil, &controller.VolumesError{Volumes: []ids.Volume{v}, Err: errors.New("it is full")}
		}
		b.Points = append(b.Points, catalog.SettledPoint{ID: ids.New(), Volume: v, Version: 1,
			Settled: []ids.Pool{st.Volumes[v].InSync[0].Pool}})
	}
	_, err := s.Propose(ctx, catalog.Command{Body: b})
	return s.State().SnapshotGroup(b.Group), err
}

// look is one turn of the leader's loop.
func (s *freezeSite) look() { s.m.runSchedules(s.f.t.Context(), s.State(), time.Now()) }

// finishRun lets the leader work until the run is made, and returns how long after its scheduled time that was.
func (s *freezeSite) finishRun() time.Duration {
	s.f.t.Helper()
	due := time.Now().Truncate(time.Hour)
	for range overdueAfter / pollInterval {
		if s.look(); s.State().Schedules[s.f.id].Done.Equal(due) {
			return time.Since(due)
		}
		time.Sleep(pollInterval)
	}
	s.f.t.Fatal("the run is overdue")
	return 0
}

// ticket returns the ticket for the freeze of a guest, or "" if none is due.
func (s *freezeSite) ticket(id string) string {
	all, _ := s.m.DueFreezes(s.f.t.Context(), "vm-")
	if i := slices.IndexFunc(all, func(f api.DueFreeze) bool { return f.ID == id }); i >= 0 {
		return all[i].Ticket
	}
	return ""
}

// steps makes steps of a freeze, each after a second, until one fails.
func (s *freezeSite) steps(id, ticket string, steps ...string) error {
	for _, step := range steps {
		time.Sleep(time.Second)
		if err := s.m.FreezeGuest(s.f.t.Context(), api.NewRequest(), id,
			api.FreezeStep{Prefix: "vm-", Ticket: ticket, Step: step}); err != nil {
			return err
		}
	}
	return nil
}

var allSteps = []string{api.FreezeBegin, api.FreezeSnapshot, api.FreezeConfirm}

// check compares the volumes of the latest run with want: a word for each instant, with "*" in front if it is frozen.
// It also checks that the snapshots have one name, that no other snapshot stays, and that one run backs all of them up.
func (s *freezeSite) check(want string) {
	t, st := s.f.t, s.State()
	t.Helper()
	x := st.Schedules[s.f.id]
	var words []string
	at, names := map[ids.ID]int{}, map[string]bool{}
	for _, v := range st.VolumesByName() {
		for _, y := range st.Snapshots[v.ID] {
			if y.Due == nil && y.Until == 0 || y.Due == nil && y.IsFrozen() {
				t.Errorf("%s has the stray snapshot %+v", v.Name, y)
			}
			if y.Due == nil || !y.Due.At.Equal(x.Done) {
				continue
			}
			if i, isKnown := at[y.Group]; isKnown {
				words[i] += "," + v.Name
			} else {
				at[y.Group], words = len(words), append(words, map[bool]string{true: "*"}[y.IsFrozen()]+v.Name)
			}
			names[y.Name] = true
			r := st.Repositories[x.BackupTo]
			if w, _ := r.WantedOf(y.ID); !x.BackupTo.IsZero() && w.Run != r.Runs[len(r.Runs)-1].ID {
				t.Errorf("the run has no backup of %s: %+v", v.Name, r)
			}
		}
	}
	if got := strings.Join(words, " "); got != want || len(names) != 1 {
		t.Errorf("the run has %q, not %q, with the names %v", got, want, names)
	}
}
