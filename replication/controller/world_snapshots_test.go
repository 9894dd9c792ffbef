package controller

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// applySnapshots applies the catalog's rules for snapshots to the next state v.
func applySnapshots(v *catalog.View, p catalog.Body) error {
	v.Snapshots = maps.Clone(v.Snapshots)
	if v.Snapshots == nil {
		v.Snapshots = map[ids.Volume][]catalog.Snapshot{}
	}
	switch p := p.(type) {
	case catalog.TakeSnapshot:
		if len(v.SnapshotGroup(p.Group)) > 0 {
			return nil
		}
		for _, point := range p.Points {
			tv := find(v, point.Volume)
			if p.Epoch != v.Epoch {
				return &catalog.Rejection{Why: catalog.WrongEpoch, Epoch: v.Epoch}
			}
			if tv == nil || tv.Version != point.Version {
				return &catalog.Rejection{Why: catalog.WrongVersion, Epoch: v.Epoch}
			}
			v.Snapshots[tv.ID] = append(slices.Clone(v.Snapshots[tv.ID]), catalog.Snapshot{ID: point.ID, Volume: tv.ID,
				Name: p.Name, Group: p.Group, Index: v.Index, Lineage: v.Lineage, CompleteIn: point.Settled,
				Files: point.Files})
		}
	case catalog.DropSnapshot:
		v.Snapshots[p.Volume] = slices.DeleteFunc(slices.Clone(v.Snapshots[p.Volume]), func(x catalog.Snapshot) bool {
			return x.ID == p.Snapshot
		})
	case catalog.AddFoundSnapshot:
		v.Snapshots[p.Volume] = append(slices.Clone(v.Snapshots[p.Volume]), catalog.Snapshot{ID: p.Snapshot,
			Volume: p.Volume, Name: "found", Index: v.Index, Lineage: v.Lineage, CompleteIn: []ids.Pool{p.Pool}})
	case catalog.SetCompleteSnapshots:
		list := slices.Clone(v.Snapshots[p.Volume])
		for i := range list {
			list[i].CompleteIn = slices.DeleteFunc(slices.Clone(list[i].CompleteIn),
				func(q ids.Pool) bool { return q == p.Pool })
			if slices.Contains(p.Snapshots, list[i].ID) {
				list[i].CompleteIn = append(list[i].CompleteIn, p.Pool)
			}
		}
		v.Snapshots[p.Volume] = list
	}
	return nil
}

func showSnapshots(p catalog.Body) (string, bool) {
	switch p := p.(type) {
	case catalog.TakeSnapshot:
		s := fmt.Sprintf("TakeSnapshot %s epoch %d after %v", p.Name, p.Epoch, p.Time.Sub(time.Unix(0, 0)))
		for _, x := range p.Points {
			s += fmt.Sprintf(" %s@%d on %s", name(x.Volume), x.Version, poolNames(x.Settled))
		}
		return s, true
	case catalog.DropSnapshot:
		return fmt.Sprintf("DropSnapshot of %s epoch %d", name(p.Volume), p.Epoch), true
	case catalog.AddFoundSnapshot:
		return fmt.Sprintf("FindSnapshot epoch %d %s in %s", p.Epoch, name(p.Volume), name(p.Pool)), true
	case catalog.SetCompleteSnapshots:
		return fmt.Sprintf("SetWhole epoch %d %s %s: %d", p.Epoch, name(p.Volume), name(p.Pool), len(p.Snapshots)), true
	}
	return "", false
}

// snapshots executes the commands of golden scripts that are about snapshots:
//
//	snapshot NAME VOLUME...  somebody asks for a snapshot of the volumes. The same NAME is the same wish
//	unsnapshot VOLUME        somebody deletes the oldest snapshot of the volume
//	cut VOLUME...            the mirrors of the volumes have finished the step of a point that they were asked for
//	uncut VOLUME             the mirror has lost a member in that step
//	nocut VOLUME             the mirror has found no space in that step
//
//	cuts [ID[@INDEX]...]     the answer to the oldest ListSnapshots: these points are complete. NAME@ is a snapshot
//	                         with its index in the catalog, and OTHER@INDEX/ one of another catalog. "last" is the
//	                         last state of the replica, and "now" the point of the newest attempt. A "!" at the end
//	                         says that the point is corrupt, and a "~" that only a part of it has arrived
//	noted                    the oldest command names, begins, settles or drops a point, and has succeeded
//	vague VOLUME             a scrub has found a corrupt snapshot
//	kept VOLUME              prints where the snapshots of the volume are
//	brought VOLUME           the snapshot that was sent to a replica has arrived
//	brought VOLUME lost      or the session was lost
//	brought VOLUME medium    or no source could read it
func (s *script) snapshots(cmd string, a []string) {
	switch cmd {
	case "snapshot":
		s.req++
		ev := Snapshot{Request: s.req, Now: time.Unix(0, 0).Add(s.now), Template: catalog.TakeSnapshot{Name: a[0],
			Group: ids.ID(volumeID(a[0])), By: catalog.ByPerson}}
		for _, v := range a[1:] {
			ev.Volumes = append(ev.Volumes, volumeID(v))
		}
		s.step(ev)
	case "unsnapshot":
		s.req++
		id := volumeID(a[0])
		s.step(DropSnapshot{Request: s.req, Volume: id, Snapshot: s.w.view.Snapshots[id][0].ID})
	case "cut", "uncut", "nocut", "latecut", "refusedcut":
		for _, v := range a {
			o := s.cuts[volumeID(v)]
			r := mirror.PointReport{ID: o.Request.ID, Step: o.Request.Step}
			if tv := find(s.w.view, o.Volume); r.Step == mirror.PointSettle {
				for _, p := range tv.InSync {
					r.Settled = append(r.Settled, p.Pool)
				}
			}
			if cmd != "cut" {
				r.Err = map[string]error{"uncut": mirror.ErrPointMemberLost, "nocut": peer.ErrNoSpace,
					"latecut": mirror.ErrPointTimeout, "refusedcut": catalog.ErrShareSnapshot}[cmd]
			}
			s.step(PointStepDone{Volume: o.Volume, Epoch: o.Epoch, Report: r, Refused: cmd == "refusedcut"})
		}
	case "cuts":
		e := next(s, &s.cmds).(Command)
		if e.C.Kind != peer.ListSnapshots {
			s.t.Fatalf("%s waits; so far:\n%s", show(e), s.out.String())
		}
		var answer peer.Response
		for _, x := range a {
			x, torn := strings.CutSuffix(x, "!")
			x, part := strings.CutSuffix(x, "~")
			x, index, named := strings.Cut(x, "@")
			c := peer.SnapshotPoint{ID: ids.ID(volumeID(x)), Complete: !part, UndoBytes: s.held, Corrupt: torn}
			for _, o := range s.w.view.Snapshots[e.C.Volume] {
				if o.Name == x {
					c.ID = o.ID
					if named {
						c.Index = o.Index
					}
				}
			}
			if x == "last" {
				c.ID = s.last
			}
			if x == "now" { // that of the attempt
				c.ID = s.cuts[e.C.Volume].Request.ID
			}
			if named {
				c.Lineage = s.w.view.Lineage
				if other, ok := strings.CutSuffix(index, "/"); ok {
					c.Lineage, index = lineageID("before"), other
				}
				fmt.Sscan(index, &c.Index)
			}
			answer.Points = append(answer.Points, c)
		}
		s.step(CommandDone{ID: e.ID, Answer: answer})
	case "vague":
		s.step(SnapshotsCorrupt{Volume: volumeID(a[0]), Epoch: s.w.view.Epoch})
	case "brought":
		ev := SnapshotTransferred{Volume: volumeID(a[0]), Epoch: s.w.view.Epoch, Bytes: mib}
		if len(a) > 1 {
			ev.Err = map[string]error{"lost": peer.ErrLost, "medium": block.ErrMedium,
				"full": peer.ErrNoSpace}[a[1]]
		}
		s.step(ev)
	case "kept":
		for i, x := range s.c.Snapshots(volumeID(a[0])) {
			fmt.Fprintf(&s.out, "    %s on %d nodes, %d are there\n", s.w.view.Snapshots[volumeID(a[0])][i].Name,
				len(x.Whole), len(x.Reached))
		}
	case "noted":
		e := next(s, &s.cmds).(Command)
		if !slices.Contains([]peer.Kind{peer.LabelSnapshot, peer.DropSnapshot, peer.BeginSnapshot,
			peer.PersistSnapshot}, e.C.Kind) {
			s.t.Fatalf("%s waits; so far:\n%s", show(e), s.out.String())
		}
		if e.C.Kind == peer.BeginSnapshot {
			s.last = e.C.Point.ID
		}
		s.step(CommandDone{ID: e.ID})
	}
}
