package cluster

import (
	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// maxLogBeforeJoin is how many bytes of the log may follow the snapshot that a new node is sent.
const maxLogBeforeJoin = minSnapshotBytes / 4

// snapshotBeforeJoin takes a snapshot if the node is about to be added to Raft's configuration. That node can take none
// before the entry that adds it, so all leaves that the log changes up to there would pile up in its memory. A full
// snapshot is not worth that: it costs much, and all leaves are in memory anyway.
func (c *Cluster) snapshotBeforeJoin(node ids.Node) {
	if _, isServer := c.Voters()[node]; isServer || c.State().MayWrite(catalog.JournalSince) != nil ||
		c.fsm.applied.Load()-c.fsm.saved.Load() < maxLogBeforeJoin {
		return
	}
	if err := snapshotNow(c.transport, c.fsm, c.store, raft.DefaultConfig().TrailingLogs); err != nil {
		c.log.Debug("a new node gets an older snapshot", "err", err)
	}
}
