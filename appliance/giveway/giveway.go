// Package giveway purges volumes in the trash when a pool needs their space, if an admin has allowed that (invariant 28
// of docs/ARCHITECTURE.md). The controller asks it before it gives up any snapshot. docs/adr/space.md has the reasons.
package giveway

import (
	"context"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Cluster is what Trash needs from the leader.
type Cluster interface {
	// Lacks returns how many bytes have to become free in a pool until it is not almost full, as its node says now. It
	// returns 0 if the node does not say it.
	Lacks(ctx context.Context, p catalog.Place) int64
	// Candidates returns what may be purged for space in a pool, the oldest deletion first.
	Candidates(ctx context.Context, p catalog.Place) []Candidate
	// Purge deletes a volume for good, and reports that with an event.
	Purge(ctx context.Context, c Candidate, p catalog.Place) error
}

// Candidate is a volume in the trash that may be purged.
type Candidate struct {
	catalog.Trashed
	Frees map[ids.Pool]int64 // how many bytes it uses in each pool; a pool is missing if that is not known
}

const (
	// worthwhile is how many bytes a volume must use in a pool to be purged for it.
	worthwhile = 1 << 20
	// mostAtOnce is how many volumes one call purges at most.
	mostAtOnce = 16
	// pause is how long writes wait before they are tried again, while a pool frees space.
	pause = 250 * time.Millisecond
)

// Trash decides when the trash gives way. Its zero value is ready, and it is safe for concurrent use.
type Trash struct {
	// mu is held during a whole decision. Mirrored pools fill together, and one purge frees space in all of them.
	mu sync.Mutex
	// freeing says for each pool until when it counts as still freeing the space of what was purged.
	freeing map[ids.Pool]time.Time
}

// GiveWay purges as much as a pool needs, and tells whether space is becoming free there. If so, waiting writes are to
// be tried again, and nothing else is to be deleted for now.
func (t *Trash) GiveWay(ctx context.Context, c Cluster, p catalog.Place) bool {
	if !t.purge(ctx, c, p) {
		return false
	}
	select {
	case <-ctx.Done():
	case <-time.After(pause):
	}
	return true
}

func (t *Trash) purge(ctx context.Context, c Cluster, p catalog.Place) (freeing bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Now().Before(t.freeing[p.Pool]) {
		return true
	}
	lacks := c.Lacks(ctx, p)
	if lacks <= 0 { // a write may also fail because the file system allows no larger file
		return false
	}
	freed, purged := map[ids.Pool]int64{}, 0
	for _, x := range c.Candidates(ctx, p) {
		if freed[p.Pool] >= lacks || purged == mostAtOnce || ctx.Err() != nil {
			break
		}
		if x.Frees[p.Pool] < worthwhile || c.Purge(ctx, x, p) != nil {
			continue
		}
		purged++
		for pool, n := range x.Frees {
			freed[pool] += n
		}
	}
	if t.freeing == nil {
		t.freeing = map[ids.Pool]time.Time{}
	}
	for pool, n := range freed {
		if until := time.Now().Add(timeToFree(n)); until.After(t.freeing[pool]) {
			t.freeing[pool] = until
		}
	}
	return purged > 0
}

// timeToFree returns how long a pool gets to free so many bytes. A node frees the space of a deleted replica in the
// background. Until then the pool looks as full as before, and more would be deleted than it needs.
func timeToFree(bytes int64) time.Duration {
	return min(3*time.Second+time.Duration(bytes>>30)*time.Second, 20*time.Second)
}
