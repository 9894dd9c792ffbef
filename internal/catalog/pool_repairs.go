package catalog

import (
	"maps"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// MaxRepairEpisodes is how many episodes of repairs are kept for one pool.
const MaxRepairEpisodes = 16

// PoolRepairs counts the corrupt or unreadable data in a pool that was repaired from other replicas.
type PoolRepairs struct {
	Bytes int64 `json:"Bytes"` // all that was ever repaired
	// Episodes has the newest episodes since an admin has last acknowledged them, the oldest first. It is never changed
	// in place.
	Episodes []RepairEpisode `json:"Episodes,omitempty"`
}

// RepairEpisode sums up repairs that may have a single cause, such as those of one scrub.
type RepairEpisode struct {
	Began  time.Time `json:"Began"`
	Ranges int       `json:"Ranges"` // how many separate ranges were repaired
	Bytes  int64     `json:"Bytes"`
}

// SetPoolRepairs replaces the counts of a pool. It also forgets the counts of all pools that no node has any more.
type SetPoolRepairs struct {
	Epoch   uint64      `json:"Epoch"`
	Pool    ids.Pool    `json:"Pool"`
	Repairs PoolRepairs `json:"Repairs"`
}

func (b SetPoolRepairs) apply(s *State, _ Command) (Result, error) {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return Result{}, err
	}
	if b.Repairs.Bytes < 0 || len(b.Repairs.Episodes) > MaxRepairEpisodes {
		return Result{}, invalid("repairs of %d bytes in %d episodes", b.Repairs.Bytes, len(b.Repairs.Episodes))
	}

	exists := map[ids.Pool]bool{}
	for _, n := range s.Nodes {
		for _, p := range n.Pools {
			exists[p.ID] = true
		}
	}

	all := map[ids.Pool]PoolRepairs{}
	maps.Copy(all, s.Repairs)
	all[b.Pool] = b.Repairs
	maps.DeleteFunc(all, func(p ids.Pool, _ PoolRepairs) bool { return !exists[p] })

	s.Repairs = all
	if len(all) == 0 {
		s.Repairs = nil
	}

	return Result{}, nil
}
