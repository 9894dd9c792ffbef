package replica

import (
	"cmp"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// batch is a number of writes that are carried out together.
type batch struct {
	jobs   []job
	errs   []error     // the outcome of each job; nil if it has not failed so far
	writes []fileWrite // the writes that are given to the file, one for each job
	first  bool        // the writes copy bytes from the source of a clone (firstbatch.go)
}

// mapStep says whether a batch has to write the map of marks, and when.
type mapStep uint8

const (
	mapUnchanged mapStep = iota // the marks of all its writes are durable, with their numbers
	mapBeside                   // the marks are durable, but a number rises: the map is written beside the bytes
	mapFirst                    // the map is written before the bytes (invariant 12)
)

func (x *batch) add(j job, err error) { x.jobs, x.errs = append(x.jobs, j), append(x.errs, err) }

// runBatches carries out one batch of a lane after the other. It ends when no write waits there any more. If other
// jobs wait and all workers are busy, it lets these jobs go first.
func (r *replica) runBatches(p *pool, l *lane) {
	for x := r.batches.next(l); x != nil; x = r.batches.next(l) {
		r.runBatch(p, x)
		if p.work.allBusy() {
			p.work.run(job{p: p, r: r, lane: l})
			return
		}
	}
}

// runBatch carries out a batch, and answers its commands. Each step of a write is done for all writes of the batch
// together.
func (r *replica) runBatch(p *pool, x *batch) {
	if r.state() != nil && r.renew(true) {
		x.jobs[0].s.node.renewed()
	}
	plain, marked := r.batches.empty(), r.batches.empty()
	var first *batch // writes of a clone that copy bytes from its source
	r.use.RLock()
	if r.own != nil {
		first = r.batches.empty()
		first.first = true
	}
	for i, j := range x.jobs {
		if x.errs[i] = j.s.begin(j.c); x.errs[i] != nil {
			continue
		}
		if x.errs[i] = r.usable(j.c, j.s); x.errs[i] == nil {
			x.errs[i] = r.valid(j.c)
		}
		if x.errs[i] != nil {
			j.s.finish(j.c)
		}
	}
	step := mapUnchanged // for plain
	r.mu.Lock()
	for i, j := range x.jobs {
		switch {
		case x.errs[i] != nil:
		case first != nil && !r.own.holds(j.c.Off, j.c.Len):
			r.begin(j.c)
			first.add(j, nil)
		case !r.begin(j.c):
			plain.add(j, nil)
		case !j.c.Volatile && r.marks.isMarked(r.regions(j.c)):
			plain.add(j, nil)
			step = mapBeside
		default:
			marked.add(j, nil)
		}
	}
	r.mu.Unlock()
	// Writes to regions that are marked already go first. The others have to wait until their marks are durable, or
	// until bytes were copied. Other workers take these.
	if len(plain.jobs) > 0 && r.leave(p, marked) {
		marked = nil
	}
	if first != nil && len(first.jobs) < len(x.jobs) && r.leave(p, first) {
		first = nil
	}
	r.carry(p, plain, step)
	if marked != nil {
		r.carry(p, marked, mapFirst)
	}
	if first != nil {
		r.carryFirst(first)
	}
	r.use.RUnlock()
	for i, j := range x.jobs {
		if x.errs[i] != nil {
			j.end(x.errs[i])
		}
	}
	r.batches.put(x)
	r.batches.end(plain)
	if marked != nil {
		r.batches.end(marked)
	}
	if first != nil {
		r.batches.end(first)
	}
}

// leave gives a part of a batch to another worker, if one is free, and if nobody waits to have the replica alone.
// Otherwise it returns false. The writes must not wait for a worker to become free: they hold the lock use meanwhile,
// and all workers could be busy with commands that wait for somebody who waits for use.
func (r *replica) leave(p *pool, x *batch) bool {
	if len(x.jobs) == 0 || !r.use.TryRLock() {
		return false
	}
	if !p.work.tryRun(job{p: p, r: r, marked: x}) {
		r.use.RUnlock()
		return false
	}
	return true
}

// runMarked carries out those writes of a batch that need a mark, or copy bytes. leave has locked the replica's lock
// use for them, shared; runMarked unlocks it.
func (r *replica) runMarked(p *pool, x *batch) {
	if x.first {
		r.carryFirst(x)
	} else {
		r.carry(p, x, mapFirst)
	}
	r.use.RUnlock()
	r.batches.end(x)
}

// end answers the commands of a batch that were carried out.
func (b *batcher) end(x *batch) {
	for i, j := range x.jobs {
		j.s.finish(j.c)
		j.end(x.errs[i])
	}
	b.put(x)
}

// carry writes the data of a batch and flushes it, and writes the map as step says.
func (r *replica) carry(p *pool, x *batch, step mapStep) {
	if len(x.jobs) == 0 {
		return
	}
	var err error
	switch step {
	case mapUnchanged:
		err = r.storeBatch(p, x)
	case mapBeside:
		committed := r.beginCommit()
		err = r.storeBatch(p, x)
		err = cmp.Or(committed(), err)
	case mapFirst:
		if err = r.commit.do(); err == nil {
			err = r.storeBatch(p, x)
		}
	}
	r.mu.Lock()
	for i, j := range x.jobs {
		r.finish(j.c)
		if err != nil && x.errs[i] == nil && (step == mapFirst || !j.c.Volatile) {
			x.errs[i] = brokenError(err)
		}
	}
	r.mu.Unlock()
}

// beginCommit begins to make the map durable. The function that it returns waits for the outcome.
func (r *replica) beginCommit() (committed func() error) {
	if r.cuts.tend.replays() {
		return r.commit.do
	}
	outcome := make(chan error, 1)
	go func() { outcome <- r.commit.do() }()
	return func() error { return <-outcome }
}

// storeBatch keeps the old bytes that snapshots need, writes the data of a batch, and flushes it. It returns the error
// of the flush. The errors of single writes are in the batch.
func (r *replica) storeBatch(p *pool, x *batch) error {
	if !r.keepBatch(x) || !r.writeAll(p, x) {
		return nil
	}
	err := r.flush.do()
	if err == nil {
		r.prover.durable()
	}
	return err
}

// writeAll writes the data of a batch, and updates the checksums as write does. It returns true if the data have to be
// flushed.
func (r *replica) writeAll(p *pool, x *batch) (durable bool) {
	for _, j := range x.jobs {
		r.cache.writing(r.number, j.c.Off, j.c.Len)
		x.writes = append(x.writes, fileWrite{off: j.c.Off, data: j.c.Data})
	}
	if many, ok := r.data.(manyWriter); ok {
		many.writeMany(&p.queues, x.writes)
	} else {
		for i := range x.writes {
			x.writes[i].err = r.data.writeAt(x.writes[i].data, x.writes[i].off)
		}
	}
	for i, j := range x.jobs {
		x.errs[i] = r.wroteBlocks(j.c, x.writes[i].err)
		durable = durable || x.errs[i] == nil && !j.c.Volatile
	}
	return durable
}

// wroteBlocks tells the cache and the checksums how a write of whole blocks has ended. It returns the command's error.
func (r *replica) wroteBlocks(c *peer.Call, err error) error {
	r.cache.written(r.number, c.Off, c.Len)
	if err != nil {
		r.sums.fill(c.Off/sumBlock, c.Len/sumBlock, unknownSum)
	} else {
		r.sums.put(c.Off/sumBlock, c.Data)
	}
	return diskError("writing", err)
}
