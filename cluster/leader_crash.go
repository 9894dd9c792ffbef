package cluster

import (
	"cmp"
	"errors"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// When the leader's process dies, its kernel ends its connections and refuses new ones. Its followers then wait only
// for Raft's lease, and not for their heartbeat timeout. See DESIGN.md, "A crashed leader".

// hangup is the end of a connection that the leader has made to this node.
type hangup struct {
	leader ids.Node
	at     time.Time
}

// acceptedRaftConn is a connection that another node has made for Raft. Raft closes it as soon as a read fails. If the
// other node is the leader, Close tells watchLeaderCrashes.
type acceptedRaftConn struct {
	net.Conn
	cluster *Cluster
	from    ids.Node
}

func (a acceptedRaftConn) Close() error {
	if a.from == a.cluster.Leader() {
		select {
		case a.cluster.hangups <- hangup{a.from, time.Now()}:
		default:
		}
	}

	return a.Conn.Close()
}

// watchLeaderCrashes begins an early election whenever the leader seems to have crashed.
func (c *Cluster) watchLeaderCrashes() {
	lease := c.cfg.LeaseTimeout

	for lease < c.cfg.HeartbeatTimeout { // Otherwise Raft's own check comes as soon.
		var last hangup
		select {
		case <-c.ctx.Done():
			return
		case last = <-c.hangups:
		}

		// A dying process may close its listener after its connections.
		if !await.Sleep(c.ctx, time.Until(last.at.Add(lease/2))) || !c.isRefusedBy(last.leader) {
			continue
		}

		due := last.at.Add(lease)
		if await.Sleep(c.ctx, time.Until(due)) && c.Leader() == last.leader {
			c.transport.preVotesFrom.Store(new(due.Add(c.candidateDelay(last.leader))))
			c.lowerHeartbeatTimeout(lease / 2)
		}
	}
}

// isRefusedBy tells whether a node is still the leader, and nothing listens at its address.
func (c *Cluster) isRefusedBy(leader ids.Node) bool {
	address, id := c.raft.LeaderWithID()
	if id != raft.ServerID(leader.String()) {
		return false
	}

	conn, err := route{string(address), c.id.connect}.withDialTimeout(c.cfg.LeaseTimeout).connect(c.ctx)
	if err == nil {
		conn.Close()
	}

	return errors.Is(err, syscall.ECONNREFUSED)
}

// candidateDelay returns how long this node waits before it asks for votes, after it has forgotten a crashed leader.
// The first candidate waits only until the others have forgotten it, too. Witnesses come last.
func (c *Cluster) candidateDelay(crashed ids.Node) time.Duration {
	nodes := c.State().Nodes
	witnessRank := func(id ids.Node) int {
		if nodes[id].Witness {
			return 1
		}

		return 0
	}

	self, delay := c.Self(), c.cfg.LeaseTimeout/10
	for id, votes := range c.Voters() {
		isEarlier := cmp.Or(cmp.Compare(witnessRank(id), witnessRank(self)), slices.Compare(id[:], self[:])) < 0
		if votes && id != crashed && isEarlier {
			delay += c.cfg.LeaseTimeout / 2
		}
	}

	return delay
}

// lowerHeartbeatTimeout lowers the timeout to the lease for a while. Raft then checks at once whether the leader has
// been silent for that long.
func (c *Cluster) lowerHeartbeatTimeout(duration time.Duration) {
	set := func(timeout time.Duration) {
		err := c.transport.reconfigure(func(rc *raft.ReloadableConfig) { rc.HeartbeatTimeout = timeout })
		if err != nil {
			c.log.Error("Raft has refused a heartbeat timeout", "timeout", timeout, "err", err)
		}
	}

	set(c.cfg.LeaseTimeout)
	defer set(c.cfg.HeartbeatTimeout)

	await.Sleep(c.ctx, duration)
}

// awaitCandidateDelay returns when this node may ask for pre-votes.
func (t *watchedTransport) awaitCandidateDelay() {
	if from := t.preVotesFrom.Load(); from != nil {
		select {
		case <-time.After(time.Until(*from)):
		case <-t.over:
		}
	}
}
