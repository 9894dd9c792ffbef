package standby

import (
	"net/netip"
	"reflect"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/seed"
)

func TestExportTravelsWithItsHosts(t *testing.T) {
	v := catalog.Volume{ID: ids.Volume{1}, Name: "vm1"}
	from := catalog.SourceAddresses{Networks: []netip.Prefix{netip.MustParsePrefix("192.0.2.1/32")}}
	hosts := []catalog.ExportHost{{Name: "esx1", ReadOnly: true}}

	primary := catalog.Empty()
	primary.Upgraded, primary.Volumes[v.ID] = catalog.Version, v
	primary.Exports[v.ID] = catalog.Export{Volume: v.ID, Hosts: hosts}
	primary.Hosts = map[string]catalog.Host{"esx1": {Name: "esx1", IQNs: []string{"iqn.2026-11.test:esx1"}, From: from}}

	described, err := unpackSite(packSite(primary, []catalog.Volume{v}))
	if err != nil {
		t.Fatal(err)
	}

	for upgraded, want := range map[int]catalog.Export{
		catalog.Version: {Volume: v.ID, Hosts: hosts},
		catalog.ExportHostsSince - 1: {Volume: v.ID, Initiators: primary.Hosts["esx1"].IQNs, From: from,
			ReadOnly: true},
	} {
		standby := catalog.Empty()
		standby.Upgraded = upgraded
		parser := accessParser{m: &Manager{}, st: standby}

		merge := accessMerge{here: grants.SiteOf(standby, []ids.Volume{v.ID}), there: parser.parse(described),
			add: true}
		merged := merge.result()
		if got := merged.Volumes[v.ID].Export; !reflect.DeepEqual(got, &want) || len(merged.Hosts) != 1 {
			t.Errorf("version %d: expected %+v and the host, got %+v and %v", upgraded, want, got, merged.Hosts)
		}
	}
}

func TestExportThatLosesItsLastHostEnds(t *testing.T) {
	v := grants.Volume{Export: &catalog.Export{Hosts: []catalog.ExportHost{{Name: "esx1"}}}}

	if left := v.WithoutHosts(map[string]bool{"esx1": true}); !left.IsEmpty() {
		t.Errorf("expected no export, got %+v, which admits everybody", left.Export)
	}
}

func TestWideningCopiesAnExportWithHostsIfOnlyTheOtherSiteHasChanged(t *testing.T) {
	r, id := seed.Rand(t), ids.Volume{1}
	randomSite := func() grants.Site {
		a := randomAccessWithHosts(r)
		h, e := a.Hosts["pve"], a.Volumes[id].Export
		h.CHAPUser, e.CHAPUser = "", "" // Widening never drops CHAP.
		a.Hosts["pve"] = h

		return a
	}

	for round := range 2000 {
		here, there := randomSite(), randomSite()
		merged := accessMerge{here: here, there: there, bases: []grants.Site{here}, add: true, widen: true,
			sharedGroups: here.NamedGroups()}.result()

		for _, x := range allAttempts() {
			if x.volume == id && admits(merged, x) != admits(there, x) {
				t.Fatalf("round %d: %+v became %+v, want it to treat %+v as %+v does", round, here.Volumes[id].Export,
					merged.Volumes[id].Export, x, there.Volumes[id].Export)
			}
		}
	}
}

func TestInitiatorThatMovedIntoAHostKeepsItsVolumeOnTighterTerms(t *testing.T) {
	id := ids.Volume{1}
	from := func(network string) catalog.SourceAddresses {
		return catalog.SourceAddresses{Networks: []netip.Prefix{netip.MustParsePrefix(network)}}
	}
	one, wide := from("10.0.0.1/32"), from("10.0.0.0/8")
	a, ab := []string{"a"}, []string{"a", "b"}

	for name, c := range map[string]struct {
		own     catalog.Export
		host    catalog.Host
		isMoved bool
	}{
		"tighter":       {catalog.Export{Initiators: a, From: wide}, catalog.Host{IQNs: a, From: one}, true},
		"new CHAP":      {catalog.Export{Initiators: a}, catalog.Host{IQNs: a, CHAPUser: "user"}, true},
		"any name":      {catalog.Export{From: wide}, catalog.Host{IQNs: ab, From: one}, true},
		"read-only":     {catalog.Export{Initiators: a, ReadOnly: true}, catalog.Host{IQNs: a}, true},
		"further name":  {catalog.Export{Initiators: a}, catalog.Host{IQNs: ab}, false},
		"wider address": {catalog.Export{Initiators: a, From: one}, catalog.Host{IQNs: a, From: wide}, false},
		"any address":   {catalog.Export{Initiators: a, From: one}, catalog.Host{IQNs: a}, false},
		"lost CHAP":     {catalog.Export{Initiators: a, CHAPUser: "user"}, catalog.Host{IQNs: a}, false},
	} {
		here, there := grants.NewSite(), grants.NewSite()
		hosts := []catalog.ExportHost{{Name: "esx1"}}
		c.host.Name = "esx1"
		here.Volumes[id] = grants.Volume{Export: &c.own}
		there.Hosts["esx1"], there.Volumes[id] = c.host, grants.Volume{Export: &catalog.Export{Hosts: hosts}}

		var want *catalog.Export
		if c.isMoved {
			want = &catalog.Export{Hosts: hosts, ReadOnly: c.own.ReadOnly}
		}

		merge := accessMerge{here: here, there: there, bases: []grants.Site{here}, taken: here, add: true,
			isFailback: true}
		if got := merge.result().Volumes[id].Export; !reflect.DeepEqual(got, want) {
			t.Errorf("%s: expected the export %+v, got %+v", name, want, got)
		}
	}
}
