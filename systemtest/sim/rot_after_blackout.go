package sim

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// These faults are planted in what replicas say about their suspect blocks.
const (
	BreakSuspects       PlantedFault = "16: a replica names no suspect block"
	BreakOlderVersion   PlantedFault = "14: a replica without a checksum log calls its hints durable"
	BreakServedSuspect  PlantedFault = "23: a suspect block keeps its hint although somebody has got its bytes"
	BreakRepairByHint   PlantedFault = "23: a write that matches the hint of a suspect block skips the copy-on-write"
	BreakChecksumLog    PlantedFault = "16: the checksum of a write is not durable when the write is"
	BreakJoinerCorrects PlantedFault = "16: a returning replica never corrects the only member"
)

func rotFaults() []PlantedFault {
	return []PlantedFault{BreakHints, BreakSuspects, BreakOlderVersion, BreakServedSuspect, BreakRepairByHint,
		BreakChecksumLog, BreakJoinerCorrects}
}

func (b PlantedFault) needsRotRun() bool { return slices.Contains(rotFaults(), b) }

// These statistics show that rot runs do what they are made for.
const (
	statFormerWrites = "writes of former bytes"
	statCorrected    = "corrections of suspect blocks"
	statClearRefused = "regions that have stayed active for their suspect blocks"
)

// makeRotRun makes a run whose power cuts take unflushed checksums, and which ends with those of power_cuts.go.
func (p *plan) makeRotRun() {
	p.rot = true
	p.forces, p.restores, p.revertsMembers = false, false, false
	p.faultDuration, p.thinkTime, p.replace = 30*time.Second, max(p.thinkTime, 100*time.Millisecond), 0

	if p.c.isPlanted(BreakRepairByHint) { // With a checksum log no acknowledged write is suspect.
		p.version = catalog.DurableChecksumsSince - 1
	}

	// The power cuts leave out memory volumes, and most of them need two members.
	if p.c.seed%4 != 3 {
		p.copies[0] = 2
	}
	if p.c.seed%8 != 2 {
		p.memory, p.togglesDurability = false, false
	}
}

// repeatOrAlign makes a write cover one of a few blocks with a checksum, often with bytes that this block had before.
// Other bytes never match an old checksum.
func (p *plan) repeatOrAlign(o *op) *op {
	r := p.c.w.Rand
	whole := sumBlockWrite(int64(r.Intn(3)), 0)
	o.block, o.n = whole.block, whole.n

	if !r.Chance(0.5) {
		return o
	}

	skip := r.Intn(3)
	for _, earlier := range slices.Backward(p.c.history.ops) {
		if earlier.kind != opWrite || earlier.ret == 0 || earlier.vol != o.vol || earlier.block != o.block ||
			earlier.n != o.n {
			continue
		}

		if skip == 0 {
			o.former = earlier.value()
			p.c.stats[statFormerWrites]++

			break
		}

		skip--
	}

	return o
}

// startBlackouts plans the next blackout of a rot run.
func (c *Cluster) startBlackouts() {
	if c.plan.rot {
		c.after(time.Second, 8*time.Second, func() { c.isBlackoutDue = true })
	}
}

// blackOutIfDue is called when a replica has made a write durable, which other replicas may lack. It cuts the power of
// all nodes if that is due. One storage node boots much later than the others.
func (c *Cluster) blackOutIfDue() {
	if !c.isBlackoutDue {
		return
	}
	c.isBlackoutDue = false

	c.after(0, time.Microsecond, func() {
		late := c.nodes[c.w.Rand.Intn(c.plan.storage)]
		for _, n := range c.nodes {
			if n != late {
				c.crash(n, true)
			}
		}

		if !late.isLongPaused && !c.isProtected(late.host) {
			late.stop(true)
		}
		c.after(4*time.Second, 12*time.Second, func() {
			if !late.proc.Alive() {
				late.start()
			}
			c.startBlackouts()
		})
	})
}
