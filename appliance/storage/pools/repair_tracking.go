package pools

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/clustertime"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/ownfile"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// This file remembers which pools were repaired after another program had written to their disks, until their volumes
// are scrubbed. See "Repaired pools" in DESIGN.md.

const repairedFile = "pools.repaired"

// emptyPoolReportTime is how long the repair of a pool without volumes is reported.
const emptyPoolReportTime = time.Hour

// repairTracker has the times of the repairs that are reported. The zero value is ready for use.
type repairTracker struct {
	mu   sync.Mutex             // guards open
	open map[ids.Pool]time.Time // replaced, never changed

	// Only the method update uses the following fields.
	began time.Time              // its first call
	seen  map[ids.Pool]time.Time // the latest repair that each pool has reported
	saved map[ids.Pool]time.Time // as in the file
}

// AwaitsScrub reports whether a pool was repaired after another program had written to its disk, and some of its
// volumes have not been scrubbed since.
func (p *Pools) AwaitsScrub(id ids.Pool) bool {
	p.repairs.mu.Lock()
	defer p.repairs.mu.Unlock()
	return !p.repairs.open[id].IsZero()
}

// updateRepairs brings the reported repairs up to date.
func (p *Pools) updateRepairs() error {
	state := p.state.Load()
	if state == nil {
		return nil
	}
	return p.repairs.update(filepath.Join(p.dir, repairedFile), p.replicas.Pools(), (*state)(), time.Now())
}

// update adds the repairs that pools have newly reported, and forgets a repair once all volumes in its pool have been
// scrubbed. It saves the result in the file.
func (r *repairTracker) update(file string, pools []replica.PoolInfo, st *catalog.State, now time.Time) (err error) {
	next := map[ids.Pool]time.Time{}
	if r.began.IsZero() {
		r.began, r.seen = now, map[ids.Pool]time.Time{}
		err = readJSON(file, &r.saved)
		maps.Copy(next, r.saved)
	}
	r.mu.Lock()
	maps.Copy(next, r.open)
	r.mu.Unlock()
	for _, p := range pools {
		if !p.Repaired.IsZero() && !p.Repaired.Equal(r.seen[p.ID]) {
			next[p.ID], r.seen[p.ID] = p.Repaired, p.Repaired
		}
	}
	for id, at := range next {
		next[id] = plausibleRepairTime(st, at, now)
	}
	maps.DeleteFunc(next, func(id ids.Pool, at time.Time) bool {
		volumes, scrubbed := countScrubbed(st, id, at)
		// Right after a start, the catalog may not have the pool's volumes yet.
		return scrubbed == volumes && (volumes > 0 || min(now.Sub(at), now.Sub(r.began)) >= emptyPoolReportTime)
	})
	r.mu.Lock()
	r.open = next
	r.mu.Unlock()
	if err != nil || maps.EqualFunc(next, r.saved, time.Time.Equal) {
		return err
	}
	b, err := json.Marshal(next)
	if err == nil {
		err = ownfile.ReplaceInOwnDir(file, b)
	}
	if err != nil {
		return fmt.Errorf("recording which pools were repaired: %w", err)
	}
	r.saved = next
	return nil
}

// plausibleRepairTime corrects the time of a repair, which this node's clock has given it. No scrub would ever follow
// one in the future, and each former scrub would count for one from a clock that was never set.
func plausibleRepairTime(st *catalog.State, at, now time.Time) time.Time {
	var newestScrub time.Time
	for _, v := range st.Volumes {
		if v.Scrub != nil && v.Scrub.Began.After(newestScrub) {
			newestScrub = v.Scrub.Began
		}
	}

	switch {
	case at.After(now) && !clustertime.NeverSet(now):
		return now
	case clustertime.NeverSet(at) && !clustertime.NeverSet(newestScrub):
		return newestScrub
	}

	return at
}

// countScrubbed returns how many volumes in a pool can be scrubbed, and how many of these have had a scrub that began
// after the time since. A scrub reads only the replicas that are in sync while it runs.
func countScrubbed(st *catalog.State, pool ids.Pool, since time.Time) (volumes, scrubbed int) {
	for _, v := range st.Volumes {
		if v.Hidden != nil || !v.HasReplicaIn(pool) {
			continue
		}
		volumes++
		isMember := slices.ContainsFunc(v.InSync, func(p catalog.Place) bool { return p.Pool == pool })
		if isMember && v.Scrub != nil && v.Scrub.Began.After(since) && v.Scrub.Covers(pool) {
			scrubbed++
		}
	}
	return volumes, scrubbed
}
