package requests

import (
	"context"
	"crypto/sha256"
	"iter"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file implements api.CallRecords, and adds the commands of a call to its record (DESIGN.md).

const (
	// maxRecordsOfCaller is how many records one token or user may have.
	maxRecordsOfCaller = 10_000
	// maxRecords is the number of all records from which only admins get further ones.
	maxRecords = 100_000
	// recordDoneTimeout bounds the wait for the last record of a call, which may have cost the quorum.
	recordDoneTimeout = 3 * time.Second
)

func recordKey(key string) ids.ID {
	sum := sha256.Sum256([]byte(key))
	return ids.ID(sum[:len(ids.ID{})])
}

// knownRequests returns the request ids of the newest commands, and those in the record of the call with this key.
func knownRequests(st *catalog.State, key string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, r := range st.Requests {
			if !yield(r.ID) {
				return
			}
		}

		record, _, _ := st.CallRecord(recordKey(key))
		slices.Values(record.Steps)(yield)
	}
}

// doneStep returns the request id of the command that finishes a record. No key is that long.
func doneStep(key string) string { return Step(key, "done") + "-done" }

// IsDone implements api.CallRecords.
func (p Proposer) IsDone(ctx context.Context, key string) (bool, error) {
	record, _, isKnown := p.Cluster.State().CallRecord(recordKey(key))
	if isKnown && record.Digest != p.callDigest(ctx) {
		return false, KeyReusedError()
	}
	if isKnown {
		return record.Done, nil
	}

	return p.Applied(ctx, doneStep(key))
}

// MayRecord implements api.CallRecords.
func (p Proposer) MayRecord(ctx context.Context, key string) error {
	return mayRecord(p.Cluster.State(), api.CallerOf(ctx), key)
}

func mayRecord(st *catalog.State, who api.Caller, key string) error {
	if _, _, isKnown := st.CallRecord(recordKey(key)); isKnown {
		return nil
	}

	all := 0
	for _, records := range st.Calls {
		all += len(records)
	}

	kind := api.ErrConflict.For(api.ReasonTooManyDeletions)
	const hint = "each call counts for a day; an admin with another token can do it now"
	switch {
	case len(st.Calls[who.Name]) >= maxRecordsOfCaller:
		return api.Errorf(kind, hint, "%s has made %d calls that destroy something", who.Name, maxRecordsOfCaller)
	case all >= maxRecords && who.Role != "admin":
		return api.Errorf(kind, hint, "all callers together have made %d calls that destroy something", maxRecords)
	}

	return nil
}

// RecordDone implements api.CallRecords.
func (p Proposer) RecordDone(ctx context.Context, key string) {
	ctx, cancel := context.WithTimeout(ctx, recordDoneTimeout)
	defer cancel()

	if id, _, err := p.ID(ctx, doneStep(key)); err == nil {
		_ = p.commitStep(ctx, id, catalog.RecordCall{Done: true}) // The call has succeeded all the same.
	}
}

// commitStep commits a command that changes nothing, so that the catalog remembers its request id.
func (p Proposer) commitStep(ctx context.Context, id string, record catalog.RecordCall) error {
	c := p.withRecord(ctx, catalog.Command{Request: id, Body: catalog.AddEvents{}}, record)
	_, _, err := calls.Propose(ctx, p.Cluster, c, nil)

	return err
}

// withRecord returns a command that also adds itself to the record of its call, if the call has to be recorded.
func (p Proposer) withRecord(ctx context.Context, c catalog.Command, record catalog.RecordCall) catalog.Command {
	key := api.RecordedKey(ctx)
	if key == "" || c.Request == "" {
		return c
	}

	record.Caller, record.Key, record.Digest = api.Who(ctx), recordKey(key), p.callDigest(ctx)
	c.Body = followedBy(c.Body, record)

	return c
}

// followedBy returns a batch with the commands of first, and then next.
func followedBy(first, next catalog.Body) catalog.Batch {
	if batch, isBatch := first.(catalog.Batch); isBatch {
		return append(slices.Clip(batch), next)
	}

	return catalog.Batch{first, next}
}
