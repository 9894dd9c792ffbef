// Package reservations tells what the SCSI reservations in the catalog mean for admins: which hosts have them, and
// which paths of a host they refuse. It changes nothing, because a release would let fenced hosts in.
//
// A reservation admits a nexus, that is one session at one portal group. So a host that may write now can be refused at
// its volume's next server. Whoever asks whether a host can follow a volume must leave such paths out. A host that is
// refused even now is fenced or passive, and loses nothing by a further refusal.
package reservations

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/reservation"
)

// Session is a session, with the node that has reported it.
type Session struct {
	*api.Session
	At ids.Node
}

// Access says by which paths the reservation of a volume admits one host.
type Access struct {
	st       *catalog.State
	reserved reservation.State
	class    reservation.Class // what the host needs to do
	sessions []Session
	present  []Session // the admitted sessions at the volume's server
}

// AccessOf returns the Access of a host that has some sessions for a volume. The node server serves the volume.
func AccessOf(st *catalog.State, v ids.Volume, server ids.Node, host string, sessions []Session) Access {
	a := Access{st: st, reserved: st.Reservations[v], class: reservation.Write, sessions: sessions}

	mapsReadOnly := func(m catalog.Mapping) bool { return m.Host == host && m.ReadOnly }
	rule, _ := catalog.RuleFor(st.TargetRules(v), host)
	if rule.ReadOnly || slices.ContainsFunc(st.Maps[v], mapsReadOnly) {
		a.class = reservation.Read
	}

	if !a.reserved.Allows(reservation.Nexus{}, a.class) {
		a.present = slices.DeleteFunc(slices.Clone(sessions), func(s Session) bool {
			return s.At != server || !a.admits(s)
		})
	}

	return a
}

// Counts tells whether a session is a path by which the host could follow the volume.
func (a Access) Counts(s Session) bool { return len(a.present) == 0 || a.admits(s) }

// Counting returns those of a volume's sessions that count. They may be of several hosts.
func Counting(st *catalog.State, v ids.Volume, sessions []api.Session) (counting []api.Session) {
	byHost := map[string][]Session{}
	for i, s := range sessions {
		node, _ := st.NodeLike(s.Node)
		host := cmp.Or(s.Host, s.Initiator)
		byHost[host] = append(byHost[host], Session{Session: &sessions[i], At: node.ID})
	}

	for host, own := range byHost {
		access := AccessOf(st, v, st.ServerOf(st.Volumes[v]), host, own)

		for _, s := range own {
			if access.Counts(s) {
				counting = append(counting, *s.Session)
			}
		}
	}

	return counting
}

// RefusesAt tells whether the host would be refused at a node's own portal, although it is admitted now. If it has no
// session there, it is expected to log in with the initiator port that it uses now, as after a redirection.
func (a Access) RefusesAt(n ids.Node) bool {
	if len(a.present) == 0 {
		return false
	}

	there := slices.DeleteFunc(slices.Clone(a.sessions), func(s Session) bool { return s.At != n })
	if len(there) > 0 {
		return !slices.ContainsFunc(there, a.admits)
	}

	return !slices.ContainsFunc(a.present, func(s Session) bool {
		return a.admitsPort(s.Initiator, s.ISID, a.st.Nodes[n].Group)
	})
}

// RefusesAnyAt is RefusesAt for a node whose sessions are unknown. It is true only if none of them could be admitted.
func (a Access) RefusesAnyAt(n ids.Node) bool {
	return len(a.present) > 0 && !slices.ContainsFunc(a.sessions, func(s Session) bool {
		return a.admitsPort(s.Initiator, "", a.st.Nodes[n].Group)
	})
}

// IsAdmittedOnlyElsewhere tells whether the host has sessions at the server, and is admitted only at the portals of
// other nodes. It is not fenced then, because fencing removes a key from all paths.
func (a Access) IsAdmittedOnlyElsewhere(server ids.Node) bool {
	isAtServer := func(s Session) bool { return s.At == server }
	if a.reserved.Allows(reservation.Nexus{}, a.class) || len(a.present) > 0 ||
		!slices.ContainsFunc(a.sessions, isAtServer) {
		return false
	}

	isAdmittedElsewhere := false

	for _, s := range a.sessions {
		// Another session's key at this portal, as after a reboot of the host, has nothing to do with the server.
		if isAtServer(s) && a.admitsPort(s.Initiator, "", a.groupOf(s)) {
			return false
		}

		for _, n := range a.st.Nodes {
			isAdmittedElsewhere = isAdmittedElsewhere || n.ID != server && a.admitsPort(s.Initiator, "", n.Group)
		}
	}

	return isAdmittedElsewhere
}

// AdmitsOnePath tells whether only the holder's nexus is admitted, so that registering other paths does not help.
func (a Access) AdmitsOnePath() bool { return !a.reserved.AdmitsRegistrants() }

func (a Access) groupOf(s Session) uint16 {
	if s.Moving {
		return targets.VirtualGroup
	}

	return a.st.Nodes[s.At].Group
}

func (a Access) admits(s Session) bool { return a.admitsPort(s.Initiator, s.ISID, a.groupOf(s)) }

// admitsPort tells whether a nexus that the reservation knows is admitted. An empty ISID stands for any.
func (a Access) admitsPort(initiator, isid string, group uint16) bool {
	matches := func(n reservation.Nexus) bool {
		name, id := n.Split()

		return n.Port == group && strings.EqualFold(name, initiator) && (isid == "" || id == isid) &&
			a.reserved.Allows(n, a.class)
	}

	return matches(a.reserved.Exclusive) ||
		slices.ContainsFunc(a.reserved.Registered, func(r reservation.Registration) bool { return matches(r.Nexus) })
}
