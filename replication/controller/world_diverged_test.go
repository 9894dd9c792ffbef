package controller

import (
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// replicaCuts models the snapshot points that the replicas of a script keep, for the command work.
type replicaCuts struct {
	of     map[ids.Pool][]peer.SnapshotPoint
	brings []TransferSnapshot // not answered
	full   ids.Pool           // this pool has no space for a snapshot point
	// erased is called before a replica is reset or deleted.
	erased func(catalog.Place)

	superseded ids.Pool // the node ignores the replica in this pool
}

// work executes the command "work [FULL]" of golden scripts: everything that the leader asks for succeeds, until it
// asks for nothing more. Only the pool FULL has no space for snapshot points. Queries for points are not shown.
func (s *script) work(a []string) {
	s.kept.full = poolID(strings.Join(a, ""))
	before := s.out.String()
	s.out.Reset()
	for s.workOnce() {
	}
	lines := slices.DeleteFunc(slices.Collect(strings.Lines(s.out.String())), func(line string) bool {
		return strings.Contains(line, "ask for cuts") || strings.HasPrefix(line, "    cut ")
	})
	s.out.Reset()
	s.out.WriteString(before + strings.Join(lines, ""))
}

// workOnce does the next thing that the leader waits for. It returns false if there is none.
func (s *script) workOnce() bool {
	tv := &s.w.view.Volumes[0]
	order, isCutting := s.cuts[tv.ID]
	switch at, isDue := s.c.Next(); {
	case len(s.props) > 0:
		s.do("commit", nil)
	case len(s.cmds) > 0:
		e := next(s, &s.cmds).(Command)
		answer := s.execute(e)
		s.step(CommandDone{ID: e.ID, Answer: answer, Err: answer.Err})
	case isCutting:
		if order.Request.Step == mirror.PointSettle {
			for _, p := range tv.InSync {
				s.kept.add(p.Pool, order.Request.ID)
			}
		}
		if s.do("cut", []string{tv.Name}); s.cuts[tv.ID].Request == order.Request {
			delete(s.cuts, tv.ID)
		}
	case len(s.kept.brings) > 0:
		e := s.kept.brings[0]
		s.kept.brings = s.kept.brings[1:]
		if to := placeOf(tv, e.To).Pool; to == s.kept.full {
			s.do("brought", []string{tv.Name, "full"})
		} else {
			s.kept.add(to, e.Snapshot.ID)
			s.do("brought", []string{tv.Name})
		}
	case isDue && at <= s.now:
		s.step(Tick{})
	default:
		return false
	}
	return true
}

// isAboutPoints tells whether a command lists or changes the snapshot points of a replica.
func isAboutPoints(kind peer.Kind) bool {
	return slices.Contains([]peer.Kind{peer.ListSnapshots, peer.BeginSnapshot, peer.PersistSnapshot,
		peer.LabelSnapshot, peer.DropSnapshot}, kind)
}

// answerAtOnce carries out a command about snapshot points. Queries are not shown.
func (s *script) answerAtOnce(e Command) {
	if e.C.Kind != peer.ListSnapshots {
		s.out.WriteString("    " + show(e) + " (done)\n")
	}

	answer := s.execute(e)
	answer.Err = nil // The model lacks the replicas that the command "done" has made.
	s.step(CommandDone{ID: e.ID, Answer: answer})
}

func (k *replicaCuts) add(p ids.Pool, id ids.ID) {
	if k.of == nil {
		k.of = map[ids.Pool][]peer.SnapshotPoint{}
	}

	k.of[p] = append(k.of[p], peer.SnapshotPoint{ID: id, Size: mib, Complete: true})
}

// execute carries out a command as a node does.
func (s *script) execute(e Command) (a peer.Response) {
	k := &s.kept
	has := slices.DeleteFunc(slices.Clone(s.w.nodes[e.Node].pools), func(p *mpool) bool {
		return p.absent || p.replica(e.C.Volume) == nil
	})
	if e.C.Kind == peer.Delete || e.C.Kind == peer.Reset {
		p := catalog.Place{Node: e.Node, Pool: e.C.Spec.Pool}
		if k.erased != nil {
			k.erased(p)
		}
		delete(k.of, p.Pool)
		if s.w.pool(p).remove(e.C.Volume); e.C.Kind == peer.Reset {
			s.w.pool(p).put(e.C.Spec)
		}
		return a
	}
	if e.C.Kind == peer.Supersede {
		k.superseded = e.C.Move.From
		return a
	}
	has = slices.DeleteFunc(has, func(p *mpool) bool { return p.id == k.superseded })
	if len(has) != 1 {
		return peer.Response{Err: peer.ErrNoReplica}
	}
	p := has[0].id
	i := slices.IndexFunc(k.of[p], func(x peer.SnapshotPoint) bool { return x.ID == e.C.Point.ID })
	switch {
	case e.C.Kind == peer.ListSnapshots:
		a.Points = slices.Clone(k.of[p])
	case e.C.Kind == peer.BeginSnapshot && p == k.full:
		a.Err = peer.ErrNoSpace
	case e.C.Kind == peer.BeginSnapshot:
		k.add(p, e.C.Point.ID)
	case e.C.Kind == peer.ReadIntents:
		a.Birth = ids.ID(p)
	case e.C.Kind == peer.SetLineage:
		has[0].replica(e.C.Volume).Spec.Lineage = e.C.Spec.Lineage
	case e.C.Kind == peer.LabelSnapshot:
		k.of[p][i].Lineage, k.of[p][i].Index = e.C.Point.Lineage, e.C.Point.Index
	case e.C.Kind == peer.DropSnapshot:
		k.of[p] = slices.Delete(k.of[p], i, i+1)
	}
	return a
}
