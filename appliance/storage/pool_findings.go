package storage

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/storage/disks/layers"
	"github.com/pmsapp/pmsapp/appliance/storage/joined"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/panicguard"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// This file watches the settings of this machine that endanger its pools, or keep them closed.

const (
	// LVM is asked again after these times, even if nothing shows a change.
	soundPoolInterval, troubledPoolInterval = time.Hour, time.Minute
	// newPoolExamTimeout is how long a call waits for the findings about a new pool.
	newPoolExamTimeout = 25 * time.Second
	// firstExamTimeout is how long a missing device that was not examined yet counts as inactive while LVM gives no
	// answer.
	firstExamTimeout = time.Minute
)

// poolExams has the latest examination of each pool.
type poolExams struct {
	mu     sync.Mutex // guards the fields below; never held during I/O
	latest time.Time  // when the first examination began, or another one ended
	byPool map[ids.Pool]poolExam
}

type poolExam struct {
	activation, flushes []api.PoolFinding

	isOpen bool
	stamp  string // of the machine's settings, from before the examination
	at     time.Time
}

// get returns the zero value for a pool that was not examined yet. isEarly says that this is to be expected.
func (e *poolExams) get(id ids.Pool) (_ poolExam, isEarly bool) {
	e.mu.Lock()
	defer e.mu.Unlock()

	return e.byPool[id], e.latest.IsZero() || time.Since(e.latest) < firstExamTimeout
}

func (e *poolExams) set(id ids.Pool, exam poolExam) {
	e.mu.Lock()
	defer e.mu.Unlock()

	if e.byPool == nil {
		e.byPool = map[ids.Pool]poolExam{}
	}
	e.byPool[id], e.latest = exam, time.Now()
}

func (e *poolExams) begin() {
	e.mu.Lock()
	defer e.mu.Unlock()

	if e.latest.IsZero() {
		e.latest = time.Now()
	}
}

// isCurrent tells whether the activation of a pool need not be examined again.
func (e poolExam) isCurrent(isOpen bool, stamp string) bool {
	interval := soundPoolInterval
	if !isOpen || len(e.activation) > 0 {
		interval = troubledPoolInterval
	}

	return e.isOpen == isOpen && e.stamp == stamp && time.Since(e.at) < interval
}

func (m *Manager) findingsLoop() base.Loop {
	return base.Loop{Name: "pool-findings", Every: 3 * time.Second, AtOnce: true, StopTimeout: 2 * time.Second,
		While: func() bool { return !m.cfg.Cluster.Witness() }, Step: m.examinePools}
}

// examinePools has no time limit, so that a disk that hangs holds up only one command of LVM.
func (m *Manager) examinePools(ctx context.Context) error {
	machine := joined.Activation()
	m.exams.begin()

	for _, p := range m.cfg.Pools.Missing() {
		stamp := machine.Stamp(p.Path)
		if exam, _ := m.exams.get(p.ID); !exam.isCurrent(false, stamp) {
			found := machine.InspectMissing(ctx, p.Path, m.cfg.Pools.DiskOf(p.ID))
			if found == nil && !exam.isOpen && exam.stamp != stamp {
				found = exam.activation // The device may just have been activated, and the pool is about to open.
			}

			m.exams.set(p.ID, poolExam{activation: found, stamp: stamp, at: time.Now()})
		}
	}

	for _, p := range m.cfg.Pools.Open() {
		if p.Err != nil { // Its disk may hang.
			continue
		}

		stamp := machine.Stamp(p.Path)
		exam, _ := m.exams.get(p.ID)
		if !exam.isCurrent(true, stamp) {
			found := machine.Lasting(machine.Inspect(ctx, p.Path))
			exam = poolExam{activation: found, isOpen: true, stamp: stamp, at: time.Now()}
		}

		exam.flushes = layers.IgnoredFlushes("/", p.Path)
		m.exams.set(p.ID, exam)
	}

	return nil
}

// arrangeNewPool lets the appliance's boot activate a new pool, and returns the findings that remain. If LVM is slow,
// it goes on in the background, and only the status has them.
func (m *Manager) arrangeNewPool(ctx context.Context, id ids.Pool, path string) []api.PoolFinding {
	limit := newPoolExamTimeout
	if deadline, has := ctx.Deadline(); has { // The call needs time for its answer, too.
		limit = min(limit, time.Until(deadline)/2)
	}

	wait, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	all, _ := panicguard.RunDetached(wait, func() []api.PoolFinding {
		machine := joined.Activation()
		stamp := machine.Stamp(path)
		found, flushes := machine.Arrange(context.WithoutCancel(ctx), path), layers.IgnoredFlushes("/", path)

		m.exams.set(id, poolExam{activation: machine.Lasting(found), flushes: flushes, isOpen: true, stamp: stamp,
			at: time.Now()})

		return slices.Concat(found, flushes)
	})

	return all
}

// findingsOf returns the findings about a pool, and never waits.
func (m *Manager) findingsOf(p replica.PoolInfo, isOpen bool) []api.PoolFinding {
	exam, isEarly := m.exams.get(p.ID)

	switch {
	case !exam.at.IsZero() && exam.isOpen == isOpen:
		return slices.Concat(exam.activation, exam.flushes)
	case exam.at.IsZero() && !isOpen && isEarly && joined.Activation().MayBeInactive(m.cfg.Pools.DiskOf(p.ID)):
		// Otherwise the first status after a boot would advise giving up a pool that may be intact.
		return []api.PoolFinding{{Kind: api.FindingInactive, Cause: "unknown",
			Summary: "its device is not active, and the node is finding out why"}}
	}

	return nil
}

func isInactive(f api.PoolFinding) bool { return f.Kind == api.FindingInactive }
