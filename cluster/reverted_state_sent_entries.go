package cluster

import (
	"context"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// A former leader may lack the last entries that it has sent. Its peers cannot tell whether a power cut has ended a
// parallel append, or the disk was reverted to just before a commit. So the node takes these entries back before it
// votes. See DESIGN.md, "Parallel appends".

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
func (c *Cluster) recoverSentEntries(ctx context.Context, peers []string, q sentEntriesQuery) (why string, _ error) {
	var longest [][]byte

	for _, answer := range askPeers(ctx, c, peers, sentEntriesMethod, q) {
		if answer.ExceedsOneWrite {
			return fmt.Sprintf("it has sent much more as the leader than its log has, which ends at %d", q.After), nil
		}

		if len(answer.Encoded) > len(longest) {
			longest = answer.Encoded
		}
	}

	if len(longest) == 0 {
		return "", nil
	}

	logs := make([]*raft.Log, len(longest))
	for i, encoded := range longest {
		logs[i] = new(raft.Log)

		if err := decodeLog(q.After+1+uint64(i), encoded, logs[i]); err != nil {
			// The error is not wrapped, because ErrCorrupt would count against this node's own catalog.
			return "", fmt.Errorf("%w: a peer has returned an entry that cannot be read: %v", ErrCall, err)
		}
	}

	c.log.Info("this node had sent entries that were not on its disk yet, and has taken them back", "entries", len(logs))

	return "", c.store.StoreLogs(logs)
}

func (c *Cluster) handleSentEntries(_ context.Context, from ids.Node, q sentEntriesQuery) (sentEntries, error) {
	seen := c.transport.evidenceOf(raft.ServerID(from.String()))
	if seen.Within != q.Term {
		return sentEntries{}, nil
	}

	var answer sentEntries
	size := 0

	for index := q.After + 1; index <= seen.Index; index++ {
		// An entry that is missing was never stored here, or a later leader has replaced or committed it.
		var entry raft.Log
		if c.store.GetLog(index, &entry) != nil || entry.Term != q.Term {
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
