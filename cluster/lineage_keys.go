package cluster

import (
	"bytes"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/lineage"
)

// The files lineage_*.go keep a former cluster from serving at the same time as its successor, which would be a split
// brain. See internal/lineage/DESIGN.md.

// maxFormerKeys is how many keys of former lineages a cluster keeps. The oldest ones are dropped.
const maxFormerKeys = 16

// ancestry is what a cluster keeps of the lineages that it has left. It is never changed in place.
type ancestry struct {
	Origin lineage.Origin       `json:"origin"`
	CA     []byte               `json:"ca"`             // the SHA-256 digest of the CA with which the lineage began
	Keys   [][]byte             `json:"keys,omitempty"` // the newest first
	Nodes  []lineage.FormerNode `json:"nodes,omitempty"`
}

// beginLineage sets the ancestry of a new identity that begins a lineage. first is the lineage's first catalog state,
// and address is the address of this machine.
func (id *identity) beginLineage(first *catalog.State, address string, keys []catalog.SecretBytes, restored bool) {
	ca := id.presentKeys().digest()
	a := &ancestry{CA: ca[:], Nodes: lineage.FormerNodes(first, id.Name, address), Origin: lineage.Origin{
		ID: first.Lineage, Base: first.Base, Time: time.Now().UTC(), Node: id.Name, Restored: restored}}
	for _, k := range keys {
		isKnown := slices.ContainsFunc(a.Keys, func(o []byte) bool { return bytes.Equal(o, k) })
		if !isKnown && len(a.Keys) < maxFormerKeys {
			a.Keys = append(a.Keys, k)
		}
	}
	id.lock.Lock()
	defer id.lock.Unlock()
	id.Ancestry = a
}

// trustsFormer tells whether proofs with the keys of former lineages are still trusted. That trust ends when the
// cluster's keys are changed for the first time in this lineage.
func (id *identity) trustsFormer() bool {
	ca := id.presentKeys().digest()
	return bytes.Equal(id.ancestry().CA, ca[:])
}

// ancestry returns what the cluster keeps of its former lineages, or the zero value if the cluster is in its first
// lineage.
func (id *identity) ancestry() ancestry {
	id.lock.RLock()
	defer id.lock.RUnlock()
	if id.Ancestry == nil {
		return ancestry{}
	}
	return *id.Ancestry
}

func (id *identity) lineageKeys() lineage.Keys[[]byte] {
	all := lineage.Keys[[]byte]{Former: id.ancestry().Keys}
	for _, k := range id.acceptedKeys() {
		all.Present = append(all.Present, deriveKey(k.Secret, "lineage"))
	}
	return all
}

// successorKeys returns the keys of this node's lineage and of its former lineages. A successor cluster needs them to
// prove that it supersedes this one.
func (id *identity) successorKeys() (keys []catalog.SecretBytes) {
	all := id.lineageKeys()
	for _, k := range slices.Concat(all.Present, all.Former) {
		keys = append(keys, k)
	}

	return keys
}

// LineageKeys returns the keys for a backup of the catalog. A cluster that is restored from it needs them to supersede
// this one.
func (c *Cluster) LineageKeys() []catalog.SecretBytes { return c.id.successorKeys() }

// LineageKeysIn reads the lineage keys for a backup of the catalog from the state directory dir. It returns nil unless
// the directory has a readable identity that belongs to the given cluster.
func LineageKeysIn(dir string, of ids.Cluster) []catalog.SecretBytes {
	id, err := loadIdentity(dir)
	if err != nil || id.Cluster != of {
		return nil
	}
	return id.successorKeys()
}

// settleFormerNodes records in the identity file which former nodes are settled: they have rejoined, or were removed.
// The catalog records that, too, but a starting node has only an old Raft snapshot of the catalog.
func (c *Cluster) settleFormerNodes() {
	st, a := c.State(), c.id.ancestry()
	isNews := func(n lineage.FormerNode) bool { return !n.Settled && !st.IsFormer(n.ID) }
	if st.Lineage != a.Origin.ID || !slices.ContainsFunc(a.Nodes, isNews) {
		return
	}
	a.Nodes = slices.Clone(a.Nodes)
	for i, n := range a.Nodes {
		a.Nodes[i].Settled = n.Settled || !st.IsFormer(n.ID)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.id.lock.Lock()
	c.id.Ancestry = &a
	c.id.lock.Unlock()
	if err := c.id.save(c.cfg.Dir); err != nil {
		c.log.Error("the list of former nodes could not be saved", "err", err)
	}
}
