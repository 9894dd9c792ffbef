package singlepath

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/reservations"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Paths says at which nodes the hosts of each volume have sessions.
type Paths struct {
	st        *catalog.State
	sessions  map[ids.Volume]map[string][]Session // by the name of the host
	hosts     map[string]string                   // the names of added hosts, by those of their initiators
	responded map[ids.Node]bool                   // the nodes that have reported their sessions
}

// Session is a session, with the node that has reported it.
type Session = reservations.Session

// Use has the sessions by which one host is connected to one volume.
type Use struct {
	Volume   ids.Volume
	Host     string
	Sessions []Session
}

// PathsOf works out, from the iSCSI sessions of the nodes, at which nodes each host reaches each volume. The map
// sessions has an entry for each node that has answered.
func PathsOf(st *catalog.State, sessions map[ids.Node][]api.Session) Paths {
	p := Paths{st: st, sessions: map[ids.Volume]map[string][]Session{}, hosts: map[string]string{},
		responded: map[ids.Node]bool{}}
	for _, h := range st.Hosts {
		for _, iqn := range h.IQNs {
			p.hosts[iqn] = h.Name
		}
	}
	exported, mapped := map[string][]ids.Volume{}, map[string][]ids.Volume{} // by target, and by host
	for v := range st.Exports {
		exported[targets.TargetName(st.Volumes[v].Name)] = []ids.Volume{v}
	}
	for v, all := range st.Maps {
		for _, m := range all {
			mapped[m.Host] = append(mapped[m.Host], v)
		}
	}
	common := targets.CommonName(st.Cluster)
	for node, sessions := range sessions {
		p.responded[node] = true
		for i, s := range sessions {
			if targets.IsVerifier(s.Initiator) {
				continue
			}
			host, volumes := p.hostOf(s.Initiator), exported[strings.ToLower(s.Target)]
			if strings.EqualFold(s.Target, common) {
				volumes = mapped[host]
			}
			for _, v := range volumes {
				if p.sessions[v] == nil {
					p.sessions[v] = map[string][]Session{}
				}
				p.sessions[v][host] = append(p.sessions[v][host], Session{Session: &sessions[i], At: node})
			}
		}
	}
	return p
}

// hostOf maps an initiator's iSCSI name to the name of its host in the catalog. If the catalog has no such host, it
// returns the iSCSI name.
func (p Paths) hostOf(initiator string) string {
	name := strings.ToLower(initiator)
	return cmp.Or(p.hosts[name], name)
}

// HostsWithoutSession returns the names of the hosts that are connected to a volume, and have no session with the node
// n. It returns nil if that node has not reported its sessions.
func (p Paths) HostsWithoutSession(v ids.Volume, n ids.Node) []string {
	if !p.responded[n] {
		return nil
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p.sessions[v])), func(host string) bool {
		return p.hasSession(v, host,
			n)
	})
}

func (p Paths) hasSession(v ids.Volume, host string, n ids.Node) bool {
	return slices.ContainsFunc(p.sessions[v][host], func(s Session) bool { return s.At == n })
}

// Access says by which paths the reservation of a volume admits a host.
func (p Paths) Access(v ids.Volume, host string) reservations.Access {
	return reservations.AccessOf(p.st, v, serverOf(p.st, v), host, p.sessions[v][host])
}

// HostsAdmittedElsewhere returns the sorted names of the hosts that a volume's reservation admits only at other nodes
// than its server.
func (p Paths) HostsAdmittedElsewhere(v ids.Volume) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p.sessions[v])), func(host string) bool {
		return !p.Access(v, host).IsAdmittedOnlyElsewhere(p.st.ServerOf(p.st.Volumes[v]))
	})
}

// HasResponded tells whether a node has reported its sessions.
func (p Paths) HasResponded(n ids.Node) bool { return p.responded[n] }

// LacksSession tells whether the node n has reported its sessions, and none of them connects the host to the volume.
func (p Paths) LacksSession(v ids.Volume, host string, n ids.Node) bool {
	return p.responded[n] && !p.hasSession(v, host, n)
}

// Uses yields each pair of a volume and a host that is connected to it, in no order.
func (p Paths) Uses() iter.Seq[Use] {
	return func(yield func(Use) bool) {
		for v, hosts := range p.sessions {
			for host, sessions := range hosts {
				if !yield(Use{Volume: v, Host: host, Sessions: sessions}) {
					return
				}
			}
		}
	}
}

// serverOf returns the node that serves a volume or, during a take-over, the node to which the former leader had
// delegated it. It returns zero if there is neither.
func serverOf(st *catalog.State, v ids.Volume) ids.Node {
	return cmp.Or(st.ServerOf(st.Volumes[v]), st.Volumes[v].ServedBy)
}

// situation classifies the paths that an initiator has to a volume. The initiator has a session with this node (self),
// which is the leader.
func (p Paths) situation(self ids.Node, v ids.Volume, initiator string) situation {
	host, server := p.hostOf(initiator), serverOf(p.st, v)
	switch {
	case server.IsZero() || server == self || !p.hasSession(v, host, self):
		return unconcerned
	case !p.responded[server]:
		return unknown
	case p.hasSession(v, host, server):
		return connected
	}

	for other := range p.sessions[v] {
		canFollow := !p.LacksSession(v, other, self) && !p.Access(v, other).RefusesAt(self)
		if p.hasSession(v, other, server) && !canFollow {
			return contested
		}
	}

	return withoutPath
}
