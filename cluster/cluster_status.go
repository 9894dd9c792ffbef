package cluster

import (
	"context"
	"crypto/x509"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/twonodes"
)

// WriteCount returns the number of durable writes to this node's catalog so far.
func (c *Cluster) WriteCount() catalog.WriteCount {
	return catalog.WriteCount{Node: c.id.Node, Count: c.store.writeCount()}
}

// Self returns the id of this node.
func (c *Cluster) Self() ids.Node { return c.id.Node }

// ID returns the id of the cluster.
func (c *Cluster) ID() ids.Cluster { return c.id.Cluster }

// Witness tells whether this node is a witness.
func (c *Cluster) Witness() bool { return c.id.Witness }

// Secret derives a key for one purpose from the cluster's secret. All nodes derive the same key. After a change of the
// cluster's keys the result is different, except for the purposes that usesFirstSecret lists.
func (c *Cluster) Secret(purpose string) []byte {
	if usesFirstSecret(purpose) {
		return deriveKey(c.id.initialKeys().Secret, purpose)
	}
	return deriveKey(c.id.presentKeys().Secret, purpose)
}

// CA returns the certificate of the CA that programs outside the cluster trust. It stays the same when the cluster's
// keys are changed, because admin tokens pin it.
func (c *Cluster) CA() (*x509.Certificate, error) {
	return x509.ParseCertificate(c.id.initialKeys().CA)
}

// State returns the newest state of the catalog that this node has applied.
func (c *Cluster) State() *catalog.State { return c.fsm.state.Load() }

// IsLeader tells whether this node leads and has applied everything that was committed before it became the leader.
// It is false while the catalog is below catalog.Floor.
func (c *Cluster) IsLeader() bool { return c.leadsRaft() && c.State().IsAtFloor() }

// leadsRaft is IsLeader at any version of the catalog.
func (c *Cluster) leadsRaft() bool {
	return c.leads.Load() && c.raft.State() == raft.Leader && !c.isSuperseded()
}

// VerifyLeader tells whether this node leads, and has a quorum of the voters confirm that now. IsLeader alone is not
// certain, because a process that was suspended may still believe that it leads.
func (c *Cluster) VerifyLeader(ctx context.Context) bool {
	return c.State().IsAtFloor() && c.verifyRaftLeader(ctx)
}

// verifyRaftLeader is VerifyLeader at any version of the catalog.
func (c *Cluster) verifyRaftLeader(ctx context.Context) bool {
	return c.leadsRaft() && c.awaitFuture(ctx, c.raft.VerifyLeader()) == nil && c.leads.Load()
}

// Leader returns the leader that this node knows, or the zero value if it knows none or is superseded.
func (c *Cluster) Leader() ids.Node {
	_, id := c.raft.LeaderWithID()
	n, err := ids.Parse(string(id))
	if err != nil || c.isSuperseded() {
		return ids.Node{}
	}
	return ids.Node(n)
}

// LastContact returns when this node last heard from a leader or voted for a candidate, or the zero time if it never
// did.
func (c *Cluster) LastContact() time.Time { return c.transport.lastContact() }

// LeaderContact returns Raft's term, its leader, and when this node last heard from that leader. If this node leads,
// the time is now. The leader is zero if this node knows none.
func (c *Cluster) LeaderContact() (term uint64, leader ids.Node, at time.Time) {
	term, leader, at = c.raft.CurrentTerm(), c.Leader(), c.LastContact()
	if c.IsLeader() {
		at = time.Now()
	}
	if c.raft.CurrentTerm() != term { // the term has changed, so the three values may be inconsistent
		return term, ids.Node{}, time.Time{}
	}
	return term, leader, at
}

// Voters returns all nodes in this node's newest Raft configuration. The map's value is true for a voter, and false for
// a non-voter.
func (c *Cluster) Voters() map[ids.Node]bool {
	out := map[ids.Node]bool{}
	f := c.raft.GetConfiguration()
	if f.Error() != nil {
		return out
	}
	for _, s := range f.Configuration().Servers {
		if id, err := ids.Parse(string(s.ID)); err == nil {
			out[ids.Node(id)] = s.Suffrage == raft.Voter
		}
	}
	return out
}

// Liveness returns whether each node is alive, according to gossip.
func (c *Cluster) Liveness() map[ids.Node]Liveness { return c.gossip.liveness() }

// LastIndex returns the index of the last entry in this node's log.
func (c *Cluster) LastIndex() uint64 { return c.raft.LastIndex() }

// LastLogPosition returns the term and the index of the last entry in this node's log, or zero if that cannot be read.
func (c *Cluster) LastLogPosition() twonodes.LogPosition {
	index := c.raft.LastIndex()

	var last raft.Log
	err := c.store.GetLog(index, &last)
	if err == nil {
		return twonodes.LogPosition{Term: last.Term, Index: last.Index}
	}

	snapshot, _, err := snapshotStore{c.store}.readMeta()
	if err != nil || snapshot.Meta.Index != index {
		return twonodes.LogPosition{}
	}

	return twonodes.LogPosition{Term: snapshot.Meta.Term, Index: index}
}

// Addresses returns the addresses of the nodes in this node's newest Raft configuration. Unlike State, that
// configuration is available before a leader is elected.
func (c *Cluster) Addresses() map[ids.Node]string {
	out := map[ids.Node]string{}
	f := c.raft.GetConfiguration()
	if f.Error() != nil {
		return out
	}
	for _, s := range f.Configuration().Servers {
		if id, err := ids.Parse(string(s.ID)); err == nil {
			out[ids.Node(id)] = string(s.Address)
		}
	}
	return out
}

// ProbeKeys returns the keys that sign the probe packets with which nodes test their links. The present key comes
// first. During a change of the cluster's keys, the next key follows it. It does not wait for the disk.
func (c *Cluster) ProbeKeys() (all [][]byte) {
	for _, k := range c.id.acceptedKeys() {
		all = append(all, deriveKey(k.Secret, "probes of links"))
	}
	return all
}
