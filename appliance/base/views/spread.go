package views

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/panicguard"
)

// peerState says whether Spread waits for another node.
type peerState uint8

const (
	peerPrompt      peerState = iota // the node answers in time, so Spread waits for it
	peerLate                         // the node has timed out; it is asked again, but not waited for
	peerLateQueried                  // the node is late, and is being asked
)

// Spread waits until the views of all storage nodes have caught up with this leader's present state of the catalog. It
// leaves out nodes that gossip does not see alive, and those of a release that does not know the method. A node that
// times out delays only one change: Spread does not wait for it again until it has once answered in time.
func (v *Views) Spread(ctx context.Context) {
	c := v.cfg.Cluster
	st, opinions := c.State(), c.Liveness()
	var work panicguard.Group
	for id, n := range st.Nodes {
		if id != c.Self() && !n.Witness && opinions[id] == cluster.Alive && c.IsLeader() {
			if v.announced.Swap(st.Index) != st.Index { // once for each index, because it costs a disk flush
				c.BroadcastCommit()
			}
			work.Go(func() { v.awaitPeer(ctx, id, st.Index) })
		}
	}
	v.AwaitIndexBriefly(ctx, st.Index)
	work.Wait()
}

// awaitPeer waits until the views of another node have reached a catalog index. If that node timed out earlier,
// awaitPeer does not wait, and only checks in the background whether the node answers in time again.
func (v *Views) awaitPeer(ctx context.Context, n ids.Node, index uint64) {
	v.mu.Lock()
	was := v.peers[n]
	if was == peerLate {
		v.peers[n] = peerLateQueried
	}
	v.mu.Unlock()
	switch was {
	case peerPrompt:
		if !v.respondsInTime(ctx, n, index) && ctx.Err() == nil {
			v.cfg.Log.Warn("a node is slow to follow the catalog, so hosts may see changes there later", "node",
				n.String(), "waited", waitTimeout)
			v.setPeerState(n, peerLate)
		}
	case peerLate:
		panicguard.Go(v.cfg.Log, func() error { // ends after waitTimeout at the latest
			is := peerLate
			defer func() { v.setPeerState(n, is) }()
			if v.respondsInTime(context.WithoutCancel(ctx), n, index) {
				is = peerPrompt
			}
			return nil
		})
	}
}

// respondsInTime reports whether a node confirms within waitTimeout that its views have reached a catalog index. A
// quick error counts as a response, because it has delayed nobody.
func (v *Views) respondsInTime(ctx context.Context, n ids.Node, index uint64) (inTime bool) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	if _, err := cluster.Call(ctx, v.cfg.Cluster, n, AwaitIndexMethod, index); err != nil {
		v.cfg.Log.Debug("a node has not said that it follows the catalog", "node", n.String(), "err", err)
		return time.Since(began) < waitTimeout/2 // a failed dial may time out before waitTimeout
	}
	return true
}

func (v *Views) setPeerState(n ids.Node, s peerState) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.peers[n] = s
}
