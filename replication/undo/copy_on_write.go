package undo

import (
	"cmp"
	"slices"
	"sync"

	"github.com/pmsapp/pmsapp/internal/block"
)

// Range is a range of the replica's bytes.
type Range = block.Extent

const (
	maxClaimChunks = 512            // how many chunks a claim has at most; that is 8 MiB
	maxRun         = maxClaimChunks // the most chunks in one run (a flushed append to the log)
	readers        = 8              // how many goroutines read the old bytes of a claim
)

// claim is a set of chunks for which one caller of Save is doing the copy-on-write. Other callers that need one of
// these chunks wait until the claim ends.
type claim struct {
	list   []entry
	data   []byte         // the old bytes of all chunks that are not zeros, one after the other
	result chan runResult // receives the outcome of the run that has written the claim
	done   chan struct{}
	ahead  bool // no write needs its chunks yet (SaveAhead)
}

func newClaim() *claim { return &claim{result: make(chan runResult, 1), done: make(chan struct{})} }

// runResult is the message to a claim that waits for a run (one flushed write to the log).
type runResult struct {
	lead bool  // the goroutine of this claim has to carry out the next run
	err  error // why the run has failed
}

// IsSaved reports whether a range may be overwritten without copy-on-write (Save), because its old bytes are durable
// already, or no snapshot needs them. It takes no lock and allocates no memory.
func (l *Logs) IsSaved(off, n int64) bool {
	s := l.saved.Load()
	return s == nil || s.hasAll(off, n)
}

// Save does the copy-on-write: it makes the old bytes of ranges durable, unless the newest log has them already. After
// it has returned nil, all ranges may be changed. No range may be empty. After an error, only ranges for which IsSaved
// returns true may be changed. If the disk has failed, the error remains until the logs are opened again. If there was
// no space, Save fails until space is available.
func (l *Logs) Save(list ...Range) error {
	if l.isRollingBack.Load() {
		l.RecoverSaved(list...)
	}

	return inClaims(list, l.save)
}

// inClaims divides ranges into parts of at most maxClaimChunks chunks, and calls save for each until it fails.
func inClaims(list []Range, save func([]Range) error) error {
	part, chunks := make([]Range, 0, len(list)), int64(0)
	for _, r := range list {
		for off, end := r.Off, r.Off+r.Len; off < end; {
			next := min(end, (off/Chunk+maxClaimChunks-chunks)*Chunk)
			part, chunks = append(part, Range{Off: off, Len: next - off}), chunks+(next-1)/Chunk-off/Chunk+1
			off = next
			if chunks < maxClaimChunks {
				continue
			}
			if err := save(part); err != nil {
				return err
			}
			part, chunks = part[:0], 0
		}
	}
	return save(part)
}

// BeginRepair must be called before live bytes are repaired, and the function that it returns (end) must be called
// afterwards. A repair does no copy-on-write, because the old bytes were wrong: snapshots get the right bytes, too.
// Until end is called, live bytes are not read for logs or snapshots, since they may be only partly repaired.
func (l *Logs) BeginRepair() (end func()) {
	l.repairMu.Lock()
	l.repairCount.Add(1)
	return func() {
		l.repairCount.Add(1)
		l.repairMu.Unlock()
	}
}

// save is Save for ranges with at most maxClaimChunks chunks together.
func (l *Logs) save(list []Range) error {
	for {
		mine, others, err := l.claimChunks(list)
		if err != nil || mine == nil && others == nil {
			return err
		}
		if mine != nil {
			if err := l.readOld(mine); err != nil {
				return err
			}
			if err := l.appendClaim(mine); err != nil {
				return err
			}
		}
		for _, k := range others {
			<-k.done // if the other claim has failed, the next round claims the chunk
		}
	}
}

// claimChunks makes the caller responsible for the copy-on-write of those chunks in list that are neither saved nor
// being saved. The result mine is the claim for them, or nil. The result others lists the claims of other callers that
// are saving the remaining chunks.
func (l *Logs) claimChunks(list []Range) (mine *claim, others []*claim, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.saved.Load()
	if s == nil {
		return nil, nil, nil
	}
	for _, r := range list {
		for p := range chunksIn(r) {
			if s.has(p) {
				continue
			}
			if l.err != nil {
				return nil, nil, l.err
			}
			if k := l.claims[p]; k != nil && k != mine {
				if !slices.Contains(others, k) {
					others = append(others, k)
				}
			} else if k == nil {
				if mine == nil {
					mine = newClaim()
				}
				l.claims[p] = mine
				mine.list = append(mine.list, entry{chunk: p})
			}
		}
	}
	return mine, others, nil
}

// readOld reads the old bytes of a claim. If a block cannot be read, it gets a checksum that does not match. So
// reading it in a snapshot is a medium error, as it is in the replica itself. But if the failure may come from a
// temporary outage of a clone's source, readOld ends the claim, and returns ErrSourceUnavailable. A claim that saves
// ahead (SaveAhead) ends at any unreadable block.
func (l *Logs) readOld(k *claim) error {
	l.repairMu.RLock()
	defer l.repairMu.RUnlock()
	aways := sourceOutagesOf(l.opt.Live)
	slices.SortFunc(k.list, func(a, b entry) int { return cmp.Compare(a.chunk, b.chunk) })

	live, toRead := cmp.Or(l.opt.LiveToSave, l.opt.Live), k.list
	if k.ahead {
		toRead = skipHoles(live, k.list)
	}
	if len(toRead) == 0 {
		return nil
	}

	k.data = block.Get(len(toRead) * Chunk)
	var parts []Part // each part consists of adjacent chunks
	for i, e := range toRead {
		if i == 0 || e.chunk != k.list[i-1].chunk+1 {
			parts = append(parts, Part{Off: int64(e.chunk) * Chunk, Data: k.data[i*Chunk : i*Chunk]})
		}
		x := &parts[len(parts)-1]
		x.Data = x.Data[:len(x.Data)+Chunk]
	}
	at, n := 0, 0
	all := readParts(live, parts)
	isBad := func(bad []bool) bool { return slices.Contains(bad, true) }
	if slices.ContainsFunc(all, isBad) && (k.ahead || sourceOutagesOf(l.opt.Live) != aways) {
		err := ErrSourceUnavailable
		if k.ahead {
			err = errAheadUnread
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.releaseClaims([]*claim{k}, err)
		return err
	}
	for i, bad := range all {
		list := k.list[at:][:len(parts[i].Data)/Chunk]
		sumChunks(list, parts[i].Data, bad)
		at += len(list)
	}
	// Remove the chunks that are zeros from the data: the log stores no bytes for them.
	for i := range k.list {
		if k.list[i].slot == slotZeros {
			continue
		}
		if n != i {
			copy(k.data[n*Chunk:], k.data[i*Chunk:][:Chunk])
		}
		n++
	}
	return nil
}

// sourceOutagesOf returns how many times the source of a clone was unavailable (SourceBacked). It returns 0 if v is not
// a clone.
func sourceOutagesOf(v Live) uint64 {
	if x, ok := v.(SourceBacked); ok {
		return x.SourceOutages()
	}
	return 0
}

// readParts reads several parts of the live replica concurrently, and returns for each part which blocks could not be
// read (see readLive). The parts are in ascending order, and only the last one may reach beyond the end of the replica.
func readParts(v Live, parts []Part) (bad [][]bool) {
	bad = make([][]bool, len(parts))
	inside := len(parts)
	if last := &parts[inside-1]; last.Off+int64(len(last.Data)) > v.Size() {
		inside--
	}
	if many, ok := v.(ManyReader); ok && inside > 1 && many.ReadMany(parts[:inside]) {
		for i, x := range parts {
			if x.Err != nil || i == inside {
				bad[i] = readLive(v, x.Data, x.Off)
			}
		}
		return bad
	}
	work := func(from int) {
		for i := from; i < len(parts); i += readers {
			bad[i] = readLive(v, parts[i].Data, parts[i].Off)
		}
	}
	var all sync.WaitGroup
	for i := 1; i < min(readers, len(parts)); i++ {
		all.Go(func() { work(i) })
	}
	work(0)
	all.Wait()
	return bad
}

// sumChunks sets the CRCs of entries for adjacent chunks, whose bytes are b; tail.put adds the hashes. The parameter
// bad says which blocks could not be read (nil: none). These get a checksum that deliberately does not match.
func sumChunks(list []entry, b []byte, bad []bool) {
	for i := range list {
		e := &list[i]
		e.slot = slotZeros
		for k := range e.sums {
			at := i*blocksPerChunk + k
			part := b[at*blockSize:][:blockSize]
			e.sums[k] = crcOf(part)
			if !block.IsZero(part) {
				e.slot = 0
			}
			if bad != nil && bad[at] {
				e.slot = 0
				e.sums[k] ^= poisonMask
			}
		}
	}
}

// poisonMask is XORed into the checksum of a block that could not be read, so that reading the block from the log fails
// its checksum.
const poisonMask = 0x5bad5bad

// readLive reads whole blocks of the replica, and returns which of them could not be read; nil means that all could.
// Beyond the end of the replica it returns zeros.
func readLive(v Live, b []byte, off int64) (bad []bool) {
	n := max(0, min(int64(len(b)), v.Size()-off))
	clear(b[n:])
	if n == 0 || v.ReadAt(b[:n], off) == nil {
		return nil
	}
	bad = make([]bool, len(b)/blockSize)
	for at := int64(0); at < n; at += blockSize {
		if part := b[at:min(at+blockSize, n)]; v.ReadAt(part, off+at) != nil {
			clear(part)
			bad[at/blockSize] = true
		}
	}
	return bad
}

// appendClaim queues a claim's old bytes for a group commit to the newest log, and waits until they are durable. If no
// commit is in progress, the caller performs it; otherwise another goroutine may include the claim in its own commit.
func (l *Logs) appendClaim(k *claim) error {
	l.mu.Lock()
	l.waiting = append(l.waiting, k)
	lead := !l.running
	l.running = true
	l.mu.Unlock()
	if !lead {
		if v := <-k.result; !v.lead {
			return v.err
		}
	}
	return l.leadRun(k)
}

// leadRun does a group commit: it writes the caller's claim and other waiting claims in one run, with one flush. Then
// the first claim that is still waiting leads the next run.
func (l *Logs) leadRun(k *claim) error {
	l.mu.Lock()
	l.waiting = slices.DeleteFunc(l.waiting, func(o *claim) bool { return o == k })
	run, chunks := []*claim{k}, len(k.list)
	for len(l.waiting) > 0 && chunks+len(l.waiting[0].list) <= maxRun {
		run, chunks = append(run, l.waiting[0]), chunks+len(l.waiting[0].list)
		l.waiting = slices.Delete(l.waiting, 0, 1)
	}
	l.mu.Unlock()
	broken, err := l.writeRun(run)
	l.mu.Lock()
	if broken && l.err == nil {
		l.err = err
	}
	l.releaseClaims(run, err)
	if n := len(l.waiting); n > 0 {
		l.waiting[0].result <- runResult{lead: true}
	} else {
		l.running = false
	}
	l.mu.Unlock()
	for _, o := range run[1:] {
		o.result <- runResult{err: err}
	}
	return err
}

// releaseClaims ends the claims of a run. If the run was written, their chunks may be changed from now on. The caller
// holds l.mu.
func (l *Logs) releaseClaims(run []*claim, err error) {
	s := l.saved.Load()
	for _, k := range run {
		for _, e := range k.list {
			delete(l.claims, e.chunk)
			if err == nil && s != nil {
				s.add(e.chunk)
			}
		}
		block.Put(k.data)
		k.data = nil
		close(k.done)
	}
}
