package datapath

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// TestLongTransfers writes ranges that consist of whole blocks and ranges that do not, in one PDU and in several. The
// sums that travel with them must pass the digests between the nodes, and the checksums of both replicas. The host
// reads each range three times: past the read cache, into it, and from it.
func TestLongTransfers(t *testing.T) {
	var replicas []func(peer.Command)
	x := openFilled(t, 2, small, 1<<20, mirror.Tunables{}, func(s peer.Session, v ids.Volume) {
		call := func(c peer.Command) {
			ended := make(chan error, 1)
			c.Volume, c.Len = v, int64(len(c.Data))
			s.Submit(&peer.Call{Command: c, Done: func(c *peer.Call) { ended <- c.Err }})
			if err := <-ended; err != nil {
				t.Fatal(err)
			}
		}
		call(peer.Command{Kind: peer.Write, Data: make([]byte, 4096), Seq: 1})
		replicas = append(replicas, call)
	})
	for _, r := range []struct{ off, n int }{{0, 256 << 10}, {4096, 68 << 10}, {512, 256 << 10}, {0, 512<<10 + 512},
		{1<<20 - 8192, 1 << 20}, {1<<20 - 512, 1 << 20}, {0, 2 << 20}, {0, 4096}, {small - 128<<10, 128 << 10}} {
		cdb := func(op byte) []byte {
			b := binary.BigEndian.AppendUint64([]byte{op, 0}, uint64(r.off/512))
			return append(binary.BigEndian.AppendUint32(b, uint32(r.n/512)), 0, 0)
		}
		data := make([]byte, r.n)
		rand.NewChaCha8([32]byte{byte(r.off >> 9), byte(r.n >> 9)}).Read(data)
		x.once(t, &initiator.Command{CDB: cdb(0x8a), DataOut: data}, true)
		for i := range 3 {
			got := make([]byte, r.n)
			if x.once(t, &initiator.Command{CDB: cdb(0x88), DataIn: got}, true); !bytes.Equal(got, data) {
				t.Errorf("%+v: read %d of the host has other bytes", r, i)
			}
		}
		for i, call := range replicas {
			got := make([]byte, r.n)
			if call(peer.Command{Kind: peer.Read, Off: int64(r.off), Data: got}); !bytes.Equal(got, data) {
				t.Errorf("%+v: replica %d has other bytes", r, i)
			}
		}
	}
}
