package target

import "slices"

import "github.com/pmsapp/pmsapp/internal/iscsi"

// abortedTags remembers the tags of the most recently stopped tasks. It resolves a race: an initiator may send ABORT
// TASK for a task that another initiator has already aborted, while the TASK ABORTED status is still in transit.
// abortTask recognises such a task by its tag.
type abortedTags struct {
	tags []uint32 // a ring: a new tag replaces the oldest one
	n    int      // number of tags ever added
}

// add remembers the tag of a stopped task.
func (p *abortedTags) add(tag uint32) {
	p.tags[p.n%len(p.tags)] = tag
	p.n++
}

func (p *abortedTags) has(tag uint32) bool {
	return slices.Contains(p.tags[:min(p.n, len(p.tags))], tag)
}

// abortForOtherNexus aborts this session's matching tasks, on behalf of another nexus (SAM-5 5.3.1, TAS=1 in the
// control mode page). The initiator did not ask for this, so each of its tasks is answered with TASK ABORTED. The
// responses are sent only when every one of these tasks either keeps its range locked or can never reach a medium
// (invariant 4, dead writes stay dead). abortForOtherNexus returns the number of tasks.
func (s *session) abortForOtherNexus(match func(*Task) bool) int { return s.stopMatching(match, true) }

// taskAbortedResponse returns the TASK ABORTED answer for a task. It reads only the fields that come from the
// initiator's command header, because the device may still be using the others.
func taskAbortedResponse(t *Task) *iscsi.BHS {
	h := new(iscsi.BHS)
	flags, residual := byte(0), t.ExpIn
	if t.Write {
		residual = t.ExpOut
	}
	if residual > 0 {
		flags = iscsi.FlagUnderflow
	}
	h.Init(iscsi.OpSCSIResponse, iscsi.FlagFinal|flags)
	h.SetITT(t.Tag)
	h.SetStatus(statusTaskAborted)
	h.SetResidual(uint32(residual))
	return h
}
