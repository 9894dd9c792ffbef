package requests

import (
	"cmp"
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/whatif/rehearsal"
)

// Propose commits the catalog command of an admin's call, and retries until the outcome is known. The request id makes
// the retries idempotent. After a success it waits for this node's views (package views), so that the next step of the
// call sees the change. A command that reduces backups needs the right to delete for good. Whatever reduces
// protection is announced (announce.go).
func (p Proposer) Propose(ctx context.Context, c catalog.Command) error {
	e := p.effectOf(ctx, c.Time, c.Body)
	if err := MayLose(ctx, e.before, e.before.BackupReductions(c.Body)...); err != nil {
		return err
	}

	return p.propose(ctx, c, e)
}

// Commit atomically commits several catalog commands for one API call. If the catalog refuses one of them, none takes
// effect. Without a command it records only the request id, so that a repetition does not act on a later state.
func (p Proposer) Commit(ctx context.Context, request string, commands ...catalog.Body) error {
	if again, err := p.Applied(ctx, request); again || err != nil {
		return err
	}

	c := catalog.Command{Request: request, Body: catalog.Batch(commands)}
	switch len(commands) {
	case 0:
		c.Body = catalog.AddEvents{}
	case 1:
		c.Body = commands[0]
	}

	e := p.effectOf(ctx, time.Time{}, commands...)
	if err := cmp.Or(MayLose(ctx, e.before, e.before.BackupReductions(c.Body)...), e.err); err != nil {
		return err
	}

	return p.propose(ctx, c, e)
}

// propose commits a command that has the effect e, unless it does harm that is not accepted, or is only rehearsed.
func (p Proposer) propose(ctx context.Context, c catalog.Command, e effect) error {
	id, again, err := p.ID(ctx, c.Request)
	if err != nil {
		return err
	}

	if !again || rehearsal.IsOn(ctx) {
		if err := p.refuseEffect(ctx, e); err != nil {
			return err
		}

		c.Request = id
		if _, _, err := calls.Propose(ctx, p.Cluster, p.withConsequences(ctx, c, e), nil); err != nil {
			return err
		}
	}

	p.Settle(ctx)

	return nil
}

// withConsequences adds to a command what must be in the same entry of the log: the announcement of its reductions, the
// record of the access that it removes, the end of tokens whose maker may be gone, and the record of its call.
func (p Proposer) withConsequences(ctx context.Context, c catalog.Command, e effect) catalog.Command {
	if p.Cluster.State() != e.before { // The nodes may have taken seconds to tell their facts.
		e = p.effectOf(ctx, c.Time, c.Body)
	}

	ends := endsForUnknownMakers(e.before, c.Body)

	who := api.Who(ctx)
	if who != "" && e.err == nil {
		for _, b := range Announcement(e.before, who, e.reductions()) {
			c.Body = followedBy(c.Body, b)
		}

		c = withRevocations(ctx, c, e)
	}

	for _, end := range ends {
		c.Body = followedBy(c.Body, end)
	}

	return p.withRecord(ctx, c, catalog.RecordCall{})
}
