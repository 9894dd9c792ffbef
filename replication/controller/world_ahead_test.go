package controller

import (
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// applyAhead applies the catalog's rules for replicas that are ahead to the next state v.
func (w *world) applyAhead(v *catalog.View, p catalog.Body) error {
	behind := func(id ids.Volume, change func(*catalog.StaleReplica)) {
		if tv := find(v, id); tv != nil {
			tv.StaleReplicas = slices.Clone(tv.StaleReplicas)
			for i := range tv.StaleReplicas {
				change(&tv.StaleReplicas[i])
			}
		}
	}
	switch p := p.(type) {
	case catalog.RecordServed:
		if w.isUnnumbered {
			return nil
		}
		for _, served := range p.Volumes {
			behind(served.Volume, func(b *catalog.StaleReplica) {
				if next := served.NextIntentSeq; next != 0 && (b.NextIntentSeq == 0 || next < b.NextIntentSeq) {
					b.NextIntentSeq = next
				}
			})
		}
	case catalog.BeginCopy:
		behind(p.Volume, func(b *catalog.StaleReplica) {
			if b.Pool == p.Pool {
				b.NextIntentSeq = 0
			}
		})
	case catalog.RescueReplica:
		behind(p.Volume, func(b *catalog.StaleReplica) { b.Ahead = b.Ahead || b.Pool == p.Pool })
		if tv := find(v, p.Volume); tv.Adopted.NextIntentSeq != 0 {
			tv.Version++
		}
		if !p.Snapshot.IsZero() {
			return applySnapshots(v, catalog.AddFoundSnapshot{Volume: p.Volume, Snapshot: p.Snapshot, Pool: p.Pool})
		}
	case catalog.RelocateReplica:
		tv := find(v, p.Volume)
		listed, _ := tv.StaleReplicaIn(p.Listed)
		at := tv.Replicas[slices.IndexFunc(tv.Replicas, func(q catalog.Place) bool { return q.Pool == p.Listed })]
		relocate(v, p.Volume, p.Listed, p.Found)
		if p.Lost {
			tv.Retired, tv.StaleReplicas = append(slices.Clip(tv.Retired), at), append(slices.Clip(tv.StaleReplicas),
				listed)
		}
		if p.Repeat {
			move := catalog.PoolMove{Volume: p.Volume, From: p.Found, To: p.Listed}
			v.PoolMoves = append(slices.Clip(v.PoolMoves), move)
		}
	case catalog.RecallReplica:
		tv := find(v, p.Volume)
		tv.Retired = slices.DeleteFunc(slices.Clone(tv.Retired), func(q catalog.Place) bool { return q == p.Place })
		tv.Replicas = slices.Clone(tv.Replicas)
		if i := slices.Index(tv.Replicas, placeOf(tv, p.Place.Node)); i >= 0 {
			tv.Retired, tv.Replicas[i] = append(tv.Retired, tv.Replicas[i]), p.Place
		} else {
			tv.Replicas = append(tv.Replicas, p.Place)
			tv.Leaving = append(slices.Clone(tv.Leaving), catalog.LeavingReplica{Node: p.Place.Node,
				Why: catalog.WhyAsked})
		}
		tv.Version++
	}
	return nil
}

func relocate(v *catalog.View, id ids.Volume, listed, found ids.Pool) {
	tv := find(v, id)
	*tv = tv.Relocated(listed, found)
	tv.Version++
	var whole []ids.ID
	for _, x := range v.Snapshots[id] {
		if slices.Contains(x.CompleteIn, listed) {
			whole = append(whole, x.ID)
		}
	}
	applySnapshots(v, catalog.SetCompleteSnapshots{Volume: id, Pool: listed})
	applySnapshots(v, catalog.SetCompleteSnapshots{Volume: id, Pool: found, Snapshots: whole})
}

func showAhead(p catalog.Body) (string, bool) {
	switch p := p.(type) {
	case catalog.RelocateReplica:
		return fmt.Sprintf("RelocateReplica epoch %d %s@%d from %s to %s ahead %v repeat %v", p.Epoch, name(p.Volume),
			p.Version, name(p.Listed), name(p.Found), p.Ahead, p.Repeat), true
	case catalog.RescueReplica:
		return fmt.Sprintf("Rescue epoch %d %s %s: %s: %s", p.Epoch, name(p.Volume), name(p.Pool), p.Event.Kind,
			p.Event.Text), true
	case catalog.RecallReplica:
		return fmt.Sprintf("RecallReplica epoch %d %s@%d %s", p.Epoch, name(p.Volume), p.Version,
			name(p.Place.Pool)), true
	}
	return "", false
}

// failFor fails every command until Core proposes something, at most for the given time. It prints how long that took.
func (s *script) failFor(limit string) {
	d, err := time.ParseDuration(limit)
	if err != nil {
		s.t.Fatal(err)
	}
	before, began := s.out.String(), s.now
	for s.now < began+d && len(s.props) == 0 {
		if len(s.cmds) == 0 {
			s.wait(time.Second)
			continue
		}
		s.step(CommandDone{ID: next(s, &s.cmds).(Command).ID, Err: peer.ErrMedium})
	}
	s.out.Reset()
	fmt.Fprintf(&s.out, "%s  after %v\n", before, (s.now - began).Truncate(time.Minute))
	for _, e := range s.props {
		fmt.Fprintf(&s.out, "    %s\n", show(e))
	}
}

// fillSnapshots gives a volume as many snapshots as it can have, or none. No replica has them.
func (s *script) fillSnapshots(v ids.Volume, isFull bool) {
	s.w.view = s.w.change()
	s.w.view.Snapshots = map[ids.Volume][]catalog.Snapshot{}
	for i := 0; isFull && i < catalog.MaxSnapshots; i++ {
		s.w.view.Snapshots[v] = append(s.w.view.Snapshots[v], catalog.Snapshot{ID: ids.ID{1, byte(i), byte(i >> 8)},
			Volume: v})
	}
}
