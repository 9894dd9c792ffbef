package grants

import (
	"reflect"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Difference is the change of access from one state of the catalog to another.
type Difference struct {
	before, after *catalog.State // without the access to the volumes that both states have in common
	hasSameHosts  bool           // the hosts and the address groups need no comparison
}

// Compare returns the difference between two states. Its methods only work on what the states do not share.
func Compare(before, after *catalog.State) Difference {
	was, is := catalog.AccessChanges(before, after)

	// DeepEqual does not look into a map that both states share.
	hasSameHosts := reflect.DeepEqual(was.Hosts, is.Hosts) && reflect.DeepEqual(was.AddressGroups, is.AddressGroups)

	return Difference{was, is, hasSameHosts}
}

// Loss is access to a volume or a snapshot that a change takes away.
type Loss struct {
	Volume   ids.Volume
	Snapshot ids.ID // zero for the volume itself
	Name     string
	// Cuts tells whether a client could not go on as before.
	Cuts func(Client) bool
	// Outdates tells whether a client could not log in again as it has done. It is nil for a share.
	Outdates func(Client) bool
}

// Losses returns the access that some possible client loses, in no certain order.
func (d Difference) Losses() (all []Loss) {
	next := loginsOf(d.after)

	for u, logins := range loginsOf(d.before) {
		for _, was := range logins {
			if loss, isAny := lossOf(u, was, next[u]); isAny {
				all = append(all, loss)
			}
		}
	}

	for id := range d.before.Shares {
		loss, isAny := lossOfShare(id, d.before.Volumes[id].Name, VolumeOf(d.before, id), VolumeOf(d.after, id))
		if isAny {
			all = append(all, loss)
		}
	}

	return all
}

// Widening is one way in which a change drops a protection.
type Widening struct {
	Host       string   // empty if it concerns the volume's own export or rules
	Volume     string   // or a snapshot; empty if it concerns the record of the host
	Effect     string   // completes a sentence such as "vm1 would ..."
	Initiators []string // those that nothing but their names protects, if the host or the export is new
}

// openToEverybody is the Effect of an export or a rule that admits everybody.
const openToEverybody = "be open to every machine in the network"

type widenings []Widening

// add records a widening if a condition holds.
func (w *widenings) add(condition bool, host, volume, effect string) {
	if condition {
		*w = append(*w, Widening{Host: host, Volume: volume, Effect: effect})
	}
}

// Widenings returns the ways in which access becomes wider, in no certain order.
func (d Difference) Widenings() []Widening {
	var w widenings

	former := loginsOf(d.before)
	for u, logins := range loginsOf(d.after) {
		for _, is := range logins {
			w.compareLogin(former[u], is, u.snapshot.IsZero() && is.Host == "")
		}
	}

	for id := range d.after.Shares {
		w.compareRules(d.after.Volumes[id].Name, VolumeOf(d.before, id), VolumeOf(d.after, id))
	}

	if d.hasSameHosts {
		return w
	}

	for name, h := range d.after.Hosts {
		var former []login
		if was, existed := d.before.Hosts[name]; existed {
			former = []login{loginOf(d.before, "", was.Rule())}
		}

		w.compareLogin(former, loginOf(d.after, "", h.Rule()), true)
	}

	return w
}

// WideningsOfNew returns the widenings of the export or the rules that a volume is to get after its creation.
func WideningsOfNew(st *catalog.State, name string, v Volume) []Widening {
	var w widenings

	if own, exists := catalog.RuleFor(v.LoginRules(st), ""); exists {
		w.compareLogin(nil, loginOf(st, name, own), true)
	}
	w.compareRules(name, Volume{}, v)

	return w
}

// Removed returns the grants that users and hosts lose, whether they use them or not. The rights of a removed owner are
// left out, and so are secrets, because a new one takes access from nobody who is meant to have it.
func (d Difference) Removed() []Grant {
	removed := lacking(d.clientsOf(d.before), d.clientsOf(d.after))

	return withoutImplied(slices.DeleteFunc(removed, func(g Grant) bool { return g.right.kind == SecretRight }))
}

// Revocations returns the entries of catalog.Revocations for all that the change removes.
func (d Difference) Revocations() (all catalog.Revocations, isAny bool) {
	had := d.ownersOf(d.before)
	addConfiguredAddress(had, d.before, d.after)

	// Write access is not remembered, because making something writable needs an acceptance in any call.
	removed := slices.DeleteFunc(lacking(had, d.ownersOf(d.after)), func(g Grant) bool {
		return g.right.kind == writeRight
	})

	for _, g := range removed {
		if list := g.listIn(&all); len(*list) < catalog.MaxRevocations {
			*list = append(*list, g.digest())
		}
	}

	return all, len(removed) > 0
}

// Returned returns the grants that the change adds, although the former state lists them as revoked. The rights of a
// returned owner are left out.
func (d Difference) Returned() []Grant {
	added := lacking(d.ownersOf(d.after), d.ownersOf(d.before))

	return withoutImplied(slices.DeleteFunc(added, func(g Grant) bool {
		return !slices.Contains(*g.listIn(&d.before.Revocations), g.digest())
	}))
}
