package sim

import (
	"slices"

	simworld "github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// replicaWrite is a Write or a Zero that a replica is carrying out.
type replicaWrite struct {
	n    *node
	pool *simPool
	r    *simReplica
	cmd  *peer.Command
	step func(func()) // waits for the disk
	end  func(peer.Response, []byte)

	setsIntents bool
	changed     func() // tells the read cache that the write is over; nil until it changes bytes
}

func (w *replicaWrite) regions() (first, last uint32) {
	return uint32(w.cmd.Off / w.r.spec.Region), uint32((w.cmd.Off + w.cmd.Len - 1) / w.r.spec.Region)
}

// begin makes the write-intent bits durable first, unless the replica has them.
func (w *replicaWrite) begin() {
	for g, last := w.regions(); g <= last; g++ {
		w.r.writing[g]++
		w.setsIntents = w.setsIntents || w.r.intentBits[g] < w.cmd.Seq
	}

	if w.setsIntents {
		w.step(w.setIntents)
	} else {
		w.step(w.apply)
	}
}

func (w *replicaWrite) setIntents() {
	r, cmd := w.r, w.cmd

	for g, last := w.regions(); g <= last; g++ {
		r.intentBits[g] = max(r.intentBits[g], cmd.Seq)
		if !w.n.c.isPlanted(BreakMissed) {
			r.outOfSync.NoteIntent(g)
		}
	}

	r.seq, r.durable = max(r.seq, cmd.Seq), max(r.durable, cmd.Durable)
	w.step(w.apply)
}

// apply changes the bytes in memory, unless the replica refuses the write.
func (w *replicaWrite) apply() {
	c, r, cmd := w.n.c, w.r, w.cmd

	switch isFull := w.pool.full && c.w.Rand.Chance(0.7); {
	case isFull && c.isPlanted(BreakFull):
		w.finish(nil)
		return
	case isFull:
		w.finish(peer.ErrNoSpace)
		return
	case cmd.Repair && cmd.Strict && !r.matchesStoredSums(cmd): // A reader has accepted the suspect bytes.
		w.finish(peer.ErrBusy)
		return
	case c.isPlanted(BreakRepairByHint) && cmd.Off%sumBlock == 0 && cmd.Len%sumBlock == 0:
		cmd.Repair = cmd.Repair || r.hasOutdatedSum(cmd.Off, cmd.Len) && r.matchesStoredSums(cmd)
	}

	w.changeBytes()

	if !cmd.Volatile {
		w.flush()
		return
	}

	r.volatile = true
	r.noteWritten(cmd.Off, cmd.Len, true)
	w.finish(nil)
}

func (w *replicaWrite) changeBytes() {
	c, r, cmd := w.n.c, w.r, w.cmd

	if w.setsIntents || !c.isPlanted(BreakWrittenBlocks) {
		r.outOfSync.NoteWrite(cmd.Off, cmd.Len, r.spec.Region)
	}

	w.changed = w.n.store.invalidateCache(r, cmd)
	c.noteRepaired(w.pool.id, r, cmd)
	c.noteOverwrite(r, cmd)
	r.copyOnWrite(cmd)
	r.allocateChunks(cmd.Off, cmd.Len)

	if cmd.Kind == peer.Write {
		r.data.Write(cmd.Off, cmd.Data)
	} else if !c.isPlanted(BreakZero) || w.n.host != 0 {
		r.data.Zero(cmd.Off, cmd.Len)
	}

	if cmd.Repair {
		c.checkRepair(w.pool.id, r, cmd)
	}
}

// flush makes the bytes durable. Where writes are acknowledged from memory, it ends only after the earlier flushes.
func (w *replicaWrite) flush() {
	n, r := w.n, w.r
	incarnation, earlier, fl := r.incarnation, slices.Clone(n.flushes), r.data.FlushRange(w.cmd.Off, w.cmd.Len)
	n.flushes = append(n.flushes, fl)

	var done func()
	done = func() {
		if r.volatile && n.hasEarlierFlush(r, earlier) {
			w.step(done)
			return
		}

		n.flushes = slices.DeleteFunc(n.flushes, func(x *simworld.Flush) bool { return x == fl })
		w.endFlush(fl, n.c.w.Rand.Chance(w.pool.errorRate) || r.incarnation != incarnation)
	}

	w.step(done)
}

func (w *replicaWrite) endFlush(fl *simworld.Flush, hasFailed bool) {
	c, r, cmd := w.n.c, w.r, w.cmd
	c.noteWriteFlushed(r, cmd)

	switch {
	case hasFailed && c.isPlanted(BreakFlush):
		fl.Failed(c.w.Rand)
		fl = r.data.FlushRange(cmd.Off, cmd.Len)
	case hasFailed:
		fl.Failed(c.w.Rand)
		r.data.Reload(cmd.Off, cmd.Len)
		w.n.loseUnflushed(r)
		w.finish(peer.ErrMedium)

		return
	}

	fl.Done()
	c.blackOutIfDue()
	r.noteWritten(cmd.Off, cmd.Len, false)
	w.finish(nil)
}

func (w *replicaWrite) finish(err error) {
	for g, last := w.regions(); g <= last; g++ {
		w.r.writing[g]--
	}

	if w.changed != nil {
		w.changed()
	}

	w.end(peer.Response{Err: err}, nil)
}
