package undo

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// Maintain does the background work. It preallocates space for the newest log, and a file for the next one. It gives
// complete logs their tables, and frees the space of dropped snapshot points. It returns when nothing is left to do, or
// when ctx has ended. After an error, the next Maintain continues.
func (l *Logs) Maintain(ctx context.Context) error {
	l.maintenanceMu.Lock()
	defer l.maintenanceMu.Unlock()
	if err := errors.Join(l.Err(), l.closeFiles()); err != nil {
		return err
	}
	ahead := errors.Join(l.freeReserve(false), l.preallocate(), l.removeAbandoned(), l.rereadFiles(ctx))
	l.retryFailures(ctx)
	err := l.makeDurable(ctx)
	for more := true; more && err == nil && ctx.Err() == nil; {
		more, err = l.runNextTask(ctx, false)
		if more && ahead == nil {
			ahead = l.freeReserve(false)
		}
	}
	if errors.Is(err, errPreempted) { // whoever needed the lock urgently wakes Maintain again
		err = nil
	}
	return errors.Join(err, ahead)
}

// makeDurable flushes the logs that a former process may not have flushed. It also rewrites each header that is stored
// in only one of its two blocks. This must be done before a file is removed, or a header links a log to its successor,
// because snapshots may depend on these logs.
func (l *Logs) makeDurable(ctx context.Context) error {
	l.mu.Lock()
	var list []*log
	for _, x := range l.logs {
		if tried, ok := l.unwritable[x.number]; ok && time.Since(tried) > headerRetryAfter {
			delete(l.unwritable, x.number)
			x.oneHeader = true
		}
		if x.unflushed || x.oneHeader {
			list = append(list, x)
		}
	}
	l.mu.Unlock()
	for _, x := range list {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		err := l.flush(x)
		if err == nil && x.oneHeader {
			err = l.withFileToChange(x, "writing a head again", func(f *logFile) error { return l.rewriteHeader(x, f) })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// preallocate allocates space for copy-on-write before it is needed.
func (l *Logs) preallocate() error {
	l.mu.Lock()
	t, capacity, needed := l.tail, l.capacityWanted, l.newest != nil
	if x := l.newest; needed && x.retention >= dropped && x.number == 0 {
		// The newest point was dropped before anything was saved. A file is needed only if an older log still leads to
		// that point.
		needed = len(l.predecessors(x.point.from)) > 0
	}
	l.mu.Unlock()
	if t != nil {
		if err := l.ensureCapacity(t, capacity); err != nil {
			return err
		}
	}
	if !needed {
		return l.removeSpare()
	}
	if l.awaitsUnit() {
		return nil
	}
	if err := l.Prepare(); err != nil {
		return err
	}

	// A larger spare file only saves time, which is not worth the space of a pool that fills up.
	if l.opt.HasAmpleSpace != nil && !l.opt.HasAmpleSpace() {
		return nil
	}

	return l.growSpare(capacity)
}

// Prepare makes the file for the log of the next snapshot point in advance, so that the first write after the point
// does not have to wait for it.
func (l *Logs) Prepare() error { return l.prepare(l.opt.geo, false) }

func (l *Logs) prepare(g geometry, mayUseSlop bool) error {
	l.preallocMu.Lock()
	defer l.preallocMu.Unlock()
	if l.spare != nil {
		return nil
	}
	l.mu.Lock()
	l.expectsUnit = false
	l.mu.Unlock()
	t, err := l.makeFile(g, mayUseSlop)
	l.setSpare(t)
	return err
}

// runNextTask tries the pending maintenance tasks in order, until one succeeds. It returns whether there may be more to
// do. The parameter urgent is true if a caller is waiting for free space.
func (l *Logs) runNextTask(ctx context.Context, urgent bool) (more bool, err error) {
	l.mu.Lock()
	tasks := l.tasks(ctx, urgent)
	l.mu.Unlock()
	for _, do := range tasks {
		if ctx.Err() != nil {
			break
		}
		e := do()
		if e == nil {
			return true, nil
		}
		err = errors.Join(err, e)
		if errors.Is(e, errPreempted) {
			break // the next tasks may depend on this one
		}
	}
	return false, err
}

// tasks returns the pending maintenance tasks in the order in which to try them. Tasks that free space without first
// allocating any come first. The caller holds l.mu.
func (l *Logs) tasks(ctx context.Context, urgent bool) []func() error {
	all := make([]*log, 0, len(l.logs))
	for _, x := range l.logs {
		all = append(all, x)
	}
	slices.SortFunc(all, byNumber)
	tables, lost := l.tableTasks(all)
	if l.pruneBoundary != nil { // a pruning relies on the complete logs as they are
		return tables
	}
	if !urgent { // the following tasks allocate space or free none, so a caller short of space skips them
		tables = append(tables, l.repairTasks(all)...)
		for _, x := range l.toBeIndexed() {
			tables = append(tables, func() error { return l.addToIndex(x) })
		}
	}
	// The file with the highest number counts as the one that leads to the live bytes (see linkChain). So no file is
	// removed while an unreadable file may be the newest, or while the header of an older log does not yet record that
	// its successor is lost.
	switch {
	case lost || l.hasTemporarilyUnreadable():
		return tables
	case len(l.unread) > 0:
		return append(tables, l.removeUnusable)
	}
	// The map `into` lists, for each snapshot point, the logs that lead to it. nil stands for a log that is still being
	// copied.
	into := map[ids.ID][]*log{}
	for _, x := range all {
		into[x.to] = append(into[x.to], x)
	}
	for _, a := range l.incoming {
		into[a.to] = append(into[a.to], nil)
		if a.senderBase != a.to {
			into[a.senderBase] = append(into[a.senderBase], nil)
		}
	}
	var frees, joins []func() error
	for _, x := range all {
		if x.isWanted() {
			continue
		}
		free, merge := l.freeTask(ctx, x, into[x.point.from], urgent)
		if free != nil {
			frees = append(frees, free)
		}
		if merge != nil && (urgent || !l.isRollingBack.Load()) { // the rollback needs the space that a merge takes
			joins = append(joins, merge)
		}
	}
	return slices.Concat(frees, tables, joins)
}

// tableTasks returns the tasks that give complete logs their tables. The result lost is true if the successor of one of
// these logs is missing. The caller holds l.mu.
func (l *Logs) tableTasks(all []*log) (list []func() error, lost bool) {
	for _, x := range all {
		next := l.logs[x.to]
		// The next log must be on the disk first. Until then, the disk says that x leads to the live bytes.
		if x == l.newest || x.header.hasTable || next == nil && l.hasTemporarilyUnreadable() || next != nil &&
			next.number == 0 {
			continue
		}
		if !l.isUnwritable(x) {
			list = append(list, func() error { return l.finalize(x) })
		}
		lost = lost || next == nil
	}
	return list, lost
}

// repairTasks returns the tasks that check whether tables are corrupt, and those that write the new checksums of
// repaired chunks. The caller holds l.mu.
func (l *Logs) repairTasks(all []*log) (list []func() error) {
	repaired := map[uint64]bool{}
	for at := range l.newSums {
		repaired[at.file] = true
	}
	for _, x := range all {
		if x.needsCheck() {
			list = append(list, func() error { return l.checkTable(x) })
		}
		if repaired[x.number] && x.header.hasTable && l.mayRewriteTable(x) {
			list = append(list, func() error { return l.writeNewSums(x) })
		}
	}
	return list
}

// freeTask returns the task that frees the parts of a log that are no longer needed. The task is in the result free if
// it needs no new space, and in the result merge if it has to allocate space first. Both are nil if nothing can be done
// at present. The parameter before lists the logs that lead to x; a nil element stands for a log that is still being
// copied. The caller holds l.mu.
func (l *Logs) freeTask(ctx context.Context, x *log, before []*log, urgent bool) (free, merge func() error) {
	newest := x == l.newest
	mayMerge := func() bool { return !urgent && !x.waitsForSpace() && l.mayRewriteTable(before[0], x) }
	switch {
	case newest && l.isUnwritable(x): // its header cannot be written: wait until there is a newer log
	case len(before) == 0 && newest:
		return l.stopSaving, nil
	case len(before) == 0 && !urgent:
		return func() error { return l.recycle(ctx, x) }, nil
	case len(before) == 0:
		return func() error { return l.remove(x) }, nil
	case newest && x.retention >= dropped && x.number == 0:
		return func() error { l.replaceUnused(x); return nil }, nil
	case newest && x.retention >= dropped && (urgent || x.isWorthRotating()):
		return nil, func() error { return l.rotate(x) }
	case x.retention >= dropped && !slices.ContainsFunc(before, lacksTable) && l.chain(x.point.from) == nil:
		// No snapshot can be read through this log. If its snapshot point is copied again from another replica, older
		// points will be read through the copy.
		return func() error { return l.remove(x) }, nil
	case len(before) > 1 || before[0] == nil: // several logs need everything in this one
	case before[0].retention == unopenable: // the file may come back
	case newest || !before[0].header.hasTable || !x.header.hasTable:
	case x.freedFor != before[0].point.from && !mayMerge() && (x.point.continuation || !l.isUnwritable(x)):
		earlier := l.withWaitingMerges(before[0])
		return func() error { return l.freeDuplicatesOfAll(ctx, earlier, x, urgent) }, nil
	case !mayMerge():
	case !l.mayPutOffMerge(before[0], x):
		return nil, func() error { return l.mergeLogs(ctx, before[0], x) }
	case !x.point.continuation && !l.isUnwritable(x):
		return func() error {
			return l.withFileToRead(x, "ending a snapshot point", func(f *logFile) error { return l.endPoint(x, f) })
		}, nil
	}
	return nil, nil
}

// lacksTable reports whether a log has no table yet, so that its header does not name its successor. nil stands for a
// log that is still being copied.
func lacksTable(x *log) bool { return x == nil || !x.header.hasTable }

// replaceUnused replaces the newest log if its snapshot point was dropped and it has no file yet. The replacement is a
// continuation of the preceding log, so RecoverSaved can still use the old bytes that were saved before the dropped
// point.
func (l *Logs) replaceUnused(x *log) {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.newest == x && x.number == 0 {
		l.addNewest(startPoint{from: l.opt.NewID(), continuation: true, size: l.opt.Live.Size()})
	}
}

// removeUnusable removes the files that cannot be read. The caller holds l.maintenanceMu.
func (l *Logs) removeUnusable() error {
	l.mu.Lock()
	var list []uint64
	for n := range l.unread {
		list = append(list, n)
	}
	l.mu.Unlock()
	slices.Sort(list)
	for _, n := range list {
		if err := l.disk.Remove(nameOf(n)); err != nil {
			return err
		}
	}
	if err := l.disk.Sync(); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, n := range list {
		delete(l.failures, n)
		delete(l.unread, n)
	}
	return nil
}

// Drop records that a snapshot point is not needed any more, except perhaps by clones (Hold); Maintain frees its space.
// The drop is not persistent. So after a crash the point may be listed again, and the caller has to drop it again. Drop
// does nothing if there is no such point.
func (l *Logs) Drop(id ids.ID) {
	l.mu.Lock()
	l.drop(id)
	l.abandonCopy(id)
	l.mu.Unlock()
	l.opt.Wake()
}

// drop records that a snapshot point is not needed any more. If the point's log may be in a file that is unreadable
// now, the drop is remembered in l.unwanted. The caller holds l.mu.
func (l *Logs) drop(id ids.ID) {
	if x := l.logs[id]; x != nil {
		l.dropLog(x)
	} else if l.hasTemporarilyUnreadable() {
		l.unwanted[id] = true
	}
}

// stopSaving switches copy-on-write off. It is called when no log leads to the newest one, and its snapshot point is
// not needed. This is recorded on the disk before the first write proceeds without copy-on-write. Otherwise, after a
// crash, the log would seem to lead to the live bytes.
func (l *Logs) stopSaving() error {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.mu.Lock()
	x := l.newest
	needed := x == nil || x.isWanted()
	l.mu.Unlock()
	if needed { // Begin was called in the meantime
		return nil
	}
	if x.number != 0 {
		if err := l.writeEndHeader(x); err != nil {
			return fmt.Errorf("undo: ending a log: %w", err)
		}
	}
	l.mu.Lock()
	if l.newest != x { // Begin was called in the meantime
		x.to = l.newest.point.from
		l.mu.Unlock()
		return l.remove(x)
	}
	l.newest = nil
	l.saved.Store(nil)
	l.closeTail()
	l.mu.Unlock()
	return errors.Join(l.remove(x), l.removeSpare())
}

// writeEndHeader writes to the header of a log that the log is complete, is empty, and leads nowhere.
func (l *Logs) writeEndHeader(x *log) error {
	f, err := l.openFile(x)
	if err != nil {
		return err
	}
	l.headerMu.Lock()
	defer l.headerMu.Unlock()
	l.mu.Lock()
	x.retention = max(x.retention, ended)
	h := x.header
	l.mu.Unlock()
	h.hasTable, h.point, h.to, h.table = true, x.point, l.opt.NewID(), table{at: Chunk, end: Chunk}
	return errors.Join(writeBothHeaders(f, &h), f.Close())
}

// removeSpare removes the file that was made in advance for the next log. The caller holds l.maintenanceMu.
func (l *Logs) removeSpare() error {
	l.preallocMu.Lock()
	l.discardSpare()
	l.preallocMu.Unlock()
	return l.removeDiscarded()
}

// remove removes a log to which no other one leads. The removal is durable when remove returns. The caller holds
// l.maintenanceMu.
func (l *Logs) remove(x *log) error { return l.removeOr(x, func() bool { return false }) }

// removeOr unregisters a log, waits for its readers, and then calls isReused. If that returns true, the file was taken
// over for another log; otherwise removeOr deletes the file durably.
func (l *Logs) removeOr(x *log, isReused func() bool) error {
	l.mu.Lock()
	openable := x.retention != unopenable
	l.mu.Unlock()
	if !openable {
		if f, err := l.disk.Open(nameOf(x.number)); err == nil {
			l.reinstate(x)
			return f.Close()
		}
	}
	l.mu.Lock()
	delete(l.logs, x.point.from)
	l.forgetNewSums(x.number)
	x.tableProblem = tableFine
	delete(l.failures, x.number)
	l.mu.Unlock()
	err := l.closeFiles()
	if x.number == 0 {
		return err
	}
	l.awaitReaders(x)
	if err == nil && isReused() {
		return nil
	}
	if err == nil {
		if openable {
			l.freed += l.sizeOf(x)
		}
		err = l.disk.Remove(nameOf(x.number))
	}
	if err == nil {
		err = l.disk.Sync()
	}
	if err != nil {
		l.mu.Lock()
		if l.logs[x.point.from] == nil {
			l.logs[x.point.from] = x // the next Maintain tries again
		}
		l.mu.Unlock()
		return fmt.Errorf("undo: removing a log: %w", err)
	}
	return nil
}

// reinstate is called when the file of an abandoned log can be opened again. It makes Maintain reread the log. Nothing
// is removed before that.
func (l *Logs) reinstate(x *log) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.logs, x.point.from)
	delete(l.failures, x.number)
	l.unread[x.number] = temporarilyUnreadable
	l.linkChain()
	l.opt.Wake()
}

// awaitReaders waits until every reader, and every writer of a header, that was active when it was called has finished.
// If gone is not nil, it is a log that is about to be removed. Then awaitReaders also closes the file of that log in
// all snapshots, because the space is freed only after that.
func (l *Logs) awaitReaders(gone *log) {
	l.reads.Lock()
	defer l.reads.Unlock()
	if gone != nil {
		l.opened.Range(func(s, _ any) bool { s.(*Snapshot).closeFile(gone); return true })
	}
	l.headerMu.Lock()
	defer l.headerMu.Unlock()
}
