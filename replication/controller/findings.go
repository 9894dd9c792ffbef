package controller

import (
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// Finding is something that a mirror, a scrub or a reader of a snapshot has found out about corrupt data. Its kind says
// which fields are set, besides Volume and Time.
type Finding struct {
	Kind     FindingKind
	Volume   ids.Volume
	Time     time.Time
	Snapshot ids.ID
	Node     ids.Node
	Range    block.Extent
	// Scrub is when the scrub began that has made a repair; zero: no scrub was running.
	Scrub time.Time
	// Differing has, for each snapshot, how many bytes differ between its replicas.
	Differing map[ids.ID]int64
}

// FindingKind says what a Finding is.
type FindingKind uint8

// These are the kinds of findings.
const (
	RangeRepaired      FindingKind = iota + 1 // Range was repaired on Node, in the volume or in Snapshot
	VolumeReadFailed                          // the status of the volume's mirror may list other unreadable ranges
	VolumeRangeLost                           // no member of the volume's mirror could read any of Range
	SnapshotReadFailed                        // no reachable replica could read all of Range in Snapshot
	SnapshotRangeLost                         // a scrub has found that no replica can read any of Range in Snapshot
	SnapshotsScrubbed                         // a scrub has read all snapshots, and found Differing
)

// maxFindings bounds the findings that wait for TakeFindings. Further ones are dropped.
const maxFindings = 1 << 15

// findingQueue has the findings that nobody has taken yet.
type findingQueue struct {
	mu      sync.Mutex // guards waiting
	waiting []Finding
}

// TakeFindings returns the findings since the last call, the oldest first.
func (r *Controller) TakeFindings() []Finding {
	r.findings.mu.Lock()
	defer r.findings.mu.Unlock()

	all := r.findings.waiting
	r.findings.waiting = nil

	return all
}

// add queues a finding. If it continues the last one, the two are joined.
func (q *findingQueue) add(f Finding) {
	q.mu.Lock()
	defer q.mu.Unlock()

	f.Time = time.Now()
	if n := len(q.waiting); n > 0 && q.waiting[n-1].isContinuedBy(f) {
		q.waiting[n-1].Range.Len += f.Range.Len
	} else if n < maxFindings {
		q.waiting = append(q.waiting, f)
	}
}

func (f *Finding) isContinuedBy(next Finding) bool {
	return f.Kind == next.Kind && f.Kind != SnapshotsScrubbed && f.Volume == next.Volume && f.Node == next.Node &&
		f.Snapshot == next.Snapshot && f.Scrub.Equal(next.Scrub) && f.Range.End() == next.Range.Off
}

// addNotice queues what a mirror's notice says about corrupt data, if anything.
func (q *findingQueue) addNotice(v ids.Volume, n mirror.Notice) {
	switch n.Code {
	case mirror.Repaired:
		q.add(Finding{Kind: RangeRepaired, Volume: v, Node: n.Node, Range: block.Extent{Off: n.Off, Len: n.Len},
			Scrub: n.ScrubBegan})
	case mirror.MediumError:
		q.add(Finding{Kind: VolumeReadFailed, Volume: v})
	case mirror.Unreadable:
		q.add(Finding{Kind: VolumeRangeLost, Volume: v, Range: block.Extent{Off: n.Off, Len: n.Len}})
	}
}
