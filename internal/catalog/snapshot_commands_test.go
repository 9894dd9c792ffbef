package catalog

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// snapshots creates a cluster whose upgrade is finished, with a volume that is served.
func snapshots(t *testing.T) (*machine, [3]Node, Volume) {
	m := newMachine(t)
	n, v := m.three()
	m.do(FinishUpgrade{To: SnapshotsSince})
	m.do(RecordServed{1, []VolumeVersion{{Volume: v.ID, Version: 1}}})
	return m, n, m.s.Volumes[v.ID]
}

// cut returns a command that makes a snapshot of the volumes as they are.
func (m *machine) cut(name string, volumes ...ids.Volume) TakeSnapshot {
	b := TakeSnapshot{Epoch: m.s.Epoch, Group: ids.New(), Time: m.at, Name: name, By: ByPerson}
	for _, id := range volumes {
		v := m.s.Volumes[id]
		c := SettledPoint{ID: ids.New(), Volume: id, Version: v.Version}
		for _, p := range v.InSync {
			c.Settled = append(c.Settled, p.Pool)
		}
		b.Points = append(b.Points, c)
	}
	return b
}

// TestTakeSnapshot: a snapshot is refused if a member lacks the snapshot point, or if the epoch or the in-sync set has
// changed since that point was set. Of several volumes, either all or none get a snapshot.
func TestTakeSnapshot(t *testing.T) {
	m, n, v := snapshots(t)
	w := v
	w.ID, w.Name = ids.NewVolume(), "w"
	m.do(CreateVolume{Epoch: 1, Volume: w})
	both := m.cut("monday", v.ID, w.ID)
	m.fails(ErrNotServed, both)
	m.do(RecordServed{1, []VolumeVersion{{Volume: w.ID, Version: 1}}})
	for what, b := range map[string]TakeSnapshot{
		"no cut": m.cut("a"),
		"one member": func() TakeSnapshot {
			b := m.cut("a", v.ID)
			b.Points[0].Settled = b.Points[0].Settled[:1]
			return b
		}(),
		"twice":         m.cut("a", v.ID, v.ID),
		"no name":       m.cut("", v.ID),
		"a path":        m.cut("a/b", v.ID),
		"nobody's":      func() TakeSnapshot { b := m.cut("a", v.ID); b.By = ""; return b }(),
		"a time before": func() TakeSnapshot { b := m.cut("a", v.ID); b.Keep = -1; return b }(),
		"a long note":   func() TakeSnapshot { b := m.cut("a", v.ID); b.Note = strings.Repeat("a", 1025); return b }(),
		"a long lock": func() TakeSnapshot {
			b := m.cut("a", v.ID)
			b.LockedUntil = m.at.AddDate(101, 0, 0)
			return b
		}(),
	} {
		if _, err := m.try(Command{Body: b, Time: m.at}); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: %v", what, err)
		}
	}
	m.do(both)
	again := m.cut("monday", v.ID, w.ID)
	m.fails(ErrNameTaken, again)
	again.Group = both.Group
	m.do(again) // a repeated request keeps the snapshots that it has made
	got := m.s.SnapshotGroup(both.Group)
	if len(got) != 2 || m.s.Snapshots[v.ID][0].ID != both.Points[0].ID ||
		m.s.Snapshots[w.ID][0].ID != both.Points[1].ID {
		t.Fatal(got)
	}
	if x := m.s.Snapshots[v.ID][0]; x.Size != v.Size || x.Lineage != m.s.Lineage || x.Index == 0 ||
		cmp.Diff(x.CompleteIn, both.Points[0].Settled) != "" {
		t.Fatal(x)
	}
	m.do(BeginRollback{Epoch: 1, Volume: w.ID,
		Rollback: Rollback{To: m.s.Snapshots[w.ID][0].ID, Before: m.s.Snapshots[w.ID][0].ID}})
	m.fails(ErrInUse, m.cut("half", w.ID))
	m.do(FinishRollback{1, w.ID, m.s.Snapshots[w.ID][0].ID})
	late := m.cut("late", w.ID, v.ID)
	m.do(RemoveMember{1, v.ID, 1, n[1].ID, ""})
	m.fails(ErrVersion, late)
	if len(m.s.Snapshots[w.ID]) != 1 {
		t.Fatal("one of two volumes has a snapshot")
	}
	m.do(TakeOver{n[2].ID, 2})
	m.fails(ErrEpoch, late)
	back, err := DecodeSnapshot(snapshot(t, m.s))
	if err != nil || cmp.Diff(back.Snapshots, m.s.Snapshots) != "" {
		t.Fatal(err, cmp.Diff(back.Snapshots, m.s.Snapshots))
	}
}

// TestSnapshotLimit: a snapshot above a limit is refused with an error that names the limit.
func TestSnapshotLimit(t *testing.T) {
	m, _, v := snapshots(t)
	for i := range MaxSnapshots { // the state is filled directly, because the commands would take a second
		m.s.setSnapshots(v.ID, append(slices.Clip(m.s.Snapshots[v.ID]), Snapshot{ID: ids.New(), Name: fmt.Sprint(i)}))
	}
	_, err := m.try(Command{Body: m.cut("more", v.ID), Time: m.at})
	if !errors.Is(err, ErrLimit) || !strings.Contains(err.Error(), "1000") {
		t.Fatal(err)
	}
	m.do(DropSnapshot{Epoch: 1, Volume: v.ID, Snapshot: m.s.Snapshots[v.ID][500].ID})
	m.do(m.cut("more", v.ID))
	m.fails(ErrLimit, m.cut("too-many", v.ID))
	list := slices.Clone(m.s.Snapshots[v.ID])
	list[500].Hidden = true // people cannot delete it, because a clone reads it
	m.s.setSnapshots(v.ID, list)
	m.do(m.cut("beside-hidden", v.ID))
	m.fails(ErrLimit, m.cut("too-many", v.ID))
}

// TestSetSnapshot: a lock can only be prolonged. It also protects the volume from being purged. Snapshots
// expire by the counted seconds.
func TestSetSnapshot(t *testing.T) {
	m, _, v := snapshots(t)
	b := m.cut("a", v.ID)
	b.Keep, b.LockedUntil, b.Labels = 60, m.at.Add(time.Hour), map[string]string{"app": "db"}
	m.do(b)
	m.do(m.cut("b", v.ID))
	id := b.Points[0].ID
	set := func(f func(*SetSnapshot)) SetSnapshot {
		c := SetSnapshot{Epoch: 1, Volume: v.ID, Snapshot: id}
		f(&c)
		return c
	}
	name, sooner, later, keep := "b", m.at, m.at.Add(2*time.Hour), int64(300)
	m.fails(ErrNameTaken, set(func(c *SetSnapshot) { c.Name = &name }))
	m.fails(ErrLocked, set(func(c *SetSnapshot) { c.LockedUntil = &sooner }))
	name = "c"
	m.do(set(func(c *SetSnapshot) { c.Name, c.LockedUntil, c.Keep = &name, &later, &keep }))
	x, err := m.s.SnapshotOf(v.ID, "c")
	if err != nil || x.Until != 300 || !x.LockedUntil.Equal(later) || x.Labels["app"] != "db" {
		t.Fatal(x, err)
	}
	m.do(set(func(c *SetSnapshot) { c.Labels, c.Note = map[string]string{}, &name }))
	if x, err = m.s.SnapshotOf(v.ID, id.String()); err != nil || len(x.Labels) != 0 || x.Note != "c" {
		t.Fatal(x, err)
	}
	drop := DropSnapshot{Epoch: 1, Volume: v.ID, Snapshot: id, Expired: true}
	m.fails(ErrInUse, drop)
	m.do(AdvanceExpiryClock{0, 300})
	m.fails(ErrLocked, drop)
	m.fails(ErrLocked, DeleteVolume{1, v.ID, 1, 0})
	m.do(DeleteVolume{1, v.ID, 1, 60})
	since := m.s.Trash[v.ID].Since
	m.fails(ErrLocked, PurgeVolume{v.ID, since, false, false})
	if gone := m.s.Trash[v.ID]; m.s.MayPurge(gone, m.at) == nil || m.s.MayPurge(gone, later) != nil {
		t.Fatal("whoever empties the trash would try for ever, or never")
	}
	m.do(RestoreVolume{v.ID, since, "other", nil})
	if x, err = m.s.SnapshotOf(v.ID, "c"); err != nil {
		t.Fatal("a snapshot did not come back with its volume:", err)
	}
	m.at = later
	m.do(drop)
	m.do(drop)
	if _, err := m.s.SnapshotOf(v.ID, "c"); !errors.Is(err, ErrNoSnapshot) {
		t.Fatal(err)
	}
	m.do(DeleteVolume{1, v.ID, 2, 0})
	if len(m.s.Snapshots) != 0 {
		t.Fatal("a snapshot of no volume:", m.s.Snapshots)
	}
}

// TestCompleteSnapshots: the catalog records which replicas have a snapshot completely, and removes a replica from that
// record when the replica is removed.
func TestCompleteSnapshots(t *testing.T) {
	m, n, v := snapshots(t)
	m.do(m.cut("a", v.ID))
	m.do(m.cut("b", v.ID))
	a, b := m.s.Snapshots[v.ID][0], m.s.Snapshots[v.ID][1]
	m.do(AddReplica{Epoch: 1, Volume: v.ID, Version: 1, Place: Place{n[2].ID, n[2].Pools[0].ID}, Instead: n[1].ID})
	p, q, r := n[0].Pools[0].ID, n[1].Pools[0].ID, n[2].Pools[0].ID
	m.fails(ErrNoReplica, SetCompleteSnapshots{1, v.ID, ids.NewPool(), nil})
	m.do(SetCompleteSnapshots{1, v.ID, r, []ids.ID{b.ID}})
	m.do(SetCompleteSnapshots{1, v.ID, p, []ids.ID{a.ID}})
	whole := func(want ...[]ids.Pool) {
		t.Helper()
		for i, x := range m.s.Snapshots[v.ID] {
			if d := cmp.Diff(want[i], x.CompleteIn); d != "" {
				t.Fatal(x.Name, d)
			}
		}
	}
	whole([]ids.Pool{p, q}, []ids.Pool{q, r})
	m.do(AddMember{1, v.ID, 2, n[2].ID})
	m.do(RemoveMember{1, v.ID, 3, n[1].ID, ""})
	m.do(DropReplica{1, v.ID, 4, n[1].ID})
	m.do(ForgetReplica{1, v.ID, Place{n[1].ID, q}})
	whole([]ids.Pool{p}, []ids.Pool{r})
}

// TestSnapshotsOfBackup: no snapshot in a restored catalog expires. If a volume was deleted for good by a command
// that may never have been committed, its snapshots come back with it.
func TestSnapshotsOfBackup(t *testing.T) {
	m, _, v := snapshots(t)
	b := m.cut("a", v.ID)
	b.Keep = 1
	m.do(b)
	if got := RestoredState(m.s, ids.NewLineage(), make([]byte, 32), m.at).Snapshots[v.ID]; len(got) != 1 ||
		got[0].Until != 0 || m.s.Snapshots[v.ID][0].Until == 0 {
		t.Fatal(got)
	}
	before, d := m.s, Deletions{}
	m.do(DeleteVolume{1, v.ID, 1, 0})
	d.Note(before, m.s)
	if got := d.RestoreToTrash(m.s).Snapshots[v.ID]; cmp.Diff(got, before.Snapshots[v.ID]) != "" {
		t.Fatal(got)
	}
}

// TestFindSnapshot: a snapshot that a replica has from another history of the catalog is listed once, and can be
// deleted.
func TestFindSnapshot(t *testing.T) {
	m, n, v := snapshots(t)
	found := AddFoundSnapshot{1, v.ID, ids.New(), v.Size, n[0].Pools[0].ID}
	m.fails(ErrInvalid, AddFoundSnapshot{1, v.ID, found.Snapshot, 7, found.Pool})
	m.do(found)
	m.do(found)
	got := m.s.Snapshots[v.ID]
	if len(got) != 1 || got[0].ID != found.Snapshot || CheckSnapshotName(got[0].Name) != nil || got[0].Index == 0 {
		t.Fatal(got)
	}
	m.do(DropSnapshot{Epoch: 1, Volume: v.ID, Snapshot: found.Snapshot})
}
