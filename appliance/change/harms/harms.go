// Package harms finds what the change between two states of the catalog harms: which hosts lose a volume that they use,
// and where access becomes wider. Package grants compares the states, so a new call is covered without a change here.
// It does no I/O and keeps no state. docs/adr/harms.md has the argument.
package harms

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Use says that a host uses a volume, or one of its snapshots, or has done so until a moment ago.
type Use struct {
	grants.Client
	Volume   ids.Volume
	Snapshot ids.ID // zero for the volume itself
	Host     string // what people call it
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
	d := grants.Compare(before, after)
	losses := slices.DeleteFunc(d.Losses(), func(l grants.Loss) bool { return before.IsSuspended(l.Volume) })

	var all []api.Harm
	if len(losses) > 0 {
		known := usage()
		all = slices.Concat(cutHosts(losses, known), outdatedLogins(losses, known))
	}

	return slices.Concat(all, ofWidenings(d.Widenings()), settingHarms(before, after))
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
	return ofWidenings(grants.WideningsOfNew(st, volume, grants.Volume{Export: &e}))
}

// OfNewRules is OfNewExport for a share.
func OfNewRules(share string, rules []catalog.ShareRule) []api.Harm {
	return ofWidenings(grants.WideningsOfNew(&catalog.State{}, share, grants.Volume{Rules: rules}))
}

// cutHosts returns one harm for the hosts that are known to lose something, and one for each reason for uncertainty.
func cutHosts(losses []grants.Loss, usage Usage) (all []api.Harm) {
	uses := usage.byVolume()

	var hosts, volumes []string
	var waits []time.Duration
	uncertain := map[string][]string{}

	for _, l := range losses {
		isHit := false
		for _, u := range uses[l.Volume] {
			if u.Snapshot == l.Snapshot && l.Cuts(u.Client) {
				hosts, waits, isHit = append(hosts, u.Host), append(waits, u.ExpiresIn), true
			}
		}

		if isHit {
			volumes = append(volumes, l.Name)
		} else if why := usage.Uncertainty(l.Volume); why != "" {
			uncertain[why] = append(uncertain[why], l.Name)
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
func outdatedLogins(losses []grants.Loss, usage Usage) []api.Harm {
	var hosts, volumes []string

	uses := usage.byVolume()

	for _, l := range losses {
		for _, u := range uses[l.Volume] {
			if u.Snapshot == l.Snapshot && l.Outdates != nil && !l.Cuts(u.Client) && l.Outdates(u.Client) {
				hosts, volumes = append(hosts, u.Host), append(volumes, l.Name)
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

// ofWidenings returns one harm for all widenings with the same host and effect.
func ofWidenings(widenings []grants.Widening) (all []api.Harm) {
	type key struct{ host, effect string }

	volumes, initiators := map[key][]string{}, map[key][]string{}
	for _, w := range widenings {
		k := key{w.Host, w.Effect}
		volumes[k], initiators[k] = append(volumes[k], w.Volume), w.Initiators
	}

	for k, names := range volumes {
		h := api.Harm{Kind: api.WidensAccess, Volumes: distinct(names), Initiators: initiators[k]}

		subject := "the host " + k.host
		if k.host != "" {
			h.Hosts = []string{k.host} // It may have no volume.
		} else {
			subject = humanize.Names(h.Volumes)
		}

		h.Text = subject + " would " + k.effect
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
