package hostpaths

import (
	"net/netip"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/whatif"
	"github.com/pmsapp/pmsapp/nfs"
)

// retryWindow is the time within which a client that gets no reply repeats its call. Linux waits for a minute.
const retryWindow = 90 * time.Second

type clientOfShare struct {
	client netip.Addr
	share  ids.Volume
}

// mountPaths returns a path for each mount that is still in use.
func (s Survey) mountPaths() (all []whatif.Path) {
	leastIdle := map[clientOfShare]time.Duration{}
	for _, report := range s.Reports {
		for _, m := range report.Mounts {
			key := clientOfShare{m.Client, m.Share}
			if idle, isKnown := leastIdle[key]; !isKnown || m.Idle < idle {
				leastIdle[key] = m.Idle
			}
		}
	}

	for node, report := range s.Reports {
		for _, m := range report.Mounts {
			hasMoved := !m.Connected && m.Idle > leastIdle[clientOfShare{m.Client, m.Share}]
			if path, isInUse := s.mountPath(node, m); isInUse && !hasMoved {
				all = append(all, path)
			}
		}
	}

	return all
}

// mountPath returns the path of a mount that a node has reported. A follower's report counts only while the client
// keeps calling it in vain. Its other mounts are left from the time when it led.
func (s Survey) mountPath(node ids.Node, m nfs.MountUse) (path whatif.Path, isInUse bool) {
	share, exists := s.State.Volumes[m.Share]
	path = whatif.Path{Host: m.Client.String(), Volume: share.Name, Server: s.State.NodeName(s.Leader),
		Kind: whatif.PathMount, IsShare: true, Nodes: []string{s.State.NodeName(node)}}

	isVirtual := slices.ContainsFunc(s.Virtual, func(a netip.AddrPort) bool { return a.Addr() == m.Server })

	if node != s.Leader {
		return path, exists && !isVirtual && m.Idle < retryWindow
	}

	// A home address does not count: it stays with its node at a hand-over, and returns to it after a failure.
	if isVirtual {
		path.Kind = whatif.PathFloating
	}

	return path, exists
}
