package corruption

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// proposalTimeout is how long the commit of one record may take.
const proposalTimeout = 5 * time.Second

// Record proposes the records that are newer than those of the catalog. What fails stays, and is proposed again.
func (t *Tracker) Record(ctx context.Context) error {
	t.recording.Lock()
	defer t.recording.Unlock()

	st := t.cfg.Cluster.State()
	corruption, repairs := t.pending(st)

	for o, c := range corruption {
		found := *c
		found.Accepted = nil

		err := t.propose(ctx, catalog.RecordCorruption{Epoch: st.Epoch, Volume: o.volume, Snapshot: o.snapshot,
			Found: found})
		if err != nil {
			return fmt.Errorf("recording unreadable ranges: %w", err)
		}

		t.mu.Lock()
		deleteIfSame(t.unrecorded, o, c)
		t.mu.Unlock()
	}

	for pool, r := range repairs {
		err := t.propose(ctx, catalog.SetPoolRepairs{Epoch: st.Epoch, Pool: pool, Repairs: *r})
		if err != nil {
			return fmt.Errorf("recording repairs: %w", err)
		}

		t.mu.Lock()
		deleteIfSame(t.unrecordedRepairs, pool, r)
		t.mu.Unlock()
	}

	return nil
}

// pending forgets what is known of volumes and snapshots that are gone, and returns copies of the unrecorded rest.
func (t *Tracker) pending(st *catalog.State) (map[owner]*catalog.Corruption, map[ids.Pool]*catalog.PoolRepairs) {
	t.mu.Lock()
	defer t.mu.Unlock()

	isGone := func(o owner) bool {
		_, exists := st.Volumes[o.volume]
		return !exists || !o.snapshot.IsZero() && findSnapshot(st, o) == nil
	}
	maps.DeleteFunc(t.unrecorded, func(o owner, _ *catalog.Corruption) bool { return isGone(o) })
	maps.DeleteFunc(t.files, func(o owner, _ fileList) bool { return isGone(o) })

	return maps.Clone(t.unrecorded), maps.Clone(t.unrecordedRepairs)
}

func (t *Tracker) propose(ctx context.Context, b catalog.Body) error {
	ctx, cancel := context.WithTimeout(ctx, proposalTimeout)
	defer cancel()

	_, err := t.cfg.Cluster.Propose(ctx, catalog.Command{Body: b})

	return err
}

// deleteIfSame deletes a record from a map, unless a newer one has replaced it.
func deleteIfSame[K comparable, V any](m map[K]*V, key K, record *V) {
	if m[key] == record {
		delete(m, key)
	}
}
