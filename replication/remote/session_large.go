package remote

import (
	"context"
	"fmt"

	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// submitLarge executes a command whose payload or response may have any size, or which may take any time. It returns
// when the command has ended.
func (s *Session) submitLarge(act action, c *peer.Call) {
	defer c.Done(c)
	// A host waits for a Digests of ClassPrompt. Like a Read it needs no slot, because the node stores no response.
	if act != actDigests || c.Class() != peer.ClassPrompt {
		places := s.slots[c.Class()]
		places <- struct{}{}
		defer func() { <-places }()
	}
	ctx := context.Background() // when the session ends, every exchange ends
	q := requestOf(act, c)
	if (act == actReadMissed || act == actReadMissedBlocks) && len(c.Others) == 1 {
		q.setID(c.Others[0].ID.Birth)
	}
	switch act {
	case actClearIntents:
		c.Err = s.clearIntents(ctx, q, c.Regions)
	case actCreate, actReset, actGrow, actSetLineage:
		q.volume = c.Spec.Volume
		_, c.Err = s.exchange(ctx, q, appendSpec(nil, &c.Spec), 0)
	case actDelete, actPrepareSnapshot, actEndSnapshotCopy, actDetachSource, actPrune:
		_, c.Err = s.exchange(ctx, q, nil, 0)
	case actEstimateRollback:
		c.RollbackSpace, c.Err = s.queryRollbackSpace(ctx, q, c.Kept)
	case actReadIntents:
		var body []byte
		if body, c.Err = s.query(ctx, q); c.Err == nil {
			if c.Err = decodeIntents(body, &c.Response); c.Err != nil {
				c.Err = s.terminateAndErr(c.Err)
			}
		}
	case actBeginMove, actReadMove, actSealMove, actSupersede:
		c.Err = s.submitMove(ctx, q, c)
	case actSetOthers:
		_, c.Err = s.exchange(ctx, q, appendOthers(nil, c.Others), 0)
	case actLabelSnapshot:
		_, c.Err = s.exchange(ctx, q, appendPoints(nil, []peer.SnapshotPoint{c.Point}), 0)
	case actListSnapshots, actSnapshotSpace, actFreeSnapshot:
		var body []byte
		if body, c.Err = s.query(ctx, q); c.Err == nil {
			if c.Points, c.Err = decodePoints(body); c.Err != nil {
				c.Err = s.terminateAndErr(c.Err)
			}
		}
	case actAddMissed, actDropMissed:
		_, c.Err = s.exchange(ctx, q, appendExtents(appendOthers(nil, c.Others), c.Missed), 0)
	case actExtents, actAllocatedExtents, actReadMissed, actSnapshotExtents, actSnapshotDiff, actBeginSnapshotCopy,
		actReadMissedBlocks:
		var body []byte
		if body, c.Err = s.query(ctx, q); c.Err == nil {
			if c.Extents, c.Err = decodeExtents(body, c.Off, c.Len); c.Err != nil {
				c.Err = s.terminateAndErr(c.Err)
			}
		}
	case actCheckBlocks:
		c.Checks, c.Err = s.queryBlockChecks(ctx, q)
	case actDigests:
		c.Digests, c.Err = s.queryDigests(ctx, q, c.Grain)
	case actSnapshotDigests:
		c.Digests, c.Err = s.queryDigests(ctx, q, peer.DigestBlock)
	case actPatchSnapshotCopy:
		_, c.Err = s.exchange(ctx, q, appendPatch(nil, c.Patch), 0)
	case actContinueSnapshotCopy:
		_, c.Err = s.exchange(ctx, q, appendPatches(nil, c.Patch), 0)
	case actChecksums, actSnapshotChecksums:
		var body []byte
		if body, c.Err = s.query(ctx, q); c.Err == nil {
			if c.Checksums, c.Err = decodeSums(body, c.Len); c.Err != nil {
				c.Err = s.terminateAndErr(c.Err)
			}
		}
	}
}

// clearIntents sends the regions of a ClearIntents, in several commands if there are many.
func (s *Session) clearIntents(ctx context.Context, q request, regions []peer.RegionSeq) error {
	for len(regions) > 0 {
		n := min(len(regions), maxRegions)
		if _, err := s.exchange(ctx, q, appendRegions(nil, regions[:n]), 0); err != nil {
			return err
		}
		regions = regions[n:]
	}
	return nil
}

// queryFenceReport sends FENCE or POLL, and returns the node's response.
func (s *Session) queryFenceReport(ctx context.Context, act action) (peer.FenceReport, error) {
	body, err := s.query(ctx, request{act: act, seq: uint64(s.epoch), strict: true})
	if err != nil {
		return peer.FenceReport{}, err
	}
	f, err := decodeFenceReport(body)
	if err != nil {
		return peer.FenceReport{}, s.terminateAndErr(err)
	}
	return f, nil
}

// query sends a command, and returns the complete response. If the first Data-In has only the beginning, the rest is
// fetched.
func (s *Session) query(ctx context.Context, q request) ([]byte, error) {
	data, err := s.exchange(ctx, q, nil, firstResponseLen)
	if err != nil {
		return nil, err
	}
	h, body, err := decodeResponseHeader(data, q.act)
	if err != nil {
		return nil, s.terminateAndErr(err)
	}
	for uint64(len(body)) < h.length {
		n := min(h.length-uint64(len(body)), fetchResponseLen)
		next := request{act: actFetch, seq: h.token, off: int64(len(body)), length: int64(n)}
		part, err := s.exchange(ctx, next, nil, int(n))
		if err != nil {
			return nil, err
		}
		if uint64(len(part)) != n {
			return nil, s.terminateAndErr(errShort)
		}
		body = append(body, part...)
	}
	return body, nil
}

// exchange sends one command, and returns its Data-In, which has at most capacity bytes. If ctx ends first, exchange
// returns at once. The command then continues to use its buffers, but the caller has no access to them.
func (s *Session) exchange(ctx context.Context, q request, dataOut []byte, capacity int) ([]byte, error) {
	ch := make(chan struct{})
	cmd := &initiator.Command{CDB: q.cdb(), DataOut: dataOut, NoTimeout: q.act.kind().HasNoTimeout(),
		Done: func(*initiator.Command) { close(ch) }}
	if capacity > 0 {
		cmd.DataIn = make([]byte, capacity)
	}
	s.transmit(cmd, &q)
	select {
	case <-ch:
	case <-ctx.Done():
		return nil, fmt.Errorf("waiting for the answer to %#x: %w", uint16(q.act), ctx.Err())
	}
	if err := s.outcome(cmd); err != nil {
		return nil, err
	}
	return cmd.DataIn[:cmd.Received], nil
}
