package undo

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// unreadFile says why a file could not be identified as a particular log.
type unreadFile uint8

const (
	// temporarilyUnreadable means that the disk fails to read the file, but may succeed later. Until then no log is
	// removed or merged.
	temporarilyUnreadable unreadFile = iota
	// unusable means that the file is corrupt, or could not be read for so long that it counts as corrupt. Maintain
	// removes it.
	unusable
)

// hasTemporarilyUnreadable reports whether there are files that the disk fails to read but may read later. The caller
// holds l.mu.
func (l *Logs) hasTemporarilyUnreadable() bool {
	for _, why := range l.unread {
		if why == temporarilyUnreadable {
			return true
		}
	}
	return false
}

// register adds a log that was found, or copied from another replica. If there is already a log for its snapshot point,
// the one with the higher number replaces the other, because it was copied later. Maintain removes the older one. The
// caller holds l.mu.
func (l *Logs) register(x *log) {
	o := l.logs[x.point.from]
	if o != nil && o.number > x.number {
		o, x = x, o
	}
	l.logs[x.point.from] = x
	if o != nil {
		l.setAside(*o) // a copy, since Maintain may be using the log at present
	}
}

// setAside queues an obsolete log for removal by Maintain. It files the log under a fresh point id, to which no log
// leads, and records that point as dropped. The caller holds l.mu.
func (l *Logs) setAside(x log) {
	x.point.from, x.point.continuation = l.opt.NewID(), true
	x.drop()
	l.logs[x.point.from] = &x
}

// linkChain sets the successor of each log without a table, which is the next log by file number (DESIGN.md, "The order
// of logs"). It must be called whenever logs were found. The caller holds l.mu.
func (l *Logs) linkChain() {
	var own []*log
	for _, x := range l.logs {
		if x.number&copiedBit == 0 {
			own = append(own, x)
		}
	}
	slices.SortFunc(own, byNumber)
	for i, x := range own {
		if x == l.newest || x.header.hasTable {
			continue
		}
		x.to = nowhere
		if i+1 == len(own) {
			continue
		}
		next := own[i+1]
		if (next.point.before == x.point.from || next.point.before.IsZero()) && !l.hasUnread(x.number, next.number) {
			x.to = next.point.from
		}
	}
}

// hasUnread reports whether one of the replica's own log files could not be read whose number n satisfies from < n <
// to. If to == 0, there is no upper bound. The caller holds l.mu.
func (l *Logs) hasUnread(from, to uint64) bool {
	for n := range l.unread {
		if n&copiedBit == 0 && from < n && n-1 < to-1 {
			return true
		}
	}
	return false
}

// resume is called when the logs were opened. It decides whether copy-on-write is on, and which log receives the old
// bytes.
func (l *Logs) resume() {
	for _, x := range l.logs {
		if x.number&copiedBit == 0 && (l.newest == nil || x.number > l.newest.number) {
			l.newest = x
		}
	}
	if x := l.newest; x != nil && (x.header.hasTable || l.hasUnread(x.number, 0)) {
		l.newest = nil
	}
	if l.newest == nil && len(l.logs)+len(l.unread) > 0 {
		// After another crash, one of the older files could be mistaken for the newest log: a file that cannot be
		// read now may be readable then, or a header may not have been durable. A log with a higher number prevents
		// that. So a new log is begun, and copy-on-write stays on until those files are gone.
		l.addNewest(startPoint{from: l.opt.NewID(), continuation: true, size: l.opt.Live.Size()})
	}
	l.linkChain()
}

// rereadFiles tries again to read the files that could not be read when the logs were opened, and adds the logs that it
// finds. If a file fails again, or ctx ends first, the next call tries again. The error names files that this process
// has no permission to open: an admin has to correct that. The caller holds l.maintenanceMu.
func (l *Logs) rereadFiles(ctx context.Context) (forbidden error) {
	l.mu.Lock()
	list := slices.SortedFunc(maps.Keys(l.unread), newestFirst)
	l.mu.Unlock()
	if len(list) == 0 {
		return nil
	}
	var found []*log
	left := map[uint64]unreadFile{}
	for _, n := range list {
		var x *log
		err := context.Cause(ctx)
		if err == nil {
			x, err = l.load(n)
		}
		if err == nil && (x == nil || x.isUnfinishedCopy()) { // only Open keeps a copy, before its base can be dropped
			x, err = nil, l.removeBlank(n)
		}
		switch {
		case x != nil:
			found = append(found, x)
		case errors.Is(err, ErrCorrupt):
			left[n] = unusable
		case err != nil: // all other errors say nothing about the log
			left[n] = temporarilyUnreadable
			if isForbidden(err) {
				forbidden = errors.Join(forbidden, err)
			}
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unread = left
	for _, x := range found {
		if l.unwanted[x.point.from] {
			l.dropLog(x)
		}
		l.register(x)
	}
	if l.hasTemporarilyUnreadable() {
		l.retryLater()
	} else {
		clear(l.unwanted)
	}
	l.linkChain()
	return forbidden
}

// predecessors returns the logs that lead to a snapshot point. The caller holds l.mu.
func (l *Logs) predecessors(id ids.ID) (out []*log) {
	for _, x := range l.logs {
		if x.to == id {
			out = append(out, x)
		}
	}
	return out
}

// chain returns copies of the structs of the logs through which a snapshot point is read, from the point to the live
// bytes. It returns nil if a log in the chain is missing. The caller holds l.mu.
func (l *Logs) chain(id ids.ID) (out []log) {
	for range len(l.logs) {
		x := l.logs[id]
		if x == nil {
			return nil
		}
		if out == nil {
			out = make([]log, 0, len(l.logs))
		}
		out = append(out, *x)
		if x == l.newest {
			return out
		}
		id = x.to
	}
	return nil
}

// logsUntilWanted returns the logs from x up to the next snapshot point that is still needed. The caller holds l.mu.
func (l *Logs) logsUntilWanted(x *log) (list []*log) {
	for range len(l.logs) {
		list = append(list, x)
		if l.logs[x.to] == nil || l.logs[x.to].isWanted() {
			break
		}
		x = l.logs[x.to]
	}
	return list
}
