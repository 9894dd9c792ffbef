package auditlog

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ownfile"
	"github.com/pmsapp/pmsapp/internal/panicguard"
)

// FileName is the file in the state directory with the entries that wait for a leader. It exists only while there are
// any.
const FileName = "audit.pending"

const (
	maxQueued = 4096
	// saveTimeout is how long anybody waits for the file. A node whose disk hangs must still answer.
	saveTimeout = time.Second
)

// queue has the entries that are not committed yet, the oldest first.
type queue struct {
	path   string
	log    *slog.Logger
	writer string // identifies this run of the node

	mu      sync.Mutex // guards the fields below
	waiting []queued
	serial  uint64 // of the newest entry
	dropped int    // how many entries did not fit
	isSaved bool   // the file has what the field waiting has
	hasFile bool   // the file may exist
	failed  bool   // the last save has failed

	saving chan struct{} // holds a value while the file is being written
}

type queued struct {
	catalog.AuditSubmission
	committed chan struct{} // closed when the catalog has the entry
}

// openQueue returns a queue with the entries of the file.
func openQueue(path string, log *slog.Logger) *queue {
	q := &queue{path: path, log: log, writer: rand.Text(), isSaved: true, saving: make(chan struct{}, 1)}
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return q
	}
	var saved []catalog.AuditSubmission
	if err == nil {
		err = json.Unmarshal(b, &saved)
	}
	if err == nil { // an entry that the catalog refuses would block all later ones
		err = catalog.AddAuditEntries{Submissions: saved}.CheckTexts()
	}
	if q.hasFile = true; err != nil {
		log.Error("entries for the audit log cannot be read; the journal of the last run has them", "path", path,
			"err", err)
		q.isSaved = false
		return q
	}
	for _, x := range saved {
		q.waiting = append(q.waiting, queued{x, make(chan struct{})})
	}
	return q
}

// push adds an entry. If the queue is full, it drops the oldest failure, or else the oldest entry.
func (q *queue) push(category string, e catalog.AuditEntry) (committed <-chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) >= maxQueued {
		i := max(0, slices.IndexFunc(q.waiting, func(x queued) bool {
			return x.Category == failedLogins || x.Category == failedChanges
		}))
		q.waiting = slices.Delete(q.waiting, i, i+1)
		q.dropped++
	}
	q.serial++
	x := queued{catalog.AuditSubmission{Writer: q.writer, Serial: q.serial,
		Category: category, Entry: e}, make(chan struct{})}
	q.waiting, q.isSaved = append(q.waiting, x), false
	return x.committed
}

// oldest returns up to n of the oldest entries, and leaves them in the queue.
func (q *queue) oldest(n int) []catalog.AuditSubmission {
	q.mu.Lock()
	defer q.mu.Unlock()
	return submissionsOf(q.waiting[:min(n, len(q.waiting))])
}

func submissionsOf(list []queued) (all []catalog.AuditSubmission) {
	for _, x := range list {
		all = append(all, x.AuditSubmission)
	}
	return all
}

// remove removes entries that the method oldest has returned, and that are committed now.
func (q *queue) remove(batch []catalog.AuditSubmission) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, x := range batch {
		if len(q.waiting) > 0 && q.waiting[0].AuditSerial == x.AuditSerial { // otherwise push has dropped it
			close(q.waiting[0].committed)
			q.waiting, q.isSaved = q.waiting[1:], false
		}
	}
}

func (q *queue) takeDropped() (n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	n, q.dropped = q.dropped, 0
	return n
}

// save makes the file match the queue. It waits for saveTimeout at most.
func (q *queue) save(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	select {
	case q.saving <- struct{}{}:
	case <-ctx.Done():
		return
	}
	all, isNeeded := q.takeUnsaved()
	if !isNeeded {
		<-q.saving
		return
	}
	_, _ = panicguard.RunDetached(ctx, func() struct{} { // after a timeout the write goes on
		defer func() { <-q.saving }()
		q.noteSave(q.write(all))
		return struct{}{}
	})
}

// takeUnsaved returns what the file should have, and whether the file has to change.
func (q *queue) takeUnsaved() (all []catalog.AuditSubmission, isNeeded bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.isSaved || len(q.waiting) == 0 && !q.hasFile {
		return nil, false
	}
	q.isSaved, q.hasFile = true, len(q.waiting) > 0
	return submissionsOf(q.waiting), true
}

func (q *queue) write(all []catalog.AuditSubmission) error {
	if len(all) == 0 {
		if err := os.Remove(q.path); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	b, err := json.Marshal(all)
	if err != nil {
		return err
	}
	return ownfile.ReplaceInOwnDir(q.path, b)
}

// noteSave has a failed save repeated, and logs the first of a run of failures.
func (q *queue) noteSave(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if err != nil {
		q.isSaved, q.hasFile = false, true
		if !q.failed {
			q.log.Warn("entries for the audit log wait for a leader, and cannot be saved", "err", err)
		}
	}
	q.failed = err != nil
}
