package controller

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// spaceCommands executes the commands of golden scripts that are about full pools:
//
//	has NAME VOLUME MAKER [locked|unlocked]  the catalog lists a new snapshot, which all replicas have whole. It is
//	                                         locked, or its lock has ended
//	has NAME VOLUME MAKER POOL               likewise, but only the replica in that pool has it
//	full VOLUME NODE                         writes of the volume wait, for its pool on the node is full
//	filling POOL                             the pool is almost full
//	frees N                                  the answer to the oldest SnapshotSpace or FreeSnapshot: N bytes
//	holds-cuts N                             from now on replicas say that each of their snapshot points keeps N bytes
//	toolarge VOLUME NODE                     the resync to the node has found no space
//	data N                                   the answer to the oldest Extents: there are data in the first N bytes
//	runs N EACH                              likewise: there are N MiB of data, one at the beginning of each EACH MiB
//	returns VOLUME NAME                      the volume goes back to that snapshot from the beginning
//	discards VOLUME NAME                     likewise, and it has discarded its former state
//	sized VOLUME MIB                         the volume has had that size from the beginning
func (s *script) spaceCommands(cmd string, a []string) {
	now := time.Unix(0, 0).Add(s.now)
	switch cmd {
	case "has":
		v := s.w.change()
		v.Snapshots = maps.Clone(v.Snapshots)
		if v.Snapshots == nil {
			v.Snapshots = map[ids.Volume][]catalog.Snapshot{}
		}
		id := volumeID(a[1])
		x := catalog.Snapshot{ID: ids.ID(volumeID(a[0])), Volume: id, Name: a[0], By: catalog.SnapshotCreator(a[2]),
			Index: v.Index, Lineage: v.Lineage, Time: now.Add(time.Duration(v.Index))}
		for _, p := range find(v, id).Replicas {
			x.CompleteIn = append(x.CompleteIn, p.Pool)
		}
		if len(a) > 3 && a[3] == "locked" {
			x.LockedUntil = now.Add(time.Hour)
		} else if len(a) > 3 && a[3] == "unlocked" {
			x.LockedUntil = now.Add(-time.Hour)
		} else if len(a) > 3 {
			x.CompleteIn = []ids.Pool{place(a[3]).Pool}
		}
		v.Snapshots[id] = append(slices.Clone(v.Snapshots[id]), x)
		s.w.view = v
	case "full":
		s.step(SpaceNeeded{Volume: volumeID(a[0]), Node: nodeID(a[1]), Epoch: s.w.view.Epoch, Now: now})
	case "filling":
		p := place(a[0])
		s.step(SpaceNeeded{Node: p.Node, Pool: p.Pool, Now: now})
	case "holds-cuts":
		s.held, _ = strconv.ParseInt(a[0], 10, 64)
	case "toolarge":
		s.step(ResyncEnded{Volume: volumeID(a[0]), Node: nodeID(a[1]), Epoch: s.w.view.Epoch, Now: now,
			Err: peer.ErrNoSpace})
	case "returns":
		find(s.w.view, volumeID(a[0])).Rollback = &catalog.Rollback{To: ids.ID(volumeID(a[1]))}
	case "discards":
		to := ids.ID(volumeID(a[1]))
		find(s.w.view, volumeID(a[0])).Rollback = &catalog.Rollback{To: to, Before: to, Discard: true}
	case "sized":
		tv := find(s.w.view, volumeID(a[0]))
		n, _ := strconv.ParseInt(a[1], 10, 64)
		tv.Size = n * mib
		for _, p := range tv.Replicas {
			s.w.pool(p).put(specOf(tv, p))
		}
	case "runs":
		e := next(s, &s.cmds).(Command)
		n, _ := strconv.ParseInt(a[0], 10, 64)
		each, _ := strconv.ParseInt(a[1], 10, 64)
		var answer peer.Response
		for i := range n {
			x := peer.Extent{Off: i * each * mib, Len: mib}
			if x.Off < e.C.Off || x.Off >= e.C.Off+e.C.Len {
				continue
			}
			if answer.Extents = append(answer.Extents, x); int64(len(answer.Extents)) == e.C.MaxExtents {
				answer.Extents[e.C.MaxExtents-1].Len = e.C.Off + e.C.Len - x.Off
				break
			}
		}
		s.step(CommandDone{ID: e.ID, Answer: answer})
	case "data":
		e := next(s, &s.cmds).(Command)
		if e.C.Kind != peer.Extents {
			s.t.Fatalf("%s waits", show(e))
		}
		var answer peer.Response
		if n, _ := strconv.ParseInt(a[0], 10, 64); n > 0 {
			answer.Extents = []peer.Extent{{Len: n}}
		}
		s.step(CommandDone{ID: e.ID, Answer: answer})
	case "frees":
		e := next(s, &s.cmds).(Command)
		if e.C.Kind != peer.SnapshotSpace && e.C.Kind != peer.FreeSnapshot {
			s.t.Fatalf("%s waits", show(e))
		}
		n, _ := strconv.ParseInt(a[0], 10, 64)
		s.step(CommandDone{ID: e.ID, Answer: peer.Response{Points: []peer.SnapshotPoint{{ID: e.C.Point.ID, Size: n}}}})
	}
}

// TestManySnapshots: a volume has as many snapshots as are allowed, and a replica has one more, from before the
// catalog was restored. The other snapshot points of the replica are recorded all the same. The additional one is added
// to the catalog when the limit allows it.
func TestManySnapshots(t *testing.T) {
	in := "node a a.1\nvolume v a.1\npoints\n"
	for i := range catalog.MaxSnapshots {
		in += fmt.Sprintf("has s%d v person\n", i)
	}
	out := runScript(t, in+"core a\nlead\ncommit\nopen a\ncommit\nopened v\ncuts found@7/ s0@ s1@\ncommit\n"+
		"cuts found@7/ s0@ s1@\nunsnapshot v\ncommit\ncuts found@7/ s1@\n")
	if before, _, _ := strings.Cut(out, "unsnapshot"); !strings.Contains(before, "SetWhole epoch 1 v a.1: 2") ||
		strings.Contains(before, "FindSnapshot") {
		t.Error(before[max(0, len(before)-1000):])
	}
	if !strings.HasSuffix(out, "    propose FindSnapshot epoch 1 v in a.1\n") {
		// There is room for one more snapshot now.
		t.Error(out[max(0, len(out)-1000):])
	}
}

// TestManySnapshotsForeign: the additional snapshot is on a replica of another lineage. That replica is not recreated
// before the catalog can list the snapshot.
func TestManySnapshotsForeign(t *testing.T) {
	in, points := "node a a.1\nnode b b.1\nvolume v a.1 b.1\npoints\noutsync v b\n", "cuts"
	for i := range catalog.MaxSnapshots {
		in += fmt.Sprintf("has s%d v person b.1\n", i)
		points += fmt.Sprintf(" s%d@", i)
	}
	out := runScript(t, in+"core b\nlead\ncommit\nopen b\nfail a\nwait 600ms\nreshaped v a.1\n"+
		"force v b L2 incomplete\ncommit 2\nopen b\ncommit\nopened v\n"+points+"\nopen a\ncuts found@7/\nwait 2s\n"+
		"unsnapshot v\ncommit\ncuts found@7/\n")
	_, after, _ := strings.Cut(out, "\ncuts found")
	if strings.Contains(out, "command reset") || strings.Count(after, "has 1 snapshot from before the catalog") != 1 ||
		!strings.Contains(after, "propose FindSnapshot epoch 2 v in a.1\n") {
		t.Error(after[:min(len(after), 2000)])
	}
}

// TestUncoveredBytes: only extents that surely have data are counted, and only up to the offset at which the answer is
// complete.
func TestUncoveredBytes(t *testing.T) {
	var many []peer.Extent
	for i := range int64(maxExtents) {
		many = append(many, peer.Extent{Off: 4 * i * mib, Len: mib})
	}
	many[maxExtents-1].Len = 1 << 40
	for _, c := range []struct {
		some, others []peer.Extent
		want         int64
	}{
		{many[:3], nil, 3 * mib},
		{many, nil, (maxExtents - 1) * mib},
		{many[:3], []peer.Extent{{Off: mib / 2, Len: 4 * mib}}, 2 * mib},
	} {
		some, end := certainExtents(c.some, 1<<50)
		if n := uncoveredBytes(some, c.others); n != c.want || (end < 1<<50) != (len(c.some) == maxExtents) {
			t.Errorf("%d extents beside %v: %d bytes, not %d", len(c.some), c.others, n, c.want)
		}
	}
	if got := extentsBefore(many[:3], 5*mib-1); !slices.Equal(got, []peer.Extent{many[0], {Off: 4 * mib,
		Len: mib - 1}}) {
		t.Error(got)
	}
}

// TestReclaimWithManyVolumes: writes wait for space in a pool with hundreds of volumes. Replicas that keep nothing for
// snapshots are not asked. Each of the others is asked once, and not again a moment later.
func TestReclaimWithManyVolumes(t *testing.T) {
	const n = 300
	in, opened, points := "node a a.1\npoints\n", "opened", ""
	for i := range n {
		in += fmt.Sprintf("volume v%d a.1\n", i)
		if i%2 == 0 {
			in += fmt.Sprintf("has s%d v%d person\n", i, i)
			points += fmt.Sprintf("cuts s%d@\n", i)
		} else {
			points += "cuts\n"
		}
		opened += fmt.Sprintf(" v%d", i)
	}
	in += "core a\nlead\ncommit\nopen a\ncommit\n" + opened + "\n" + points
	before := strings.Count(runScript(t, in), "    command")
	in += "full v0 a\n" + strings.Repeat("frees 0\n", n/2)
	out := runScript(t, in+"wait 6s\nfull v1 a\n")
	if k := strings.Count(out, "    command") - before; k != n/2 || strings.Count(out, "room for v") != 2 {
		t.Errorf("%d commands for two wishes", k)
	}
}
