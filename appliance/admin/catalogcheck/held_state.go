package catalogcheck

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file has a node's part in a comparison: it holds its state at one index, and answers questions about it.

// These are the calls of a comparison, in their order. Only holdMethod is sent to nodes of other releases.
const (
	holdMethod    calls.Method[query, holding]           = "catalog-hold"
	summaryMethod calls.Method[query, summary]           = "catalog-summary"
	groupsMethod  calls.Method[query, map[uint64]uint64] = "catalog-file-groups"
	filesMethod   calls.Method[query, map[uint64]uint64] = "catalog-files"
	pathsMethod   calls.Method[query, map[uint64]string] = "catalog-paths"
	releaseMethod calls.Method[query, struct{}]          = "catalog-release"
)

// query is the request of all these calls.
type query struct {
	Comparison ids.ID     `json:"Comparison"`
	Index      uint64     `json:"Index,omitempty"`  // for summaryMethod
	Volume     ids.Volume `json:"Volume,omitzero"`  // the share, in the calls about files
	Groups     []uint64   `json:"Groups,omitempty"` // for filesMethod
	Inodes     []uint64   `json:"Inodes,omitempty"` // for pathsMethod
}

// holding says that a node keeps its states from Index on.
type holding struct {
	Release string `json:"Release"`
	Index   uint64 `json:"Index"`
}

func (c *Checker) registerRPC(r *subject.Registry) {
	r.AddRPC(
		calls.Bind(holdMethod, c.hold),
		calls.Bind(summaryMethod, c.summarize),
		calls.Bind(groupsMethod, c.digestGroups),
		calls.Bind(filesMethod, c.digestFiles),
		calls.Bind(pathsMethod, c.findPaths),
		calls.Bind(releaseMethod, c.release),
	)
}

const (
	// recordLimit is how long a node keeps all its states while it waits for the index, and then until it has reached
	// that. holdLimit is how long it keeps the one at that index. Both matter only if the leader dies meanwhile.
	recordLimit = 15 * time.Second
	holdLimit   = 10 * time.Minute
)

var errNotHeld = errors.New("the node does not hold its catalog for this comparison")

// heldState is what a node keeps for the newest comparison.
type heldState struct {
	mu         sync.Mutex // guards the fields below, and the cluster's recording
	comparison ids.ID
	state      *catalog.State // nil until the leader has named the index
	expiry     *time.Timer
}

func (c *Checker) hold(_ context.Context, q query) (holding, error) {
	h := &c.held
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.expiry != nil {
		h.expiry.Stop()
	}

	h.comparison, h.state = q.Comparison, nil
	h.expiry = time.AfterFunc(recordLimit, func() { c.drop(q.Comparison) })

	return holding{Release: c.Release, Index: c.Cluster.RecordStates()}, nil
}

// pin waits for the state at an index, and keeps only that one.
func (c *Checker) pin(ctx context.Context, q query) (*catalog.State, error) {
	ctx, cancel := context.WithTimeout(ctx, recordLimit)
	defer cancel()

	st, err := c.Cluster.RecordedState(ctx, q.Index)
	if err != nil {
		return nil, err
	}

	h := &c.held
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.comparison != q.Comparison {
		return nil, errNotHeld
	}

	c.Cluster.StopRecording()
	h.state = st
	h.expiry.Reset(holdLimit)

	return st, nil
}

func (c *Checker) pinned(comparison ids.ID) (*catalog.State, error) {
	h := &c.held
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.comparison != comparison || h.state == nil {
		return nil, errNotHeld
	}

	return h.state, nil
}

func (c *Checker) release(_ context.Context, q query) (struct{}, error) {
	c.drop(q.Comparison)
	return struct{}{}, nil
}

// drop frees what the node keeps for a comparison, unless a newer one has begun.
func (c *Checker) drop(comparison ids.ID) {
	h := &c.held
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.expiry == nil || h.comparison != comparison {
		return
	}

	c.Cluster.StopRecording()
	h.expiry.Stop()
	h.comparison, h.state = ids.ID{}, nil
}
