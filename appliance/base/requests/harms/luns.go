package harms

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/origin"
)

// grantKey identifies the export of a volume or of a snapshot, the mapping of a volume to a host, or a host itself.
type grantKey struct {
	volume   ids.Volume
	snapshot ids.ID
	host     string
}

// grant says who may log in by iSCSI, and how.
type grant struct {
	name       string   // of the volume or the snapshot
	initiators []string // empty: all
	from       origin.Set
	hasCHAP    bool
	isMutual   bool
	// login has the CHAP name and secret of an export, or only the CHAP name of a host. A change ends the sessions.
	login    [2]string
	readOnly bool
}

func grantsOf(st *catalog.State) map[grantKey]grant {
	all := map[grantKey]grant{}

	for _, h := range st.Hosts {
		all[grantKey{host: h.Name}] = grant{initiators: h.IQNs, from: st.Allowed(h.From), hasCHAP: h.CHAPUser != "",
			isMutual: h.MutualUser != "", login: [2]string{h.CHAPUser}}
	}

	for id, mappings := range st.Maps {
		for _, m := range mappings {
			g := all[grantKey{host: m.Host}]
			g.name, g.readOnly = st.Volumes[id].Name, m.ReadOnly
			all[grantKey{volume: id, host: m.Host}] = g
		}
	}

	for id, e := range st.Exports {
		all[grantKey{volume: id}] = exportGrant(st, st.Volumes[id].Name, e)
	}

	for _, x := range st.SnapshotExports() {
		model := grantKey{volume: x.Volume}
		if x.Export.Host != "" {
			model = grantKey{host: x.Export.Host}
		}

		if g, exists := all[model]; exists {
			g.name, g.from, g.readOnly = st.Volumes[x.Volume].Name+"@"+x.Name, st.Allowed(st.SnapshotSources(x)), true
			all[grantKey{volume: x.Volume, snapshot: x.ID}] = g
		}
	}

	return all
}

func exportGrant(st *catalog.State, volume string, e catalog.Export) grant {
	return grant{name: volume, initiators: e.Initiators, from: st.Allowed(e.From), hasCHAP: e.CHAPUser != "",
		login: [2]string{e.CHAPUser, string(e.CHAPSecret)}, readOnly: e.ReadOnly}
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
func (g grant) isUnprotected() bool { return g.from.IsOpen() && !g.hasCHAP }

func (g grant) isForEverybody() bool { return len(g.initiators) == 0 && g.isUnprotected() }

// hasOwnRules tells a host and the export of a volume from what only follows the rules of one of these.
func (k grantKey) hasOwnRules() bool {
	return k.snapshot.IsZero() && (k.host == "" || k.volume.IsZero())
}

func lunLosses(before, after map[grantKey]grant) (all []loss) {
	for key, was := range before {
		is, stays := after[key]
		hitsAll := !stays || is.readOnly && !was.readOnly || is.hasCHAP && is.login != was.login

		if key.volume.IsZero() || !hitsAll && is.admitsAllOf(was) {
			continue
		}

		hits := func(u Use) bool { return was.admits(u) && (hitsAll || !is.admits(u)) }
		all = append(all, loss{volume: key.volume, snapshot: key.snapshot, name: was.name, hits: hits})
	}

	return all
}

func (w widenings) compareGrants(before, after map[grantKey]grant) {
	for key, is := range after {
		was, existed := before[key]

		if is.isForEverybody() && (!existed || !was.isForEverybody()) {
			w.add(true, key.host, is.name, openToEverybody)
			continue
		}

		if !existed {
			if key.hasOwnRules() && is.isUnprotected() {
				w.addNamesAlone(key.host, is)
			}

			continue
		}

		w.add(len(is.initiators) == 0 && len(was.initiators) > 0, key.host, is.name, "admit any initiator name")
		w.add(is.from.IsOpen() && !was.from.IsOpen(), key.host, is.name, "be open to logins from any address")
		w.add(was.hasCHAP && !is.hasCHAP, key.host, is.name, "need no CHAP secret any more")
		w.add(was.isMutual && !is.isMutual, key.host, is.name, "use no mutual CHAP any more")
		w.add(was.readOnly && !is.readOnly, key.host, is.name, "not be limited to reading any more")
	}
}

// openToEverybody completes the sentence "vm1 would ..." for an export that admits everybody.
const openToEverybody = "be open to every machine in the network"
