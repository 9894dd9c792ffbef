package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// A former leader may lack the last entries that it has sent. Its peers cannot tell whether a power cut has ended a
// parallel append, or the disk was reverted to just before a commit. So the node takes these entries back before it
// votes. See DESIGN.md, "Parallel appends".

// sentEntriesTimeout is long enough for the entries of one write over the slow link to a witness.
const sentEntriesTimeout = 30 * time.Second

// sentEntriesQuery asks a peer for the entries that the caller has sent it as the leader of a term.
type sentEntriesQuery struct {
	Term  uint64 `json:"Term"`
	After uint64 `json:"After"` // the index of the last entry that the caller has
}

// sentEntries answers a sentEntriesQuery.
type sentEntries struct {
	Encoded [][]byte `json:"Encoded"` // consecutive entries, in the format of the store
	// ExceedsOneWrite says that the peer has more of them than a parallel append can hold. Encoded is then empty.
	ExceedsOneWrite bool `json:"ExceedsOneWrite,omitempty"`
}

// recoverSentEntries appends the entries that the peers have from this node's leadership, and that its log lacks. If a
// power cut cannot have lost so many, it returns that as evidence of a revert.
func (c *Cluster) recoverSentEntries(ctx context.Context, byPeer map[string]evidence, q sentEntriesQuery) (why string,
	_ error) {
	ctx, cancel := context.WithTimeout(ctx, sentEntriesTimeout)
	defer cancel()

	var recipients []string
	for addr, seen := range byPeer {
		if seen.Within == q.Term && seen.Index > q.After {
			recipients = append(recipients, addr)
		}
	}

	answers := askPeers(ctx, c, recipients, sentEntriesMethod, q)

	var longest [][]byte
	for _, answer := range answers {
		if answer.ExceedsOneWrite {
			return fmt.Sprintf("it has sent much more as the leader than its log has, which ends at %d", q.After), nil
		}

		if len(answer.Encoded) > len(longest) {
			longest = answer.Encoded
		}
	}

	for _, addr := range recipients {
		_, hasAnswered := answers[addr]
		if !hasAnswered && byPeer[addr].Index > q.After+uint64(len(longest)) {
			return "", fmt.Errorf("%w: the node at %s has entries of the catalog's log that this node lacks, and has "+
				"not returned them; start this node again", ErrCall, addr)
		}
	}

	return "", c.appendSentEntries(longest, q.After)
}

// appendSentEntries appends encoded entries to a log that ends at an index.
func (c *Cluster) appendSentEntries(entries [][]byte, last uint64) error {
	if len(entries) == 0 {
		return nil
	}

	logs := make([]*raft.Log, len(entries))
	for i, encoded := range entries {
		logs[i] = new(raft.Log)

		if err := decodeLog(last+1+uint64(i), encoded, logs[i]); err != nil {
			// The error is not wrapped, because ErrCorrupt would count against this node's own catalog.
			return fmt.Errorf("%w: a peer has returned an entry that cannot be read: %v", ErrCall, err)
		}
	}

	c.log.Info("this node takes back entries that it has sent and its disk lacks", "entries", len(logs))

	return c.store.StoreLogs(logs)
}

// handleSentEntries answers from the log alone, because a restart since the caller's first question has erased the
// evidence.
func (c *Cluster) handleSentEntries(_ context.Context, _ ids.Node, q sentEntriesQuery) (sentEntries, error) {
	var answer sentEntries
	size := 0

	for index := q.After + 1; ; index++ {
		var entry raft.Log

		err := c.store.GetLog(index, &entry)
		if err != nil && !errors.Is(err, raft.ErrLogNotFound) {
			return sentEntries{}, fmt.Errorf("%w: reading entry %d: %v", ErrCall, index, err)
		}

		// An entry that is missing was never stored here, or a later leader has replaced or committed it.
		if err != nil || entry.Term != q.Term {
			break
		}

		encoded := encodeLog(&entry)

		size += len(encoded)
		if size > maxJournalRecord {
			return sentEntries{ExceedsOneWrite: true}, nil
		}

		answer.Encoded = append(answer.Encoded, encoded)
	}

	return answer, nil
}
