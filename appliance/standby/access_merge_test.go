package standby

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/seed"
)

// nobody is the anonymous user and group with the fewest rights.
const nobody = 65534

func someOf[T any](r *rand.Rand, all ...T) []T {
	return slices.DeleteFunc(all, func(T) bool { return r.IntN(2) == 0 })
}

func someNetworks(r *rand.Rand) []netip.Prefix {
	networks, _ := parseAll(someOf(r, "10.0.0.0/8", "10.0.0.0/24", "10.0.0.1/32", "192.0.2.0/24"), 4, netip.ParsePrefix)
	return networks
}

// randomAccess has an export of volume 1, a mapping of volume 2, and rules of volume 3, each with random options.
func randomAccess(r *rand.Rand) grants.Site {
	a := grants.NewSite()
	from := func() catalog.SourceAddresses {
		return catalog.SourceAddresses{Networks: someOf(r, someNetworks(r)...), Groups: someOf(r, "hosts")}
	}
	coin := func() bool { return r.IntN(2) == 0 }

	if networks := someNetworks(r); len(networks) > 0 {
		a.Groups["hosts"] = []catalog.GroupMember{{Name: "member", Networks: networks}}
	}
	a.Hosts["pve"] = catalog.Host{Name: "pve", IQNs: append(someOf(r, "a", "b"), "c"), From: from(),
		CHAPUser: textIf(coin(), "user")}

	a.Volumes[ids.Volume{1}] = grants.Volume{Export: &catalog.Export{Initiators: someOf(r, "a", "b", "c"), From: from(),
		ReadOnly: coin(), CHAPUser: textIf(coin(), "user")}}
	a.Volumes[ids.Volume{2}] = grants.Volume{Maps: someOf(r, catalog.Mapping{Host: "pve", ReadOnly: coin()})}

	var rules []catalog.ShareRule
	for _, clients := range someNetworks(r) {
		rules = append(rules, catalog.ShareRule{Clients: clients, ReadOnly: coin(), Secure: coin(),
			Squash: grants.Squashes()[r.IntN(3)], AnonUID: []uint32{0, 1000, nobody}[r.IntN(3)]})
	}
	a.Volumes[ids.Volume{3}] = grants.Volume{Rules: rules}

	return a
}

// randomAccessWithHosts is like randomAccess, but its export may name the host.
func randomAccessWithHosts(r *rand.Rand) grants.Site {
	a := randomAccess(r)
	e := a.Volumes[ids.Volume{1}].Export
	if r.IntN(2) == 0 {
		e.Initiators, e.Hosts = someOf(r, "d"), []catalog.ExportHost{{Name: "pve", ReadOnly: r.IntN(2) == 0}}
	}

	return a
}

// attempt is a machine that tries to use a volume.
type attempt struct {
	volume          ids.Volume
	initiator       string
	address         netip.Addr
	writes, hasCHAP bool // A client of a share that has no CHAP acts as root.
}

func allAttempts() (all []attempt) {
	for _, initiator := range []string{"a", "b", "c", "d"} {
		for _, address := range []string{"10.0.0.1", "10.0.0.2", "10.1.0.1", "192.0.2.1", "198.51.100.1"} {
			for n := range 12 {
				all = append(all, attempt{ids.Volume{byte(1 + n/4)}, initiator, netip.MustParseAddr(address), n&1 != 0,
					n&2 != 0})
			}
		}
	}

	return all
}

func admits(a grants.Site, x attempt) bool {
	v := a.Volumes[x.volume]
	mayLogIn := func(initiators []string, from catalog.SourceAddresses, chapUser string, isReadOnly bool) bool {
		return (len(initiators) == 0 || slices.Contains(initiators, x.initiator)) && a.Allowed(from).Has(x.address) &&
			(chapUser == "" || x.hasCHAP) && !(isReadOnly && x.writes)
	}

	if e := v.Export; e != nil {
		return slices.ContainsFunc((&catalog.State{Hosts: a.Hosts}).ExportRules(*e), func(r catalog.LoginRule) bool {
			return mayLogIn(r.Initiators, r.From, r.CHAP.User, r.ReadOnly)
		})
	}
	if m, isMapped := v.MapTo("pve"); isMapped {
		h := a.Hosts[m.Host]
		return mayLogIn(h.IQNs, h.From, h.CHAPUser, m.ReadOnly)
	}

	rule, has := v.RuleFor(netip.PrefixFrom(x.address, 32))
	mayBeRoot := rule.Squash == catalog.SquashNone || rule.AnonUID == 0

	return has && !(rule.ReadOnly && x.writes) && (mayBeRoot || x.hasCHAP)
}

// concerns reports whether a site has an export, a mapping or a rule that decides about an attempt.
func concerns(a grants.Site, x attempt) bool {
	v := a.Volumes[x.volume]
	_, hasRule := v.RuleFor(netip.PrefixFrom(x.address, 32))

	return v.Export != nil || len(v.Maps) > 0 || hasRule
}

func TestRevocationsNeverAdmitMore(t *testing.T) {
	r, attempts := seed.Rand(t), allAttempts()

	for round := range 2000 {
		here, there, forged := randomAccessWithHosts(r), randomAccessWithHosts(r), randomAccessWithHosts(r)
		isFixed := r.IntN(2) == 0
		g := accessMerge{here: here, there: there, bases: []grants.Site{forged},
			fixedHosts: map[string]bool{"pve": isFixed}, fixedGroups: map[string]bool{"hosts": isFixed}}

		withForged := g.result()
		g.bases = []grants.Site{here}
		withTrue := g.result()

		g.add, g.bases, g.taken = true, []grants.Site{randomAccessWithHosts(r), forged}, forged
		g.sharedGroups = []string{"hosts"}
		withAdded := g.result()

		for _, x := range attempts {
			if admits(withForged, x) && !admits(here, x) {
				t.Fatalf("round %d: a forged baseline admits %+v, want no more than before", round, x)
			}
			if admits(withTrue, x) && !(admits(here, x) && admits(there, x)) {
				t.Fatalf("round %d: the merge admits %+v, want only what both sites admit", round, x)
			}
			if admits(withAdded, x) && !admits(here, x) && (concerns(here, x) || concerns(forged, x)) {
				t.Fatalf("round %d: new access admits %+v, want nothing wider and nothing revoked", round, x)
			}
		}
	}
}

func TestNewMappingsKeepCHAPAndWidenOnlyOnRequest(t *testing.T) {
	hosts := map[string]catalog.Host{}
	for _, h := range []catalog.Host{{Name: "safe", IQNs: []string{"a"}, CHAPUser: "user"},
		{Name: "open", IQNs: []string{"b"}}, {Name: "new", IQNs: []string{"c"}},
		{Name: "new-safe", IQNs: []string{"d"}, CHAPUser: "user"}, {Name: "safe-renamed", IQNs: []string{"a"}},
		{Name: "open-renamed", IQNs: []string{"b"}}} {
		hosts[h.Name] = h
	}

	siteWith := func(names ...string) grants.Site {
		a, v := grants.NewSite(), grants.Volume{}
		for _, name := range names {
			a.Hosts[name], v.Maps = hosts[name], append(v.Maps, catalog.Mapping{Host: name})
		}

		a.Volumes[ids.Volume{1}] = v
		return a
	}

	for _, c := range []struct {
		here        []string
		added       string
		plain, wide bool // whether it gets the mapping without and with widen
	}{
		{[]string{"open"}, "new", true, true},
		{[]string{"safe"}, "new-safe", true, true},
		{[]string{"safe"}, "new", false, false},
		{[]string{"safe", "open"}, "new", false, true},
		{[]string{"safe", "open"}, "safe-renamed", false, false},
		{[]string{"open"}, "open-renamed", false, true},
	} {
		for widen, want := range map[bool]bool{false: c.plain, true: c.wide} {
			here := siteWith(c.here...)
			g := accessMerge{here: here, there: siteWith(c.added), bases: []grants.Site{here}, add: true, widen: widen}

			if _, got := g.result().Volumes[ids.Volume{1}].MapTo(c.added); got != want {
				t.Errorf("%s in place of %q, widened %v: mapped is %v, want %v", c.added, c.here, widen, got, want)
			}
		}
	}
}

// An entry that stays beside a wider one would still admit its machine after the admin has removed the wider one.
func TestWideningCopiesAddressesIfOnlyTheOtherSiteHasChanged(t *testing.T) {
	r := seed.Rand(t)
	listsOf := func(a grants.Site) map[string]string {
		return map[string]string{
			"export": sortedList(settings.Addresses(a.Volumes[ids.Volume{1}].Export.From)),
			"host":   sortedList(settings.Addresses(a.Hosts["pve"].From)),
			"group":  describeAccess(a, nil)[accessItem{"address-group", "hosts"}],
		}
	}

	for round := range 2000 {
		here, there := randomAccess(r), randomAccess(r)
		g := accessMerge{here: here, there: there, bases: []grants.Site{here}, add: true, widen: true,
			sharedGroups: here.NamedGroups()}

		for batch := range 2 {
			merged := g.result()

			got, want := listsOf(merged), listsOf(there)
			if !maps.Equal(got, want) {
				t.Fatalf("round %d, batch %d: %q became %q, want %q", round, batch, listsOf(here), got, want)
			}

			// A promotion activates volumes in batches, and later batches find the hosts and groups already merged.
			g.here.Hosts, g.here.Groups = merged.Hosts, merged.Groups
			g.fixedHosts, g.fixedGroups = map[string]bool{"pve": true}, map[string]bool{"hosts": true}
		}
	}
}

// addressLists returns the allowed source addresses of the export and of the host that randomAccess creates.
func addressLists(a grants.Site) []catalog.SourceAddresses {
	export := cmp.Or(a.Volumes[ids.Volume{1}].Export, &catalog.Export{})
	return []catalog.SourceAddresses{export.From, a.Hosts["pve"].From}
}

// randomSitesWithoutNewGroup leaves out that only the other site names a group in a list, because widening then admits
// this site's members of it.
func randomSitesWithoutNewGroup(r *rand.Rand) (here, there grants.Site) {
	hasNoNewGroup := func(ours, theirs catalog.SourceAddresses) bool { return len(theirs.Groups) <= len(ours.Groups) }

	for {
		here, there = randomAccess(r), randomAccess(r)
		if slices.EqualFunc(addressLists(here), addressLists(there), hasNoNewGroup) {
			return here, there
		}
	}
}

func TestWideningAdmitsNoAddressThatBothSitesRefuse(t *testing.T) {
	r := seed.Rand(t)

	for round := range 2000 {
		here, there := randomSitesWithoutNewGroup(r)
		g := accessMerge{here: here, there: there, bases: []grants.Site{randomAccess(r), randomAccess(r)},
			fixedGroups: map[string]bool{"hosts": r.IntN(2) == 0}, sharedGroups: []string{"hosts"}, add: true,
			widen: true}

		for i, list := range addressLists(g.result()) {
			ours, theirs := here.Allowed(addressLists(here)[i]), there.Allowed(addressLists(there)[i])

			for _, network := range list.Networks {
				if !covers(ours, network) && !covers(theirs, network) {
					t.Fatalf("round %d: list %d has %s, want only parts of %v or %v", round, i, network, ours, theirs)
				}
			}
		}
	}
}

func TestWideningUndoesNoRevocation(t *testing.T) {
	r, attempts := seed.Rand(t), allAttempts()

	for round := range 2000 {
		here, there := randomSitesWithoutNewGroup(r)
		g := accessMerge{here: here, there: there, bases: []grants.Site{here}, add: true, widen: true,
			fixedHosts: map[string]bool{"pve": r.IntN(2) == 0}, fixedGroups: map[string]bool{"hosts": r.IntN(2) == 0},
			sharedGroups: []string{"hosts"}}
		merged := g.result()

		for _, x := range attempts {
			if admits(merged, x) && admits(here, x) && !admits(there, x) {
				t.Fatalf("round %d: the merge admits %+v, want it revoked as at the other site", round, x)
			}
		}
	}
}

func TestNewAccessDoesNotAdmitRevokedMembersOfAFixedGroup(t *testing.T) {
	siteWith := func(addresses ...string) grants.Site {
		networks, _ := parseAll(addresses, len(addresses), netip.ParsePrefix)

		a := grants.NewSite()
		a.Groups["hosts"] = []catalog.GroupMember{{Name: "member", Networks: networks}}
		a.Volumes = map[ids.Volume]grants.Volume{{1}: {}, {2}: {}}

		return a
	}

	from := catalog.SourceAddresses{Groups: []string{"hosts"}}
	there := siteWith("10.0.0.1/32")
	there.Hosts["pve"] = catalog.Host{Name: "pve", IQNs: []string{"a"}, From: from}
	there.Volumes[ids.Volume{1}] = grants.Volume{Export: &catalog.Export{From: from}}
	there.Volumes[ids.Volume{2}] = grants.Volume{Maps: []catalog.Mapping{{Host: "pve"}}}

	for _, here := range []grants.Site{siteWith("10.0.0.1/32", "10.0.0.2/32"), siteWith("10.0.0.2/32")} {
		for _, widen := range []bool{false, true} {
			merged := accessMerge{here: here, there: there, bases: []grants.Site{here}, add: true, widen: widen,
				fixedGroups: map[string]bool{"hosts": true}}.result()

			for _, x := range allAttempts() {
				got, want := admits(merged, x), admits(there, x) && here.Allowed(from).Has(x.address)
				if got != want {
					t.Fatalf("widened %v: the merge admits %+v: %v, want %v", widen, x, got, want)
				}
			}
		}
	}
}

func TestWideningFillsNoEmptyGroupThatIsFixedOrNotShared(t *testing.T) {
	here, there := grants.NewSite(), grants.NewSite()
	here.Hosts["pve"] = catalog.Host{Name: "pve", From: catalog.SourceAddresses{Groups: []string{"hosts"}}}
	there.Groups["hosts"] = []catalog.GroupMember{
		{Name: "member", Networks: []netip.Prefix{netip.MustParsePrefix("10.0.0.1/32")}}}

	for name, change := range map[string]func(*accessMerge){
		"no baseline names it":     func(g *accessMerge) { g.sharedGroups = nil },
		"an active volume uses it": func(g *accessMerge) { g.fixedGroups["hosts"] = true },
		"no host may change":       (*accessMerge).fixAllHosts,
	} {
		g := accessMerge{here: here, there: there, sharedGroups: []string{"hosts"}, add: true, widen: true,
			fixedHosts: map[string]bool{}, fixedGroups: map[string]bool{}}
		change(&g)

		if members := g.result().Groups["hosts"]; len(members) > 0 {
			t.Errorf("%s: the group has %v, want it to stay empty", name, members)
		}
	}
}

func TestOnlyAFailbackProtectsAHostAndOnlyAnUnusedOne(t *testing.T) {
	mapped := grants.Volume{Maps: []catalog.Mapping{{Host: "pve"}}}
	there := grants.NewSite()
	there.Hosts["pve"] = catalog.Host{Name: "pve", IQNs: []string{"a"}, CHAPUser: "user"}
	there.Volumes[ids.Volume{1}] = mapped

	for name, change := range map[string]func(*accessMerge){
		"another promotion":     func(g *accessMerge) { g.isFailback = false },
		"with a paired volume":  func(g *accessMerge) { g.here.Volumes[ids.Volume{2}] = mapped },
		"with an active volume": func(g *accessMerge) { g.fixedHosts = map[string]bool{"pve": true} },
	} {
		g := accessMerge{here: grants.NewSite(), there: there, add: true, isFailback: true}
		g.here.Hosts["pve"] = catalog.Host{Name: "pve", IQNs: []string{"a"}}
		g.here.Volumes[ids.Volume{1}] = grants.Volume{}
		change(&g)

		if !admits(g.result(), attempt{volume: ids.Volume{1}, initiator: "a", address: netip.IPv6Loopback()}) {
			t.Errorf("%s: the host cannot use its new volume, want it admitted without CHAP as before", name)
		}
	}
}
