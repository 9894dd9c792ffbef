package remote

import (
	"encoding/binary"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

const (
	// diskWaitCode is the response code of vendor-specific sense data (SPC-4 4.5.1), and diskWaitLen its length here.
	diskWaitCode, diskWaitLen = 0x7f, 50
	// excusedAt is where the sense data of release 0.8.0 ends.
	excusedAt = 26
)

// encodeDiskWait writes the sense data that goes with GOOD into b. It returns nil if there was no wait.
func encodeDiskWait(b *[diskWaitLen]byte, w peer.DiskWait) []byte {
	if w == (peer.DiskWait{}) {
		return nil
	}

	*b = [diskWaitLen]byte{0: diskWaitCode}
	binary.BigEndian.PutUint64(b[2:], uint64(w.Took))
	copy(b[10:], w.Neighbour[:])
	binary.BigEndian.PutUint64(b[excusedAt:], uint64(w.Excused))
	binary.BigEndian.PutUint64(b[excusedAt+8:], uint64(w.Mirrored))
	binary.BigEndian.PutUint64(b[excusedAt+16:], uint64(w.PerMB))

	return b[:]
}

// decodeDiskWait returns the wait that sense data reports, or none if it is of another kind.
func decodeDiskWait(b []byte) peer.DiskWait {
	if len(b) < excusedAt || b[0] != diskWaitCode {
		return peer.DiskWait{}
	}

	took := decodeWait(b[2:])
	w := peer.DiskWait{Took: took, Neighbour: ids.Volume(b[10:]), Excused: took}
	if len(b) >= diskWaitLen {
		rest := b[excusedAt:]
		w.Excused, w.Mirrored, w.PerMB = decodeWait(rest), decodeWait(rest[8:]), decodeWait(rest[16:])
	}

	return w
}

func decodeWait(b []byte) time.Duration { return max(time.Duration(binary.BigEndian.Uint64(b)), 0) }
