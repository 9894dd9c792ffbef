package undo

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Open finds the logs of a replica, and reads only their headers. A corrupt log is no error: it just means that the
// snapshots that need it are not complete. Hosts wait for Open, and a failing disk may take seconds for each read. So
// after the first read that fails, Open leaves all other files to Maintain. Until Maintain has read them, ReadError
// returns an error.
func Open(d Disk, opt Options) (*Logs, error) {
	l := newLogs(d, opt)
	numbers, err := l.findFiles()
	if err != nil {
		return nil, err
	}
	slow := false       // whether a read has failed
	var copies []header // of unfinished copies, the newest first
	for _, n := range numbers {
		if n&copiedBit != 0 {
			l.lastCopied = max(l.lastCopied, n)
		} else {
			l.lastNumber = max(l.lastNumber, n)
		}
		if slow {
			l.unread[n] = temporarilyUnreadable
			continue
		}
		x, err := l.load(n)
		switch {
		case errors.Is(err, ErrUnreadable):
			l.unread[n] = temporarilyUnreadable
			if _, known := l.failures[n]; !known { // a file with a known failure was skipped, and cost no time
				slow = true
				// Record the failure, so that the next Open in this process skips the file. It is backdated, so that
				// Maintain retries at once, and the backdating does not count towards corruptAfter.
				l.failures[n] = readFailure{at: noHeader, last: time.Now().Add(-rereadPause), lasted: -rereadPause}
			}
		case errors.Is(err, ErrCorrupt):
			l.unread[n] = unusable
		case err != nil:
			return nil, fmt.Errorf("%s: %w", nameOf(n), err)
		case x == nil:
			if err := l.removeBlank(n); err != nil {
				return nil, err
			}
		case x.isUnfinishedCopy():
			copies = append(copies, x.header)
		default:
			l.register(x)
		}
	}
	l.stage.Store(stageServing)
	l.resume()
	for _, h := range copies {
		if l.adoptCopy(h) {
			continue
		}
		if err := l.removeBlank(h.file); err != nil {
			return nil, err
		}
	}
	if l.newest != nil {
		l.saved.Store(newChunkSet(max(l.newest.point.size, opt.Live.Size())))
	}
	l.inheritReserve()
	return l, nil
}

// newLogs returns Logs that do not know any file yet.
func newLogs(d Disk, opt Options) *Logs {
	if opt.geo == (geometry{}) {
		opt.geo = geometryOf(opt.Live.Size())
		opt.records = opt.geo.maxEntries()
	}
	opt.maxScanned = cmp.Or(opt.maxScanned, maxScannedEntries)
	opt.long = cmp.Or(opt.long, longRuns)
	opt.quickRun = cmp.Or(opt.quickRun, quickRun)
	opt.firstCapacity = cmp.Or(opt.firstCapacity, firstCapacity)
	if opt.mergeWaits == nil {
		opt.mergeWaits = mergeWaits
	}
	opt.copyStride = cmp.Or(opt.copyStride, copyStride)
	if opt.mergeStride == nil {
		opt.mergeStride = mergeStride
	}
	if opt.MayCheckpoint == nil {
		opt.MayCheckpoint = func() bool { return false }
	}
	if opt.MayScramble == nil {
		opt.MayScramble = func() bool { return false }
	}
	if opt.MayHash == nil {
		opt.MayHash = func() bool { return false }
	}
	if opt.BorrowSpace == nil {
		opt.BorrowSpace = func(want int64) (int64, func()) { return want, func() {} }
	}
	if opt.HasSpaceFor == nil {
		opt.HasSpaceFor = func(int64) bool { return true }
	}
	if opt.TableCache == nil {
		opt.TableCache = func() *TableCache { return nil }
	}
	if opt.NewID == nil {
		opt.NewID = ids.New
	}
	if opt.Wake == nil {
		opt.Wake = func() {}
	}
	last := opt.Last
	opt.Last = nil
	l := &Logs{
		disk:          d,
		opt:           opt,
		cacheKey:      new(byte),
		maintenanceMu: preemptibleLock{held: make(chan struct{}, 1), watch: opt.watch},
		writing:       mutex{level: levelWriting, watch: opt.watch},
		reads:         rwMutex{level: levelReads, watch: opt.watch},
		repairMu:      rwMutex{level: levelRepair, watch: opt.watch},
		preallocMu:    mutex{level: levelPrealloc, watch: opt.watch},
		headerMu:      mutex{level: levelHeaders, watch: opt.watch},
		mu:            mutex{level: levelState, watch: opt.watch},
		logs:          map[ids.ID]*log{},
		holds:         map[ids.ID]bool{},
		incoming:      map[ids.ID]*incomingCopy{},
		unread:        map[uint64]unreadFile{},
		unwanted:      map[ids.ID]bool{},
		failures:      map[uint64]readFailure{},
		unwritable:    map[uint64]time.Time{},
		newSums:       map[chunkInLog]entry{},
		claims:        map[uint32]*claim{},
	}
	if last != nil {
		for n := range last.unread {
			if x, ok := last.failures[n]; ok {
				l.failures[n] = x
			}
		}
		l.unwritable = last.unwritable
	}
	return l
}

// findFiles returns the numbers of all files of logs. The newest ones come first, because hosts may need them when
// the pool is full (RecoverSaved). Files that were copied from other replicas come last.
func (l *Logs) findFiles() (numbers []uint64, err error) {
	names, err := l.disk.List()
	if err == nil && slices.ContainsFunc(names, isLog) {
		err = l.disk.Sync() // the process that made the files may have died before it called Sync
	}
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if n, ok := numberOf(name); ok {
			numbers = append(numbers, n)
		}
	}
	maps.DeleteFunc(l.unwritable, func(n uint64, _ time.Time) bool { return !slices.Contains(numbers, n) })
	slices.SortFunc(numbers, newestFirst)
	return numbers, nil
}

func isLog(name string) bool { return strings.HasPrefix(name, Prefix) }

// newestFirst sorts file numbers in descending order, the replica's own files before those copied from other replicas.
func newestFirst(a, b uint64) int { return cmp.Compare(b^copiedBit, a^copiedBit) }

// load identifies the log in a file. It returns nil without an error if nothing was ever written to the file. The error
// is ErrCorrupt if the file cannot be used as a log any more, and ErrUnreadable if the disk fails to read it but may
// succeed later.
func (l *Logs) load(number uint64) (x *log, err error) {
	if err := l.checkRecentFailure(number); err != nil {
		return nil, err
	}
	o, err := l.disk.Open(nameOf(number))
	if err == nil {
		f := &logFile{File: o, l: l, number: number}
		defer f.Close()
		if err = f.rereadFailed(); err == nil && l.lacksHeader(number) {
			err = ErrCorrupt
		}
		if err == nil {
			x, err = l.recognize(f)
		}
		if x == nil {
			err = cmp.Or(f.unread, err)
		}
	}
	switch {
	case isFileError(err):
		err = l.openError(number, err)
	case errors.Is(err, fs.ErrNotExist): // the file was removed before, but something after that has failed
		err = fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return x, err
}

// removeBlank removes a file that has nothing of use. If that fails because of the file, the error is ignored: the file
// does no harm, and the next Open tries again.
func (l *Logs) removeBlank(number uint64) error {
	if err := l.disk.Remove(nameOf(number)); !isFileError(err) {
		return err
	}
	return nil
}

// recognize identifies the log in a file. It returns nil if nothing was written to the file.
func (l *Logs) recognize(f *logFile) (*log, error) {
	x := &log{number: f.number, unflushed: true}
	size, err := f.Size()
	if err != nil || size < Chunk {
		return nil, err // the process died while it made the file
	}
	if x.header, x.oneHeader, err = readHeader(f, x.number); err != nil {
		if errors.Is(err, ErrCorrupt) && f.unread == nil && isUnfinishedFile(f, size) {
			return nil, nil
		}
		return nil, err
	}
	if f.unread != nil { // one header block was unreadable, but the other one is sufficient
		f.l.clearFailure(f.number)
		f.unread = nil
	}
	if x.header.hasTable && x.header.table.end > size {
		return nil, fmt.Errorf("%w: it has only %d bytes", ErrCorrupt, size)
	}
	if x.header.hasTable {
		x.point, x.to, x.entriesLost = x.header.point, x.header.to, x.header.entriesLost
		return x, nil
	}
	if x.isUnfinishedCopy() {
		return x, nil
	}
	f.File = withKey(f.File, x.header.key)
	s, err := scanLog(f, x.header, true)
	if err != nil || s.point.from.IsZero() {
		return nil, err
	}
	x.point = s.point
	return x, nil
}

// isUnfinishedFile reports whether a process has died while it made a file, so that the file has no header. It checks
// that everything after the header area is readable and zero.
func isUnfinishedFile(f File, size int64) bool {
	b := block.Get(1 << 20)
	defer block.Put(b)
	for at := int64(Chunk); at < size; at += int64(len(b)) {
		part := b[:min(int64(len(b)), size-at)]
		if f.ReadAt(part, at) != nil {
			for i := int64(0); i < int64(len(part)); i += blockSize {
				if f.ReadAt(part[i:i+blockSize], at+i) != nil { // the first block that cannot be read decides
					return false
				}
			}
		}
		if !block.IsZero(part) {
			return false
		}
	}
	return true
}
