package remote

import (
	"encoding/binary"
	"errors"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// errUnknown is returned for a CDB that this package does not define.
var errUnknown = errors.New("unknown command")

// errSequence is returned for a command that arrives before FENCE was answered, and for a second FENCE.
var errSequence = errors.New("a command came before FENCE was answered, or FENCE came twice")

// errSense is returned for a status or for sense data that no node would send.
var errSense = errors.New("the node has answered with an unknown status or unknown sense data")

const (
	senseLen = 26
	// variantAt is the byte of the sense data that is 1 if an ErrBusy is an ErrBusyProgressing, or an ErrNoSpace is an
	// ErrFileTooLarge. Earlier releases ignore it.
	variantAt = 11
)

// senseCode has the sense key, the additional sense code and its qualifier.
type senseCode struct{ key, asc, ascq byte }

var (
	codeNoSpace      = senseCode{0x7, 0x27, 0x07}
	codeRead         = senseCode{0x3, 0x11, 0x00}
	codeWrite        = senseCode{0x3, 0x0c, 0x00}
	codeInvalid      = senseCode{0x5, 0x24, 0x00}
	codeUnknown      = senseCode{0x5, 0x20, 0x00}
	codeSequence     = senseCode{0x5, 0x2c, 0x00}
	codeNoReplica    = senseCode{0x5, 0x80, 0x01}
	codeNoSource     = senseCode{0x5, 0x80, 0x04}
	codeEpoch        = senseCode{0xb, 0x80, 0x02}
	codeLost         = senseCode{0xb, 0x80, 0x03}
	codeGeneration   = senseCode{0x5, 0x80, 0x05}
	codeNotAnnounced = senseCode{0x2, 0x80, 0x06}
	codeBusy         = senseCode{0x2, 0x80, 0x07}
)

// encodeSense writes the sense data for err into b. An error that package peer does not define becomes a medium
// error, because it is only certain that the command has failed.
func encodeSense(b *[senseLen]byte, err error, kind peer.Kind) []byte {
	var c senseCode
	var accepted peer.Epoch
	switch {
	case errors.Is(err, peer.ErrNoSpace):
		c = codeNoSpace
	case errors.Is(err, peer.ErrNoReplica):
		c = codeNoReplica
	case errors.Is(err, peer.ErrNoSource): // it is an ErrInvalid, too
		c = codeNoSource
	case errors.Is(err, peer.ErrInvalid):
		c = codeInvalid
	case errors.Is(err, errUnknown):
		c = codeUnknown
	case errors.Is(err, errSequence):
		c = codeSequence
	case errors.Is(err, peer.ErrNotAnnounced):
		c = codeNotAnnounced
	case errors.Is(err, peer.ErrBusy):
		c = codeBusy
	case errors.Is(err, peer.ErrGeneration): // it is an ErrEpoch, too
		c = codeGeneration
	case errors.Is(err, peer.ErrEpoch):
		c = codeEpoch
		if epoch, ok := errors.AsType[*peer.EpochError](err); ok {
			accepted = epoch.Accepted
		}
	case errors.Is(err, peer.ErrLost):
		c = codeLost
	case kind.Reads():
		c = codeRead
	default:
		c = codeWrite
	}
	*b = [senseLen]byte{0: 0x70, 2: c.key, 7: senseLen - 8, 12: c.asc, 13: c.ascq}
	binary.BigEndian.PutUint64(b[18:], uint64(accepted))
	if errors.Is(err, peer.ErrBusyProgressing) || errors.Is(err, peer.ErrFileTooLarge) {
		b[variantAt] = 1
	}
	return b[:]
}

// decodeSense returns the error that sense data stands for, or errSense if no node would send it.
func decodeSense(b []byte) error {
	if len(b) < senseLen || b[0]&0x7f != 0x70 {
		return errSense
	}
	switch (senseCode{b[2] & 0xf, b[12], b[13]}) {
	case codeNoSpace:
		if b[variantAt] == 1 {
			return peer.ErrFileTooLarge
		}
		return peer.ErrNoSpace
	case codeRead, codeWrite:
		return peer.ErrMedium
	case codeInvalid, codeUnknown, codeSequence:
		return peer.ErrInvalid
	case codeNoReplica:
		return peer.ErrNoReplica
	case codeNoSource:
		return peer.ErrNoSource
	case codeEpoch:
		return &peer.EpochError{Accepted: peer.Epoch(binary.BigEndian.Uint64(b[18:]))}
	case codeLost:
		return peer.ErrLost
	case codeGeneration:
		return peer.ErrGeneration
	case codeNotAnnounced:
		return peer.ErrNotAnnounced
	case codeBusy:
		if b[variantAt] == 1 {
			return peer.ErrBusyProgressing
		}
		return peer.ErrBusy
	}
	return errSense
}
