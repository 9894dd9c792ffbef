package undo

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
)

// tail is the file of the newest log, to which copy-on-write appends old bytes. Only one run at a time uses it, while
// Maintain may preallocate more space.
type tail struct {
	f        File
	number   uint64        // the number of the file
	header   header        // the current header of the file
	capacity atomic.Uint32 // for how many chunks the file has space; changed only while Logs.preallocMu is held
	// isReused says that the file has got several steps from a removed log, which are its reserve.
	isReused bool

	// The position for the next run: the step, the sector of entries, and the chunk in that step.
	step, sector, chunk uint32

	records uint32 // how many entries the file has
	run     uint32 // how many runs were written
	block   []byte // the last block of sectors that was written, because the next sector may be in it, too
}

// writeRun appends the old bytes of claims, with a single flush. The result broken is true if a write or flush has
// failed, so that the state of the file is unknown.
func (l *Logs) writeRun(run []*claim) (broken bool, err error) {
	list, data := run[0].list, run[0].data
	if len(run) > 1 {
		list, data = concatClaims(run)
		defer block.Put(data)
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	l.mu.Lock()
	t, c := l.tail, l.newest
	if c == nil { // the last snapshot point was dropped in the meantime, so old bytes are not needed
		l.mu.Unlock()
		return false, nil
	}
	if c.number != 0 && (t == nil || t.records > 0 && t.records+uint32(len(list)) > t.maxEntries(l.opt.records)) {
		l.addNewest(startPoint{from: l.opt.NewID(), continuation: true, size: l.opt.Live.Size()})
		t, c = nil, l.newest
	}
	l.mu.Unlock()
	if t == nil {
		if t, err = l.startNewestFile(c); err != nil {
			return false, fmt.Errorf("undo: beginning a log: %w", err)
		}
	}
	length := capacityOf(run)
	if err := l.ensureCapacity(t, t.capacityForRun(uint32(len(list)), length)); err != nil { // nothing was written yet
		if c.number == 0 {
			l.returnUnused(t)
		}
		return false, fmt.Errorf("undo: no space for old bytes: %w", err)
	}
	began := time.Now()
	at, err := t.append(c.point, list, data)
	isQuick := time.Since(began) < l.opt.quickRun
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.tail != t {
		l.tail = t
		l.opt.Wake()
	}
	if err != nil {
		return true, err
	}
	if c.number == 0 {
		c.number, c.header = t.number, t.header
	}
	// The index is set before l.writing is unlocked, because after that old bytes may go to another file (rotate).
	for i := range list {
		if _, ok := c.index[list[i].chunk]; !ok {
			c.index[list[i].chunk] = positionOf(&list[i], at[i])
		}
	}
	l.runLength = (3*l.runLength + length) / 4
	l.isDiskQuick = l.isDiskQuick || isQuick
	if capacity := t.capacityWanted(); capacity > max(l.capacityWanted, min(l.opt.firstCapacity,
		t.header.geo.chunks())) {
		l.capacityWanted = capacity
		l.opt.Wake()
	}
	return false, nil
}

// maxEntries returns how many entries the file may have, which is the smaller of the parameter records and the limit of
// the file's geometry.
func (t *tail) maxEntries(records uint32) uint32 { return min(records, t.header.geo.maxEntries()) }

// concatClaims returns the entries of several claims in one list, and their old bytes in one buffer.
func concatClaims(run []*claim) (list []entry, data []byte) {
	for _, k := range run {
		list = append(list, k.list...)
	}
	data = block.Get(len(list) * Chunk)
	n := 0
	for _, k := range run {
		with := 0 // how many chunks have bytes, because they are not zeros
		for _, e := range k.list {
			if e.slot != slotZeros {
				with++
			}
		}
		n += copy(data[n:], k.data[:with*Chunk])
	}
	return list, data
}

// append writes entries and their old bytes as one run, and flushes them. It returns the position of each entry.
func (t *tail) append(c startPoint, list []entry, data []byte) (at []uint32, err error) {
	t.run++
	start := t.records
	for done := false; !done; done = len(list) == 0 {
		if t.sector == t.header.geo.sectors() || t.chunk == t.header.geo.chunks() {
			t.step, t.sector, t.chunk = t.step+1, 0, 0
		}
		n, used, err := t.put(c, start, list, data, &at)
		if err != nil {
			return nil, fmt.Errorf("undo: writing old bytes: %w", err)
		}
		list, data = list[n:], data[used*Chunk:]
	}
	if err := t.f.Flush(); err != nil {
		return nil, fmt.Errorf("undo: flushing old bytes: %w", err)
	}
	return at, nil
}

// put writes as many entries as fit into the current step, and appends their positions to *at. It returns the number of
// entries written (n), and how many of these needed a slot for old bytes, because their chunk was not all zeros (used).
func (t *tail) put(c startPoint, start uint32, list []entry, data []byte, at *[]uint32) (n, used int, err error) {
	g := t.header.geo
	slot := uint32(g.stepOffset(t.step)/Chunk) + g.entries
	for n < len(list) && n < int(g.sectors()-t.sector)*perSector {
		if e := &list[n]; e.slot != slotZeros {
			if t.chunk == g.chunks() {
				break
			}
			if t.header.hasHashes {
				for i := range e.sums {
					e.sums[i] ^= hashOf(data[used*Chunk+i*blockSize:][:blockSize])
				}
			}
			e.slot = slot + t.chunk
			t.chunk++
			used++
		}
		n++
	}
	const each = blockSize / sectorSize
	first, count := t.sector, uint32(max(1, (n+perSector-1)/perSector))
	from, to := first/each, (first+count+each-1)/each
	b := block.Get(int(to-from) * blockSize)
	defer block.Put(b)
	clear(b)
	copy(b, t.block[:first%each*sectorSize])
	for i := range count {
		part := list[min(n, int(i)*perSector):min(n, int(i+1)*perSector)]
		s := sector{file: t.number, number: t.step*g.sectors() + first + i, point: c, run: t.run, first: t.records,
			start: start, list: part}
		s.encode(b[(first%each+i)*sectorSize:][:sectorSize])
		for k := range part {
			*at = append(*at, s.number*perSector+uint32(k))
		}
		t.records += uint32(len(part))
	}
	t.sector += count
	parts := []Part{{Off: g.stepOffset(t.step) + int64(from)*blockSize, Data: b}}
	if used > 0 {
		parts = append(parts, Part{Off: int64(slot+t.chunk-uint32(used)) * Chunk, Data: data[:used*Chunk]})
	}
	if err := writeParts(t.f, parts); err != nil {
		return 0, 0, err
	}
	copy(t.block, b[len(b)-blockSize:])
	return n, used, nil
}

// writeParts writes several parts of a file, in any order.
func writeParts(f File, parts []Part) error {
	if many, ok := f.(ManyWriter); !ok || len(parts) == 1 || !many.WriteMany(parts) {
		for i := range parts {
			parts[i].Err = f.WriteAt(parts[i].Data, parts[i].Off)
		}
	}
	for _, x := range parts {
		if x.Err != nil {
			return x.Err
		}
	}
	return nil
}

// startNewestFile returns the file for the newest log. Before that it flushes the preceding logs, because snapshots are
// read through them.
func (l *Logs) startNewestFile(x *log) (*tail, error) {
	l.mu.Lock()
	before := l.predecessors(x.point.from)
	before = slices.DeleteFunc(before, func(p *log) bool { return !p.unflushed })
	l.mu.Unlock()
	for _, p := range before {
		if err := l.flush(p); err != nil {
			return nil, err
		}
	}
	l.preallocMu.Lock()
	defer l.preallocMu.Unlock()
	t := l.spare
	if t == nil {
		var err error
		t, err = l.makeFile(l.opt.geo, false)
		if err != nil {
			return nil, err
		}
	} else if err := l.allowHashes(t); err != nil {
		return nil, err
	}
	l.setSpare(nil)
	l.mu.Lock()
	l.capacityWanted = 0
	l.mu.Unlock()
	return t, nil
}

// returnUnused keeps a file to which nothing was written, so that the next attempt to begin the log can use it.
func (l *Logs) returnUnused(t *tail) {
	l.preallocMu.Lock()
	defer l.preallocMu.Unlock()
	if l.spare == nil {
		l.setSpare(t)
	} else {
		l.mu.Lock()
		l.toClose = append(l.toClose, t.f) // the next Open removes the file
		l.mu.Unlock()
	}
}

// newTail returns a tail with the next number, and without a file. The caller holds l.preallocMu.
func (l *Logs) newTail(g geometry) *tail {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastNumber++
	h := header{geo: g, file: l.lastNumber, hasHashes: l.opt.MayHash()}
	return &tail{number: l.lastNumber, header: h, block: make([]byte, blockSize)}
}

// makeFile makes a file with space for a few chunks, durably. The caller holds l.preallocMu.
func (l *Logs) makeFile(g geometry, mayUseSlop bool) (*tail, error) {
	t := l.newTail(g)
	name := nameOf(t.number)
	err := l.disk.Create(name, Chunk)
	if err == nil {
		t.f, err = l.disk.Open(name)
	}
	if err != nil {
		return nil, l.removeIncomplete(name, err)
	}

	if l.wantsScrambling(t.f) {
		t.header.key = l.opt.NewID()
		t.f = withKey(t.f, t.header.key)
	}

	if mayUseSlop {
		err = takeSlop(t.f, 0, Chunk)
	}
	if err == nil {
		err = writeBothHeaders(t.f, &t.header)
	}
	if err == nil {
		err = l.addCapacity(t, 0)
	}
	if err == nil {
		err = l.disk.Sync()
	}
	if err != nil {
		t.f.Close()
		return nil, l.removeIncomplete(name, err)
	}
	return t, nil
}

// removeIncomplete removes a file that could not be completed, and returns err.
func (l *Logs) removeIncomplete(name string, err error) error {
	if rerr := l.disk.Remove(name); rerr != nil {
		return fmt.Errorf("%w; %w", err, rerr)
	}
	return err
}
