package replica

import (
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iocount"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// countIO notes a read or a write that the pool has carried out, be it for a host, a resync or a scrub.
func (j job) countIO() {
	switch j.c.Kind {
	case peer.Read, peer.Checksums, peer.Digests:
		j.p.reads.Add(j.c.Len, j.p.queue.Now()-j.began)
	case peer.Write:
		j.p.writes.Add(j.c.Len, j.p.queue.Now()-j.began)
	}
}

// IOStats returns what each pool has read and written since it was opened. It does not wait for a disk.
func (n *Store) IOStats() map[ids.Pool]iocount.IO {
	all := map[ids.Pool]iocount.IO{}
	for _, p := range n.poolList() {
		all[p.id] = iocount.IO{Read: p.reads.Totals(), Write: p.writes.Totals()}
	}
	return all
}
