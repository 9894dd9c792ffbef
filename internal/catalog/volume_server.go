package catalog

import (
	"github.com/pmsapp/pmsapp/internal/ids"
)

// SetServer records which node an admin wants to serve a volume: Server, or with WithLeader whichever node leads. If
// neither is set, the volume follows its hosts.
type SetServer struct {
	Volume     ids.Volume `json:"Volume"`
	Server     ids.Node   `json:"Server,omitzero"`
	WithLeader bool       `json:"WithLeader,omitempty"`
}

func (b SetServer) apply(s *State, _ Command) (Result, error) {
	v, ok := s.Volumes[b.Volume]
	if !ok {
		return Result{}, ErrNoVolume
	}
	if n, ok := s.Nodes[b.Server]; !b.Server.IsZero() && (!ok || n.Witness) {
		return Result{}, invalid("only a storage node can serve a volume, and %s is none", b.Server)
	}
	if v.Share && !b.Server.IsZero() {
		return Result{}, invalid("%s is a share, and the leader serves all shares", v.Name)
	}
	if err := v.Usable(); err != nil && !b.Server.IsZero() {
		return Result{}, err
	}
	if b.WithLeader && !b.Server.IsZero() {
		return Result{}, invalid("both the leader and %s are to serve %s", b.Server, v.Name)
	}
	if v.Server, v.WithLeader = b.Server, b.WithLeader; !v.Server.IsZero() || v.WithLeader {
		v.Follows = ids.Node{}
	}
	s.setVolume(v)
	return Result{}, nil
}

// moveServers is called when a machine has come back under a new identity (invariant 9). It pins the volumes that were
// pinned to the old node id to the new one.
func (s *State) moveServers(from, to ids.Node) {
	var changed []Volume
	for _, v := range s.Volumes {
		if v.Server == from {
			v.Server = to
			changed = append(changed, v)
		}
	}
	s.setVolumes(changed)
}

// ServerOf returns the node that serves a volume, or zero if no node has served it since the newest take-over.
func (s *State) ServerOf(v Volume) ids.Node {
	switch {
	case v.LastServed != s.Epoch || s.Epoch == 0:
		return ids.Node{}
	case v.ServedBy.IsZero():
		return s.Leader
	}
	return v.ServedBy
}

// PathsOf says through which portals the hosts of a volume reach it, as one value of Host.Paths. The result is
// PathsNodes if every host uses the portals of all nodes, or if there is no host. It is empty if some hosts use the
// default and all others use PathsNodes. Otherwise it is PathsVirtual or PathsRedirect, as set for one of the hosts. A
// relayed export with the default setting counts as PathsNodes.
func (s *State) PathsOf(v ids.Volume) string {
	paths := PathsNodes
	note := func(p string) {
		if p != PathsNodes && (paths == PathsNodes || paths == "") {
			paths = p
		}
	}
	for _, rule := range s.TargetRules(v) {
		if rule.Paths != "" || !s.IsRelayed(v) {
			note(rule.Paths)
		}
	}
	for _, m := range s.Maps[v] {
		note(s.Hosts[m.Host].Paths)
	}
	return paths
}

// delegationPaths returns, for each volume that another node than the leader is to serve, through which portals its
// hosts connect (PathsOf). Volumes that only the leader can serve at present are left out.
func (s *State) delegationPaths() map[ids.Volume]string {
	var out map[ids.Volume]string
	for id, v := range s.Volumes {
		if v.PreferredServer().IsZero() || v.Share || v.Foreign || v.Hidden != nil || v.Rollback != nil ||
			v.Restoring != nil {
			continue
		}
		if out == nil {
			out = map[ids.Volume]string{}
		}
		out[id] = s.PathsOf(id)
	}
	return out
}
