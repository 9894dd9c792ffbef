package controller

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// slowCatalog takes a second for each EndEligibility, and notes how many volumes it has.
type slowCatalog struct {
	catalog.Proposer
	sizes []int
}

func (c *slowCatalog) Propose(_ context.Context, b catalog.Body) (catalog.Result, error) {
	c.sizes = append(c.sizes, len(b.(catalog.EndEligibility).Volumes))
	time.Sleep(time.Second)

	return catalog.Result{}, nil
}

func TestMirrorsShareTheCommitsThatEndEligibilities(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := new(slowCatalog)
		proposer := newMirrorProposer(slow)

		var mirrors sync.WaitGroup
		for range 600 {
			mirrors.Go(func() {
				end := catalog.EndEligibility{Epoch: 1, Volumes: []catalog.ServedSet{{Volume: ids.NewVolume()}}}
				_, err := proposer.Propose(t.Context(), end)
				if err != nil {
					t.Errorf("expected a commit, got %v", err)
				}
			})
			synctest.Wait()
		}
		mirrors.Wait()

		if !slices.Equal(slow.sizes, []int{1, 599}) {
			t.Errorf("expected a command for the first volume and one for all others, got the sizes %v", slow.sizes)
		}
	})
}

// A mirror is closed in the background, so it may see its sessions end first. If it could then remove their members,
// the end of an epoch would cost healthy volumes a copy.
func TestMirrorOfAnEndedEpochChangesTheCatalogNoMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, o := three(), &opener{}
		r := f.start(t, "a", o.open)
		defer r.Close(nil)

		r.Lead()
		time.Sleep(20 * time.Millisecond)
		proposer := o.get("v1").cfg.Catalog
		change := catalog.EndEligibility{Epoch: f.View().Epoch}

		if _, err := proposer.Propose(t.Context(), change); errors.Is(err, errEnded) {
			t.Errorf("expected the proposal of an open mirror to reach the catalog, got %v", err)
		}

		r.Follow()
		synctest.Wait()

		_, err := proposer.Propose(t.Context(), change)
		if !errors.Is(err, errEnded) || !errors.Is(err, catalog.ErrUnknown) {
			t.Errorf("expected the proposal of a closed mirror to be held back, got %v", err)
		}
	})
}
