package undo

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
)

// openLog is the open file of a log, as a Snapshot uses it.
type openLog struct {
	f     File
	table *tableReader // reads the log's table; nil: it was not read yet, or the log has none
	block []byte       // the last block with sectors of entries that was read
	at    int64        // the offset of that block in the file; 0: none was read
}

// firstEntry finds the entry that describes a chunk's content at a snapshot point. The parameter chain lists the logs
// from the point to the live bytes. The first log with an entry for the chunk stores that content, and its index in
// chain is the first result. The result ok is false if no log has the chunk, which means that the chunk has not changed
// since the point.
//
// Every reader of a point calls this function. It skips the logs that lack the chunk according to the index.
func (s *Snapshot) firstEntry(chain []log, p uint32) (on int, e entry, ok bool, err error) {
	for on = range chain {
		if chain[on].isNotInIndex(p) {
			continue
		}
		if e, ok, err = s.find(&chain[on], p); ok || err != nil {
			return on, e, ok, err
		}
	}
	return len(chain), entry{}, false, nil
}

// find returns the entry that a log has for a chunk.
func (s *Snapshot) find(x *log, p uint32) (e entry, ok bool, err error) {
	defer func() { s.l.suspect(x, err) }()
	if x.number == 0 {
		return e, false, nil
	}
	o, err := s.open(x)
	if err != nil {
		return e, false, err
	}
	if x.header.hasTable {
		e, ok, err = s.tableOf(x, o).find(p)
		if err == nil && !ok && x.entriesLost {
			err = ErrCorrupt
		}
		return s.l.withNewSums(x, e), ok, err
	}
	at, ok, err := s.l.indexedPosition(x, o.f, p)
	if err != nil || !ok {
		return e, false, err
	}
	e, err = o.entry(x, at)
	return e, err == nil, err
}

// open returns the open file of a log, and opens it if necessary.
func (s *Snapshot) open(x *log) (*openLog, error) {
	if o := s.files[x.number]; o != nil {
		return o, nil
	}
	f, err := s.l.disk.Open(nameOf(x.number))
	if err != nil {
		return nil, err
	}
	o := &openLog{f: withKey(f, x.header.key), block: make([]byte, blockSize)}
	s.files[x.number] = o
	return o, nil
}

// closeOthers closes the files of logs that are not needed any more for the snapshot point. The space of a removed file
// is freed only when all its handles are closed.
func (s *Snapshot) closeOthers(chain []log) {
	for n, x := range s.files {
		if !slices.ContainsFunc(chain, func(x log) bool { return x.number == n }) {
			x.f.Close()
			delete(s.files, n)
		}
	}
}

// closeFile closes the file of a log that is about to be removed. The caller holds Logs.reads exclusively.
func (s *Snapshot) closeFile(x *log) {
	if o := s.files[x.number]; o != nil {
		o.f.Close()
		delete(s.files, x.number)
	}
}

// readOldBytes reads the old bytes of an entry.
func (s *Snapshot) readOldBytes(x *log, e entry, b []byte) error {
	return s.readLog(x, b, int64(e.slot)*Chunk)
}

// readLog reads a range of a log's file.
func (s *Snapshot) readLog(x *log, b []byte, off int64) error {
	o, err := s.open(x)
	if err != nil {
		return err
	}
	return o.f.ReadAt(b, off)
}

// tableOf returns a reader for the table of a log, whose open file is o.
func (s *Snapshot) tableOf(x *log, o *openLog) *tableReader {
	if o.table == nil || o.table.t != x.header.table {
		o.table = newTableReader(o.f, x.point.from, x.header.table)
		o.table.cache, o.table.file = s.l.opt.TableCache(), fileID{s.l.cacheKey, x.number}
	}
	return o.table
}

// entry reads an entry of a log without a table.
func (o *openLog) entry(x *log, at entryPosition) (entry, error) {
	number, g := at.sector(), x.header.geo
	raw, err := o.sector(g.stepOffset(number/g.sectors()) + int64(number%g.sectors())*sectorSize)
	if err != nil {
		return entry{}, err
	}
	c, err := decodeSector(raw, x.number, number)
	if err == nil && (c.point.from != x.point.from || at.number() >= len(c.list)) {
		err = ErrCorrupt
	}
	if err != nil {
		return entry{}, err
	}
	return c.list[at.number()], nil
}

// sector reads a sector of entries. The last block is kept in memory. It is read again if the sector in it is still
// blank, because the sector may have been written since.
func (o *openLog) sector(at int64) ([]byte, error) {
	from := at / blockSize * blockSize
	raw := o.block[at-from:][:sectorSize]
	if o.at == from && !block.IsZero(raw) {
		return raw, nil
	}
	o.at = 0
	if err := o.f.ReadAt(o.block, from); err != nil {
		return nil, err
	}
	o.at = from
	return raw, nil
}

// indexedPosition returns the place of a chunk's entry. x is a copy of the log's struct, made while the log had no
// table.
func (l *Logs) indexedPosition(x *log, f File, p uint32) (at entryPosition, ok bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.readIndex(x, f); err != nil {
		return 0, false, err
	}
	at, ok = x.index[p]
	if !ok && x.entriesLost {
		err = ErrCorrupt
	}
	return at, ok, err
}

// indexedEntries returns the chunks between from and to for which a log without a table has entries, in ascending
// order. The entries lack checksums and real slots: the field slot only says whether the chunk was all zeros.
func (l *Logs) indexedEntries(x *log, f File, from, to uint32) ([]entry, error) {
	l.mu.Lock()
	err := l.readIndex(x, f)
	if err == nil && x.entriesLost {
		err = ErrCorrupt
	}
	var list []entry
	switch {
	case err != nil:
	case int64(to-from) < int64(len(x.index)): // hosts' writes wait for l.mu, so a short range must take little time
		for p := int64(from); p <= int64(to); p++ {
			if at, ok := x.index[uint32(p)]; ok {
				list = append(list, entry{chunk: uint32(p), slot: at.zeros()})
			}
		}
	default:
		for p, at := range x.index {
			if from <= p && p <= to {
				list = append(list, entry{chunk: p, slot: at.zeros()})
			}
		}
	}
	l.mu.Unlock()
	slices.SortFunc(list, func(a, b entry) int { return cmp.Compare(a.chunk, b.chunk) })
	return list, err
}

// readIndex loads the map from chunks to entry positions (log.index) for a log without a table. x is a copy of the
// log's struct; the map is stored in both the copy and the original. If a former process has written the log, its
// entries are read from the file. The caller holds l.mu, which is released in the meantime.
func (l *Logs) readIndex(x *log, f File) error {
	if x.index != nil {
		return nil
	}
	l.mu.Unlock()
	g := &logFile{File: f, l: l, number: x.number}
	var s scanResult
	err := g.rereadFailed()
	if err == nil {
		s, err = scanLog(g, x.header, false)
		err = cmp.Or(g.unread, err)
	}
	l.mu.Lock()
	if err != nil {
		return err
	}
	x.index, x.entriesLost = s.firstPositions(), s.entriesLost
	if o := l.logs[x.point.from]; o != nil && o.number == x.number && !o.header.hasTable {
		o.index, o.entriesLost = x.index, x.entriesLost
	}
	return nil
}
