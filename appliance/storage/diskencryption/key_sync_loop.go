package diskencryption

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file decides when a node runs a key sync (key_sync.go).

const (
	// recheckInterval is how often a node retests everything that it needs to unlock at its next start.
	recheckInterval = time.Hour
	// retryAfter is the pause after a key sync that has left something undone.
	retryAfter = 10 * time.Second
)

// syncCache lets a node skip steps that have succeeded before. Losing it does no harm.
type syncCache struct {
	done        map[string]string // for each step that has succeeded, its input
	server      catalog.ServerKey // the answer to luks.MakeKey
	used        []ids.Pool        // the encrypted pools that this process has had open
	inputDigest string            // of the latest key sync
	checked     time.Time         // when the map done was last emptied
	next        time.Time         // when a key sync is due if inputDigest stays the same
	round       string
	roundSince  time.Time // when this process first saw the key rotation round in the field round
}

// inputDigest returns a text that changes whenever a key sync may have something new to do.
func (m *Manager) inputDigest(st *catalog.State) string {
	self, local := st.Nodes[m.cfg.Cluster.Self()], m.cfg.Local
	_, hasKey := local.Ring.Find(st.DiskEncryption.Key)
	return fmt.Sprint(st.UnlockPolicyOf(self).Digest(), st.UnboundNodes(), st.DiskEncryption.NodeStatus[self.ID],
		self.Pools,
		m.cfg.Pools(),
		hasKey, local.isAlmostFull(), clientsOf(st))
}

func (m *Manager) withSyncLock(ctx context.Context, do func() error) error {
	select {
	case m.syncLock <- nothing{}:
		defer func() { <-m.syncLock }()
		return do()
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (m *Manager) syncKeysIfDue(ctx context.Context) error {
	return m.withSyncLock(ctx, func() error {
		if m.inputDigest(m.cfg.Cluster.State()) == m.cache.inputDigest && time.Now().Before(m.cache.next) {
			return nil
		}
		_, err := m.syncKeys(ctx, time.Since(m.cache.checked) >= recheckInterval)
		return err
	})
}

func (m *Manager) handleCheck(ctx context.Context, _ nothing) (nothing, error) {
	return nothing{}, m.withSyncLock(ctx, func() error {
		_, err := m.syncKeys(ctx, true)
		return err
	})
}

var errNotCurrent = errors.New("this node does not have the newest catalog, or is about to restart")

// syncKeys runs one key sync against the newest catalog. With an outdated catalog, the node could bind to server keys
// that other nodes have already deleted. If the parameter force is set, it also repeats the steps that have succeeded
// before. The caller holds syncLock.
func (m *Manager) syncKeys(ctx context.Context, force bool) (isComplete bool, err error) {
	if m.cfg.Local.ordered.Load() || !m.cfg.IsCurrent(ctx) {
		return false, errNotCurrent
	}
	st, mem := m.cfg.Cluster.State(), &m.cache
	self, isMember := st.Nodes[m.cfg.Cluster.Self()]
	if !isMember || !st.DiskEncryption.IsOn() {
		return false, errNotCurrent
	}
	if force {
		mem.done, mem.checked = map[string]string{}, time.Now()
	}
	if mem.round != st.KeyRound() {
		mem.round, mem.roundSince = st.KeyRound(), time.Now()
	}
	mem.inputDigest, mem.next = m.inputDigest(st), time.Time{}
	p := &keySync{Manager: m, st: st, self: self, policy: st.UnlockPolicyOf(self), pools: m.cfg.Pools(),
		lock: st.DiskEncryption.NodeStatus[self.ID]}
	isBound := p.run(ctx)
	if ctx.Err() != nil {
		return false, ctx.Err()
	}
	m.faults.Store(&p.faultsFound)
	if err := p.reportToLeader(ctx); err != nil {
		return false, err
	}
	if isComplete = isBound && len(p.faultsFound) == 0; isComplete {
		mem.next = mem.checked.Add(recheckInterval)
	} else {
		mem.next = time.Now().Add(retryAfter)
	}
	return isComplete, nil
}
