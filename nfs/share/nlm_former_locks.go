package share

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/rangelock"
)

// hostRestarts finds the hosts that are shut out by the locks that they held before a restart, because their
// announcement of it has not arrived. That is only reported to people, and is lost with the leader: the host's next
// attempt shows it again.
//
// A higher NSM state number alone is no sign of trouble. The announcement may be on its way, or statd was restarted on
// a running host, whose older locks are still in use. So a host counts only when such a lock has stood in its way.
type hostRestarts struct {
	mu     sync.Mutex // guards byHost
	byHost map[rangelock.Owner]hostState
}

type hostState struct {
	state     uint32 // the NSM state number in the host's last LOCK
	wasDenied bool   // since then, one of its own locks with a lower number has stood in its way
}

// maxRestarts bounds the entries in hostRestarts, because a client chooses its own names.
const maxRestarts = 4096

// hostOf returns the host of the process that owns a lock.
func hostOf(o rangelock.Owner) rangelock.Owner { return rangelock.Owner{Addr: o.Addr, Host: o.Host} }

// noteState remembers the state number of a LOCK. A TEST has none, and QEMU looks for conflicts by TEST after it has
// got shared locks.
func (r *hostRestarts) noteState(l rangelock.Lock) {
	r.mu.Lock()
	defer r.mu.Unlock()

	host := hostOf(l.Owner)
	if l.State == 0 || r.byHost[host].state == l.State {
		return
	}

	if r.byHost == nil || len(r.byHost) >= maxRestarts {
		r.byHost = map[rangelock.Owner]hostState{}
	}

	r.byHost[host] = hostState{state: l.State}
}

// noteConflict is called when a held lock has stood in the way of a wanted one.
func (r *hostRestarts) noteConflict(wanted, held rangelock.Lock) {
	r.mu.Lock()
	defer r.mu.Unlock()

	host := hostOf(wanted.Owner)
	state := r.byHost[host].state

	if hostOf(held.Owner) == host && held.State != 0 && held.State < state {
		r.byHost[host] = hostState{state: state, wasDenied: true}
	}
}

// shutOut returns the present state numbers of the hosts that were denied by their former locks, and still have some.
func (r *hostRestarts) shutOut(t *filetree.Tree) map[rangelock.Owner]uint32 {
	r.mu.Lock()
	defer r.mu.Unlock()

	states := map[rangelock.Owner]uint32{}

	for host, h := range r.byHost {
		switch {
		case !h.wasDenied:
		case t.HasLocks(host, h.state):
			states[host] = h.state
		default:
			r.byHost[host] = hostState{state: h.state}
		}
	}

	return states
}

// ShutOutHosts returns the hosts that are shut out by locks which they seem to hold from before a restart, in no
// particular order. It returns none if the share has ended.
func (s *Share) ShutOutHosts() []rangelock.Owner {
	t, err := s.tree()
	if err != nil {
		return nil
	}

	return slices.Collect(maps.Keys(s.restarts.shutOut(t)))
}

// FreeFormer releases the locks of hosts that Locks marks as former ones, as their announcement of the restart would.
// The locks that they have got since then stay.
func (s *Share) FreeFormer(ctx context.Context, hosts []rangelock.Owner) error {
	t, err := s.tree()
	if err != nil {
		return err
	}

	var ops []filetree.Op

	for host, state := range s.restarts.shutOut(t) {
		if slices.Contains(hosts, host) {
			ops = append(ops, filetree.ReleaseOp(host, state))
		}
	}

	if len(ops) == 0 {
		return s.Confirm(ctx)
	}

	_, err = s.commitOps(ctx, ops...)
	s.since.released()

	return err
}
