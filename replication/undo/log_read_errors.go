package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"syscall"
	"time"
)

// These times are explained in DESIGN.md, "A disk that fails for a moment".
const (
	corruptAfter = 10 * time.Minute // after so long a block that cannot be read counts as corrupt
	rereadPause  = 30 * time.Second // after a read has failed, nobody reads the block again for so long
	retryAfter   = time.Minute      // after so long Maintain reads the block again
	// maxCountedGap limits how much of the time between two attempts counts towards corruptAfter, because the machine
	// may have been suspended.
	maxCountedGap = 3 * retryAfter
)

// readFailure is a block of a file that could not be read.
type readFailure struct {
	at     int64         // offset of the block in the file, or noHeader
	last   time.Time     // the time of the last attempt to read it
	lasted time.Duration // how long it had been failing by then
}

// noHeader is the value of readFailure.at if nothing of the file can be read, not even its header.
const noHeader = -1

// isPermanent reports whether the failure has lasted so long that the block counts as corrupt.
func (x readFailure) isPermanent() bool { return x.lasted >= corruptAfter }

// noteFailure records that a block of a file could not be read just now. It returns nil if the block counts as
// corrupt, and ErrUnreadable if it may still be read later.
func (l *Logs) noteFailure(number uint64, at int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stage.Load() == stageClosing { // nothing was read at all
		return ErrUnreadable
	}
	x, ok := l.failures[number]
	now := time.Now()
	if !ok || x.at != at {
		x = readFailure{at: at, last: now}
	}
	x.lasted += min(now.Sub(x.last), maxCountedGap)
	x.last = now
	l.failures[number] = x
	if x.isPermanent() {
		return nil
	}
	return l.retryLater()
}

// clearFailure records that a file can be read again.
func (l *Logs) clearFailure(number uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.failures, number)
}

// retryLater makes sure that Maintain is woken after a while, and returns ErrUnreadable. The caller holds l.mu.
func (l *Logs) retryLater() error {
	if l.retry == nil {
		l.retry = time.AfterFunc(retryAfter, func() {
			l.mu.Lock()
			l.retry = nil
			l.mu.Unlock()
			l.opt.Wake()
		})
	}
	return ErrUnreadable
}

// checkRecentFailure returns ErrUnreadable if a file must not be read at present, because a block of it could not be
// read a moment ago. During Open it refuses every file with a recorded read failure, however old.
func (l *Logs) checkRecentFailure(number uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	x, ok := l.failures[number]
	if ok && (l.stage.Load() == stageOpening || !x.isPermanent() && time.Since(x.last) < rereadPause) {
		return l.retryLater()
	}
	return nil
}

// logFile wraps the file of a log, and tells temporary read errors from corruption. It is for callers that base
// decisions on what they read.
type logFile struct {
	File
	l      *Logs
	number uint64
	// unread is ErrUnreadable if a part of the file is temporarily unreadable, so that the caller must draw no
	// conclusion from what it has read. It is nil if everything could be read.
	unread error
}

// ReadAt reads from the file, and classifies read errors. It records a failure only for a read of a single block, so
// after a longer read has failed, the caller must reread block by block. Once a block is temporarily unreadable
// (f.unread), ReadAt refuses further reads. The exception, outside Open, is the header area, because the second header
// block can replace the first.
func (f *logFile) ReadAt(b []byte, off int64) error {
	stage := f.l.stage.Load()
	if stage == stageClosing {
		f.unread = ErrUnreadable
		return f.unread
	}
	if f.unread != nil && (off >= Chunk || stage == stageOpening) {
		return f.unread
	}
	err := f.File.ReadAt(b, off)
	switch {
	case err == nil || f.unread != nil:
	case stage == stageOpening:
		f.unread = ErrUnreadable
	case len(b) == blockSize:
		f.unread = f.classifyFailure(off)
	}
	return err
}

// canRead reports whether the block at an offset can be read. For the offset noHeader it reports whether either header
// block can be read.
func (f *logFile) canRead(at int64) bool {
	if f.l.stage.Load() == stageClosing {
		return false
	}
	if at == noHeader {
		return f.canRead(0) || f.canRead(blockSize)
	}
	return f.File.ReadAt(make([]byte, blockSize), at) == nil
}

// classifyFailure is called when the block at off could not be read. It returns nil if the failure counts as
// corruption, and ErrUnreadable if it may be temporary. Only one failing block per file is tracked, so classifyFailure
// also rereads the block that failed earlier, to decide which of the two to track.
func (f *logFile) classifyFailure(off int64) error {
	f.l.mu.Lock()
	x, ok := f.l.failures[f.number]
	f.l.mu.Unlock()
	switch {
	case !f.canRead(noHeader):
		return f.l.noteFailure(f.number, noHeader)
	case !ok || x.at == off || f.canRead(x.at):
		return f.l.noteFailure(f.number, off)
	case f.canRead(off):
		f.l.mu.Lock()
		defer f.l.mu.Unlock()
		return f.l.retryLater()
	}
	return f.l.noteFailure(f.number, x.at)
}

// rereadFailed retries the block of this file whose read failed last, if there is one. It returns ErrUnreadable if the
// block is still temporarily unreadable; the caller then skips the file.
func (f *logFile) rereadFailed() error {
	f.unread = f.l.checkRecentFailure(f.number)
	if f.unread != nil {
		return f.unread
	}
	f.l.mu.Lock()
	x, ok := f.l.failures[f.number]
	f.l.mu.Unlock()
	switch {
	case !ok:
	case f.canRead(x.at):
		f.l.clearFailure(f.number)
	default:
		f.unread = f.l.noteFailure(f.number, x.at)
	}
	return f.unread
}

// lacksHeader reports whether both headers of a file count as corrupt.
func (l *Logs) lacksHeader(number uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	x := l.failures[number]
	return x.at == noHeader && x.isPermanent()
}

// retryFailures reads every block again that could not be read. So each failure eventually either clears or is
// classified as corruption, even if no one else reads the block. The caller holds l.maintenanceMu.
func (l *Logs) retryFailures(ctx context.Context) {
	l.mu.Lock()
	var list []uint64
	for n, x := range l.failures {
		_, unread := l.unread[n] // rereadFiles reads these files
		if (!x.isPermanent() || x.at == noHeader) && !unread {
			list = append(list, n)
		}
	}
	l.mu.Unlock()
	slices.Sort(list)
	for _, n := range list {
		if ctx.Err() != nil {
			return
		}
		err := l.withFileToChange(&log{number: n}, "reading again", func(f *logFile) error {
			if l.lacksHeader(n) { // the file opens, and its headers already count as corrupt: do not reread them
				return nil
			}
			return f.rereadFailed()
		})
		switch { // all other errors are recorded in l.failures
		case errors.Is(err, ErrCorrupt):
			l.abandonFile(n)
		case errors.Is(err, fs.ErrNotExist): // the file was removed while it was being read
			l.clearFailure(n)
		}
	}
}

// abandonFile gives up a log whose file cannot be opened any more. If it is the newest log, it is kept until there is
// a newer one. The caller holds l.maintenanceMu.
func (l *Logs) abandonFile(number uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, x := range l.logs {
		if x.number != number || x == l.newest {
			continue
		}
		delete(l.logs, id)
		l.forgetNewSums(number)
		// A log with a table names its successor in its header, so it cannot be mistaken for the newest log if the file
		// cannot be removed.
		if x.header.hasTable {
			old := *x
			old.retention, old.tableProblem = unopenable, tableFine
			old.entriesLost, old.unflushed, old.oneHeader = true, false, false
			l.setAside(old)
		} else { // treat the file like one that could not be read when the logs were opened
			l.unread[number] = unusable
		}
		break
	}
	l.linkChain()
}

// withFileToRead calls fn with the open file of a log. If some of the file cannot be read at present, it returns
// ErrUnreadable, and the caller must draw no conclusion from what fn has read.
func (l *Logs) withFileToRead(x *log, what string, fn func(f *logFile) error) error {
	return l.withFileToChange(x, what, func(f *logFile) error {
		if err := f.rereadFailed(); err != nil {
			return err
		}
		return cmp.Or(fn(f), f.unread)
	})
}

// withFileToChange calls fn with the open file of a log. The parameter what describes the operation, and is the prefix
// of its errors.
func (l *Logs) withFileToChange(x *log, what string, fn func(f *logFile) error) error {
	f, err := l.openFile(x)
	if err == nil {
		err = errors.Join(fn(&logFile{File: f, l: l, number: x.number}), f.Close())
	}
	if err != nil {
		return fmt.Errorf("undo: %s: %w", what, err)
	}
	return nil
}

// openFile opens the file of a log, for a caller that changes it or bases a decision on its content. The error is
// ErrUnreadable if the disk fails to open the file but may succeed later. It is ErrCorrupt if that has lasted so long
// that the file counts as corrupt.
func (l *Logs) openFile(x *log) (File, error) {
	f, err := l.disk.Open(nameOf(x.number))
	if isFileError(err) || errors.Is(err, fs.ErrNotExist) && l.hasFileNumber(x.number) {
		err = l.openError(x.number, err)
	}
	if err != nil {
		return nil, err
	}

	return withKey(f, l.headerOf(x).key), nil
}

// openError returns ErrUnreadable for a file that cannot be opened, or ErrCorrupt if that has lasted too long. In two
// cases the file never counts as corrupt. One is that this process has no permission to open it. The other is that the
// directory contains no logs at all: then the path probably leads to the wrong place, and the file may come back.
func (l *Logs) openError(number uint64, err error) error {
	if isForbidden(err) {
		return fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
	what := ErrUnreadable
	if l.stage.Load() != stageOpening && l.hasFiles() {
		what = cmp.Or(l.noteFailure(number, noHeader), ErrCorrupt)
	}
	return fmt.Errorf("%w: %v", what, err)
}

// hasFiles reports whether the directory has any files of logs.
func (l *Logs) hasFiles() bool {
	names, err := l.disk.List()
	return err == nil && slices.ContainsFunc(names, isLog)
}

// hasFileNumber reports whether there is a known log with this file number.
func (l *Logs) hasFileNumber(number uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, x := range l.logs {
		if x.number == number {
			return true
		}
	}
	return false
}

// isFileError reports whether an error concerns only this file, which exists but cannot be read. It returns false if
// the file is missing, or if the error concerns the whole process, such as a lack of memory.
func isFileError(err error) bool {
	var e syscall.Errno
	return errors.As(err, &e) && e != syscall.EMFILE && e != syscall.ENFILE && e != syscall.ENOMEM &&
		!errors.Is(err, fs.ErrNotExist)
}

// isForbidden reports whether an error says that this process has no permission to open a file.
func isForbidden(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS)
}
