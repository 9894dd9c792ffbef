package configwarning

import (
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
)

var vm = ids.Volume{1}

// from returns a source address that a host can have, or one that none can have.
func from(works bool) catalog.SourceAddresses {
	return catalog.SourceAddresses{Networks: []netip.Prefix{netip.MustParsePrefix(choose(works, "192.0.2.0/24",
		"0.0.0.0/32"))}}
}

func choose[T any](first bool, a, b T) T {
	if first {
		return a
	}
	return b
}

// checkedParts has the parts of the catalog whose settings this package checks. set makes one that works, or one that
// causes a warning of this kind.
var checkedParts = []struct {
	part, kind string
	set        func(st *catalog.State, works bool)
}{
	{"APITokens", api.QuotaBelowUse, func(st *catalog.State, works bool) {
		st.APITokens = []catalog.APIToken{{Prefix: "vm", Quota: choose[int64](works, 2<<20, 1<<20)}, {Prefix: "vm"}}
	}},
	{"Schedules", api.ScheduleWithoutVolumes, func(st *catalog.State, works bool) {
		st.Schedules = map[ids.ID]catalog.Schedule{{1}: {Volumes: []string{"web*", choose(works, "vm*", "db")}},
			{2}: {Volumes: []string{"db"}, Paused: true}}
	}},
	{"Exports", api.UnreachableAddress, func(st *catalog.State, works bool) {
		st.Exports = map[ids.Volume]catalog.Export{vm: {From: from(works)}}
	}},
	{"Hosts", api.UnreachableAddress, func(st *catalog.State, works bool) {
		st.Hosts = map[string]catalog.Host{"h": {From: from(works)}}
	}},
	{"Hosts", api.LongCHAPSecret, func(st *catalog.State, works bool) {
		st.Hosts = map[string]catalog.Host{"linux": {IQNs: []string{"iqn.a"}, CHAPSecret: make([]byte, 17)},
			"hv": {IQNs: []string{"iqn.1991-05.com.microsoft:hv"}, MutualSecret: make([]byte, choose(works, 16, 17))}}
	}},
	{"Exports", api.LongCHAPSecret, func(st *catalog.State, works bool) {
		st.Exports = map[ids.Volume]catalog.Export{vm: {Initiators: []string{"iqn.1991-05.com.microsoft:hv"},
			CHAPSecret: make([]byte, choose(works, 16, 17))}}
	}},
	{"Exports", api.LargeBlocks, func(st *catalog.State, works bool) {
		st.Volumes[vm] = catalog.Volume{Logical: choose(works, 512, 4096)}
		st.Exports = map[ids.Volume]catalog.Export{vm: {Initiators: []string{esxiPrefix + "a"}}}
	}},
	{"Maps", api.LargeBlocks, func(st *catalog.State, works bool) {
		st.Volumes[vm] = catalog.Volume{Logical: 4096}
		st.Hosts = map[string]catalog.Host{"h": {IQNs: []string{choose(works, "iqn.", esxiPrefix) + "a"}}}
		st.Maps = map[ids.Volume][]catalog.Mapping{vm: {{Host: "h"}}}
	}},
	{"Snapshots", api.UnreachableAddress, func(st *catalog.State, works bool) {
		st.Snapshots = map[ids.Volume][]catalog.Snapshot{vm: {{}, {Export: &catalog.SnapshotExport{From: from(works)}}}}
	}},
	{"AddressGroups", api.UnreachableAddress, func(st *catalog.State, works bool) {
		st.AddressGroups = map[string][]catalog.GroupMember{"g": {{Networks: from(works).Networks}}}
	}},
	{"AddressGroups", api.EmptyGroup, func(st *catalog.State, works bool) {
		st.Hosts = map[string]catalog.Host{"h": {From: catalog.SourceAddresses{Groups: []string{"g"}}}}
		st.AddressGroups = map[string][]catalog.GroupMember{choose(works, "g", "other"): {{}}}
	}},
	{"Shares", api.UnreachableAddress, func(st *catalog.State, works bool) {
		st.Shares = map[ids.Volume]catalog.ShareExport{vm: {Rules: []catalog.ShareRule{
			{Clients: from(works).Networks[0]}}}}
	}},
	{"Shares", api.SquashToRoot, func(st *catalog.State, works bool) {
		st.Shares = map[ids.Volume]catalog.ShareExport{vm: {Rules: []catalog.ShareRule{{Squash: catalog.SquashRoot,
			Clients: from(true).Networks[0], AnonUID: choose[uint32](works, 65534, 0)}}}}
	}},
	{"Trees", api.UnwritableShare, func(st *catalog.State, works bool) {
		st.Trees = map[ids.Volume]*filetree.Tree{vm: filetree.New(1<<20, 1, 1)}
		st.Shares = map[ids.Volume]catalog.ShareExport{vm: {Rules: []catalog.ShareRule{{AnonUID: 65534, AnonGID: 65534,
			Clients: from(true).Networks[0], Squash: choose(works, catalog.SquashNone, catalog.SquashRoot)}}}}
	}},
}

// uncheckedParts has all other parts of the catalog, by the reason why this package does not check them.
var uncheckedParts = map[string]string{
	"it has no setting": `Index Cluster Lineage Epoch Leader Base Former Trash ExpiryClock Deleted Events Requests Removed
		AdminTokenNodes CatalogKey SealedSecrets
		ReadSnapshots Calls PendingPurges Order
		LastGroup Reservations Outcomes Alarms Keys Votes Removals LineageKeys LUNHistory TargetHistory Audit
		SecondFactors Ancestors Incidents Repairs Revocations Reductions Tasks`,
	"it is checked when it is uploaded, and the answer has warnings": "WebCertificate",
	"each value that is accepted works": `Admin Upgraded JoinTokens Users Rules
		Resync Space ReplicaTLS Declined ClusterName Mutes`,
	"it is called when it is set, and status warns later":           "Heartbeat",
	"it is tried when it is set up, and status warns later":         "Connectors Pairing Overrides",
	"the address is checked first, and status warns later":          "Homes Listening",
	"a maintenance that would stop something is refused":            "Maintenance Window",
	"the answer says why a node does not serve or lead as is asked": "Volumes LeaderAffinity",
	"the answer has the contradictions between timeouts":            "Tunables",
	"status warns of a volume that cannot get to its class":         "Classes",
	"volume show and an event say why a move has failed":            "PoolMoves",
	"the place is opened before a change, and status warns later":   "Repositories",
	"nodes test their key servers, and status warns":                "DiskEncryption",
	"pmsapp check examines the node's file":                         "Nodes",
	"only a message shows it, and one that fails is a warning":      "Receivers",
}

// TestEverySetting walks all parts of the catalog. A new one has to be added to checkedParts or to uncheckedParts.
func TestEverySetting(t *testing.T) {
	var known []string
	for _, names := range uncheckedParts {
		known = append(known, strings.Fields(names)...)
	}
	for _, c := range checkedParts {
		known = append(known, c.part)
		for _, works := range []bool{true, false} {
			st := catalog.Empty()
			st.Volumes = map[ids.Volume]catalog.Volume{vm: {ID: vm, Name: "vm1", Size: 2 << 20}}
			c.set(st, works)
			if got := All(st); len(got) != choose(works, 0, 1) || !works && got[0].Kind != c.kind {
				t.Errorf("%s, %s, works %v: %v", c.part, c.kind, works, got)
			}
		}
	}
	for _, f := range reflect.VisibleFields(reflect.TypeFor[catalog.State]()) {
		if f.IsExported() && !slices.Contains(known, f.Name) {
			t.Errorf("can State.%s have a setting that cannot work, and who questions it?", f.Name)
		}
	}
}

func TestUnreachable(t *testing.T) {
	st := catalog.Empty()
	for network, reaches := range map[string]bool{"0.0.0.0/0": true, "::/0": true, "10.0.0.0/8": true,
		"fe80::/64": true, "128.0.0.0/1": true, "0.0.0.0/32": false, "::/128": false, "224.0.0.1/32": false,
		"ff02::1/128": false, "255.255.255.0/32": false, "127.0.0.1/32": false, "::1/128": false} {
		if why := whyUnreachable(st, netip.MustParsePrefix(network)); (why == "") != reaches {
			t.Errorf("%s: %q", network, why)
		}
	}
	st.Nodes = map[ids.Node]catalog.Node{{1}: {Portal: "127.0.0.1:3260"}}
	if why := whyUnreachable(st, netip.MustParsePrefix("127.0.0.0/8")); why != "" {
		t.Errorf("a cluster on one machine: %s", why)
	}
}

func TestNobodyWrites(t *testing.T) {
	rule := func(s catalog.Squash, anon uint32) catalog.ShareRule {
		return catalog.ShareRule{Squash: s, AnonUID: anon, AnonGID: anon}
	}
	type rules = []catalog.ShareRule
	root, all, fresh := rule(catalog.SquashRoot, 65534), rule(catalog.SquashAll, 65534), filetree.Inode{Mode: 0o755}
	for name, c := range map[string]struct {
		top    filetree.Inode
		rules  rules
		nobody bool
	}{
		"the defaults":             {fresh, rules{root}, true},
		"not exported":             {fresh, nil, false},
		"only for reading":         {fresh, rules{{ReadOnly: true, Squash: catalog.SquashRoot}}, false},
		"root may only read":       {fresh, rules{{ReadOnly: true, Squash: catalog.SquashNone}, root}, true},
		"an admin's machine":       {fresh, rules{root, rule(catalog.SquashNone, 65534)}, false},
		"everybody becomes root":   {fresh, rules{rule(catalog.SquashAll, 0)}, false},
		"it has folders":           {filetree.Inode{Mode: 0o755, Size: 1}, rules{root}, false},
		"for everybody":            {filetree.Inode{Mode: 0o1777}, rules{all}, false},
		"a user's":                 {filetree.Inode{Mode: 0o700, UID: 1000}, rules{root}, false},
		"a user's, all squashed":   {filetree.Inode{Mode: 0o775, UID: 1000, GID: 100}, rules{all}, true},
		"the anonymous user's":     {filetree.Inode{Mode: 0o700, UID: 65534}, rules{all}, false},
		"a group's":                {filetree.Inode{Mode: 0o2770, GID: 100}, rules{root}, false},
		"root's group is squashed": {filetree.Inode{Mode: 0o775}, rules{root}, true},
	} {
		if got := nobodyWrites(c.top, c.rules); got != c.nobody {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestScheduleForTheVolumesOfAFormerPrimaryHasNoWarning(t *testing.T) {
	st := catalog.Empty()
	st.Volumes[vm] = catalog.Volume{Name: "standby-vm1", Standby: &catalog.StandbyVolume{Name: "vm1"}}
	st.Schedules = map[ids.ID]catalog.Schedule{{1}: {Volumes: []string{"vm*"}}}

	if got := scheduleWarnings(st); len(got) > 0 {
		t.Errorf("expected no warning, because the pattern matches after the move back, got %v", got)
	}
}
