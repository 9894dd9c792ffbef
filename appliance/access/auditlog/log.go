// Package auditlog keeps the audit log, which records each change and each login with its user and address. The log is
// in the catalog. DESIGN.md says why it is complete, and why it stays small.
package auditlog

import (
	"context"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/repeats"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Cluster is the part of *cluster.Cluster that this package needs.
type Cluster interface {
	State() *catalog.State
	IsLeader() bool
	Propose(ctx context.Context, c catalog.Command) (catalog.Result, error)
	CallLeader(ctx context.Context, method string, in, out any) error
}

// Config has what a Log needs of its node.
type Config struct {
	Name    string // the name of the node
	Dir     string // its state directory
	Cluster Cluster
	Log     *slog.Logger
}

// Log records the attempts that one node sees, and reads the whole log. Its methods are safe for concurrent use.
type Log struct {
	cfg   Config
	queue *queue
	wake  chan struct{} // wakes the loop; buffers one signal

	committing sync.Mutex // held by the leader while it packs and adds entries

	mu sync.Mutex // guards the fields below
	// counters has a counter for each category, so that a flood in one does not exhaust the series of another. The
	// subject of a series is who makes the attempts.
	counters   map[string]*repeats.Counter[string, catalog.AuditEntry]
	tokenUses  map[tokenUse]time.Time // when each use was last recorded
	openLogins map[openLogin]timedAttempt
}

var (
	_ api.Auditor = (*Log)(nil)
)

// Open returns the Log of a node, with the entries that its last run could not commit. The node has to run its Loops,
// and to pass the calls of CommitMethod on to HandleCommit.
func Open(cfg Config) *Log {
	return &Log{cfg: cfg, queue: openQueue(filepath.Join(cfg.Dir, FileName), cfg.Log), wake: make(chan struct{}, 1),
		counters:  map[string]*repeats.Counter[string, catalog.AuditEntry]{},
		tokenUses: map[tokenUse]time.Time{}, openLogins: map[openLogin]timedAttempt{}}
}

// commitWait is how long a call waits until its entry is committed, before the entry is saved on this node instead. It
// is shorter than the time for which a stopping node still answers.
const commitWait = 200 * time.Millisecond

func (l *Log) registerLoops(r *subject.Registry) {
	r.AddLoops(l.Loops()...)
}

// Audit implements api.Auditor.
func (l *Log) Audit(ctx context.Context, a api.Attempt) {
	l.trackLogin(a)
	if isInterrupted(ctx, a) {
		a.Action, a.Result = a.Action+" (interrupted, and may have taken effect)", api.AuditUnfinished
	}
	committed := l.add(a)
	if committed == nil || hasFailed(a) { // strangers must not make the node wait for its disk
		return
	}
	select {
	case <-committed:
	case <-time.After(commitWait):
		l.queue.save(context.WithoutCancel(ctx))
	}
}

// Submission returns the entry for an attempt, for the catalog to add when the attempt's task ends.
func (l *Log) Submission(a api.Attempt) catalog.AuditSubmission {
	entry := entryOf(l.cfg.Cluster.State(), a, l.cfg.Name, time.Now())

	return catalog.AuditSubmission{Category: categoryOf(a), Entry: entry}
}

// isInterrupted reports whether a change has ended with an error that leaves open whether it was committed. It must not
// count as a failure, or a caller could hide a change among failures by hanging up at the right moment.
func isInterrupted(ctx context.Context, a api.Attempt) bool {
	return a.Kind == api.AuditChange &&
		(a.Result == api.ErrNoLeader.Code || a.Result == api.ErrInternal.Code && ctx.Err() != nil)
}

// add queues the entry for an attempt, and returns a channel that is closed when the entry is committed. It returns nil
// if the attempt is only counted. Changes that have succeeded are never counted, because their order matters.
func (l *Log) add(a api.Attempt) (committed <-chan struct{}) {
	now, category := time.Now(), categoryOf(a)
	e := entryOf(l.cfg.Cluster.State(), a, l.cfg.Name, now)
	// Neither a password alone, nor the ends of ever new sessions, may fill the log.
	isExact := !hasFailed(a) && (a.Kind == api.AuditChange || a.BeganSession || a.User == "" && a.Call == "")
	if (a.Kind != api.AuditChange || a.Result != api.AuditOK) && l.suppresses(category, e, isExact, now) {
		return nil
	}
	return l.submit(category, e)
}

func (l *Log) suppresses(category string, e catalog.AuditEntry, isExact bool, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.counters[category] == nil {
		l.counters[category] = new(repeats.Counter[string, catalog.AuditEntry])
	}
	names := strings.Join([]string{e.From, e.Action, e.Call, e.Result}, "\n")
	return l.counters[category].Suppresses(repeats.Key[string]{Subject: e.Who, Names: names, IsExact: isExact}, e, now)
}

func (l *Log) submit(category string, e catalog.AuditEntry) (committed <-chan struct{}) {
	writeToJournal(l.cfg.Log, category, e)
	committed = l.queue.push(category, e)
	select {
	case l.wake <- struct{}{}:
	default:
	}
	return committed
}

// submitSummaries queues the entries for counted repeats that are due, or all of them.
func (l *Log) submitSummaries(all bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for category, counter := range l.counters {
		for _, s := range counter.Due(time.Now(), all) {
			l.submit(category, summaryOf(s))
		}
	}
}

const (
	retryInterval = time.Second     // also how often summaries are looked for
	stepTimeout   = 5 * time.Second // how long one attempt to commit may take
	stopTimeout   = time.Second     // how long a stopping node tries to commit
)

// Loops returns the loop that commits the entries.
func (l *Log) Loops() []base.Loop {
	step := func(ctx context.Context) error {
		l.failOpenLogins()
		l.submitSummaries(false)
		return l.flush(ctx, stepTimeout)
	}
	end := func() {
		l.submitSummaries(true)
		_ = l.flush(context.Background(), stopTimeout) // what remains is saved, and committed after the next start
	}
	return []base.Loop{{Name: "audit-log", Every: retryInterval, Wake: l.wake, AtOnce: true, Step: step, End: end}}
}

// flush commits the queued entries, and saves those that remain.
func (l *Log) flush(ctx context.Context, timeout time.Duration) error {
	defer l.queue.save(context.WithoutCancel(ctx))
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		batch := l.queue.oldest(catalog.MaxAuditBatch)
		if len(batch) == 0 {
			if dropped := l.queue.takeDropped(); dropped > 0 {
				l.submit(userChanges, lossOf(dropped, l.cfg.Name, time.Now()))
			}
			return nil
		}
		if err := l.commit(ctx, batch); err != nil {
			return err
		}
		l.queue.remove(batch)
	}
}
