package controller

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
)

// If no member of a volume can be used, an eligible replica takes their place (invariant 44; "Eligible replicas" in
// DESIGN.md).

// findReadmission returns an eligible replica that is fenced and intact, if the volume has one.
func (c *Core) findReadmission(tv *catalog.Volume) (catalog.Readmission, bool) {
	for _, p := range tv.Replicas {
		if !tv.MayReadmit(p) || !c.current.knowsGeneration(p.Node,
			tv.ID) || c.isRemoving(p.Node) || c.isSwitching(tv.ID) {
			continue
		}

		// The replica is judged as it would have been when it left.
		left, _ := tv.StaleReplicaIn(p.Pool)
		then := *tv
		then.LastServed, then.Arrivals = left.Epoch, nil

		kind, rep, _ := c.assessReplica(&then, p)
		if kind == good && uint64(rep.Seq) >= max(left.MinSeq, tv.ProgressMark) {
			return catalog.Readmission{Volume: tv.ID, Version: tv.Version, Servings: tv.Servings, Place: p,
				MinSeq: max(left.MinSeq, uint64(knownDurable(tv, &rep)))}, true
		}
	}

	return catalog.Readmission{}, false
}

// planReadmission adds a readmission to the plan if the volume needs one, and its members have had their time to
// answer. It returns false if the volume has to do with its members.
func (c *Core) planReadmission(v *vol, j *memberVerdicts, p *volumePlan) bool {
	if j.count[good]+j.count[restarted] > 0 {
		return false
	}

	w, isFound := c.findReadmission(j.tv)
	if !isFound {
		return false
	}

	v.setStatus(p, TakingOver, "the replica on node "+c.nodeName(w.Place.Node)+" has every write, and is readmitted")
	for i, m := range j.tv.InSync {
		at := c.removableAt(v.id, m.Node)
		if j.verdicts[i] == unfenced && c.now < at {
			c.current.judge.dueBy(at)
			return true
		}
	}

	w.Intact = j.countBad() == 0
	p.readmit = append(p.readmit, w)

	return true
}

// readmitReplicas proposes the planned readmissions. An unknown outcome blocks nothing: the catalog applies either the
// readmission or a RecordServed of the same in-sync set, and skips the other.
func (c *Core) readmitReplicas(p *volumePlan) {
	if len(p.readmit) == 0 || !c.current.readmission.due(c.now, c.current.judge.dueBy) {
		return
	}

	cmd := catalog.ReadmitReplicas{Epoch: c.current.epoch, Volumes: p.readmit[:min(len(p.readmit), c.cfg.Batch)]}
	c.proposeAttempt(&c.current.readmission, cmd, func(d Decided) {
		for _, w := range cmd.Volumes {
			if d.Err == nil && !slices.Contains(d.Outcome.Left, w.Volume) {
				c.logEvent(event.MemberAdded, w.Volume, w.Place.Node, event.Args{})
			}
		}
	})
}

// reopenForReadmission is called for an open volume that has no member in reach. Its mirror would wait for them, so it
// is closed if an eligible replica can take their place. Another node's mirror may still reach them.
func (c *Core) reopenForReadmission(v *vol, tv *catalog.Volume) {
	_, isFound := c.findReadmission(tv)
	if isFound && v.stage == open && v.server == c.self {
		c.reopenVolume(v, "no in-sync replica is in reach, and another one has every write")
	}
}
