package targets

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// A multipath device outlives its sessions, and takes the next ones with all its caches. No login shows that, so no
// fence can stop it. Instead each node remembers who has used a disk by its own addresses, and the admin is asked
// before the content goes back (docs/adr/reused-identities.md).

// maxUsedPaths bounds Registry.usedPaths.
const maxUsedPaths = 16384

// usedPath is a portal at which an initiator has had a version of a disk.
type usedPath struct {
	diskVersion
	initiator string // in lower case
	portal    netip.AddrPort
}

// PathQuery names the content of a volume since its last fence. Nodes send it, and the types below, as JSON.
type PathQuery struct {
	Volume ids.Volume `json:"volume"`
	Fence  uint64     `json:"fence"` // Fence.Index
}

// PathHistory is what one node remembers of the paths to a volume.
type PathHistory struct {
	Paths []PastPath    `json:"paths,omitempty"`
	Age   time.Duration `json:"age"` // the node knows nothing of the time before
}

// PastPath says that an initiator still had a session at one of the node's portals some time ago.
type PastPath struct {
	Initiator string        `json:"initiator"` // in lower case
	Age       time.Duration `json:"age"`
}

// notePath records that a session has a unit, if it may be one of several paths. QEMU, whose ISIDs are random, has only
// one, and so has a host that follows an address or a redirection. The caller holds mu.
func (r *Registry) notePath(s *session, u *unit) {
	l := s.login
	if isRandom(l.ISID) || l.Group == VirtualGroup || s.view.paths == PathsRedirect {
		return
	}

	// Any entry may be evicted. Those of open sessions come back with the next change of the targets.
	for p := range r.usedPaths {
		if len(r.usedPaths) < maxUsedPaths {
			break
		}

		delete(r.usedPaths, p)
	}

	r.usedPaths[usedPath{u.version(), strings.ToLower(l.Initiator), l.Portal}] = r.now()
}

// PathHistory returns the paths by which hosts have had a volume at this node, also if its export has ended since.
func (r *Registry) PathHistory(q PathQuery) PathHistory {
	r.mu.Lock()
	defer r.mu.Unlock()

	now := r.now()
	h := PathHistory{Age: now.Sub(r.started)}

	for p, at := range r.usedPaths {
		if p.diskVersion == (diskVersion{q.Volume, q.Fence}) {
			h.Paths = append(h.Paths, PastPath{p.initiator, now.Sub(at)})
		}
	}

	return h
}

// MultipathInitiators returns the initiators that may have had several paths, sorted. One known path is enough if
// another node has started since, because that has forgotten its own. A node that has not answered has a zero history.
func MultipathInitiators(nodes []PathHistory) (all []string) {
	counts := map[string]int{}

	for _, h := range nodes {
		for _, p := range h.Paths {
			counts[p.Initiator]++

			if slices.ContainsFunc(nodes, func(other PathHistory) bool { return other.Age < p.Age }) {
				counts[p.Initiator]++
			}
		}
	}

	for initiator, n := range counts {
		if n > 1 {
			all = append(all, initiator)
		}
	}

	slices.Sort(all)

	return all
}
