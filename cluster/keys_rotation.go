package cluster

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file replaces the keys of all nodes: see DESIGN.md, "New keys". The catalog records the progress
// (catalog.KeyChange), but no secret keys.

// keyDelivery has the next keys that the leader sends to a node.
type keyDelivery struct {
	Since uint64 `json:"Since"` // the number of the change of keys, as in catalog.KeyChange
	Keys  keys   `json:"Keys"`
}

// JoinWait is how long a change of keys waits for a machine that has joined but has not started as a node yet. If the
// keys changed before it starts, it would have to join again.
const JoinWait = 2 * time.Minute

// watchKeys makes this node use the next keys as soon as the catalog records that they have replaced the present ones.
// On the leader it also records the nodes' public keys and drives a change of keys.
func (c *Cluster) watchKeys() {
	pause := 100 * time.Millisecond
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-time.After(pause):
		}
		pause = 2 * time.Second
		c.adoptKeys()
		if !c.leadsRaft() {
			continue
		}
		if err := c.recordKeys(c.ctx); err != nil {
			c.log.Debug("the catalog does not have the public keys of all nodes yet", "err", err)
		}
		if c.State().Keys.Change != nil {
			pause = 100 * time.Millisecond
			if err := c.distributeKeys(c.ctx); err != nil {
				pause = time.Second
				c.log.Debug("not every node has the new keys yet", "err", err)
			}
		}
	}
}

// distributeKeys takes the leader's next step in a change of the cluster's keys. It first makes the new keys, and
// records their CA in the catalog. Later calls send the keys to the nodes that lack them. The error says which nodes
// did not get their keys.
func (c *Cluster) distributeKeys(ctx context.Context) error {
	// A removed node does not get the next keys. So the change of keys must not finish while Raft still counts that
	// node as a voter: the other nodes might need its vote, but could no longer connect to it.
	if err := c.dropRemovedServers(); err != nil {
		return err
	}
	change := c.State().Keys.Change
	if change == nil {
		return nil
	}
	if len(change.CA) == 0 {
		ca, err := c.makeKeys(change.Since)
		if err != nil {
			return err
		}
		_, err = c.Propose(ctx, catalog.Command{Body: catalog.OfferKeys{Since: change.Since, CA: ca}})
		return err
	}
	next := c.id.pendingKeys()
	if next == nil || !next.matchesOffer(change) {
		// A former leader has made the next keys, but has not sent them to this node. So the change of keys starts
		// over.
		_, err := c.Propose(ctx, catalog.Command{Body: catalog.ChangeKeys{Since: change.Since}})
		return err
	}
	var failed error
	for _, n := range c.presentNodes() {
		if _, has := change.Nodes[n.ID]; has {
			continue
		}
		if names := c.State().JoiningNodes(time.Now().Add(-cmp.Or(c.cfg.joinWait, JoinWait))); len(names) > 0 {
			return fmt.Errorf("a change of keys waits for machines that have joined, and start: %q", names)
		}
		if err := c.sendKeys(ctx, n, *next); err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", n.Name, err))
		}
	}
	return failed
}

// expectsKeys tells whether the catalog records a change of keys in progress, and these are the new keys of that
// change.
func (c *Cluster) expectsKeys(next nextKeys) bool {
	change := c.State().Keys.Change
	return change != nil && next.matchesOffer(change)
}

// makeKeys makes the next keys for a change, stores them, and returns the digest of their CA. If it is called again
// for the same change, it returns the digest of the keys that it has made before.
func (c *Cluster) makeKeys(since uint64) ([]byte, error) {
	if next := c.id.pendingKeys(); next != nil && next.Since == since {
		digest := next.digest()
		return digest[:], nil
	}
	made, err := newKeys(c.id.Cluster, c.id.Node)
	if err != nil {
		return nil, err
	}
	if _, err := c.storeNextKeys(keyDelivery{since, made}); err != nil {
		return nil, err
	}
	digest := made.digest()
	return digest[:], nil
}

// sendKeys gives the next keys to a node and then records in the catalog that the node has them.
func (c *Cluster) sendKeys(ctx context.Context, n catalog.Node, next nextKeys) error {
	if !c.expectsKeys(next) { // calls to earlier nodes may have taken long, and another node may lead now
		return errOtherChange
	}
	var key []byte
	var err error
	if n.ID == c.Self() {
		// storeNextKeys returns after the keys are on the disk
		key, err = c.storeNextKeys(keyDelivery{next.Since, next.keys})
	} else {
		var its keys
		if its, err = next.forNode(n.ID, n.Witness); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
		defer cancel()
		key, err = Call(ctx, c, n.ID, keysMethod, keyDelivery{next.Since, its})
	}
	if err != nil {
		return err
	}
	_, err = c.Propose(ctx, catalog.Command{Body: catalog.ConfirmKeys{Since: next.Since, Node: n.ID, Key: key}})
	return err
}

// errOtherChange is returned for keys that this node's catalog does not expect. Either the catalog is behind, or the
// keys come from a former leader.
var errOtherChange = errors.New("these are not the keys that the catalog expects")

// handleKeys stores the next keys that the leader has sent. It answers with the digest of this node's new public key.
func (c *Cluster) handleKeys(_ context.Context, from ids.Node, k keyDelivery) ([]byte, error) {
	if err := k.Keys.check(c.id.Node); err != nil {
		return nil, err
	}
	// A former leader that was suspended may still offer keys of a change that is over.
	if from != c.Leader() {
		return nil, errOtherChange
	}
	digest := k.Keys.digest()
	if change := c.State().Keys.Change; change == nil || !bytes.Equal(change.CA, digest[:]) {
		return nil, errOtherChange
	}
	return c.storeNextKeys(k)
}

// matchesOffer tells whether these are the keys that the catalog expects. Two leaders may have made keys for the same
// change; only the keys of the first committed OfferKeys are valid.
func (k nextKeys) matchesOffer(change *catalog.KeyChange) bool {
	digest := k.digest()
	return k.Since == change.Since && bytes.Equal(digest[:], change.CA)
}

// storeNextKeys stores the next keys on the disk, in addition to the present ones. From then on this node accepts both.
// It returns the digest of this node's new public key.
//
// If the node already has next keys of the same CA, it keeps those, because the catalog may already store their public
// key. If it has next keys of another CA for the same change, it replaces them. Those are keys that this node made as
// the leader, but whose OfferKeys command was never committed.
func (c *Cluster) storeNextKeys(k keyDelivery) (public []byte, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	st, next := c.State(), nextKeys{k.Keys, k.Since}
	c.adoptKeysLocked(st) // first, so that next keys that have already taken effect are not overwritten
	change := st.Keys.Change
	if change == nil || change.Since != k.Since || len(change.CA) > 0 && !next.matchesOffer(change) {
		return nil, errOtherChange
	}
	before := c.id.pendingKeys()
	switch {
	case before != nil && before.Since == k.Since && before.digest() == next.digest():
		return before.publicKey()
	case before != nil && before.Since > k.Since, c.id.presentKeys().digest() == next.digest():
		return nil, errOtherChange // this node has started with an old catalog, and that change is over
	}
	c.id.setNext(&next)
	if err := c.id.save(c.cfg.Dir); err != nil {
		// The identity file may or may not contain the new keys now. That is harmless: this node has not confirmed
		// them, so nobody relies on them.
		c.id.setNext(before)
		return nil, err
	}
	if err := c.gossip.setKeys(c.id.acceptedKeys()); err != nil {
		return nil, err
	}
	return k.Keys.publicKey()
}

// adoptKeys makes this node use the next keys if the catalog says that they have become the present ones. By then every
// node accepts both sets of keys, so the nodes can connect to each other in whatever order they switch.
func (c *Cluster) adoptKeys() {
	st := c.State()
	if !c.id.shouldSwitchKeys(st) {
		// Most calls end here, without taking the lock, whose holder may be waiting for the disk.
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.adoptKeysLocked(st)
}

// shouldSwitchKeys tells whether the catalog says that this node's next keys have become the present ones.
func (id *identity) shouldSwitchKeys(st *catalog.State) bool {
	next := id.pendingKeys()
	if next == nil {
		return false
	}
	digest := next.digest()
	return bytes.Equal(digest[:], st.Keys.CA)
}

// adoptKeysLocked switches to the next keys if st says that they have become the present ones. It then closes the
// connections that the former CA has authenticated. The caller holds mu.
func (c *Cluster) adoptKeysLocked(st *catalog.State) {
	if !c.id.shouldSwitchKeys(st) {
		return
	}
	former := c.id.presentKeys().digest()
	c.id.switchKeys()
	// If the save fails, the next start finds both sets of keys in the identity file, and switches again.
	if err := c.id.save(c.cfg.Dir); err != nil {
		c.log.Error("the new keys are in use, but the file of the identity still has the former ones, too", "err", err)
	}
	if err := c.gossip.setKeys(c.id.acceptedKeys()); err != nil {
		c.log.Warn("gossip goes on with the former key", "err", err)
	}
	c.mux.closeConnsOfCA(former)
	c.log.Info("this node has new keys, and does not accept the former ones any more")
}

func (id *identity) setNext(k *nextKeys) {
	id.lock.Lock()
	id.Next = k
	id.lock.Unlock()
}

// switchKeys replaces the present keys by the next ones. It also keeps the cluster's first keys.
func (id *identity) switchKeys() {
	id.lock.Lock()
	defer id.lock.Unlock()
	if id.First == nil {
		id.First = &firstKeys{id.CA, id.CAKey, id.Secret}
		if id.Witness {
			id.First.CAKey = nil
		}
	}
	n := id.Next
	id.CA, id.CAKey, id.Cert, id.Key, id.Secret, id.Next = n.CA, n.CAKey, n.Cert, n.Key, n.Secret, nil
}

// SessionKeys returns the keys with which nodes log in to each other's replicas, the present one first. During a
// change of keys another node may already use the next one.
func (c *Cluster) SessionKeys() (all [][]byte) {
	c.adoptKeys()
	for _, k := range c.id.acceptedKeys() {
		all = append(all, deriveKey(k.Secret, "sessions between nodes"))
	}
	return all
}
