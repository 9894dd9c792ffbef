package remote

import (
	"encoding/binary"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

const (
	// diskWaitCode is the response code of vendor-specific sense data (SPC-4 4.5.1), and diskWaitLen its length here.
	diskWaitCode, diskWaitLen = 0x7f, 26
)

// encodeDiskWait writes the sense data that goes with GOOD into b. It returns nil if there was no wait.
func encodeDiskWait(b *[senseLen]byte, w peer.DiskWait) []byte {
	if w.Took <= 0 {
		return nil
	}

	*b = [senseLen]byte{0: diskWaitCode}
	binary.BigEndian.PutUint64(b[2:], uint64(w.Took))
	copy(b[10:], w.Neighbour[:])

	return b[:diskWaitLen]
}

// decodeDiskWait returns the wait that sense data reports, or none if it is of another kind.
func decodeDiskWait(b []byte) peer.DiskWait {
	if len(b) < diskWaitLen || b[0] != diskWaitCode {
		return peer.DiskWait{}
	}

	return peer.DiskWait{Took: max(time.Duration(binary.BigEndian.Uint64(b[2:])), 0), Neighbour: ids.Volume(b[10:])}
}
