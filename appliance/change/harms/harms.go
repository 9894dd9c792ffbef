// Package harms compares two states of the catalog, and finds what the change between them harms: which hosts lose a
// volume that they use, and where access becomes wider. It goes by effect, so a new call is covered without a change
// here. It does no I/O and keeps no state. docs/adr/harms.md has the argument.
package harms

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Use says that a host uses a volume, or one of its snapshots, or has done so until a moment ago.
type Use struct {
	Volume    ids.Volume
	Snapshot  ids.ID // zero for the volume itself
	Host      string // what people call it
	Initiator string // in lower case; empty for a client of NFS
	Address   netip.Addr
	// These say how its session has logged in (api.Session).
	RequiresCHAP, IsMutual, HasOutdatedSecret bool
	// ExpiresIn is how much longer the use counts, if its connection has ended. It is 0 while that is open.
	ExpiresIn time.Duration
}

// Usage is what the leader knows about the use of all volumes.
type Usage struct {
	Uses []Use
	// Uncertainty says why a volume may have further users, as in "node2 did not answer", or returns "".
	Uncertainty func(ids.Volume) string
}

func (u Usage) byVolume() map[ids.Volume][]Use {
	all := map[ids.Volume][]Use{}
	for _, use := range u.Uses {
		all[use.Volume] = append(all[use.Volume], use)
	}

	return all
}

// Of returns the harms of a change. It calls usage only if the change takes some access away.
func Of(before, after *catalog.State, usage func() Usage) []api.Harm {
	before, after = catalog.AccessChanges(before, after)
	was, is := grantsOf(before), grantsOf(after)

	losses := slices.Concat(lunLosses(was, is), shareLosses(before, after))
	losses = slices.DeleteFunc(losses, func(l loss) bool { return before.IsSuspended(l.volume) })

	var all []api.Harm
	if len(losses) > 0 {
		known := usage()
		all = slices.Concat(cutHosts(losses, known), outdatedLogins(losses, known))
	}

	wider := widenings{}
	wider.compareGrants(was, is)
	for id, share := range after.Shares {
		if former := before.Shares[id].Rules; !slices.Equal(former, share.Rules) {
			wider.compareRules(after.Volumes[id].Name, former, share.Rules)
		}
	}

	return slices.Concat(all, wider.harms(), settingHarms(before, after))
}

// WithoutAccess returns a state in which no host has access to a volume. It is only meant for Of.
func WithoutAccess(st *catalog.State, v ids.Volume) *catalog.State {
	after := *st
	after.Exports = maps.Clone(st.Exports)
	after.Maps = maps.Clone(st.Maps)
	after.Shares = maps.Clone(st.Shares)

	delete(after.Exports, v)
	delete(after.Maps, v)
	delete(after.Shares, v)

	return &after
}

// OfNewExport returns the harms of the export that a volume is to get after its creation.
func OfNewExport(st *catalog.State, volume string, e catalog.Export) []api.Harm {
	w := widenings{}
	if own, exists := catalog.RuleFor(st.ExportRules(e), ""); exists {
		w.compareGrants(nil, map[grantKey]grant{{}: grantOf(st, volume, own)})
	}

	return w.harms()
}

// OfNewRules is OfNewExport for a share.
func OfNewRules(share string, rules []catalog.ShareRule) []api.Harm {
	w := widenings{}
	w.compareRules(share, nil, rules)

	return w.harms()
}

// loss is access to a volume or a snapshot that a change takes away.
type loss struct {
	volume   ids.Volume
	snapshot ids.ID
	name     string
	hits     func(Use) bool
	// outdates tells whether a session goes on, but could not log in again. It is nil for a share.
	outdates func(Use) bool
}

// cutHosts returns one harm for the hosts that are known to lose something, and one for each reason for uncertainty.
func cutHosts(losses []loss, usage Usage) (all []api.Harm) {
	uses := usage.byVolume()

	var hosts, volumes []string
	var waits []time.Duration
	uncertain := map[string][]string{}

	for _, l := range losses {
		isHit := false
		for _, u := range uses[l.volume] {
			if u.Snapshot == l.snapshot && l.hits(u) {
				hosts, waits, isHit = append(hosts, u.Host), append(waits, u.ExpiresIn), true
			}
		}

		if isHit {
			volumes = append(volumes, l.name)
		} else if why := usage.Uncertainty(l.volume); why != "" {
			uncertain[why] = append(uncertain[why], l.name)
		}
	}

	if hosts, volumes = distinct(hosts), distinct(volumes); len(hosts) > 0 {
		text := fmt.Sprintf("%s %s %s, and would be cut off: what runs there gets I/O errors", humanize.Names(hosts),
			humanize.Plural(hosts, "uses", "use"), humanize.Names(volumes))
		if slices.Min(waits) > 0 {
			text = fmt.Sprintf("%s used %s until a moment ago, and would be cut off if only the connection was lost: "+
				"if nothing runs there any more, repeat this in %d s", humanize.Names(hosts), humanize.Names(volumes),
				slices.Max(waits)/time.Second+1)
		}

		all = append(all, api.Harm{Kind: api.CutsHost, Text: text, Hosts: hosts, Volumes: volumes})
	}

	for _, why := range slices.Sorted(maps.Keys(uncertain)) {
		volumes := distinct(uncertain[why])
		text := fmt.Sprintf("hosts that use %s may be cut off: it is not known whether there are any, because %s",
			humanize.Names(volumes), why)
		all = append(all, api.Harm{Kind: api.CutsHost, Text: text, Volumes: volumes})
	}

	return all
}

// outdatedLogins returns the harm to the hosts that keep their sessions, but would be refused at their next login.
func outdatedLogins(losses []loss, usage Usage) []api.Harm {
	var hosts, volumes []string

	uses := usage.byVolume()

	for _, l := range losses {
		for _, u := range uses[l.volume] {
			if u.Snapshot == l.snapshot && l.outdates != nil && !l.hits(u) && l.outdates(u) {
				hosts, volumes = append(hosts, u.Host), append(volumes, l.name)
			}
		}
	}

	if len(hosts) == 0 {
		return nil
	}

	hosts, volumes = distinct(hosts), distinct(volumes)
	text := fmt.Sprintf("%s would lose %s at the next failover, until the host has logged in with the new CHAP secret",
		humanize.Names(hosts), humanize.Names(volumes))

	return []api.Harm{{Kind: api.CutsHost, Text: text, Hosts: hosts, Volumes: volumes}}
}

// widening is one way in which access becomes wider, for one host or for the exports of volumes.
type widening struct{ host, effect string }

// widened says what a widening concerns.
type widened struct {
	volumes    []string
	initiators []string // those that nothing but their names protects
}

type widenings map[widening]widened

// add records a widening if a condition holds. The effect completes a sentence such as "vm1 would ...".
func (w widenings) add(condition bool, host, volume, effect string) {
	if condition {
		key := widening{host, effect}
		w[key] = widened{append(w[key].volumes, volume), w[key].initiators}
	}
}

// addNamesAlone records that a new host or export would admit initiators without an address or CHAP.
func (w widenings) addNamesAlone(host string, g grant) {
	key := widening{host, "admit every machine that claims the name " + humanize.Listed(g.initiators, "or")}
	w[key] = widened{append(w[key].volumes, g.name), g.initiators}
}

func (w widenings) harms() (all []api.Harm) {
	for key, what := range w {
		h := api.Harm{Kind: api.WidensAccess, Volumes: distinct(what.volumes), Initiators: what.initiators}

		subject := "the host " + key.host
		if key.host != "" {
			h.Hosts = []string{key.host} // It may have no volume.
		} else {
			subject = humanize.Names(h.Volumes)
		}

		h.Text = subject + " would " + key.effect
		all = append(all, h)
	}

	slices.SortFunc(all, func(a, b api.Harm) int { return cmp.Compare(a.Text, b.Text) })

	return all
}

func settingHarms(before, after *catalog.State) (all []api.Harm) {
	if before.Rules.SecondFactor && !after.Rules.SecondFactor {
		all = append(all, api.Harm{Kind: api.WidensAccess, Text: "users could log in without a second factor"})
	}

	if after.ReplicaTLS.Unencrypted && !before.ReplicaTLS.Unencrypted {
		all = append(all, api.Harm{Kind: api.ReducesProtection,
			Text: "whoever can watch the network between the nodes could read the data of all volumes"})
	}

	if after.ReplicaTLS.CompressesGuests && !before.ReplicaTLS.CompressesGuests {
		all = append(all, api.Harm{Kind: api.ReducesProtection, Text: "whoever can watch the network between the " +
			"nodes, and make a guest write chosen text beside a secret, could guess that secret"})
	}

	return all
}

// distinct returns names in order, each once, and without the empty one.
func distinct(names []string) []string {
	slices.Sort(names)

	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == "" })
}
