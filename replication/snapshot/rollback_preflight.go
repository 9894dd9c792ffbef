package snapshot

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file asks every member about a rollback in place. An ordinary query would hide a member that fails, by asking
// the next one.

const (
	// verifyStep is how many bytes one command verifies, and verifyReaders is how many are under way on each member.
	verifyStep    = 1 << 20
	verifyReaders = 8
)

// MemberSpace is the space that a rollback in place takes on one member.
type MemberSpace struct {
	Node ids.Node
	peer.RollbackSpace
}

// MemberError says which member has failed a check. It wraps ErrLost if the member cannot read the snapshot.
type MemberError struct {
	Node ids.Node
	Err  error
}

func (e *MemberError) Error() string { return fmt.Sprintf("node %s: %v", e.Node, e.Err) }
func (e *MemberError) Unwrap() error { return e.Err }

// memberError returns nil or a MemberError.
func memberError(node ids.Node, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, block.ErrMedium), errors.Is(err, peer.ErrMedium), errors.Is(err, peer.ErrInvalid):
		return &MemberError{node, fmt.Errorf("%w: %w", ErrLost, err)}
	}

	return &MemberError{node, err}
}

// memberResponse is the response of one member.
type memberResponse struct {
	node ids.Node
	peer.Response
}

// askMembers sends a command about the volume to all members at the same time.
func (d *Device) askMembers(ctx context.Context, c peer.Command) []memberResponse {
	c.Volume = d.cfg.Volume
	members := d.cfg.Members()
	responses := make([]memberResponse, len(members))

	var work sync.WaitGroup
	for i, node := range members {
		work.Go(func() { responses[i] = memberResponse{node, d.queryNode(ctx, node, c)} })
	}

	work.Wait()

	return responses
}

// poolSpace returns the space in the pools of those members that answer.
func (d *Device) poolSpace(ctx context.Context) map[ids.Node]peer.RollbackSpace {
	space := map[ids.Node]peer.RollbackSpace{}
	for _, a := range d.askMembers(ctx, peer.Command{Kind: peer.EstimateRollback}) {
		if a.Err == nil {
			space[a.node] = a.RollbackSpace
		}
	}

	return space
}

// EstimateRollback returns the space that RollbackInPlace would take on each member. The parameter kept has the
// snapshots that stay. The error is a MemberError. If it wraps ErrLost, the list is complete all the same: a
// member with a corrupt log cannot prune, and is listed with the space of an ordinary rollback.
func (d *Device) EstimateRollback(ctx context.Context, kept []ids.ID) (list []MemberSpace, lost error) {
	c := peer.Command{Kind: peer.EstimateRollback, Point: peer.SnapshotPoint{ID: d.cfg.Point}, Kept: kept}
	d.noteReading()

	for _, a := range d.askMembers(ctx, c) {
		err := memberError(a.node, a.Err)
		if errors.Is(err, ErrLost) {
			lost = err
			a.RollbackSpace, err = d.estimateWithoutPruning(ctx, a.node)
		}

		if err != nil {
			return nil, err
		}

		list = append(list, MemberSpace{a.node, a.RollbackSpace})
	}

	return list, lost
}

func (d *Device) estimateWithoutPruning(ctx context.Context, node ids.Node) (peer.RollbackSpace, error) {
	bytes, err := d.RollbackBytes(ctx, d.cfg.Live)
	a := d.queryNode(ctx, node, peer.Command{Kind: peer.EstimateRollback, Volume: d.cfg.Volume})

	if err = errors.Join(err, a.Err); err != nil {
		return peer.RollbackSpace{}, &MemberError{node, err}
	}

	a.RollbackSpace.Needs = bytes + bytes/32
	a.RollbackSpace.Growth = a.RollbackSpace.Needs

	return a.RollbackSpace, nil
}

// VerifyOnMembers has each member read all parts of the snapshot that may differ from the volume. The data stays on the
// nodes. The error has a MemberError for each member that has failed.
func (d *Device) VerifyOnMembers(ctx context.Context) error {
	members := d.cfg.Members()
	failures := make([]error, len(members))

	var work sync.WaitGroup
	for i, node := range members {
		cfg := d.cfg
		cfg.Nodes = func() []ids.Node { return []ids.Node{node} }
		cfg.Members = cfg.Nodes

		work.Go(func() {
			alone := Open(cfg)
			defer alone.Close()

			failures[i] = memberError(node, alone.verifyDifferences(ctx))
		})
	}

	work.Wait()

	return errors.Join(failures...)
}

func (d *Device) verifyDifferences(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	var work sync.WaitGroup
	readers := make(chan struct{}, verifyReaders)

	err := d.walk(ctx, peer.Command{Kind: peer.SnapshotDiff}, true, 0, d.cfg.Geometry.Size, func(x block.Extent) error {
		for rest := []block.Extent{x}; len(rest) > 0 && ctx.Err() == nil; {
			piece := takePiece(&rest, verifyStep)
			readers <- struct{}{}
			d.noteReading()

			work.Go(func() {
				defer func() { <-readers }()

				_, err := d.query(ctx, peer.Command{Kind: peer.SnapshotChecksums, Off: piece.Off, Len: piece.Len})
				if err != nil {
					cancel(fmt.Errorf("%d bytes at %d: %w", piece.Len, piece.Off, err))
				}
			})
		}

		return context.Cause(ctx)
	})

	work.Wait()

	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	return err
}

// PointsOfMembers returns the snapshot points that the members have, as far as they answer.
func (d *Device) PointsOfMembers(ctx context.Context) (points []peer.SnapshotPoint) {
	for _, a := range d.askMembers(ctx, peer.Command{Kind: peer.ListSnapshots}) {
		points = append(points, a.Points...)
	}

	return points
}

// Prune has the replica on a node free the space that a rollback to the snapshot has made needless. Hosts may write
// meanwhile. The result hasFreed says that the pool has more free space afterwards.
func (d *Device) Prune(ctx context.Context, node ids.Node) (hasFreed bool, err error) {
	measure := peer.Command{Kind: peer.EstimateRollback, Volume: d.cfg.Volume}
	before := d.queryNode(ctx, node, measure)

	err = d.queryNode(ctx, node, peer.Command{Kind: peer.Prune, Volume: d.cfg.Volume,
		Point: peer.SnapshotPoint{ID: d.cfg.Point}, Len: d.cfg.Live.Geometry().Size, Strict: true}).Err
	if err != nil {
		return false, err
	}

	return before.Err == nil && d.queryNode(ctx, node, measure).RollbackSpace.Free > before.RollbackSpace.Free, nil
}
