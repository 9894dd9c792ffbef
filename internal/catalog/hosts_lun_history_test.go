package catalog

import (
	"fmt"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// withHosts returns a cluster with the hosts h1 and h2, and a function that makes a volume.
func withHosts(t *testing.T, version int) (*machine, func(name string) Volume) {
	m := newMachine(t)
	_, like := m.three()
	m.do(FinishUpgrade{To: version})
	m.do(PutHost{Host{Name: "h1", IQNs: []string{"iqn.a", "iqn.b"}}})
	m.do(PutHost{Host{Name: "h2", IQNs: []string{"iqn.c"}}})
	return m, func(name string) Volume {
		v := like
		v.ID, v.Name = ids.NewVolume(), name
		return m.makeServed(v)
	}
}

// gets maps a volume under the number that the catalog chooses, which has to be want.
func (m *machine) gets(v Volume, host string, want uint16, next ...string) {
	m.t.Helper()
	if n := m.s.ChooseLUN(host, v.ID, next...); n != want {
		m.t.Fatalf("%s gets LUN %d at %s, and not %d", v.Name, n, host, want)
	}
	m.do(MapLUN{1, v.ID, Mapping{Host: host, LUN: want}})
}

// TestNumberIsNotReused: however a map ends, another volume does not get its number, and its own volume does.
func TestNumberIsNotReused(t *testing.T) {
	for name, end := range map[string]func(m *machine, v Volume){
		"unmap":    func(m *machine, v Volume) { m.do(UnmapLUN{1, v.ID, "h1"}) },
		"withdraw": func(m *machine, v Volume) { m.do(TakeOver{m.s.Leader, 2}); m.do(Withdraw{2, v.ID}) },
		"the host is added again with one of its initiators": func(m *machine, v Volume) {
			m.do(UnmapLUN{1, v.ID, "h1"})
			m.do(RemoveHost{"h1"})
			m.do(PutHost{Host{Name: "h1", IQNs: []string{"iqn.new", "iqn.b"}}})
		},
	} {
		m, volume := withHosts(t, IdentitiesSince)
		a, b := volume("a"), volume("b")
		m.gets(a, "h1", 1)
		end(m, a)
		s := m.backup()
		if own, other := s.ChooseLUN("h1", a.ID), s.ChooseLUN("h1", b.ID); own != 1 || other != 2 {
			t.Errorf("%s: the volume gets %d, and another one %d", name, own, other)
		}
	}
}

func TestSameNumberOnAllHosts(t *testing.T) {
	m, volume := withHosts(t, IdentitiesSince)
	a, b, c, d := volume("a"), volume("b"), volume("c"), volume("d")
	m.gets(a, "h1", 1)
	m.gets(b, "h1", 2)
	m.gets(b, "h2", 2)
	m.gets(c, "h2", 3, "h1")
	m.gets(c, "h1", 3)
	m.gets(d, "h2", 1)
	m.do(UnmapLUN{1, d.ID, "h2"})
	m.gets(a, "h2", 4)
	m.do(UnmapLUN{1, b.ID, "h2"})
	m.do(MapLUN{1, d.ID, Mapping{Host: "h2", LUN: 2}})
	m.do(UnmapLUN{1, d.ID, "h2"})
	m.gets(b, "h2", 5) // Its former number has been d's since.
}

// TestNumbersWithoutHistory: before the upgrade is finished, and after a restore, the catalog presumes what hosts had.
func TestNumbersWithoutHistory(t *testing.T) {
	m, volume := withHosts(t, IdentitiesSince-1)
	a, b, c := volume("a"), volume("b"), volume("c")
	m.gets(a, "h1", 1)
	m.gets(b, "h1", 2)
	m.do(SetExport{1, Export{Volume: volume("e").ID, LUN: 1}})
	m.do(UnmapLUN{1, a.ID, "h1"})
	if h, u := m.s.LUNHistory, m.s.TargetHistory; h.Used != nil || h.Former != nil || u.Names != nil {
		t.Errorf("%+v and %+v before the upgrade is finished", h, u)
	}
	if other := m.s.ChooseLUN("h1", c.ID); other != 3 {
		t.Errorf("another volume gets %d, want 3", other)
	}
	m.do(FinishUpgrade{To: IdentitiesSince})
	m.gets(c, "h1", 3)
	s := RestoredState(m.backup(), ids.NewLineage(), nil, m.at)
	if n := s.ChooseLUN("h1", a.ID); n != 4+skippedLUNs || !s.TargetHistory.Partial {
		t.Errorf("after a restore the next LUN is %d, and names have the history %+v", n, s.TargetHistory)
	}
	if n := ForcedQuorumState(m.backup(), ids.NewLineage(), Keys{}, m.at).ChooseLUN("h1", a.ID); n != 4+
		skippedLUNs {
		t.Errorf("after a forced quorum the next LUN is %d", n)
	}
}

// TestHighNumberFromBefore: a high number that an admin has chosen leaves the next volumes low ones.
func TestHighNumberFromBefore(t *testing.T) {
	m, volume := withHosts(t, IdentitiesSince-1)
	m.do(MapLUN{1, volume("a").ID, Mapping{Host: "h1", LUN: 250}})
	m.gets(volume("b"), "h1", maxGaps+1)
	m.do(FinishUpgrade{To: IdentitiesSince})
	m.gets(volume("c"), "h1", maxGaps+2)
}

// TestAllNumbersUsed: a host that has had all numbers gets the one that has been free for the longest time.
func TestAllNumbersUsed(t *testing.T) {
	m, volume := withHosts(t, IdentitiesSince)
	a, b := volume("a"), volume("b")
	all := make([]uint16, MaxLUN)
	for n := range all {
		all[n] = uint16(n + 1)
	}
	m.s.markLUNsUsed("h2", all...)
	m.gets(a, "h2", 1)
	m.do(UnmapLUN{1, a.ID, "h2"})
	if !m.s.LUNsOf("h2", b.ID).WasOtherVolume(2) {
		t.Error("LUN 2 counts as new")
	}
	m.gets(b, "h2", 2)
	m.gets(a, "h2", 1)
}

// TestHistoriesAreBounded: a full list never drops an entry that a present host or target needs.
func TestHistoriesAreBounded(t *testing.T) {
	m, volume := withHosts(t, IdentitiesSince)
	a, e := volume("a"), volume("e")
	m.gets(a, "h2", 1)
	m.do(UnmapLUN{1, a.ID, "h2"})
	m.do(SetExport{1, Export{Volume: e.ID, LUN: 1}})
	s := m.s.clone()
	s.Index++
	for i := range maxUsedLUNs - 1 {
		s.LUNHistory.Used[fmt.Sprint("iqn.", i)] = UsedLUNs{Index: s.Index}
	}
	for i := range MaxFormerLUNs - 1 {
		s.LUNHistory.Former = append(s.LUNHistory.Former, FormerLUN{"iqn.0", uint16(i), ids.NewVolume()})
	}
	for i := range maxTargets - 1 {
		s.TargetHistory.Names[fmt.Sprint(i)] = TargetUse{Index: s.Index}
	}
	s.noteUnmapped(e.ID, Mapping{Host: "h1", LUN: 1})
	s.Index++
	s.claimTarget("a", ids.ID(a.ID))
	s.claimTarget("0", ids.ID(a.ID))
	h, names := s.LUNHistory, s.TargetHistory.Names
	if len(h.Used) != maxUsedLUNs || len(h.Former) != MaxFormerLUNs || len(names) != maxTargets {
		t.Errorf("%d initiators, %d maps and %d targets", len(h.Used), len(h.Former), len(names))
	}
	if s.ChooseLUN("h2", a.ID) != 1 || s.ChooseLUN("h2", e.ID) != 2 {
		t.Error("a host has lost its history")
	}
	if names["e"].Disk != ids.ID(e.ID) || !names["0"].Reused {
		t.Errorf("a present target has %+v, and one that was removed %+v", names["e"], names["0"])
	}
	openers := []Opener{{Initiator: "iqn.stays"}}
	for i := range maxOpeners {
		openers = withOpener(openers, Opener{"iqn.a", fmt.Sprint(i)})
	}
	if len(openers) != maxOpeners || openers[0].Initiator != "iqn.stays" {
		t.Errorf("%d openers, from %v", len(openers), openers[0])
	}
}

// TestTargetHistory: a target is reused when it leads to another volume than before, and keeps its openers as long as
// it leads to the same one.
func TestTargetHistory(t *testing.T) {
	m, volume := withHosts(t, IdentitiesSince-1)
	m.toTrash(volume("a"))
	m.do(FinishUpgrade{To: IdentitiesSince})
	a, b, port := volume("A"), volume("b"), Opener{"iqn.a", "00023d000001"}
	has := func(v Volume, isReused bool, openers ...Opener) {
		t.Helper()
		s := m.backup()
		if u := s.VolumeTarget(s.Volumes[v.ID]); u.Reused != isReused || !slices.Equal(u.Openers, openers) {
			t.Errorf("%s: %+v", v.Name, u)
		}
	}
	m.do(SetExport{1, Export{Volume: a.ID, LUN: 1}})
	m.do(SetExport{1, Export{Volume: b.ID, LUN: 1}})
	has(b, false)
	m.fails(ErrNoVolume, OpenTarget{Disk: ids.ID(b.ID), Opener: port})
	m.fails(ErrInvalid, OpenTarget{Disk: ids.ID(a.ID)})
	m.do(OpenTarget{Disk: ids.ID(a.ID), Opener: port})
	m.do(OpenTarget{Disk: ids.ID(a.ID), Opener: port})
	m.do(RemoveExport{1, a.ID})
	m.do(SetExport{1, Export{Volume: a.ID, LUN: 1}})
	has(a, true, port)
	m.do(RenameVolume{1, a.ID, "c"})
	m.do(RenameVolume{1, b.ID, "a"})
	has(a, false)
	has(b, true)
}

// TestRestoredVolumeAndFormerDisks: a volume from a backup does not take the place of a disk that a host still has.
func TestRestoredVolumeAndFormerDisks(t *testing.T) {
	m, volume := withHosts(t, IdentitiesSince)
	m.do(offsite())
	a := volume("a")
	m.gets(a, "h1", 1)
	m.do(UnmapLUN{1, a.ID, "h1"})
	backup := BackupID{a.ID, ids.ID{1}}
	mapped, first := m.restoring(a, "m", false, RestoreState{Backup: backup,
		Maps: []Mapping{{Host: "h1", LUN: 1}, {Host: "h2", LUN: 7}}})
	exported, second := m.restoring(a, "e", false, RestoreState{Backup: backup, Export: &Export{LUN: 1}})
	m.do(RestoreDone{RestoreJob: first})
	m.do(RestoreDone{RestoreJob: second})
	if got := m.s.Maps[mapped.ID]; len(got) != 2 || got[0].LUN != 2 || got[1].LUN != 7 {
		t.Error(got)
	}
	if !m.s.VolumeTarget(exported).Reused {
		t.Error("hosts need not open the restored volume")
	}
}

// TestRestoredVolumeExportedLater: hosts have to open a restored volume, whenever and under whatever name it is
// exported. A new cluster does not know the names that they still have.
func TestRestoredVolumeExportedLater(t *testing.T) {
	m, volume := withHosts(t, IdentitiesSince)
	m.do(offsite())
	like := volume("like")
	for restoredAs, exportedAs := range map[string]string{"a": "a", "b-restored": "b"} {
		v, it := m.restoring(like, restoredAs, false, RestoreState{Backup: BackupID{like.ID, ids.ID{1}}})
		m.do(RestoreDone{RestoreJob: it})
		m.do(RenameVolume{1, v.ID, exportedAs})
		m.do(SetExport{1, Export{Volume: v.ID, LUN: 1}})
		if !m.s.VolumeTarget(m.s.Volumes[v.ID]).Reused {
			t.Errorf("hosts need not open %s", exportedAs)
		}
	}
}

// TestOpenersLastAsLongAsTheDisk: the openers of a volume and of its snapshot survive a restore of the catalog, a
// forced quorum and the trash, but not the end of their disk.
func TestOpenersLastAsLongAsTheDisk(t *testing.T) {
	m, volume := withHosts(t, IdentitiesSince)
	m.s.TargetHistory.Partial = true
	v, port := volume("a"), Opener{Initiator: "iqn.a"}
	m.do(m.cut("s", v.ID))
	x := m.s.Snapshots[v.ID][0]
	m.do(SetExport{1, Export{Volume: v.ID, LUN: 1}})
	m.do(ExportSnapshot{Epoch: 1, Volume: v.ID, Snapshot: x.ID,
		Export: SnapshotExport{Target: "iqn.x:a:s", Host: "h1"}})
	m.do(OpenTarget{Disk: ids.ID(v.ID), Opener: port})
	m.do(OpenTarget{Disk: x.ID, Opener: port})
	has := func(when string, s *State, ofVolume, ofSnapshot int) {
		t.Helper()
		a, b := s.TargetHistory.Names["a"], s.TargetHistory.Names["iqn.x:a:s"]
		if !a.Reused || !b.Reused || len(a.Openers) != ofVolume || len(b.Openers) != ofSnapshot {
			t.Errorf("%s: %+v and %+v", when, a, b)
		}
	}
	has("after a restore", RestoredState(m.backup(), ids.NewLineage(), nil, m.at), 1, 1)
	has("after a forced quorum", ForcedQuorumState(m.backup(), ids.NewLineage(), Keys{}, m.at), 1, 1)
	before := m.s
	m.s = before.clone()
	m.s.setSnapshots(v.ID, nil)
	has("without the snapshot", m.s, 1, 0)
	m.do(RemoveExport{1, v.ID})
	since := m.toTrash(v)
	has("in the trash", m.s, 1, 0)
	m.do(PurgeVolume{Volume: v.ID, Since: since})
	has("after the purge", m.s, 0, 0)
	has("in an earlier state", before, 1, 1)
}
