package trashreclaim

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// pools is a cluster whose pools go on looking full after a purge, as real ones do for a while.
type pools struct {
	lacks    int64
	silent   bool  // the pool's node does not say what the pool lacks
	purgeErr error // of every purge
	trash    []Candidate
	purged   []string
}

func (p *pools) Shortfall(context.Context, catalog.Place) (int64, bool) { return p.lacks, !p.silent }

func (p *pools) Candidates(context.Context, catalog.Place) []Candidate { return slices.Clone(p.trash) }

func (p *pools) Purge(_ context.Context, c Candidate, _ catalog.Place) error {
	if c.Volume.Name == "locked meanwhile" {
		return catalog.ErrLocked
	}
	if p.purgeErr != nil {
		return p.purgeErr
	}
	p.trash = slices.DeleteFunc(p.trash, func(o Candidate) bool { return o.Volume.Name == c.Volume.Name })
	p.purged = append(p.purged, c.Volume.Name)
	return nil
}

func TestReclaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := catalog.Place{Pool: ids.Pool{1}}, catalog.Place{Pool: ids.Pool{2}}
		c := &pools{}
		add := func(name string, inA, inB int64) {
			c.trash = append(c.trash, Candidate{catalog.TrashedVolume{Volume: catalog.Volume{Name: name}},
				map[ids.Pool]int64{a.Pool: inA << 20, b.Pool: inB << 20}})
		}
		add("empty", 0, 0)
		add("elsewhere", 0, 100)
		add("locked meanwhile", 100, 100)
		add("first", 10, 10)
		add("second", 10, 10)
		add("third", 10, 10)
		var trash Reclaimer
		ask := func(p catalog.Place, freeing bool, purged ...string) {
			t.Helper()
			c.purged = nil
			if got := trash.Reclaim(t.Context(), c, p); got != freeing || !slices.Equal(c.purged, purged) {
				t.Fatalf("freeing: %v, purged: %q", got, c.purged)
			}
		}
		ask(a, false) // the pool has enough free space
		c.lacks = 15 << 20
		ask(a, true, "first", "second")
		ask(a, true) // their space is still being freed
		ask(b, true) // also in the pool of their other replicas
		time.Sleep(timeToFree(20 << 20))
		ask(a, true, "third")
		time.Sleep(timeToFree(10 << 20))
		ask(a, false) // now snapshots have to go
	})
}

// TestUnknown: while nobody knows whether the trash can free space, snapshots are spared, but only for a limited time.
func TestUnknown(t *testing.T) {
	at := catalog.Place{Pool: ids.Pool{1}}
	works := func() pools {
		return pools{lacks: 1, trash: []Candidate{{Frees: map[ids.Pool]int64{at.Pool: 10 << 20}}}}
	}
	for name, spoil := range map[string]func(*pools){
		"the node does not tell its free space": func(c *pools) { c.lacks, c.silent = 0, true },
		"the node does not measure the volume":  func(c *pools) { c.trash[0].Frees = nil },
		"the outcome of the purge is unknown":   func(c *pools) { c.purgeErr = catalog.ErrUnknown },
		"the purge takes too long":              func(c *pools) { c.purgeErr = context.DeadlineExceeded },
	} {
		synctest.Test(t, func(t *testing.T) {
			var trash Reclaimer
			c := works()
			spoil(&c)
			spared := func() time.Duration {
				began := time.Now()
				for time.Since(began) <= snapshotGracePeriod && trash.Reclaim(t.Context(), &c, at) {
				}
				return time.Since(began)
			}
			if first, next := spared(), spared(); first != snapshotGracePeriod || next != 0 {
				t.Errorf("%s: snapshots are spared for %v, and then for %v", name, first, next)
			}
			time.Sleep(2 * forgetAfter)
			if !trash.Reclaim(t.Context(), &c, at) {
				t.Errorf("%s: snapshots are not spared the next time that the pool fills", name)
			}
			if c = works(); !trash.Reclaim(t.Context(), &c, at) || len(c.purged) != 1 {
				t.Errorf("%s: nothing is purged when the answer comes", name)
			}
		})
	}
	if new(Reclaimer).Reclaim(t.Context(), &pools{silent: true}, at) {
		t.Error("writes wait for a node although the trash is empty")
	}
}
