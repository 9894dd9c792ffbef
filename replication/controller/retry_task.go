package controller

import (
	"cmp"
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// retryTask is work that is tried until it succeeds: a proposal to the catalog, or a command to a node. Only one
// attempt is under way at a time. After a failed attempt there is a pause, which grows with each further failure.
//
// The task does not know what the next attempt is. Its owner reads from the view what is still to be done, and calls
// proposeAttempt or sendAttempt when the task is due. So a proposal whose outcome is unknown needs no special
// treatment. If it was applied, the view shows that; if not, the owner proposes it again. Raft decides the proposals of
// one leader in the order in which they were made. So when the second one is decided, the first one is decided, too.
type retryTask struct {
	busy    bool          // an attempt is under way: set by proposeAttempt and sendAttempt
	pause   backoff       // the pause before the next attempt
	longest time.Duration // the longest pause; 0: Config.RetryMax
}

// due tells whether the next attempt may begin now. If only the pause prevents it, the function wake is called with the
// time at which the pause ends.
func (t *retryTask) due(now time.Duration, wake func(time.Duration)) bool {
	switch {
	case t.busy:
		return false
	case now < t.pause.next:
		wake(t.pause.next)
		return false
	}
	return true
}

// endAttempt records that an attempt of the task has ended. Success resets the task's backoff, and an error increases
// it.
func (c *Core) endAttempt(t *retryTask, err error) {
	t.busy = false
	if err == nil {
		t.pause = backoff{}
		return
	}
	t.pause.increase(c.now, c.cfg.RetryMin, cmp.Or(t.longest, c.cfg.RetryMax))
}

// proposalResult is the outcome of a proposal.
type proposalResult uint8

const (
	applied  proposalResult = iota // the catalog has applied the change
	unknown                        // it may be applied now or later, until a later proposal of this leader is decided
	outdated                       // it was rejected because it named an old version of the volume
	rejected                       // it was rejected for another reason
)

// resultOf returns the result that the error of a Decided stands for.
func resultOf(err error) proposalResult {
	var rej *catalog.Rejection
	switch {
	case err == nil:
		return applied
	case errors.Is(err, catalog.ErrUnknown):
		return unknown
	case errors.As(err, &rej) && rej.Why == catalog.WrongVersion:
		return outdated
	}
	return rejected
}

// propose proposes a change of the catalog. The callback end gets the outcome, unless the epoch ends first. If the
// proposal is rejected because the catalog has a newer epoch, this leader's epoch ends.
func (c *Core) propose(b catalog.Body, end func(Decided)) {
	id := c.nextID()
	c.current.proposals[id] = func(d Decided) {
		c.recheckAfter(b)
		end(d)
	}
	c.emit(Propose{ID: id, P: b})
}

// proposeAttempt proposes b as the next attempt of a task.
func (c *Core) proposeAttempt(t *retryTask, b catalog.Body, end func(Decided)) {
	t.busy = true
	c.propose(b, func(d Decided) {
		c.endAttempt(t, d.Err)
		end(d)
	})
}

// sendAttempt sends a command to a replica's node as the next attempt of a task.
func (c *Core) sendAttempt(t *retryTask, p catalog.Place, pc peer.Command, end func(CommandDone)) {
	t.busy = true
	c.send(p, pc, func(d CommandDone) {
		c.endAttempt(t, d.Err)
		end(d)
	})
}
