package standby

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func iqn(name string) string { return "iqn.2026-01.example:" + name }

// export replaces the export of diskA by one for these initiators, which change may adapt.
func (s *simSite) export(change func(*catalog.Export), initiators ...string) {
	e := catalog.Export{Volume: s.volume(diskA).ID, LUN: 1}
	for _, name := range initiators {
		e.Initiators = append(e.Initiators, iqn(name))
	}
	if change != nil {
		change(&e)
	}

	s.do(catalog.SetExport{Epoch: s.st.Epoch, Export: e})
}

func withCHAP(e *catalog.Export) { e.CHAPUser, e.CHAPSecret = "pve", []byte("a secret of this site") }

func fromGroup(e *catalog.Export) { e.From.Groups = []string{"hosts"} }

func (s *simSite) unexport() {
	s.do(catalog.RemoveExport{Epoch: s.st.Epoch, Volume: s.volume(diskA).ID})
}

// mapHost maps diskA to the host pve, which it adds again with these initiators.
func (s *simSite) mapHost(isReadOnly bool, initiators ...string) {
	disk, h := s.volume(diskA).ID, catalog.Host{Name: "pve"}
	for _, name := range initiators {
		h.IQNs = append(h.IQNs, iqn(name))
	}

	if _, exists := s.st.Hosts[h.Name]; exists {
		s.do(catalog.UnmapLUN{Epoch: s.st.Epoch, Volume: disk, Host: h.Name}, catalog.RemoveHost{Name: h.Name})
	}
	s.do(catalog.PutHost{Host: h}, catalog.MapLUN{Epoch: s.st.Epoch, Volume: disk,
		Map: catalog.Mapping{Host: h.Name, LUN: 3, ReadOnly: isReadOnly}})
}

// setMember gives a member of the group "hosts" its addresses. Without any it is removed.
func (s *simSite) setMember(name string, addresses ...string) {
	b := catalog.ChangeSources{Epoch: s.st.Epoch, Member: &catalog.SetGroupMember{Group: "hosts"}}
	b.Member.Member.Name = name
	b.Member.Member.Networks, _ = parseAll(addresses, len(addresses), api.ParseClients)
	for _, v := range s.st.Volumes {
		b.Servings = append(b.Servings, catalog.VolumeServing{Volume: v.ID, Serving: v.Servings})
	}

	s.do(b)
}

// exportShare replaces the rules of the share. A network that ends with " ro" may only read.
func (s *simSite) exportShare(networks ...string) {
	var rules []catalog.ShareRule
	for _, network := range networks {
		clients, isReadOnly := strings.CutSuffix(network, " ro")
		rules = append(rules, catalog.ShareRule{Clients: netip.MustParsePrefix(clients), ReadOnly: isReadOnly,
			Squash: catalog.SquashRoot})
	}

	s.exportRules(rules...)
}

func (s *simSite) exportRules(rules ...catalog.ShareRule) {
	s.do(catalog.ExportShare{Epoch: s.st.Epoch, Export: catalog.ShareExport{Volume: s.volume(share).ID, Rules: rules}})
}

// admitted describes all access of a site in few words.
func (s *simSite) admitted() string {
	names := map[ids.Volume]string{s.volume(diskA).ID: "A", s.volume(diskB).ID: "B", s.volume(share).ID: "files"}
	a := grants.SiteOf(s.st, slices.Collect(maps.Keys(names))).UsedPart(grants.Site{})

	var lines []string
	for item, text := range describeAccess(a, names) {
		lines = append(lines, item.name+": "+text)
	}
	slices.Sort(lines)

	return strings.NewReplacer(iqn(""), "", ", squash root as 0:0", "").Replace(strings.Join(lines, "; "))
}

// failOverAndBack promotes the home by force, lets its admin change something, and moves back to the office.
func (w *world) failOverAndBack(there, back api.PromoteSite, change func(*simSite)) {
	w.catchUp(w.office, w.home)
	there.Force = true
	w.promote(w.home, there)
	change(w.home)

	w.pair(w.home, w.office)
	w.catchUp(w.home, w.office)
	w.demote(w.home, false)
	w.promote(w.office, back)
}

// accessChange is a change of access during a failover, and what the office admits after the failback.
type accessChange struct {
	name          string
	before, after func(*simSite)
	plain, wide   string // without and with WidenAccess; an empty wide is the same as plain
}

func accessChanges() []accessChange {
	exportTo := func(change func(*catalog.Export), initiators ...string) func(*simSite) {
		return func(s *simSite) { s.export(change, initiators...) }
	}
	mapTo := func(isReadOnly bool, initiators ...string) func(*simSite) {
		return func(s *simSite) { s.mapHost(isReadOnly, initiators...) }
	}
	shareTo := func(networks ...string) func(*simSite) { return func(s *simSite) { s.exportShare(networks...) } }
	readOnly := func(e *catalog.Export) { e.ReadOnly = true }
	from := func(network string) func(*catalog.Export) {
		return func(e *catalog.Export) { e.From.Networks = []netip.Prefix{netip.MustParsePrefix(network)} }
	}
	anonymous := func(uid, gid uint32) func(*simSite) {
		return func(s *simSite) {
			s.exportRules(catalog.ShareRule{Clients: netip.MustParsePrefix("10.0.0.0/8"), Squash: catalog.SquashAll,
				AnonUID: uid, AnonGID: gid})
		}
	}
	const squashed = "files to 10.0.0.0/8: read-write, squash all as "
	withGroup := func(s *simSite) {
		s.setMember("a", "10.0.0.1")
		s.setMember("b", "10.0.0.2")
		s.export(fromGroup, "a")
	}
	addMember := func(s *simSite) { s.setMember("c", "10.0.0.3") }
	mapToEmptyGroup := func(s *simSite) {
		host := catalog.Host{Name: "pve", IQNs: []string{iqn("a")}}
		host.From.Groups = []string{"hosts"}

		s.setMember("a", "10.0.0.1")
		s.do(catalog.PutHost{Host: host}, catalog.MapLUN{Epoch: s.st.Epoch, Volume: s.volume(diskA).ID,
			Map: catalog.Mapping{Host: "pve", LUN: 3}})
		s.setMember("a")
	}

	return []accessChange{
		{"a replaced initiator", exportTo(nil, "old"), exportTo(nil, "new"), "", "A: new"},
		{"a removed initiator", exportTo(nil, "a", "b"), exportTo(nil, "a", "c"), "A: a", "A: a c"},
		{"an open export is closed", exportTo(nil), exportTo(nil, "a"), "A: a", ""},
		{"an export is opened", exportTo(nil, "a"), exportTo(nil), "A: a", "A: every initiator"},
		{"an export is removed", exportTo(nil, "a"), (*simSite).unexport, "", ""},
		{"an export becomes read-only", exportTo(nil, "a"), exportTo(readOnly, "a"), "A: a, read-only", ""},
		{"an export becomes writable", exportTo(readOnly, "a"), exportTo(nil, "a"), "A: a, read-only", "A: a"},
		{"CHAP is added", exportTo(nil, "a"), exportTo(withCHAP, "a"), "A: a, CHAP as pve", ""},
		{"CHAP is dropped", exportTo(withCHAP, "a"), exportTo(nil, "b"), "", "A: b, CHAP as pve"},
		{"a smaller network", exportTo(from("10.0.0.0/8"), "a"), exportTo(from("10.1.0.0/16"), "a"),
			"A: a, from 10.1.0.0/16", ""},
		{"a replaced member", withGroup, func(s *simSite) {
			s.setMember("b")
			s.setMember("c", "10.0.0.3")
		}, "A: a, from @hosts; hosts: 10.0.0.1/32", "A: a, from @hosts; hosts: 10.0.0.1/32 10.0.0.3/32"},
		{"an export's empty group gets a member", (*simSite).exportToEmptyGroup, addMember,
			"A: a, from @hosts", "A: a, from @hosts; hosts: 10.0.0.3/32"},
		{"a host's empty group gets a member", mapToEmptyGroup, addMember,
			"A to pve: read-write; pve: a, from @hosts",
			"A to pve: read-write; hosts: 10.0.0.3/32; pve: a, from @hosts"},
		{"a host loses an initiator", mapTo(false, "a", "b"), mapTo(true, "a"), "A to pve: read-only; pve: a", ""},
		{"a host is replaced", mapTo(false, "old"), mapTo(false, "new"), "", "A to pve: read-write; pve: new"},
		{"a mapping replaces an export with CHAP", exportTo(withCHAP, "a"), func(s *simSite) {
			s.unexport()
			s.mapHost(false, "a")
		}, "", ""},
		{"a replaced client", shareTo("10.0.0.1/32"), shareTo("10.0.0.2/32"), "files to 10.0.0.2/32: read-write", ""},
		{"a rule becomes read-only", shareTo("10.0.0.0/8"), shareTo("10.0.0.0/8 ro"),
			"files to 10.0.0.0/8: read-only", ""},
		{"a restricting rule is removed", shareTo("10.0.0.0/8", "10.0.0.1/32 ro"), shareTo("10.0.0.0/8"),
			"files to 10.0.0.0/8: read-write; files to 10.0.0.1/32: read-only", "files to 10.0.0.0/8: read-write"},
		{"a wider rule within another", shareTo("10.0.0.0/24 ro"), shareTo("10.0.0.0/24 ro", "10.0.0.0/25"),
			"files to 10.0.0.0/24: read-only", "files to 10.0.0.0/24: read-only; files to 10.0.0.0/25: read-write"},
		{"the anonymous user is no longer root", anonymous(0, 0), anonymous(nobody, nobody),
			squashed + "65534:65534", ""},
		{"the anonymous user becomes root", anonymous(nobody, nobody), anonymous(0, 0), squashed + "65534:65534",
			squashed + "0:0"},
		{"another anonymous user", anonymous(1000, 100), anonymous(1001, 100), squashed + "65534:100",
			squashed + "1001:100"},
	}
}

func TestFailbackRevokesAccessAndWidensItOnlyOnRequest(t *testing.T) {
	for _, c := range accessChanges() {
		for _, widen := range []bool{false, true} {
			simulate(t, func(t *testing.T, w *world) {
				c.before(w.office)
				w.failOverAndBack(api.PromoteSite{}, api.PromoteSite{WidenAccess: widen}, c.after)

				want := c.plain
				if widen && c.wide != "" {
					want = c.wide
				}
				if got := w.office.admitted(); got != want {
					t.Errorf("%s, widened %v: the office admits %q, want %q", c.name, widen, got, want)
				}
			})
		}
	}
}

func TestFailbackKeepsAccessThatTheOtherSiteNeverTook(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.office.setMember("pve1", "10.0.0.1")
		w.office.export(fromGroup, "office")
		w.office.exportShare("10.0.0.0/24")
		want := w.office.admitted()

		w.failOverAndBack(api.PromoteSite{NoExports: true}, api.PromoteSite{}, func(s *simSite) {
			s.setMember("pve1", "192.168.0.1")
			s.export(fromGroup, "home")
		})

		if got := w.office.admitted(); got != want {
			t.Errorf("the office admits %q, want its own hosts as before: %q", got, want)
		}
	})
}

// A host without a paired volume does not travel, so the admin adds it at the other site, too.
func TestFailbackProtectsAHostThatEachSiteHasAdded(t *testing.T) {
	host := func(chapUser string, networks ...string) catalog.Host {
		h := catalog.Host{Name: "pve", IQNs: []string{iqn("a")}, CHAPUser: chapUser}
		h.From.Networks, _ = parseAll(networks, len(networks), netip.ParsePrefix)
		if chapUser != "" {
			h.CHAPSecret = []byte("a secret of " + chapUser)
		}

		return h
	}

	for _, c := range []struct {
		name         string
		office, home catalog.Host
		want         string
	}{
		{"only the home has addresses", host(""), host("", "10.1.0.0/16"), "a, from 10.1.0.0/16"},
		{"only the home has CHAP", host(""), host("home"), "a, CHAP as home"},
		{"only the office has both", host("office", "10.0.0.1/32"), host(""), "a, from 10.0.0.1/32, CHAP as office"},
		{"each has its own", host("office", "10.0.0.1/32"), host("home", "10.1.0.0/16"),
			"a, from 10.0.0.1/32, CHAP as office"},
	} {
		simulate(t, func(t *testing.T, w *world) {
			w.office.do(catalog.PutHost{Host: c.office})

			w.failOverAndBack(api.PromoteSite{}, api.PromoteSite{}, func(s *simSite) {
				s.do(catalog.PutHost{Host: c.home}, catalog.MapLUN{Epoch: s.st.Epoch, Volume: s.volume(diskA).ID,
					Map: catalog.Mapping{Host: "pve", LUN: 3}})
			})

			got, want := w.office.admitted(), "A to pve: read-write; pve: "+c.want
			if got != want {
				t.Errorf("%s: the office admits %q, want %q", c.name, got, want)
			}
		})
	}
}

func TestFailbackMapsNothingToAnotherMachineOfTheSameName(t *testing.T) {
	for _, promotion := range []api.PromoteSite{{}, {WidenAccess: true}} {
		simulate(t, func(t *testing.T, w *world) {
			w.office.do(catalog.PutHost{Host: catalog.Host{Name: "pve", IQNs: []string{iqn("a")}}})

			w.failOverAndBack(api.PromoteSite{}, promotion, func(s *simSite) {
				s.do(catalog.PutHost{Host: catalog.Host{Name: "pve", IQNs: []string{iqn("b")}}},
					catalog.MapLUN{Epoch: s.st.Epoch, Volume: s.volume(diskA).ID,
						Map: catalog.Mapping{Host: "pve", LUN: 3}})
			})

			if got := w.office.admitted(); got != "" {
				t.Errorf("widened %v: the office admits %q, want nobody", promotion.WidenAccess, got)
			}
		})
	}
}

// The plugins give each site a group of the same name.
func TestWideningFillsNoEmptyGroupThatTheOtherSiteNeverTook(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.office.exportToEmptyGroup()

		w.failOverAndBack(api.PromoteSite{NoExports: true}, api.PromoteSite{WidenAccess: true}, func(s *simSite) {
			s.setMember("pve1", "192.168.0.1")
			s.export(fromGroup, "home")
		})

		if members := w.office.st.AddressGroups["hosts"]; len(members) > 0 {
			t.Errorf("the office's group has %v, want it to stay empty", members)
		}
	})
}

func TestRevocationsSpareTheSitesOwnVolumes(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.office.setMember("a", "10.0.0.1")
		w.office.setMember("b", "10.0.0.2")
		w.office.export(fromGroup, "a")
		own := w.addVolume(w.office, "own", 1<<20)
		w.office.do(catalog.SetLabels{Volume: own, Labels: map[string]string{"backup": "none"}},
			catalog.SetExport{Epoch: w.office.st.Epoch, Export: catalog.Export{Volume: own,
				From: catalog.SourceAddresses{Groups: []string{"hosts"}}}})

		w.failOverAndBack(api.PromoteSite{}, api.PromoteSite{WidenAccess: false}, func(s *simSite) { s.setMember("b") })

		if got, want := w.office.admitted(), "A: a, from 10.0.0.1/32"; got != want {
			t.Errorf("the office admits %q, want %q", got, want)
		}
		if members := w.office.st.AddressGroups["hosts"]; len(members) != 2 {
			t.Errorf("the group of the office's own volume has %v, want both members", members)
		}
	})
}

func TestPreviewShowsTheMembersThatWideningAddsToASharedGroup(t *testing.T) {
	for own, want := range map[string]string{"": "10.0.0.3/32", "10.0.0.2": "10.0.0.2/32 10.0.0.3/32"} {
		simulate(t, func(t *testing.T, w *world) {
			w.office.exportToEmptyGroup()
			w.catchUp(w.office, w.home)
			w.promote(w.home, api.PromoteSite{Force: true})

			if own != "" {
				w.office.setMember("b", own)
			}
			w.home.setMember("c", "10.0.0.3")
			w.pair(w.home, w.office)
			w.catchUp(w.home, w.office)

			plan, err := w.office.tryPromote(api.PromoteSite{DryRun: true})
			if err != nil || len(plan.Differences) != 1 || plan.Differences[0].Widened != want {
				t.Errorf("the preview has %+v and the error %v, want the group widened to %s", plan.Differences, err,
					want)
			}

			w.demote(w.home, false)
			w.promote(w.office, api.PromoteSite{WidenAccess: true})
			if got := w.office.admitted(); got != "A: a, from @hosts; hosts: "+want {
				t.Errorf("the office admits %q, want the members of the preview: %s", got, want)
			}
		})
	}
}

// exportToEmptyGroup exports a disk to an address group, and then removes the only member.
func (s *simSite) exportToEmptyGroup() {
	s.setMember("b", "10.0.0.1")
	s.export(fromGroup, "a")
	s.setMember("b")
}

func TestPreviewShowsEachDifferenceAndNotesNameWhatRemains(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.office.export(nil, "old")
		w.catchUp(w.office, w.home)
		w.promote(w.home, api.PromoteSite{Force: true})
		w.home.export(nil, "new")
		w.pair(w.home, w.office)
		w.catchUp(w.home, w.office)

		plan, err := w.office.tryPromote(api.PromoteSite{DryRun: true})
		want := []api.SiteDifference{{Kind: "export", Name: diskA, Here: iqn("old"), There: iqn("new"),
			Widened: iqn("new")}}
		if err != nil || !slices.Equal(plan.Differences, want) {
			t.Errorf("the preview has %+v and the error %v, want %+v", plan.Differences, err, want)
		}

		w.move(w.home, w.office)
		if notes := strings.Join(w.office.show().Notes, "\n"); !strings.Contains(notes, iqn("new")) {
			t.Errorf("the notes are %q, want one about the host that is not admitted", notes)
		}
	})
}

func TestFailbackDoesNotUndoWhatTheFormerPrimaryHasRevoked(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.office.export(nil, "intruder")
		w.office.exportShare("10.0.0.1/32", "10.0.0.66/32")

		w.failOverAndBack(api.PromoteSite{}, api.PromoteSite{}, func(*simSite) {
			w.office.unexport()
			w.office.exportShare("10.0.0.1/32")
		})

		if got, want := w.office.admitted(), "files to 10.0.0.1/32: read-write"; got != want {
			t.Errorf("the office admits %q, want %q", got, want)
		}
	})
}

func TestRevokedAccessDoesNotReturnInAnotherForm(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.office.export(nil, "intruder")
		w.office.exportShare("10.0.0.1/32", "10.0.0.66/32")

		w.failOverAndBack(api.PromoteSite{}, api.PromoteSite{}, func(home *simSite) {
			w.office.unexport()
			w.office.exportShare("10.0.0.1/32")

			home.unexport()
			home.mapHost(false, "intruder")
			home.exportShare("10.0.0.1/32", "10.0.0.66/31", "10.0.1.0/24")
		})

		want := "files to 10.0.0.1/32: read-write; files to 10.0.1.0/24: read-write"
		if got := w.office.admitted(); got != want {
			t.Errorf("the office admits %q, want %q", got, want)
		}
	})
}
