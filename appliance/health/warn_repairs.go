package health

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file has the rule that finds a failing disk by its repairs. Virtual disks report no health of their own.

// A disk is failing if it has needed failingEpisodes episodes of repairs, or repairs in failingRanges separate ranges,
// within repairWindow. The window spans several scheduled scrubs. One bad sector or stray write reaches neither limit.
const (
	failingEpisodes = 3
	failingRanges   = 32
	repairWindow    = 180 * 24 * time.Hour
)

// KeepsNeedingRepairs tells whether the disk of a pool with these counts is failing.
func KeepsNeedingRepairs(r catalog.PoolRepairs, now time.Time) bool {
	recent := recentRepairs(r, now)

	return recent.Episodes >= failingEpisodes || recent.Ranges >= failingRanges
}

// recentRepairs sums up the episodes within the window. One that a wrong clock has dated far ahead does not count.
func recentRepairs(r catalog.PoolRepairs, now time.Time) (sum warning.Repairs) {
	for _, e := range r.Episodes {
		if now.Sub(e.Began).Abs() > repairWindow {
			continue
		}

		if sum.Episodes == 0 {
			sum.Since = e.Began
		}
		sum.Episodes++
		sum.Ranges += e.Ranges
		sum.Bytes += e.Bytes
	}

	return sum
}

// poolsNeedingRepairs leaves out a pool whose disk itself reports that it fails, because that has a warning already.
func poolsNeedingRepairs(f Facts) (out []warning.Warning) {
	for _, n := range f.Nodes {
		for _, p := range n.Pools {
			if !KeepsNeedingRepairs(p.Repairs, f.Now) || n.reportsFaultsOf(p) {
				continue
			}

			failure := warning.FailureByRepairs(n.Name, p.Path, recentRepairs(p.Repairs, f.Now))
			w := warning.DiskFailing.About(warning.Node(n.Name), failure)
			w.Brief = w.Brief.WithSubject(f.subjectName(warning.Pool(p.Path, n.Name)))
			out = append(out, w)
		}
	}

	return out
}

func (n Node) reportsFaultsOf(p Pool) bool {
	return n.Machine != nil && slices.ContainsFunc(n.Machine.Disks, func(d Disk) bool {
		return len(d.Faults) > 0 && slices.Contains(d.Pools, p.Path)
	})
}
