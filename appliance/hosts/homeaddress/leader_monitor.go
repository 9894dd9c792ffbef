package homeaddress

import (
	"context"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/hosts/locality"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

const (
	// heartbeatTimeout is how long the leader waits for the answer to a heartbeat. A node loses its home address after
	// maxMisses unanswered heartbeats in a row, so after a second of silence at most.
	heartbeatTimeout = 500 * time.Millisecond
	// commitTimeout is how long the leader waits for a commit. If a command fails, the next heartbeat proposes it
	// again.
	commitTimeout = 3 * time.Second
)

// leaderMonitor sends the leader's heartbeats and moves the addresses, for as long as its node leads and there are home
// addresses. It has a goroutine for each storage node, the leader's own included.
type leaderMonitor struct {
	k    *Manager
	ctx  context.Context
	end  context.CancelFunc
	work sync.WaitGroup

	mu      sync.Mutex // guards the fields below, and each nodeHealth
	nodes   map[ids.Node]*nodeHealth
	damper  locality.Damper
	moved   time.Time // when an address or a volume was last told to move
	planned time.Time // when AwaitSettled has last looked
}

// setLeading starts or stops the heartbeats that this node sends as the leader. If they run already, it starts them for
// nodes that have joined since. Only Run calls it.
func (k *Manager) setLeading(ctx context.Context, is bool) {
	k.mu.Lock()
	old := k.monitor
	switch {
	case !is:
		k.monitor = nil
	case old == nil:
		k.monitor = &leaderMonitor{k: k, nodes: map[ids.Node]*nodeHealth{}, moved: time.Now()}
		k.monitor.ctx, k.monitor.end = context.WithCancel(ctx)
	}
	now := k.monitor
	k.mu.Unlock()
	if now != nil {
		now.addNewNodes()
	} else if old != nil {
		old.end()
		old.work.Wait()
	}
}

// addNewNodes begins to watch the storage nodes that are not watched yet.
func (w *leaderMonitor) addNewNodes() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, n := range w.k.cfg.Cluster.State().Nodes {
		if !n.Witness && w.nodes[id] == nil {
			s := newNodeHealth()
			w.nodes[id] = s
			w.work.Go(func() { w.run(id, s) })
		}
	}
}

// run sends heartbeats to a node and acts on the answers, until the monitor stops or the node is removed.
func (w *leaderMonitor) run(id ids.Node, s *nodeHealth) {
	for keep := false; w.ctx.Err() == nil; {
		if _, there := w.k.cfg.Cluster.State().Nodes[id]; !there {
			return
		}
		next, index := time.Now().Add(heartbeatInterval), w.k.cfg.Cluster.State().Index
		r, err := w.sendHeartbeat(id, keep)
		if w.ctx.Err() != nil {
			return
		}
		w.mu.Lock()
		s.losesLargePackets = err != nil && s.misses < maxNarrowMisses && w.k.cfg.DiagnoseStall(id)
		if s.misses++; err == nil {
			s.misses, s.report, s.isBehind = 0, r, r.Index < index
		}
		misses := s.misses
		w.mu.Unlock()
		w.placeAddress(id, s)
		w.commitWishes(id, r.Wishes)
		// The next heartbeat follows at once after a first miss, and after the first response that follows a miss or
		// the start. Otherwise it waits for the rest of heartbeatInterval.
		if misses >= maxMisses || misses == 0 && keep {
			select {
			case <-time.After(time.Until(next)):
			case <-w.ctx.Done():
			}
		}
		keep = misses == 0
	}
}

// sendHeartbeat sends one heartbeat to a node, and returns the node's report. If the parameter keep is true, the node
// delays its answer by heartbeatInterval (long polling).
func (w *leaderMonitor) sendHeartbeat(to ids.Node, keep bool) (r Report, err error) {
	ctx, cancel := context.WithTimeout(w.ctx, heartbeatTimeout)
	defer cancel()
	k, b := w.k, Heartbeat{Index: w.k.cfg.Cluster.State().Index, Delay: keep}
	if to == k.cfg.Cluster.Self() {
		return k.HandleHeartbeat(ctx, to, b), nil
	}
	b.Clients = k.clients.updateFor(to)
	r, err = cluster.Call(ctx, k.cfg.Call, to, HeartbeatMethod, b)
	if err != nil {
		return Report{}, err
	}
	k.clients.applyUpdate(to, r.Clients)
	return r, nil
}

// placeAddress fails the home address of a node over to the leader, or back to the node, if nodeHealth.decideMove says
// so. It commits the move to the catalog, and records an event.
func (w *leaderMonitor) placeAddress(id ids.Node, s *nodeHealth) {
	st := w.k.cfg.Cluster.State()
	h, has := st.HomeOf(id)
	if !has {
		return
	}
	awaitsResync := h.AtLeader && w.awaitsResync(st, h)
	w.mu.Lock()
	s.isPartitioned, s.isSettled = w.k.cfg.IsPartitioned(id), w.isSettled(time.Now())
	moves, why := s.decideMove(time.Now(), st, h, awaitsResync)
	fault := s.fault
	w.mu.Unlock()
	if !moves || !w.commit(catalog.MoveHome{Node: id, AtLeader: !h.AtLeader}) {
		return
	}
	w.k.Wake()
	w.k.cfg.Spread()
	w.mu.Lock()
	s.recordMove(time.Now(), !h.AtLeader)
	w.mu.Unlock()
	e := event.Event{Kind: event.HomeBack, Node: id, Args: event.Args{Address: h.Address.String()}}
	if !h.AtLeader {
		e.Kind, e.Args.Case = event.HomeAway, why
	}
	if why == event.Failed {
		e.Args.Error = fault
	}
	w.k.cfg.Events.Add(e)
}

// awaitsResync reports whether a home address that has failed over to the leader should not fail back yet. The failback
// waits if hosts use a volume through the address, and the volume's replica on the home node is not in sync. The home
// node could not serve that volume, and would only relay its I/O.
func (w *leaderMonitor) awaitsResync(st *catalog.State, h catalog.HomeAddress) bool {
	for id, by := range w.k.cfg.Targets.SessionAddresses() {
		if v := st.Volumes[id]; by == h.Address && catalog.HasNode(v.Replicas, h.Node) &&
			!catalog.HasNode(v.InSync, h.Node) {
			return true
		}
	}
	return false
}

// commitWishes commits the preferred servers (wishes) that a node has proposed for its volumes. The controller then
// moves the volumes.
func (w *leaderMonitor) commitWishes(from ids.Node, wishes []catalog.PreferredServer) {
	w.mu.Lock()
	wishes = w.damper.Admit(time.Now(), w.k.cfg.Cluster.State(), from, wishes)
	isHeld := time.Since(w.planned) < loginReportDelay
	w.mu.Unlock()
	if len(wishes) == 0 || isHeld || !w.commit(catalog.SetPreferredServers{Servers: wishes}) {
		return
	}
	st := w.k.cfg.Cluster.State()
	var made []catalog.PreferredServer // the catalog leaves out those that have become impossible
	for _, x := range wishes {
		if st.Volumes[x.Volume].Follows == x.Node {
			made = append(made, x)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.damper.Count(time.Now(), made)
}

// commit proposes a catalog command, and reports whether it was committed within commitTimeout.
func (w *leaderMonitor) commit(b catalog.Body) bool {
	w.mu.Lock()
	w.moved = time.Now()
	w.mu.Unlock()
	ctx, cancel := context.WithTimeout(w.ctx, commitTimeout)
	defer cancel()
	_, err := w.k.cfg.Cluster.Propose(ctx, catalog.Command{Body: b})
	if err != nil {
		w.k.cfg.Log.Debug("a command about home addresses is tried again later", "err", err)
	}
	return err == nil
}

// FollowWait returns how much longer flap damping keeps a volume from moving to the node whose home address its hosts
// use. It returns 0 unless this node leads.
func (k *Manager) FollowWait(id ids.Volume) time.Duration {
	w := k.currentMonitor()
	if w == nil {
		return 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.damper.Wait(time.Now(), id)
}

// currentMonitor returns the leaderMonitor, or nil if this node does not lead.
func (k *Manager) currentMonitor() *leaderMonitor {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.monitor
}

// healthOf returns a copy of what the leader knows of a node. It returns the zero value if this node does not lead.
func (k *Manager) healthOf(id ids.Node) nodeHealth {
	w := k.currentMonitor()
	if w == nil {
		return nodeHealth{}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if s := w.nodes[id]; s != nil {
		return *s
	}
	return nodeHealth{}
}
