package controller

import (
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// generation fences the former servers of one volume within an epoch: the nodes refuse commands of lower generations. A
// volume gets one when it is reopened, or when another node serves it. See "Reopening a volume" in DESIGN.md.
type generation struct {
	number uint32
	since  time.Duration // when it was given
	// The field reopened says that the volume was served before in this epoch. So the state that a node has reported
	// for its replica is out of date. It is current again once the node has answered a query that was sent after the
	// node confirmed the generation.
	reopened bool
	// The field lost names the volume's former server, if the leader has lost its connection to the mirror there. That
	// node then gets only the short Config.SuspectGrace to confirm the generation, because the leader has already
	// waited for it.
	lost ids.Node
}

// confirmedGeneration is a generation that a node has confirmed, with a logical timestamp (common.nextID) of the
// confirmation.
type confirmedGeneration struct {
	number uint32
	at     uint64
}

// raiseGeneration gives a volume its next generation. The nodes are told in the same step, by driveGenerations.
func (c *Core) raiseGeneration(id ids.Volume, reopened bool, lost ids.Node) {
	old := c.current.generations[id]
	c.current.generations[id] = generation{number: old.number + 1, since: c.now, reopened: reopened || old.reopened,
		lost: lost}
	c.recheckGenerations()
}

// recheckGenerations makes driveGenerations look at all nodes again.
func (c *Core) recheckGenerations() {
	for _, n := range c.current.order {
		n.mayLackGenerations = true
	}
}

// knowsGeneration tells whether a node obeys only the present generation of a volume, and has reported the state of its
// replica since it confirmed that generation.
func (f *fence) knowsGeneration(node ids.Node, id ids.Volume) bool {
	t, isGiven := f.generations[id]
	if !isGiven {
		return true
	}
	n := f.nodes[node]
	if n == nil || !n.up {
		return false
	}
	k := n.generations[id]
	return k.number == t.number && (!t.reopened || n.lastAnswered > k.at)
}

// driveGenerations tells the nodes the generations that they do not know yet.
func (c *Core) driveGenerations() {
	for _, n := range c.current.order {
		if n.up && n.mayLackGenerations && len(c.current.generations) > 0 {
			c.sendGenerations(n)
		}
	}
}

// sendGenerations tells a node the generations that it does not know yet. If the node does not confirm one, for example
// because a disk is still executing a command of the former server, it is told again after a pause.
func (c *Core) sendGenerations(n *node) {
	if c.now < n.resendGenerationsAt {
		c.wakeAt(n.resendGenerationsAt)
		return
	}
	n.mayLackGenerations = false
	for i := range c.view.Volumes {
		id := c.view.Volumes[i].ID
		t, isGiven := c.current.generations[id]
		if !isGiven || n.generations[id].number == t.number || n.sendingGenerations[id] {
			continue
		}
		n.sendingGenerations[id] = true
		attempt := n.attempt
		c.send(catalog.Place{Node: n.id}, peer.Command{Kind: peer.SetGeneration, Volume: id, Generation: t.number},
			func(ev CommandDone) {
				if n.attempt != attempt {
					return // the answer belongs to a former session
				}
				delete(n.sendingGenerations, id)
				n.working[id] = errors.Is(ev.Err, peer.ErrBusyProgressing)
				// Rescan all volumes only after the last answer: there may be hundreds of answers, and each scan takes
				// time.
				if len(n.sendingGenerations) == 0 {
					c.recheckAll()
				}
				if ev.Err != nil {
					n.mayLackGenerations, n.resendGenerationsAt = true, c.now+c.cfg.PollBusy
					return
				}
				n.generations[id] = confirmedGeneration{number: t.number, at: c.nextID()}
				if t.reopened {
					n.pollNext, n.poll = true, backoff{}
				}
				// The generation may have been raised again meanwhile.
				n.mayLackGenerations = n.mayLackGenerations || c.current.generations[id].number != t.number
			})
	}
}

// lacksGeneration tells whether a member's node is in reach and does not know the present generation of the volume yet,
// or has not said since what state its replica is in.
func (c *Core) lacksGeneration(tv *catalog.Volume) bool {
	if _, isGiven := c.current.generations[tv.ID]; !isGiven {
		return false
	}
	for _, p := range tv.InSync {
		if n := c.current.nodes[p.Node]; n != nil && n.up && !c.current.knowsGeneration(p.Node, tv.ID) {
			return true
		}
	}
	return false
}
