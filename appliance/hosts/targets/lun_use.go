package targets

import (
	"slices"
	"sync/atomic"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/target"
)

// One session carries all LUNs that are mapped to a host, so it does not show which of them the host uses. Each node
// therefore watches a LUN from the moment at which it is mapped. The record outlasts sessions, because a host that has
// mounted a disk may be silent after its next login. A node that has started later knows nothing.

// LUNUse says how much a host has done with a mapped LUN. Nodes send the numbers, so they never change.
type LUNUse uint32

// These are the degrees of use.
const (
	Listed LUNUse = iota // it has at most asked for the identity
	Probed               // it has asked whether the LUN is ready, or how large it is
	Used                 // it has done more, or that is not known
)

// watchedLUN records the use of a LUN since it was mapped.
type watchedLUN struct {
	volume ids.Volume
	nodes  int // how many storage nodes there were then
	use    atomic.Uint32
}

// UnusedLUN is a mapped LUN that its host has not used at this node. Nodes send it as JSON.
type UnusedLUN struct {
	Host   string     `json:"host"`
	Volume ids.Volume `json:"volume"`
	Use    LUNUse     `json:"use"`
}

// watchLUNs begins to watch the LUNs that a host's view has gained, and forgets those that it has lost. A view that is
// new may come from a catalog that was loaded at the start, so its LUNs are not watched. The caller holds mu.
func (r *Registry) watchLUNs(w *view, old viewConfig) {
	if w.isExport() || old.owner.host == "" {
		return
	}

	former, watched, nodes := w.watchedLUNs(), map[uint16]*watchedLUN{}, r.storageNodes()

	for _, l := range w.luns {
		if known := former[l.LUN]; known != nil && known.volume == l.Volume {
			watched[l.LUN] = known
		} else if !old.has(l.Volume) {
			watched[l.LUN] = &watchedLUN{volume: l.Volume, nodes: nodes}
		}
	}

	w.watched.Store(&watched)
}

func (w *view) watchedLUNs() map[uint16]*watchedLUN {
	if all := w.watched.Load(); all != nil {
		return *all
	}

	return nil
}

func (r *Registry) storageNodes() int {
	isVirtual := func(p target.Portal) bool { return p.Group == VirtualGroup }

	return len(slices.DeleteFunc(slices.Clone(r.cfg.Portals()), isVirtual))
}

// noteUse records a command. It takes no lock.
func (w *view) noteUse(t *target.Task) {
	number, _ := t.LUN.Number()

	l := w.watchedLUNs()[number]

	switch {
	case l == nil, LUNUse(l.use.Load()) == Used, isIdentityCommand(t.CDB):
	case isProbe(t.CDB):
		l.use.CompareAndSwap(uint32(Listed), uint32(Probed))
	default:
		l.use.Store(uint32(Used))
	}
}

// UnusedLUNs returns the LUNs that this node has watched since they were mapped, and that their hosts have not used
// here. It leaves out those that may have been used at a node that has been removed since.
func (r *Registry) UnusedLUNs() (all []UnusedLUN) {
	r.mu.Lock()
	defer r.mu.Unlock()

	nodes := r.storageNodes()

	for _, w := range r.views {
		for _, l := range w.watchedLUNs() {
			if use := LUNUse(l.use.Load()); use < Used && l.nodes <= nodes {
				all = append(all, UnusedLUN{Host: w.owner.host, Volume: l.volume, Use: use})
			}
		}
	}

	return all
}
