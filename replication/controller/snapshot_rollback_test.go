package controller

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// pasts is fakes whose nodes have snapshots of the volume v1, and whose catalog allows v1 to be rolled back to them.
type pasts struct {
	*fakes
	cuts     map[ids.ID][]byte // nil: nobody can read it
	back     *catalog.Rollback
	proposed []catalog.Body
	hang     chan struct{} // nil: disks answer at once
	full     bool          // no pool has space for what is written
	// again is called when the first WentBack was applied, and its outcome is unknown then; nil: it is known.
	again func()

	isShare bool
	sent    func(ids.Node, *peer.Call) // it is called under mu with each command; it may be nil
}

type pastSession struct {
	peer.Session
	p    *pasts
	node ids.Node
}

func (p *pasts) Open(ctx context.Context, n ids.Node, e peer.Epoch) (peer.Session, error) {
	s, err := p.fakes.Open(ctx, n, e)
	if err != nil {
		return nil, err
	}
	return pastSession{s, p, n}, nil
}

func (s pastSession) Submit(c *peer.Call) {
	s.p.mu.Lock()
	hang, full := s.p.hang, s.p.full
	if s.p.sent != nil {
		s.p.sent(s.node, c)
	}
	s.p.mu.Unlock()
	switch c.Kind {
	case peer.Write:
		if !full {
			s.Session.Submit(c)
			return
		}
		c.Response = peer.Response{Err: peer.ErrNoSpace}
	case peer.ReadSnapshot:
		if hang != nil {
			go func() {
				<-hang
				c.Response = peer.Response{Err: peer.ErrLost}
				c.Done(c)
			}()
			return
		}
		if c.Response = (peer.Response{}); s.p.cuts[c.Point.ID] == nil {
			c.Err = peer.ErrMedium
		} else {
			copy(c.Data, s.p.cuts[c.Point.ID][c.Off:])
		}
	case peer.ListSnapshots:
		c.Response = peer.Response{}
		view := s.p.View()
		for _, x := range view.Snapshots[c.Volume] {
			c.Points = append(c.Points, peer.SnapshotPoint{ID: x.ID, Lineage: view.Lineage, Size: mib, Complete: true})
		}
	case peer.SnapshotDiff:
		c.Response = peer.Response{Extents: []peer.Extent{{Off: c.Off, Len: c.Len}}}
	default:
		s.Session.Submit(c)
		return
	}
	c.Done(c)
}

// View and Propose add the rollback of volumes, which the model does not have.
func (p *pasts) View() *catalog.View {
	view := *p.fakes.View()
	p.mu.Lock()
	defer p.mu.Unlock()
	view.Volumes = slices.Clone(view.Volumes)
	view.Snapshots = map[ids.Volume][]catalog.Snapshot{}
	for i := range view.Volumes {
		if v := &view.Volumes[i]; v.ID == volumeID("v1") {
			v.Rollback, v.Share = p.back, p.isShare
			for _, id := range slices.Collect(maps.Keys(p.cuts)) {
				x := catalog.Snapshot{ID: id, Volume: v.ID, Size: mib}
				for _, at := range v.Replicas {
					x.CompleteIn = append(x.CompleteIn, at.Pool)
				}
				view.Snapshots[v.ID] = append(view.Snapshots[v.ID], x)
			}
		}
	}
	return &view
}

func (p *pasts) Propose(ctx context.Context, b catalog.Body) (catalog.Result, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch b := b.(type) {
	case catalog.BeginRollback:
		p.back = &b.Rollback
	case catalog.FinishRollback:
		p.back = nil
		if again := p.again; again != nil {
			p.again = nil
			again()
			return catalog.Result{}, catalog.ErrUnknown
		}
	default:
		p.mu.Unlock()
		defer p.mu.Lock()
		return p.fakes.Propose(ctx, b)
	}
	p.proposed = append(p.proposed, b)
	return catalog.Result{}, nil
}

func (p *pasts) begin(t *testing.T) *Controller {
	r, err := New(Default(), Deps{Self: nodeID("a"), Catalog: p, Dialer: p, Cluster: p, Observer: p,
		Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	p.r = r
	return r
}

// TestRollbackWithNewMirror: after a new take-over, the leader continues a rollback, although a disk still blocks a
// write of the attempt before.
func TestRollbackWithNewMirror(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to, hang := ids.New(), make(chan struct{})
		p := &pasts{fakes: three(), back: &catalog.Rollback{To: to, Before: to}, hang: hang,
			cuts: map[ids.ID][]byte{to: bytes.Repeat([]byte("old."), mib/4)}}
		r := p.begin(t)
		defer r.Close(nil)
		defer close(hang)
		r.Lead()
		time.Sleep(20 * time.Millisecond)
		r.StartRollback(volumeID("v1"))
		time.Sleep(time.Second)
		r.Follow()
		p.mu.Lock()
		p.hang = nil
		p.mu.Unlock()
		time.Sleep(time.Second)
		r.Lead()
		time.Sleep(time.Second)
		r.StartRollback(volumeID("v1"))
		time.Sleep(time.Minute)
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.back != nil {
			t.Error("its hosts wait for ever")
		}
	})
}

func TestMembersOfShareRecordReuseBeforeRollbackWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to := ids.New()
		p := &pasts{fakes: three(), back: &catalog.Rollback{To: to, Before: to, Discard: true}, isShare: true,
			cuts: map[ids.ID][]byte{to: make([]byte, mib)}}

		hasRecorded, hadRecorded := map[ids.Node]bool{}, map[ids.Node]bool{}
		p.sent = func(n ids.Node, c *peer.Call) {
			if c.Kind == peer.Extents && c.RecordZeroed && c.Off == 0 && c.Len == mib && c.MaxExtents == 1 {
				hasRecorded[n] = true
			}

			if _, isWritten := hadRecorded[n]; c.Kind.ChangesData() && !isWritten {
				hadRecorded[n] = hasRecorded[n]
			}
		}

		r := p.begin(t)
		defer r.Close(nil)
		r.Lead()
		time.Sleep(20 * time.Millisecond)
		r.StartRollback(volumeID("v1"))
		time.Sleep(time.Minute)

		p.mu.Lock()
		defer p.mu.Unlock()

		if got := slices.Collect(maps.Values(hadRecorded)); !slices.Equal(got, []bool{true, true}) {
			t.Errorf("expected a record on both members before their first write, got %v", got)
		}
	})
}

// TestRollback: a leader finds a volume that is being rolled back to a snapshot. It completes the rollback, and records
// that in the catalog. If no node can read the snapshot any more, the volume gets back the content that it had before.
func TestRollback(t *testing.T) {
	for _, lost := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			to, before := ids.New(), ids.New()
			p := &pasts{fakes: three(), back: &catalog.Rollback{To: to, Before: before},
				cuts: map[ids.ID][]byte{to: bytes.Repeat([]byte("old."), mib/4),
					before: bytes.Repeat([]byte("new."), mib/4)}}
			want := p.cuts[to]
			if lost {
				p.cuts[to], want = nil, p.cuts[before]
			}
			r := p.begin(t)
			defer r.Close(nil)
			r.Lead()
			time.Sleep(20 * time.Millisecond)
			r.StartRollback(volumeID("v2")) // v2 is not to be rolled back
			r.StartRollback(volumeID("v1"))
			r.StartRollback(volumeID("v1")) // v1 is being rolled back already
			time.Sleep(time.Minute)
			p.mu.Lock()
			defer p.mu.Unlock()
			if p.back != nil || len(p.proposed) != map[bool]int{false: 1, true: 2}[lost] {
				t.Errorf("lost=%v: %+v, after %+v", lost, p.back, p.proposed)
			}
			right := 0
			for _, all := range p.bytes {
				if bytes.Equal(all[volumeID("v1")], want) {
					right++
				}
			}
			if right != 2 {
				t.Errorf("lost=%v: %d replicas are what they were, not 2", lost, right)
			}
			if left := r.Rollbacks(); len(left) > 0 {
				t.Errorf("lost=%v: %+v", lost, left)
			}
		})
	}
}

// TestRollbackTwice: the leader does not learn that a rollback is recorded as complete. Hosts write, and somebody rolls
// the volume back to the same snapshot again. This rollback is carried out, too.
func TestRollbackTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to, v := ids.New(), volumeID("v1")
		p := &pasts{fakes: three(), back: &catalog.Rollback{To: to, Before: ids.New()},
			cuts: map[ids.ID][]byte{to: bytes.Repeat([]byte("old."), mib/4)}}
		p.again = func() {
			for _, all := range p.bytes {
				copy(all[v], "new.")
			}
			p.back = &catalog.Rollback{To: to, Before: ids.New()}
		}
		r := p.begin(t)
		defer r.Close(nil)
		r.Lead()
		time.Sleep(20 * time.Millisecond)
		r.StartRollback(v)
		time.Sleep(time.Minute)
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.again != nil || p.back != nil {
			t.Errorf("the volume is still being restored: %+v", p.back)
		}
		for at, all := range p.bytes {
			if data := all[v]; data != nil && !bytes.Equal(data, p.cuts[to]) {
				t.Errorf("the replica in pool %s was not restored the second time", name(at.Pool))
			}
		}
	})
}

// TestRollbackWithoutSpace: a rollback that finds no space reports that all the time, and not only between attempts. It
// goes on when there is space.
func TestRollbackWithoutSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to, v := ids.New(), volumeID("v1")
		p := &pasts{fakes: three(), back: &catalog.Rollback{To: to, Before: to}, full: true,
			cuts: map[ids.ID][]byte{to: bytes.Repeat([]byte("old."), mib/4)}}
		r := p.begin(t)
		defer r.Close(nil)
		r.Lead()
		time.Sleep(20 * time.Millisecond)
		r.StartRollback(v)
		time.Sleep(time.Minute)
		if now := r.Rollbacks()[v]; !now.Full || now.Waits == "" {
			t.Errorf("it waits for room, and says %+v", now)
		}
		p.mu.Lock()
		p.full = false
		p.mu.Unlock()
		time.Sleep(time.Minute)
		if left := r.Rollbacks(); len(left) > 0 {
			t.Errorf("there is room, but it does not go on: %+v", left)
		}
	})
}

// TestRollbackProgress: an attempt that comes hardly further than the last one is not reported again, and does not hide
// why that failed.
func TestRollbackProgress(t *testing.T) {
	to, now := ids.New(), time.Unix(1000, 0)
	p := &rollback{}
	attempt := func(done int64, wantFull bool) {
		t.Helper()
		p.begin(to, 100*mib, now)
		p.addProgress(done*mib, now.Add(time.Second))
		if p.Full != wantFull || (p.Waits != "") != wantFull {
			t.Errorf("after %d MiB: %+v", done, p.RollbackStatus)
		}
	}
	full := fmt.Errorf("writing: %w", block.ErrNoSpace)
	attempt(40, false)
	if !p.noteFailure(full) {
		t.Error("nobody is told that it waits for room")
	}
	attempt(42, true)
	if p.noteFailure(full) {
		t.Error("people are told again of the same")
	}
	attempt(60, false)
	if p.Seconds < 0 {
		t.Error("it goes on, and does not say for how long")
	}
	p.noteFailure(full)
	to = ids.New()
	attempt(10, false) // it is rolled back to another snapshot
}
