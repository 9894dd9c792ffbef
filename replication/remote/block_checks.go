package remote

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/pmsapp/pmsapp/replication/peer"
)

const (
	blockChecksHeadLen = 4  // AreHintsDurable
	blockCheckLen      = 16 // the state, the two checksums of the bytes, and the stored checksum

	flagInSource = 0x100 // It is added to the state.
)

// queryBlockChecks sends a CheckBlocks, and returns the response.
func (s *Session) queryBlockChecks(ctx context.Context, q request) (*peer.BlockChecks, error) {
	body, err := s.query(ctx, q)
	if err != nil {
		return nil, err
	}

	checks, err := decodeBlockChecks(body, q.length)
	if err != nil {
		return nil, s.terminateAndErr(err)
	}

	return checks, nil
}

func appendBlockChecks(b []byte, checks *peer.BlockChecks) []byte {
	var areHintsDurable uint32
	if checks.AreHintsDurable {
		areHintsDurable = 1
	}
	b = binary.BigEndian.AppendUint32(b, areHintsDurable)

	for _, check := range checks.Blocks {
		state := uint32(check.State)
		if check.IsInSource {
			state |= flagInSource
		}

		b = binary.BigEndian.AppendUint32(b, state)
		b = binary.BigEndian.AppendUint32(b, check.CRC)
		b = binary.BigEndian.AppendUint32(b, check.Hash)
		b = binary.BigEndian.AppendUint32(b, check.Stored)
	}

	return b
}

// decodeBlockChecks reads the response to a CheckBlocks for a range of the given length.
func decodeBlockChecks(b []byte, length int64) (*peer.BlockChecks, error) {
	blocks := (length + peer.CheckedBlock - 1) / peer.CheckedBlock
	if length < 0 || int64(len(b)) != blockChecksHeadLen+blocks*blockCheckLen {
		return nil, fmt.Errorf("the checks of %d blocks cannot have %d bytes: %w", blocks, len(b), errPayload)
	}

	flags := binary.BigEndian.Uint32(b)
	if flags > 1 {
		return nil, fmt.Errorf("the checks have the unknown flags %#x: %w", flags, errPayload)
	}

	checks := &peer.BlockChecks{AreHintsDurable: flags == 1}

	for b = b[blockChecksHeadLen:]; len(b) > 0; b = b[blockCheckLen:] {
		state, isInSource := binary.BigEndian.Uint32(b)&^flagInSource, binary.BigEndian.Uint32(b)&flagInSource != 0
		if state >= peer.NumBlockStates {
			return nil, fmt.Errorf("a block has the unknown state %d: %w", state, errPayload)
		}

		checks.Blocks = append(checks.Blocks, peer.BlockCheck{State: peer.BlockState(state),
			CRC: binary.BigEndian.Uint32(b[4:]), Hash: binary.BigEndian.Uint32(b[8:]),
			Stored: binary.BigEndian.Uint32(b[12:]), IsInSource: isInSource})
	}

	return checks, nil
}
