package warning

import (
	"fmt"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file has the form of the warning DiskFailing for a disk that keeps needing repairs.

// Repairs sums up the recent repairs in a pool.
type Repairs struct {
	Since    time.Time `json:"since"`
	Episodes int       `json:"episodes"` // how often corruption has appeared
	Ranges   int       `json:"ranges"`
	Bytes    int64     `json:"bytes"`
}

// repairsPart begins the ID.Part of such a warning. The pool's path follows, because the disk may not be known.
const repairsPart = "repairs in "

// FailureByRepairs returns the arguments of DiskFailing for a pool that keeps needing repairs.
func FailureByRepairs(node, pool string, r Repairs) DiskFailure {
	fault := fmt.Sprintf("%s of corrupt data in %d ranges had to be repaired since %s", humanize.ExactSize(r.Bytes),
		r.Ranges, r.Since.UTC().Format(time.DateOnly))

	return DiskFailure{Node: node, Pools: []string{pool}, Faults: []string{fault}, Repairs: &r}
}

// IsAboutRepairs tells whether a warning of the kind DiskFailing rests on the counts of repairs, and not on a report of
// the disk.
func (id ID) IsAboutRepairs() bool { return strings.HasPrefix(id.Part, repairsPart) }

func (a DiskFailure) part() string {
	if a.Repairs != nil {
		return repairsPart + a.Pools[0]
	}

	return a.Key()
}
