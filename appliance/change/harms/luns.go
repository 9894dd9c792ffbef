package harms

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/origin"
)

// grantKey identifies a host, or one rule for a volume or a snapshot: that of a host, or the export's own.
type grantKey struct {
	volume   ids.Volume
	snapshot ids.ID
	host     string
}

// disk returns what the keys of all rules for the same volume or snapshot have in common.
func (k grantKey) disk() grantKey { return grantKey{volume: k.volume, snapshot: k.snapshot} }

// grant says who may log in by iSCSI, and how.
type grant struct {
	name       string   // of the volume or the snapshot
	host       string   // whose rule it is; empty for that of an export
	initiators []string // empty: all
	from       origin.Set
	chap       catalog.Credentials
	mutual     catalog.Credentials
	readOnly   bool
}

func grantOf(st *catalog.State, name string, rule catalog.LoginRule) grant {
	return grant{name: name, host: rule.Host, initiators: rule.Initiators, from: st.Allowed(rule.From),
		chap: rule.CHAP, mutual: rule.Mutual, readOnly: rule.ReadOnly}
}

func grantsOf(st *catalog.State) map[grantKey]grant {
	all := map[grantKey]grant{}

	for _, h := range st.Hosts {
		all[grantKey{host: h.Name}] = grantOf(st, "", h.Rule())
	}

	for id, mappings := range st.Maps {
		for _, m := range mappings {
			g := all[grantKey{host: m.Host}]
			g.name, g.readOnly = st.Volumes[id].Name, m.ReadOnly
			all[grantKey{volume: id, host: m.Host}] = g
		}
	}

	for id, e := range st.Exports {
		for _, rule := range st.ExportRules(e) {
			all[grantKey{volume: id, host: rule.Host}] = grantOf(st, st.Volumes[id].Name, rule)
		}
	}

	for _, x := range st.SnapshotExports() {
		for _, rule := range st.SnapshotRules(x) {
			g := grantOf(st, st.Volumes[x.Volume].Name+"@"+x.Name, rule)
			g.host = cmp.Or(g.host, x.Export.Host)
			all[grantKey{volume: x.Volume, snapshot: x.ID, host: rule.Host}] = g
		}
	}

	return all
}

// byDisk groups the rules for each volume and snapshot, because an initiator can move from one of them to another.
func byDisk(all map[grantKey]grant) map[grantKey][]grant {
	groups := map[grantKey][]grant{}
	for key, g := range all {
		if !key.volume.IsZero() {
			groups[key.disk()] = append(groups[key.disk()], g)
		}
	}

	return groups
}

func (g grant) hasCHAP() bool { return g.chap.User != "" }

// continues tells whether those whom both grants admit can go on as they did by the former one. A new secret of a host
// ends no session.
func (g grant) continues(former grant) bool {
	isSameHost := g.host != "" && g.host == former.host
	hasSameLogin := g.chap.User == former.chap.User && (isSameHost || isSame(g.chap, former.chap))
	isOtherHost := g.host != "" && former.host != "" && !isSameHost

	return !isOtherHost && (!g.readOnly || former.readOnly) && (!g.hasCHAP() || hasSameLogin)
}

func isSame(a, b catalog.Credentials) bool {
	return a.User == b.User && bytes.Equal(a.Secret, b.Secret)
}

// takesLogin tells whether the credentials with which a session has logged in by the former grant would still do.
func (g grant) takesLogin(former grant, u Use) bool {
	hasItsSecret := isSame(g.chap, former.chap) || (!g.hasCHAP() && !u.RequiresCHAP)

	return hasItsSecret && (!u.IsMutual || isSame(g.mutual, former.mutual))
}

func (g grant) admitsName(initiator string) bool {
	return len(g.initiators) == 0 || slices.Contains(g.initiators, initiator)
}

func (g grant) admits(u Use) bool { return g.admitsName(u.Initiator) && g.from.Has(u.Address) }

// admitsAllOf tells whether g admits everybody whom another grant admits.
func (g grant) admitsAllOf(other grant) bool {
	if len(other.initiators) == 0 && len(g.initiators) > 0 {
		return false
	}

	isLeftOut := func(name string) bool { return !g.admitsName(name) }

	return !slices.ContainsFunc(other.initiators, isLeftOut) && g.from.Covers(other.from)
}

// isUnprotected tells whether any machine can get in, because any machine can claim a name.
func (g grant) isUnprotected() bool { return g.from.IsOpen() && !g.hasCHAP() }

func (g grant) isForEverybody() bool { return len(g.initiators) == 0 && g.isUnprotected() }

// hasOwnRules tells a host and the export of a volume from what only follows the rules of one of these.
func (k grantKey) hasOwnRules() bool {
	return k.snapshot.IsZero() && (k.host == "" || k.volume.IsZero())
}

func lunLosses(before, after map[grantKey]grant) (all []loss) {
	successors := byDisk(after)

	for key, was := range before {
		next := successors[key.disk()]
		keepsAll := func(is grant) bool {
			strictest := Use{RequiresCHAP: true, IsMutual: was.mutual.User != ""}

			return is.continues(was) && is.admitsAllOf(was) && is.takesLogin(was, strictest)
		}
		if key.volume.IsZero() || slices.ContainsFunc(next, keepsAll) {
			continue
		}

		hits := func(u Use) bool {
			keepsIt := func(is grant) bool {
				// Switching CHAP off ends the sessions, so it cuts off those at once that do not log in without it.
				return is.continues(was) && is.admits(u) && (is.hasCHAP() || is.takesLogin(was, u))
			}

			return was.admits(u) && !slices.ContainsFunc(next, keepsIt)
		}
		outdates := func(u Use) bool {
			takesIt := func(is grant) bool { return is.admits(u) && is.takesLogin(was, u) }

			return was.admits(u) && !u.HasOutdatedSecret && !slices.ContainsFunc(next, takesIt)
		}
		all = append(all, loss{volume: key.volume, snapshot: key.snapshot, name: was.name, hits: hits,
			outdates: outdates})
	}

	return all
}

func (w widenings) compareGrants(before, after map[grantKey]grant) {
	predecessors := byDisk(before)

	for key, is := range after {
		was, existed := before[key]

		switch {
		case is.isForEverybody() && (!existed || !was.isForEverybody()):
			w.add(true, key.host, is.name, openToEverybody)
			continue
		case existed:
			w.compareGrant(key.host, was, is)
		case key.hasOwnRules() && is.isUnprotected():
			w.addNamesAlone(key.host, is)
		}

		for _, other := range predecessors[key.disk()] {
			if other.host != is.host && is.takesOverFrom(other) {
				w.compareGrant("", other, is)
			}
		}
	}
}

// takesOverFrom tells whether g is for an initiator that another rule was for.
func (g grant) takesOverFrom(other grant) bool {
	return len(g.initiators) == 0 || slices.ContainsFunc(g.initiators, other.admitsName)
}

func (w widenings) compareGrant(host string, was, is grant) {
	w.add(len(is.initiators) == 0 && len(was.initiators) > 0, host, is.name, "admit any initiator name")
	w.add(is.from.IsOpen() && !was.from.IsOpen(), host, is.name, "be open to logins from any address")
	w.add(was.hasCHAP() && !is.hasCHAP(), host, is.name, "need no CHAP secret any more")
	w.add(was.mutual.User != "" && is.mutual.User == "", host, is.name, "use no mutual CHAP any more")
	w.add(was.readOnly && !is.readOnly, host, is.name, "not be limited to reading any more")
}

// openToEverybody completes the sentence "vm1 would ..." for an export that admits everybody.
const openToEverybody = "be open to every machine in the network"
