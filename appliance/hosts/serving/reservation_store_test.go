package serving

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/outcome"
	"github.com/pmsapp/pmsapp/internal/reservation"
	"github.com/pmsapp/pmsapp/target/scsi"
)

// lagging is a catalog of which this node's copy is late, as on a node that does not lead. The proposals go through
// propose.
type lagging struct {
	calls.Cluster
	copy    atomic.Pointer[catalog.State]
	propose func(catalog.ChangeReservations) (catalog.Result, error)
}

func (l *lagging) IsLeader() bool        { return true }
func (l *lagging) State() *catalog.State { return l.copy.Load() }
func (l *lagging) Propose(_ context.Context, c catalog.Command) (catalog.Result, error) {
	return l.propose(c.Body.(catalog.ChangeReservations))
}

// TestReservationsAtAServer: a node that serves a volume in the place of the leader answers a change of reservations
// as soon as it is committed, although its copy of the catalog is late. If a change was rejected, it waits until it
// knows the reservations that are the reason. A change whose answer was lost is not made twice, and its host is told
// that it was made.
func TestReservationsAtAServer(t *testing.T) {
	v := ids.NewVolume()
	register := reservation.Command{Nexus: reservation.Nexus{Initiator: "iqn.a", Port: 1}, Action: reservation.Register,
		ServiceKey: 7}
	old := reservation.State{Seq: 4}
	made, o := reservation.Apply(old, register)
	if !o.Good() || made.Seq != 5 {
		t.Fatalf("%+v: %+v", o, made)
	}
	rejected := fmt.Errorf("%w: the reservations have changed", catalog.ErrRejected)
	unknown := fmt.Errorf("%w: no answer", cluster.ErrUnknown)
	for name, x := range map[string]struct {
		answers []error           // to the proposals
		next    reservation.State // what the catalog has after them
		want    error
	}{
		"made": {[]error{nil}, made, nil},
		"another came first": {[]error{rejected}, reservation.State{Seq: 5, Generation: 9},
			scsi.ErrReservationsChanged},
		"the answer was lost":        {[]error{unknown, rejected}, made, nil},
		"nobody knows":               {[]error{unknown, rejected}, reservation.State{Seq: 6}, rejected},
		"rejected for another cause": {[]error{rejected}, old, rejected},
		"made at the second attempt": {[]error{unknown, nil}, made, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := NewReservationManager(nil, false)
				defer r.Close()
				state := func(index uint64, s reservation.State) *catalog.State {
					return &catalog.State{Index: index, Epoch: 3, Reservations: map[ids.Volume]reservation.State{v: s},
						Volumes: map[ids.Volume]catalog.Volume{v: {ID: v, LastServed: 3, Servings: 2}}}
				}
				l, isMade := &lagging{}, x.answers[len(x.answers)-1] == nil
				l.copy.Store(state(10, old))
				const lag = 150 * time.Millisecond
				l.propose = func(b catalog.ChangeReservations) (catalog.Result, error) {
					if b.Seq != old.Seq || b.Epoch != 3 || b.Volume != v {
						t.Errorf("proposed %+v", b)
					}
					err := x.answers[0]
					if x.answers = x.answers[1:]; len(x.answers) == 0 {
						time.AfterFunc(lag, func() { l.copy.Store(state(12, x.next)); r.catalogWatch.changed() })
					}
					return catalog.Result{Index: 12}, err
				}
				k := r.Store(l.State().Volumes[v], l)
				done := make(chan error, 1)
				began := time.Now()
				k.Change(old.Seq, register, func(err error) { done <- err })
				if err := <-done; !errors.Is(err, x.want) || (err == nil) != (x.want == nil) {
					t.Errorf("the outcome is %v, not %v", err, x.want)
				}
				if now, index := k.Reservations(); index != 12 || !cmp.Equal(now, x.next) {
					t.Errorf("the answer came with the reservations of index %d: %+v", index, now)
				}
				if took := time.Since(began); (took < lag) != isMade {
					t.Errorf("the answer came after %v, and the copy is %v late", took, lag)
				}
				time.Sleep(lag)
				later := reservation.State{Seq: 9}
				l.copy.Store(state(13, later))
				if now, index := k.Reservations(); index != 13 || !cmp.Equal(now, later) {
					t.Errorf("the copy has newer reservations than those of index %d: %+v", index, now)
				}
			})
		})
	}
}

// TestEarlierOutcomes: to a new server of a volume, locks that another node has recorded in the same epoch count like
// those of earlier epochs. So do those of its own service, which goes on after the node was isolated for a while.
func TestEarlierOutcomes(t *testing.T) {
	a, b, c := outcome.Outcome{Len: 512}, outcome.Outcome{Off: 512, Len: 512}, outcome.Outcome{Off: 1024, Len: 512}
	all := []outcome.Record{{Outcome: a, Epoch: 2, Serving: 4}, {Outcome: b, Epoch: 3, Serving: 5},
		{Outcome: c, Epoch: 3, Serving: 6}}
	v := catalog.Volume{ID: ids.NewVolume(), LastServed: 3, Servings: 6}
	l, r := new(lagging), NewReservationManager(nil, false)
	defer r.Close()
	l.copy.Store(&catalog.State{Epoch: 3, Outcomes: map[ids.Volume][]outcome.Record{v.ID: all}})
	if got := r.Store(v, l).Outcomes(); !cmp.Equal(got, []outcome.Outcome{a, b, c}) {
		t.Errorf("%+v", got)
	}
}

// TestStoreGivenAgain: the targets are given a store again when a volume grows, or gets another durability. It must
// equal the one that they have, or the unit would give up the change of reservations that is under way. And it must
// know what the first one has changed, although this node's copy of the catalog stands still.
func TestStoreGivenAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewReservationManager(nil, false)
		defer r.Close()
		v := catalog.Volume{ID: ids.NewVolume(), LastServed: 3, Servings: 2}
		index := uint64(10)
		l := &lagging{propose: func(catalog.ChangeReservations) (catalog.Result, error) {
			index++
			return catalog.Result{Index: index}, nil
		}}
		l.copy.Store(&catalog.State{Index: index, Epoch: 3, Volumes: map[ids.Volume]catalog.Volume{v.ID: v}})
		if first, again := scsi.ReservationStore(r.Store(v, l)), scsi.ReservationStore(r.Store(v,
			l)); first != again {
			t.Error("two keepers of the same service differ")
		}
		for seq, name := range []string{"iqn.a", "iqn.b"} {
			done := make(chan error, 1)
			r.Store(v, l).Change(uint64(seq), reservation.Command{Nexus: reservation.Nexus{Initiator: name, Port: 1},
				Action: reservation.Register, ServiceKey: 7}, func(err error) { done <- err })
			select {
			case err := <-done:
				if err != nil {
					t.Fatal(err)
				}
			case <-time.After(time.Minute):
				t.Fatalf("%s gets no answer", name)
			}
		}
		if now, at := r.Store(v, l).Reservations(); at != index || len(now.Registered) != 2 {
			t.Errorf("the reservations of index %d: %+v", at, now)
		}
	})
}
