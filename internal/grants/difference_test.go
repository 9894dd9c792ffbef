package grants

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/seed"
)

const rounds = 2000

var disk1, disk2, share = ids.Volume{1}, ids.Volume{2}, ids.Volume{3}

// generator makes random access from so few names and networks that two states often overlap.
type generator struct{ *rand.Rand }

func (g generator) coin() bool { return g.IntN(2) == 0 }

func someOf[T any](g generator, all ...T) []T {
	return slices.DeleteFunc(all, func(T) bool { return g.coin() })
}

func (g generator) networks() []netip.Prefix {
	return someOf(g, networks("0.0.0.0/0", "10.0.0.0/24", "10.0.0.1/32", "192.0.2.0/24")...)
}

func (g generator) sources() catalog.SourceAddresses {
	return catalog.SourceAddresses{Networks: someOf(g, g.networks()...), Groups: someOf(g, "lab")}
}

func (g generator) credentials() (user string, secret []byte) {
	if g.coin() {
		return "", nil
	}

	return fmt.Sprint("user", g.IntN(2)), fmt.Append(nil, "secret", g.IntN(2))
}

func (g generator) changeHosts(st *catalog.State) {
	st.Hosts = map[string]catalog.Host{}

	for _, name := range []string{"a", "b"} {
		h := catalog.Host{Name: name, IQNs: append(someOf(g, name+"2"), name), From: g.sources()}
		h.CHAPUser, h.CHAPSecret = g.credentials()
		if h.CHAPUser != "" {
			h.MutualUser, h.MutualSecret = g.credentials()
		}

		st.Hosts[name] = h
	}
}

func (g generator) changeGroups(st *catalog.State) {
	st.AddressGroups = nil
	if all := g.networks(); len(all) > 0 {
		st.AddressGroups = map[string][]catalog.GroupMember{"lab": {{Name: "pc", Networks: all}}}
	}
}

// changeDisk replaces only the entries of one volume, as a command of the catalog does.
func (g generator) changeDisk(st *catalog.State, id ids.Volume) {
	st.Exports, st.Maps, st.Snapshots = maps.Clone(st.Exports), maps.Clone(st.Maps), maps.Clone(st.Snapshots)
	delete(st.Exports, id)
	delete(st.Maps, id)

	exported := &catalog.SnapshotExport{Host: []string{"", "a"}[g.IntN(2)]}
	st.Snapshots[id] = someOf(g, catalog.Snapshot{ID: ids.ID{9}, Volume: id, Name: "s", Export: exported})

	if g.IntN(3) == 0 {
		st.Maps[id] = someOf(g, catalog.Mapping{Host: "a", ReadOnly: g.coin()}, catalog.Mapping{Host: "b"})
		return
	}

	e := catalog.Export{Volume: id, Initiators: someOf(g, "a", "c"), From: g.sources(), ReadOnly: g.IntN(4) == 0,
		Hosts: someOf(g, catalog.ExportHost{Name: "a", ReadOnly: g.coin()}, catalog.ExportHost{Name: "b"})}
	e.CHAPUser, e.CHAPSecret = g.credentials()
	st.Exports[id] = st.WithoutHostsInitiators(e)
}

func (g generator) changeShare(st *catalog.State) {
	var rules []catalog.ShareRule
	for _, clients := range g.networks() {
		rules = append(rules, catalog.ShareRule{Clients: clients, ReadOnly: g.coin(), Secure: g.coin(),
			Squash: Squashes()[g.IntN(3)], AnonUID: uint32(g.IntN(2)), AnonGID: 1})
	}

	st.Shares = map[ids.Volume]catalog.ShareExport{share: {Volume: share, Rules: rules}}
}

// change returns a random state, and another one that shares all but one part with it.
func (g generator) change() (before, after *catalog.State) {
	before = &catalog.State{
		Volumes:   map[ids.Volume]catalog.Volume{disk1: {Name: "vm1"}, disk2: {Name: "vm2"}, share: {Name: "docs"}},
		Exports:   map[ids.Volume]catalog.Export{},
		Maps:      map[ids.Volume][]catalog.Mapping{},
		Snapshots: map[ids.Volume][]catalog.Snapshot{},
	}

	changes := []func(*catalog.State){g.changeHosts, g.changeGroups, g.changeShare,
		func(st *catalog.State) { g.changeDisk(st, disk1) }, func(st *catalog.State) { g.changeDisk(st, disk2) }}
	for _, change := range changes {
		change(before)
	}

	after = new(*before)
	changes[g.IntN(len(changes))](after)

	return before, after
}

func allClients() (all []Client) {
	for _, initiator := range []string{"a", "a2", "b", "c", "stranger"} {
		for _, address := range []string{"10.0.0.1", "10.0.0.2", "192.0.2.1", "198.51.100.1"} {
			all = append(all, Client{Initiator: initiator, Address: netip.MustParseAddr(address)})
		}
	}

	return all
}

// What a client may do with a volume.
const (
	refused = iota
	reads
	writes
)

// levelOf decides what a client that has all secrets may do. It uses no code of this package.
func levelOf(st *catalog.State, id ids.Volume, c Client) (level int) {
	levelBy := map[bool]int{true: reads, false: writes}

	logins := st.TargetRules(id)
	for _, m := range st.Maps[id] {
		h := st.Hosts[m.Host]
		logins = append(logins, catalog.LoginRule{Initiators: h.IQNs, From: h.From, ReadOnly: m.ReadOnly})
	}

	for _, l := range logins {
		if (len(l.Initiators) == 0 || slices.Contains(l.Initiators, c.Initiator)) && st.Allowed(l.From).Has(c.Address) {
			level = max(level, levelBy[l.ReadOnly])
		}
	}

	bits := -1
	for _, r := range st.Shares[id].Rules {
		if r.Clients.Contains(c.Address) && r.Clients.Bits() > bits {
			bits, level = r.Clients.Bits(), levelBy[r.ReadOnly]
		}
	}

	return level
}

func TestClientThatMayDoLessIsCutOffAndARefusedOneIsNot(t *testing.T) {
	g, clients := generator{seed.Rand(t)}, allClients()

	for round := range rounds {
		before, after := g.change()
		losses := Compare(before, after).Losses()

		for id, v := range before.Volumes {
			for _, c := range clients {
				was, is := levelOf(before, id, c), levelOf(after, id, c)
				isCut := slices.ContainsFunc(losses, func(l Loss) bool { return l.Name == v.Name && l.Cuts(c) })

				if (is < was && !isCut) || (was == refused && isCut) {
					t.Fatalf("round %d: %+v goes from level %d to %d for %s, expected cut off to be %t", round, c, was,
						is, v.Name, !isCut)
				}
			}
		}
	}
}

// findings returns all that a difference reports, sorted.
func findings(d Difference) (all []string) {
	for _, l := range d.Losses() {
		all = append(all, "loss "+l.Name)
	}
	for _, w := range d.Widenings() {
		all = append(all, fmt.Sprint("widening ", w))
	}
	for _, g := range d.Removed() {
		all = append(all, "removed "+g.String())
	}
	for _, g := range d.Returned() {
		all = append(all, "returned "+g.String())
	}

	if revocations, isAny := d.Revocations(); isAny {
		all = append(all, fmt.Sprint("revoked ", revocations))
	}

	return slices.Sorted(slices.Values(all))
}

func TestSkippingWhatStatesShareChangesNoFinding(t *testing.T) {
	g := generator{seed.Rand(t)}

	for round := range rounds {
		before, after := g.change()
		before.Revocations, _ = Compare(after, before).Revocations()

		whole := Difference{before: before, after: after}
		if diff := cmp.Diff(findings(whole), findings(Compare(before, after))); diff != "" {
			t.Fatalf("round %d: expected the findings of the whole states (-want +got):\n%s", round, diff)
		}
	}
}

func TestRemovedGrantReturnsOnlyIfItWasRecorded(t *testing.T) {
	g := generator{seed.Rand(t)}

	for round := range rounds {
		before, after := g.change()
		if got := Compare(after, before).Returned(); len(got) > 0 {
			t.Fatalf("round %d: expected that nothing returns without a record, got %v", round, got)
		}

		after.Revocations, _ = Compare(before, after).Revocations()
		returned := Compare(after, before).Returned()

		for _, removed := range Compare(before, after).Removed() {
			if want := removed.right.kind != writeRight; slices.Contains(returned, removed) != want {
				t.Fatalf("round %d: expected the return of %v to be %t, got %v", round, removed, want, returned)
			}
		}
	}
}

// allocationsOfOneChange counts the allocations for comparing a change of one volume, in a site with a host for every
// ten volumes.
func allocationsOfOneChange(volumes int) float64 {
	before := &catalog.State{Volumes: map[ids.Volume]catalog.Volume{}, Exports: map[ids.Volume]catalog.Export{},
		Hosts: map[string]catalog.Host{}}

	for i := range volumes {
		id, host := ids.Volume{byte(i), byte(i >> 8), 1}, fmt.Sprint("host", i/10)
		before.Hosts[host] = catalog.Host{Name: host, IQNs: []string{host}}
		before.Volumes[id] = catalog.Volume{ID: id, Name: fmt.Sprint("vm", i)}
		before.Exports[id] = catalog.Export{Volume: id, Hosts: []catalog.ExportHost{{Name: host}}}
	}

	after, changed := new(*before), ids.Volume{0, 0, 1}
	after.Volumes, after.Exports = maps.Clone(before.Volumes), maps.Clone(before.Exports)
	after.Volumes[changed] = catalog.Volume{ID: changed, Name: "vm0", Note: "new"}
	delete(after.Exports, changed)

	return testing.AllocsPerRun(20, func() { findings(Compare(before, after)) })
}

func TestChangeOfOneVolumeAllocatesNothingForTheOthers(t *testing.T) {
	const tolerance = 20 // The pools of package fmt may be emptied at any time.

	small, large := allocationsOfOneChange(10), allocationsOfOneChange(1000)
	if large > small+tolerance {
		t.Errorf("expected about %.0f allocations at 1,000 volumes, as at 10, got %.0f", small, large)
	}
}
