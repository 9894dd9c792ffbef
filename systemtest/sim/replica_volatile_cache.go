package sim

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	simworld "github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// volatileState describes what a replica may have only in memory. The dirty sectors themselves are in its file.
type volatileState struct {
	incarnation ids.ID // the replica's incarnation (invariant 10)
	// isMixed says that a failed flush has lost some writes, so it is no state of the volume until it has joined.
	isMixed  bool
	volatile bool // it has accepted writes that it did not have to flush
}

// newIncarnation gives a replica a new incarnation. It is a counter and not random, so that other random numbers stay
// the same.
func (c *Cluster) newIncarnation(r *simReplica) {
	c.incarnations++
	r.incarnation, r.volatile = ids.ID{}, false
	binary.BigEndian.PutUint64(r.incarnation[:], c.incarnations)
}

// matchesIncarnation tells whether a command is meant for the replica's present incarnation.
func (s *storeSession) matchesIncarnation(r *simReplica, c *peer.Command) bool {
	switch c.Kind {
	case peer.Create, peer.Delete, peer.Reset, peer.Grow:
		return true
	}
	if c.Kind.IgnoresIncarnation() {
		return true
	}
	if c.Kind == peer.ReadIntents || s.incarnations[c.Volume].IsZero() {
		s.incarnations[c.Volume] = r.incarnation
	}
	return s.incarnations[c.Volume] == r.incarnation || s.st.n.c.isPlanted(BreakRestarted)
}

// flush carries out a Flush command, and calls end with the answer.
func (n *node) flush(pool *simPool, r *simReplica, step func(func()), end func(peer.Response, []byte)) {
	inc, earlier, fl := r.incarnation, slices.Clone(n.flushes), r.data.Flush()
	n.flushes = append(n.flushes, fl)
	var done func()
	done = func() {
		if n.hasEarlierFlush(r, earlier) {
			step(done)
			return
		}
		n.flushes = slices.DeleteFunc(n.flushes, func(x *simworld.Flush) bool { return x == fl })
		if bad := n.c.w.Rand.Chance(pool.errorRate) || r.incarnation != inc; bad && n.c.isPlanted(BreakFlush) {
			fl.Failed(n.c.w.Rand) // the next flush will find nothing to write
		} else if bad {
			fl.Failed(n.c.w.Rand)
			n.loseUnflushed(r)
			end(peer.Response{Err: peer.ErrMedium}, nil)
			return
		} else {
			fl.Done()
			r.noteFlushed()
		}
		end(peer.Response{}, nil)
	}
	step(done)
}

// hasEarlierFlush tells whether one of the earlier flushes of a replica is still in progress. Its data is not durable
// yet, and must be durable before that of a later flush.
func (n *node) hasEarlierFlush(r *simReplica, earlier []*simworld.Flush) bool {
	return slices.ContainsFunc(n.flushes, func(x *simworld.Flush) bool {
		return x.Of(r.data) && slices.Contains(earlier, x)
	})
}

// loseUnflushed is called when a flush has failed. Everything that was only in memory may be lost, including what other
// flushes were about to write.
func (n *node) loseUnflushed(r *simReplica) {
	if !r.volatile {
		return
	}
	n.c.stats["flushes that failed and lost what was in memory"]++
	if n.store != nil {
		delete(n.store.readCaches, r) // the replica is opened again
	}
	for _, fl := range n.flushes {
		if fl.Of(r.data) {
			fl.Failed(n.c.w.Rand)
		}
	}
	r.data.Flush().Failed(n.c.w.Rand)
	r.isMixed = true
	r.data.Reload(0, r.data.Size())
	r.unmaskFlips()
	r.dropVolatilePoints()
	n.c.newIncarnation(r)
}

// mayLackWrites tells whether a member of a volume may lack acknowledged writes, because its incarnation is not the one
// in the catalog.
func mayLackWrites(v *catalog.Volume, p catalog.Place, r *simReplica) bool {
	return slices.ContainsFunc(v.Volatile, func(x catalog.VolatileMember) bool {
		return x.Pool == p.Pool && x.Incarnation != r.incarnation
	})
}

// acknowledgedBytes returns a member's bytes of a range. These are the bytes in memory if the member acknowledges
// writes from memory, and otherwise the durable ones.
func (r *simReplica) acknowledgedBytes(off, n int64) []byte {
	if r.volatile {
		return r.unflipped(r.data.Read(off, n), off, n)
	}
	return r.uncorruptedBytes(off, n)
}

// noteLosses is called after each committed command. It enters new losses of unflushed data into the history.
func (c *Cluster) noteLosses() {
	for vol := range c.volIDs {
		v := c.committedVolume(vol)
		if v == nil || v.Losses == c.losses[vol] {
			continue
		}
		c.losses[vol] = v.Losses
		c.stats["times that what was not flushed may be lost"]++
		at := c.history.tick()
		c.history.ops = append(c.history.ops, &op{kind: opLoss, vol: vol, call: at, ret: at, at: c.w.Now()})
	}
}

// changeDurability is an admin who changes the durability of a volume from time to time.
func (c *Cluster) changeDurability() {
	if !c.plan.togglesDurability {
		return
	}
	c.w.After(c.w.Rand.Between(time.Second, 8*time.Second), func() {
		if l := c.leader(); l != nil && !c.faultsEnded {
			vol := c.w.Rand.Intn(len(c.volIDs))
			if v := c.committedVolume(vol); v != nil {
				c.stats["changes of durability"]++
				l.propose(catalog.SetDurability{Volume: v.ID, Memory: !v.Memory}, func(catalog.Result, error) {})
			}
		}
		c.changeDurability()
	})
}

// breakIncarnation returns the incarnation that a replica reports.
func (n *node) breakIncarnation(r *simReplica) ids.ID {
	if n.c.isPlanted(BreakRestarted) {
		return ids.ID{1}
	}
	return r.incarnation
}

// fencedAgain passes a newer answer of a session to the controller's core.
func (r *controllerShell) fencedAgain(s *session, f peer.FenceReport) {
	for attempt, x := range r.sessions {
		if x == s {
			r.step(controller.Polled{Attempt: attempt, Fenced: f})
			return
		}
	}
}
