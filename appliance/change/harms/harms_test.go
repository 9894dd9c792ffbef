package harms

import (
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

var (
	exported, mapped, share, unused = ids.Volume{1}, ids.Volume{2}, ids.Volume{3}, ids.Volume{4}
	snapshot                        = ids.ID{9}
	pve1, lan, everybody            = network("10.0.0.1/32"), network("10.0.0.0/24"), network("0.0.0.0/0")
)

func network(text string) netip.Prefix { return netip.MustParsePrefix(text) }

func from(networks ...netip.Prefix) catalog.SourceAddresses {
	return catalog.SourceAddresses{Networks: networks}
}

// site has the parts of a catalog that the tests change. The host pve1 uses everything, and pve2 nothing.
type site struct {
	export   catalog.Export
	host     catalog.Host
	mapping  catalog.Mapping
	group    catalog.GroupMember
	rules    []catalog.ShareRule
	snapshot *catalog.SnapshotExport
	further  *catalog.Export
	settings catalog.PermissionRules
	traffic  catalog.ReplicaTLS
}

func office() site {
	return site{
		export: catalog.Export{Volume: exported, Initiators: []string{"iqn.pve1", "iqn.pve2"}, CHAPUser: "u",
			CHAPSecret: []byte("s"), From: catalog.SourceAddresses{Groups: []string{"pve"}}},
		host: catalog.Host{Name: "pve1", IQNs: []string{"iqn.pve1"}, CHAPUser: "u", MutualUser: "m",
			From: from(lan)},
		mapping:  catalog.Mapping{Host: "pve1"},
		group:    catalog.GroupMember{Name: "all", Networks: []netip.Prefix{lan}},
		rules:    []catalog.ShareRule{{Clients: lan, Squash: catalog.SquashRoot, AnonUID: 9, AnonGID: 9, Secure: true}},
		snapshot: &catalog.SnapshotExport{Target: "t"},
		settings: catalog.PermissionRules{SecondFactor: true},
	}
}

func (s site) state() *catalog.State {
	st := catalog.Empty()
	st.Volumes = map[ids.Volume]catalog.Volume{exported: {ID: exported, Name: "vm1"}, mapped: {ID: mapped, Name: "vm2"},
		share: {ID: share, Name: "files", Share: true}, unused: {ID: unused, Name: "new"}}
	st.Exports = map[ids.Volume]catalog.Export{s.export.Volume: s.export}
	st.Hosts = map[string]catalog.Host{s.host.Name: s.host}
	st.Maps = map[ids.Volume][]catalog.Mapping{mapped: {s.mapping}}
	st.AddressGroups = map[string][]catalog.GroupMember{"pve": {s.group}}
	st.Shares = map[ids.Volume]catalog.ShareExport{share: {Volume: share, Rules: s.rules}}
	st.Snapshots = map[ids.Volume][]catalog.Snapshot{exported: {{ID: snapshot, Volume: exported, Name: "s",
		Export: s.snapshot}}}
	st.Rules, st.ReplicaTLS = s.settings, s.traffic

	if s.further != nil {
		st.Exports[unused] = *s.further
	}

	return st
}

func usage(uncertainty string) func() Usage {
	use := func(v ids.Volume, x ids.ID) Use {
		return Use{Volume: v, Snapshot: x, Host: "pve1", Initiator: "iqn.pve1", Address: pve1.Addr()}
	}

	return func() Usage {
		return Usage{Uncertainty: func(ids.Volume) string { return uncertainty },
			Uses: []Use{use(exported, ids.ID{}), use(exported, snapshot), use(mapped, ids.ID{}), use(share, ids.ID{})}}
	}
}

// summary returns the kinds of some harms with their volumes, as in "cuts-host vm1 vm2".
func summary(all []api.Harm) string {
	var words []string
	for _, h := range all {
		words = append(append(words, string(h.Kind)), h.Volumes...)
	}

	return strings.Join(words, " ")
}

func TestEachChangeOfAccessHasItsHarms(t *testing.T) {
	const cutsVM1, widensVM1 = "cuts-host vm1 vm1@s", "widens-access vm1 vm1@s"
	const cutsVM2, widensVM2 = "cuts-host vm2", "widens-access vm2"
	const cutsFiles, widensFiles = "cuts-host files", "widens-access files"

	other := network("10.0.0.2/32")
	addRule := func(r catalog.ShareRule) func(*site) { return func(s *site) { s.rules = append(s.rules, r) } }

	for name, x := range map[string]struct {
		change func(*site)
		want   string
	}{
		"nothing": {func(*site) {}, ""},

		"a further initiator": {func(s *site) { s.export.Initiators = append(s.export.Initiators, "iqn.3") }, ""},
		"an idle initiator":   {func(s *site) { s.export.Initiators = []string{"iqn.pve1"} }, ""},
		"a busy initiator":    {func(s *site) { s.export.Initiators = []string{"iqn.pve2"} }, cutsVM1},
		"no initiators":       {func(s *site) { s.export.Initiators = nil }, widensVM1},
		"another secret":      {func(s *site) { s.export.CHAPSecret = []byte("t") }, cutsVM1},
		"no CHAP":             {func(s *site) { s.export.CHAPUser, s.export.CHAPSecret = "", nil }, widensVM1},
		"a read-only export":  {func(s *site) { s.export.ReadOnly = true }, "cuts-host vm1"},
		"idle addresses":      {func(s *site) { s.export.From = from(pve1) }, ""},
		"a busy address":      {func(s *site) { s.export.From = from(other) }, cutsVM1},
		"no addresses":        {func(s *site) { s.export.From = from() }, widensVM1},
		"a group's address":   {func(s *site) { s.group.Networks = []netip.Prefix{other} }, cutsVM1},
		"a group of all":      {func(s *site) { s.group.Networks = []netip.Prefix{everybody} }, widensVM1},
		"no export":           {func(s *site) { s.export.Volume = unused }, cutsVM1},
		"no snapshot export":  {func(s *site) { s.snapshot = nil }, "cuts-host vm1@s"},

		"a new export to a name": {func(s *site) { s.further = &catalog.Export{Initiators: []string{"i"}} },
			"widens-access new"},
		"a new export with CHAP": {func(s *site) {
			s.further = &catalog.Export{Initiators: []string{"i"}, CHAPUser: "u"}
		}, ""},
		"a new export to a network": {func(s *site) { s.further = &catalog.Export{From: from(lan)} }, ""},
		"a new export to all":       {func(s *site) { s.further = &catalog.Export{} }, "widens-access new"},
		"a new export to 0.0.0.0/0": {func(s *site) { s.further = &catalog.Export{From: from(everybody)} },
			"widens-access new"},

		"a read-only mapping":    {func(s *site) { s.mapping.ReadOnly = true }, cutsVM2},
		"a mapping to another":   {func(s *site) { s.host.Name, s.mapping.Host = "pve9", "pve9" }, cutsVM2},
		"a host's name":          {func(s *site) { s.host.IQNs = []string{"iqn.new"} }, cutsVM2},
		"a host's address":       {func(s *site) { s.host.From = from(other) }, cutsVM2},
		"a host's secret":        {func(s *site) { s.host.CHAPSecret = []byte("t") }, cutsVM2},
		"a host's CHAP name":     {func(s *site) { s.host.CHAPUser = "v" }, cutsVM2},
		"a host from anywhere":   {func(s *site) { s.host.From = from() }, widensVM2},
		"a host without CHAP":    {func(s *site) { s.host.CHAPUser = "" }, widensVM2},
		"a host without mutual":  {func(s *site) { s.host.MutualUser = "" }, widensVM2},
		"no rule":                {func(s *site) { s.rules = nil }, cutsFiles},
		"a read-only rule":       {func(s *site) { s.rules[0].ReadOnly = true }, cutsFiles},
		"more squashing":         {func(s *site) { s.rules[0].Squash = catalog.SquashAll }, cutsFiles},
		"less squashing":         {func(s *site) { s.rules[0].Squash = catalog.SquashNone }, widensFiles},
		"high ports":             {func(s *site) { s.rules[0].Secure = false }, widensFiles},
		"a rule for all":         {addRule(catalog.ShareRule{Clients: everybody}), widensFiles},
		"a rule for a host":      {addRule(catalog.ShareRule{Clients: pve1, Squash: catalog.SquashNone}), ""},
		"a strict rule for it":   {addRule(catalog.ShareRule{Clients: pve1, ReadOnly: true}), cutsFiles},
		"a strict rule for idle": {addRule(catalog.ShareRule{Clients: other, ReadOnly: true}), ""},

		"no second factor": {func(s *site) { s.settings.SecondFactor = false }, "widens-access"},
		"no encryption":    {func(s *site) { s.traffic.Unencrypted = true }, "reduces-protection"},
		"compression":      {func(s *site) { s.traffic.CompressesGuests = true }, "reduces-protection"},
	} {
		after := office()
		x.change(&after)

		was, is := office().state(), after.state()
		ofWholeSite := Of(was, is, usage(""))

		// A real command reuses the maps that it does not change, and the comparison skips those. So do the same here.
		shareIfEqual(was.Hosts, &is.Hosts)
		shareIfEqual(was.AddressGroups, &is.AddressGroups)
		shareIfEqual(was.Volumes, &is.Volumes)
		shareIfEqual(was.Exports, &is.Exports)
		shareIfEqual(was.Maps, &is.Maps)
		shareIfEqual(was.Shares, &is.Shares)
		shareIfEqual(was.Snapshots, &is.Snapshots)

		got := Of(was, is, usage(""))
		if summary(got) != x.want || !reflect.DeepEqual(got, ofWholeSite) {
			t.Errorf("%s: expected %q, got %+v", name, x.want, got)
		}

		if strings.HasPrefix(x.want, "cuts-host") && len(got) > 0 && !slices.Equal(got[0].Hosts, []string{"pve1"}) {
			t.Errorf("%s: expected pve1 to be named, got %+v", name, got)
		}
	}
}

func shareIfEqual[T any](before T, after *T) {
	if reflect.DeepEqual(before, *after) {
		*after = before
	}
}

func TestRemovingStrictRuleInsideLooseOneWidensAccess(t *testing.T) {
	before := office()
	before.rules = append(before.rules, catalog.ShareRule{Clients: pve1, ReadOnly: true, Squash: catalog.SquashRoot,
		AnonUID: 9, AnonGID: 9, Secure: true})

	if got := Of(before.state(), office().state(), usage("")); summary(got) != "widens-access files" {
		t.Errorf("expected that pve1 could write, got %+v", got)
	}
}

func TestUncertaintyCountsOnlyIfAccessIsTakenAway(t *testing.T) {
	fewer, more := office(), office()
	fewer.export.Initiators = []string{"iqn.pve1"}
	more.export.Initiators = append(more.export.Initiators, "iqn.pve3")

	got := Of(office().state(), fewer.state(), usage("b did not answer"))
	if summary(got) != "cuts-host vm1 vm1@s" || !strings.Contains(got[0].Text, "b did not answer") {
		t.Errorf("expected a harm that names the uncertainty, got %+v", got)
	}

	if got := Of(office().state(), more.state(), nil); len(got) > 0 {
		t.Errorf("expected no harm, and no question about the use, got %+v", got)
	}
}

func TestWithoutAccessEndsAllKindsOfAccess(t *testing.T) {
	st := office().state()

	for v, want := range map[ids.Volume]string{exported: "cuts-host vm1 vm1@s", mapped: "cuts-host vm2",
		share: "cuts-host files", unused: ""} {
		if got := Of(st, WithoutAccess(st, v), usage("")); summary(got) != want {
			t.Errorf("expected %q, got %+v", want, got)
		}
	}
}

func TestNameAloneIsHarmOnlyInNewHost(t *testing.T) {
	stored := office()
	stored.host = catalog.Host{Name: "pve1", IQNs: []string{"iqn.pve1"}}

	before := stored.state()
	before.Maps = nil
	if got := Of(before, stored.state(), usage("")); len(got) > 0 {
		t.Errorf("expected no harm in mapping a volume to a stored host, got %+v", got)
	}

	before.Hosts = nil
	got := Of(before, stored.state(), usage(""))
	if len(got) != 1 || got[0].Kind != api.WidensAccess || !slices.Equal(got[0].Initiators, stored.host.IQNs) {
		t.Errorf("expected one harm that names the initiator of the new host, got %+v", got)
	}
}

func TestChangeOfCHAPHarmsOnlySessionsThatDependOnIt(t *testing.T) {
	newMutual := func(s *site) { s.host.MutualSecret = []byte("t") }
	newSecret := func(s *site) { s.host.CHAPSecret = []byte("t") }
	noCHAP := func(s *site) { s.host.CHAPUser, s.host.MutualUser = "", "" }

	for name, x := range map[string]struct {
		change func(*site)
		use    Use
		want   string // a part of the text of the harm cuts-host
	}{
		"a new secret":             {newSecret, Use{}, "at the next failover"},
		"it is outdated already":   {newSecret, Use{HasOutdatedSecret: true}, ""},
		"a mutual secret in use":   {newMutual, Use{IsMutual: true}, "at the next failover"},
		"an unused mutual secret":  {newMutual, Use{}, ""},
		"CHAP that it demands":     {noCHAP, Use{RequiresCHAP: true}, "would be cut off"},
		"CHAP that it only offers": {noCHAP, Use{}, ""},
	} {
		after, u := office(), x.use
		x.change(&after)
		u.Volume, u.Host, u.Initiator, u.Address = mapped, "pve1", "iqn.pve1", pve1.Addr()

		got := ""
		for _, h := range Of(office().state(), after.state(), func() Usage {
			return Usage{Uses: []Use{u}, Uncertainty: func(ids.Volume) string { return "" }}
		}) {
			if h.Kind == api.CutsHost {
				got += h.Text
			}
		}

		if !strings.Contains(got, x.want) || (got == "") != (x.want == "") {
			t.Errorf("%s: expected a harm with %q, got %q", name, x.want, got)
		}
	}
}

func TestRefusalForHostsThatHaveGoneReportsHowLongToWait(t *testing.T) {
	gone := Use{Volume: mapped, Host: "pve1", Initiator: "iqn.pve1", Address: pve1.Addr(), ExpiresIn: time.Minute}
	present := gone
	present.ExpiresIn = 0

	for want, uses := range map[string][]Use{"repeat this in 61 s": {gone}, "pve1 uses": {gone, present}} {
		st := office().state()
		got := Of(st, WithoutAccess(st, mapped), func() Usage {
			return Usage{Uses: uses, Uncertainty: func(ids.Volume) string { return "" }}
		})

		if len(got) != 1 || !strings.Contains(got[0].Text, want) {
			t.Errorf("expected a harm with %q, got %+v", want, got)
		}
	}
}
