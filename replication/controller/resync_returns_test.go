package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// siteWithoutB returns a site of 100 volumes whose replicas on node b have left, and are eligible.
func siteWithoutB(t *testing.T) *siteWorld {
	w, b := newSiteWorld(t, 100), nodeID("b")
	w.step(Leading{View: w.st.View()})
	w.settle()

	w.isDown = true
	w.step(SessionLost{Attempt: w.core.current.nodes[b].attempt, Err: peer.ErrLost})
	for v := range w.st.EachVolume() {
		w.commit(catalog.RemoveIdleMember{
			Removal: catalog.RemoveMember{Epoch: w.st.Epoch, Volume: v.ID, Version: v.Version, Node: b}})
		w.step(MemberChanged{Volume: v.ID, Node: b, Epoch: w.st.Epoch})
	}
	w.settle()

	return w
}

func (w *siteWorld) bringBackB() {
	w.isDown = false
	w.step(Alive{Node: nodeID("b")})
	w.settle()
}

func (w *siteWorld) countVolumes(is func(*catalog.Volume) bool) (n int) {
	for v := range w.st.EachVolume() {
		if is(&v) {
			n++
		}
	}

	return n
}

func TestOnlyReplicasThatHaveMissedNothingReturnTogether(t *testing.T) {
	useAll := func(w *siteWorld) {
		end := catalog.EndEligibility{Epoch: w.st.Epoch}
		for v := range w.st.EachVolume() {
			end.Volumes = append(end.Volumes, catalog.ServedSet{Volume: v.ID, Members: poolsOf(v.InSync)})
		}
		w.commit(end)
	}

	for _, c := range []struct {
		name      string
		meanwhile func(*siteWorld)
		want      int
	}{
		{"idle volumes", func(*siteWorld) {}, maxRunningResyncs},
		{"volumes in use", useAll, 1},
		{"replicas that were resynced lately", func(w *siteWorld) { w.active = 1 }, maxRunningResyncs},
		{"replicas with active regions", func(w *siteWorld) { w.active = 2 }, 1},
	} {
		w := siteWithoutB(t)
		c.meanwhile(w)
		w.holdsResyncs = true
		w.bringBackB()

		if len(w.held) != c.want {
			t.Errorf("%s: expected %d resyncs at once, got %d", c.name, c.want, len(w.held))
		}
	}
}

func TestAllReplicasReturnInTheEnd(t *testing.T) {
	w := siteWithoutB(t)
	w.bringBackB()

	whole := w.countVolumes(func(v *catalog.Volume) bool { return len(v.InSync) == 2 })
	if running := w.core.current.returns; whole != 100 || running != 0 {
		t.Errorf("expected 100 whole volumes and no return, got %d and %d", whole, running)
	}
}

func TestDeathOfTheSourceCostsFewEligibilities(t *testing.T) {
	w := siteWithoutB(t)
	w.holdsResyncs = true
	w.bringBackB()

	// The mirrors notice the death before Core does.
	for _, e := range slices.Clone(w.held) {
		w.step(ResyncEnded{Volume: e.Volume, Node: nodeID("b"), Epoch: w.st.Epoch, Err: peer.ErrLost})
	}
	w.settle()

	mayReadmit := w.countVolumes(func(v *catalog.Volume) bool { return v.MayReadmit(place("b.1")) })
	if want := 100 - maxRunningResyncs - 1; mayReadmit < want {
		t.Errorf("expected at least %d replicas that can be readmitted, got %d", want, mayReadmit)
	}

	for v := range w.st.EachVolume() {
		if !v.HasEligibleReplica() && len(w.points[replicaKey{v.ID, place("b.1")}]) == 0 {
			t.Errorf("expected the replica of %s to keep its last state, but it has no snapshot point", v.Name)
		}
	}
}

// returnCatalog is the real catalog, for a returnProposer.
type returnCatalog struct {
	proposer *returnProposer

	mu      sync.Mutex // guards the fields below
	st      *catalog.State
	commits int
	// afterBatch is called when a batch was applied, before its proposer learns that. It may be nil.
	afterBatch func()
}

func newReturnCatalog(t *testing.T, returns int) *returnCatalog {
	c := &returnCatalog{st: siteWithoutB(t).st}
	c.proposer = &returnProposer{Proposer: c, returnsBeside: func(ids.Volume) int { return returns }}

	return c
}

func (c *returnCatalog) state() *catalog.State {
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.st
}

func (c *returnCatalog) View() *catalog.View { return c.state().View() }

func (c *returnCatalog) Propose(_ context.Context, b catalog.Body) (result catalog.Result, err error) {
	entry, err := catalog.Encode(catalog.Command{Body: b, Time: time.Now()})
	if err != nil {
		return result, err
	}

	c.mu.Lock()
	c.commits++
	c.st, result, err = catalog.Apply(c.st, c.st.Index+1, entry)
	c.mu.Unlock()

	if err != nil {
		return result, c.state().Rejected(err, b)
	}

	if _, isBatch := b.(catalog.Batch); isBatch && c.afterBatch != nil {
		c.afterBatch()
	}

	return result, nil
}

// join returns the command that adds node b to the in-sync set of a volume.
func (c *returnCatalog) join(i int) catalog.AddMember {
	st := c.state()
	v := st.Volumes[volumeID(fmt.Sprint("v", i))]

	return catalog.AddMember{Epoch: st.Epoch, Volume: v.ID, Version: v.Version, Node: nodeID("b")}
}

// expectJoin proposes a command, and checks the result that a mirror would adopt.
func (c *returnCatalog) expectJoin(t *testing.T, add catalog.AddMember) {
	result, err := c.proposer.Propose(t.Context(), add)
	if err != nil || result.Version != add.Version+1 || len(result.InSync) != 2 {
		t.Errorf("expected two members in version %d, got %+v and the error %v", add.Version+1, result, err)
	}
}

func TestReturnsShareTheirCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := newReturnCatalog(t, maxRunningResyncs), time.Now()

		var returns sync.WaitGroup
		for i := range maxRunningResyncs {
			returns.Go(func() {
				add := c.join(i)

				begin := catalog.BeginCopy{Epoch: add.Epoch, Volume: add.Volume, Pool: poolID("b.1")}
				if _, err := c.proposer.Propose(t.Context(), begin); err != nil {
					t.Error(err)
				}

				c.expectJoin(t, add)
			})
		}
		returns.Wait()

		if took := time.Since(began); c.commits != 2 || took != 0 {
			t.Errorf("expected two commits without a wait, got %d after %v", c.commits, took)
		}
	})
}

func TestRefusalInABatchFailsNoOtherReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newReturnCatalog(t, 3) // The third return never proposes anything.

		var other sync.WaitGroup
		other.Go(func() { c.expectJoin(t, c.join(0)) })
		defer other.Wait()

		outdated := c.join(1)
		outdated.Version--
		_, err := c.proposer.Propose(t.Context(), outdated)

		refusal, isRefused := errors.AsType[*catalog.Rejection](err)
		if !isRefused || refusal.Why != catalog.WrongVersion || refusal.Current.ID != outdated.Volume {
			t.Errorf("expected a refusal with the mirror's own volume, got %#v", err)
		}
	})
}

func TestMirrorLearnsOfAChangeThatFollowsItsBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newReturnCatalog(t, 2)
		add := c.join(0)
		c.afterBatch = func() {
			removal := catalog.RemoveMember{Epoch: add.Epoch, Volume: add.Volume, Version: add.Version + 1,
				Node: add.Node}
			if _, err := c.Propose(t.Context(), removal); err != nil {
				t.Error(err)
			}
		}

		_, err := c.proposer.Propose(t.Context(), add)

		refusal, isRefused := errors.AsType[*catalog.Rejection](err)
		if !isRefused || refusal.Current.Version != add.Version+2 {
			t.Errorf("expected a refusal with version %d of the set, got %#v", add.Version+2, err)
		}
	})
}

// The mirror's next proposal tells it that the replica has not joined, and it then writes without that replica.
func TestAbandonedJoinIsNotCommittedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newReturnCatalog(t, 3)

		var other sync.WaitGroup
		other.Go(func() { c.expectJoin(t, c.join(0)) })
		synctest.Wait()

		ctx, cancel := context.WithTimeout(t.Context(), returnBatchWait/2)
		defer cancel()

		add := c.join(1)
		_, err := c.proposer.Propose(ctx, add)
		version := c.state().Volumes[add.Volume].Version
		other.Wait()

		if later := c.state().Volumes[add.Volume].Version; !errors.Is(err, catalog.ErrUnknown) || later != version {
			t.Errorf("expected an unknown outcome and no later change, got %v, and version %d after %d", err, later,
				version)
		}
	})
}
