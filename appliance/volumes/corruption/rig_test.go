package corruption

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/change/memcluster"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// blocks returns the extent of n blocks from the given one on.
func blocks(first, n int64) []block.Extent { return []block.Extent{{Off: first * 4096, Len: n * 4096}} }

// site is a real catalog with one volume, whose mirror and snapshots are fakes. The test runs the steps of the loops.
type site struct {
	*memcluster.Cluster
	t       *testing.T
	tracker *Tracker
	volume  catalog.Volume

	mirror    *fakeMirror
	bad       []block.Extent // what the disks cannot read of the volume
	snapshots map[ids.ID]*fakeSnapshot
	findings  []controller.Finding
}

// fakeMirror lists what it was asked to verify, as a real one does.
type fakeMirror struct {
	controller.Mirror
	s    *site
	list *catalog.Corruption

	members []mirror.MemberStatus
}

func (m *fakeMirror) Status() mirror.Status {
	return mirror.Status{Opened: true, Corruption: m.list, Members: m.members}
}

func (m *fakeMirror) Verify(ranges []block.Extent) {
	ranges = block.Union(slices.Clone(ranges))
	next := slices.Concat(block.Subtract(m.list.OrNone().Unreadable, ranges), block.Intersect(ranges, m.s.bad))
	if m.list != nil || len(next) > 0 {
		m.list = m.list.WithUnreadable(block.Union(next), catalog.MaxCorruptRanges)
	}
}

// fakeSnapshot differs from another one wherever only one of them has bad blocks.
type fakeSnapshot struct {
	block.Device
	s     *site
	bad   []block.Extent
	reads int

	err, diffErr error // of each read, and of each comparison

	repaired  []block.Extent
	repairErr error
}

func (x *fakeSnapshot) Repair(_ context.Context, ranges []block.Extent) error {
	if x.repairErr == nil {
		x.repaired = block.Union(slices.Concat(x.repaired, ranges))
	}

	return x.repairErr
}

func (x *fakeSnapshot) Close() {}

func (x *fakeSnapshot) ReadAvailable(_ context.Context, b []byte, off int64) ([]block.Extent, error) {
	x.reads++

	return block.Intersect(x.bad, []block.Extent{{Off: off, Len: int64(len(b))}}), x.err
}

func (x *fakeSnapshot) Diff(_ context.Context, base ids.ID, _, _ int64, fn func(block.Extent) error) error {
	if x.diffErr != nil {
		return x.diffErr
	}

	other := x.s.snapshots[base].bad
	for _, changed := range block.Union(slices.Concat(block.Subtract(x.bad, other), block.Subtract(other, x.bad))) {
		if err := fn(changed); err != nil {
			return err
		}
	}

	return nil
}

func newSite(t *testing.T) *site {
	s := &site{Cluster: memcluster.New(t, memcluster.Shape{Storage: 2}), t: t,
		snapshots: map[ids.ID]*fakeSnapshot{}}
	s.volume = s.Volume("vm1", 1<<30, s.Nodes...)
	s.lead(s.Nodes[0])

	return s
}

// lead gives the leadership to a node that knows only the catalog.
func (s *site) lead(n *memcluster.Node) {
	s.Elect(n)
	s.mirror = &fakeMirror{s: s, list: s.State().Volumes[s.volume.ID].Corruption}
	s.tracker = New(Config{Cluster: n, Replication: s})
}

func (s *site) TakeFindings() (all []controller.Finding) {
	all, s.findings = s.findings, nil
	return all
}

func (s *site) Mirrors() map[ids.Volume]controller.Mirror {
	return map[ids.Volume]controller.Mirror{s.volume.ID: s.mirror}
}

func (s *site) OpenSnapshot(x catalog.Snapshot) (Snapshot, error) {
	return s.snapshots[x.ID], nil
}

// settle runs both loops for some seconds. Errors are left to the test's checks, because the loops try again.
func (s *site) settle() {
	for range 3 {
		_ = s.tracker.collectAndRecord(s.t.Context())
		_ = s.tracker.checkAll(s.t.Context())
		time.Sleep(time.Second)
	}
}

// collect runs one step of the loop that records findings, and no check.
func (s *site) collect() {
	if err := s.tracker.collectAndRecord(s.t.Context()); err != nil {
		s.t.Fatalf("got %v, want the findings to be recorded", err)
	}
}

// recordWithoutChecks records the bad blocks of the volume, but does not look for them in its snapshots.
func (s *site) recordWithoutChecks() {
	s.mirror.Verify(s.bad)
	s.report(controller.Finding{Kind: controller.VolumeReadFailed})
	s.collect()
}

// recordInSnapshot records the bad blocks for one snapshot only, as its scrub does. The volume becomes readable.
func (s *site) recordInSnapshot(id ids.ID) {
	s.report(controller.Finding{Kind: controller.SnapshotRangeLost, Snapshot: id, Range: s.bad[0]})
	s.bad = nil
	s.collect()
}

func (s *site) drop(snapshot ids.ID) {
	s.Do(catalog.DropSnapshot{Epoch: s.State().Epoch, Volume: s.volume.ID, Snapshot: snapshot})
}

func (s *site) report(f controller.Finding) {
	f.Volume, f.Time = s.volume.ID, time.Now()
	s.findings = append(s.findings, f)
}

// hostReads lets a host find the bad blocks of the volume.
func (s *site) hostReads() {
	s.mirror.Verify(s.bad)
	s.report(controller.Finding{Kind: controller.VolumeReadFailed})
	s.settle()
}

// rewrite lets a host overwrite all bad blocks of the volume.
func (s *site) rewrite() {
	was := s.bad
	s.bad = nil
	s.mirror.Verify(was)
	s.settle()
}

// snapshot takes a snapshot, which has the bad blocks that the volume has now.
func (s *site) snapshot(name string) ids.ID {
	id, v := ids.New(), s.State().Volumes[s.volume.ID]
	s.snapshots[id] = &fakeSnapshot{s: s, bad: s.bad}
	s.Do(catalog.TakeSnapshot{Epoch: s.State().Epoch, Group: ids.New(), Time: time.Now(), Name: name,
		By: catalog.ByPerson, Points: []catalog.SettledPoint{{ID: id, Volume: v.ID, Version: v.Version,
			Settled: []ids.Pool{v.Replicas[0].Pool, v.Replicas[1].Pool}}}})

	return id
}

func (s *site) known() health.VolumeCorruption { return s.tracker.OfVolume(s.volume.ID) }

// expect checks the unaccepted ranges of the volume, and which snapshots have any.
func (s *site) expect(when string, live []block.Extent, snapshots ...string) {
	s.t.Helper()

	var names []string
	for _, x := range s.known().Snapshots {
		if len(x.Unaccepted()) > 0 {
			names = append(names, x.Name)
		}
	}

	got := s.known().Live.Unaccepted()
	if !slices.Equal(got, live) || !slices.Equal(names, snapshots) {
		s.t.Fatalf("%s: got the ranges %v and the snapshots %q, want %v and %q", when, got, names, live, snapshots)
	}
}
