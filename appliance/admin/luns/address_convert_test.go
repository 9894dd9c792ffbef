package luns

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/appliance/volumes/reexport"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// closedDisk returns a state with the volume pms-a, which is read-only for iqn.a from the group pms-hosts.
func closedDisk() (*catalog.State, catalog.Export) {
	st := catalog.Empty()
	st.Upgraded, st.Epoch, st.Leader = catalog.Version, 1, ids.Node{1}
	st.AddressGroups = map[string][]catalog.GroupMember{
		"pms-hosts": {{Name: "pve1", Networks: []netip.Prefix{netip.MustParsePrefix("192.0.2.1/32")}}}}
	e := catalog.Export{Volume: ids.Volume{1}, LUN: targets.DefaultLUN, Initiators: []string{"iqn.a"}, ReadOnly: true,
		From: catalog.SourceAddresses{Groups: []string{"pms-hosts"}}}
	st.Volumes[e.Volume], st.Exports[e.Volume] = catalog.Volume{ID: e.Volume, Name: "pms-a", LastServed: 1}, e
	return st, e
}

// TestChangedExport: a change opens an export only if it says so.
func TestChangedExport(t *testing.T) {
	st, old := closedDisk()
	for want, w := range map[string]api.NewLUN{
		"iqn.b --address @pms-hosts --read-only":       {Initiators: []string{"iqn.b"}},
		"iqn.a iqn.b --address @pms-hosts --read-only": {AddInitiators: []string{"IQN.B", "iqn.a"}},
		"": {Addresses: []string{"any"}, ReadOnly: new(bool)},
		" --address 10.0.0.0/8 --address 2001:db8::1 --read-only": {
			Addresses: []string{"2001:DB8::1", "10.0.0.0/8", "10.*.*.*"}},
	} {
		e, err := ChangedExport(st, old.Volume, w)
		got := strings.Join(e.Initiators, " ") + reexport.AccessFlags(AddressesOf(e.From), e.ReadOnly)
		if got != want || err != nil {
			t.Errorf("got %q and %v, want %q", got, err, want)
		}
	}
	for _, w := range []api.NewLUN{{Addresses: []string{}}, {Addresses: []string{""}}, {Addresses: []string{"@"}},
		{Addresses: []string{"any", "10.0.0.1"}}, {Addresses: []string{"@other"}}, {Addresses: []string{"pve1"}},
		{Addresses: []string{"10.1.2.3/8"}},
		{AddInitiators: []string{}}, {AddInitiators: []string{"iqn.b"}, Initiators: []string{"iqn.c"}}} {
		if _, err := ChangedExport(st, old.Volume, w); !errors.Is(err, api.ErrInvalid) {
			t.Errorf("%+v: %v", w, err)
		}
	}
}

func TestMayChangeInUse(t *testing.T) {
	st, e := closedDisk()
	session := func(volume, initiator, from string) api.Sessions {
		return api.Sessions{Sessions: []api.Session{{Target: targets.TargetName(volume), Initiator: initiator,
			Remote: from + ":40000"}}}
	}
	for name, c := range map[string]struct {
		wasReadOnly bool
		now         api.Sessions
		want        error
	}{
		"a host that stays":    {true, session("pms-a", "iqn.a", "192.0.2.1"), nil},
		"another volume":       {false, session("pms-b", "iqn.b", "192.0.2.2"), nil},
		"another address":      {true, session("pms-a", "iqn.a", "192.0.2.2"), api.ErrConflict},
		"another name":         {true, session("pms-a", "iqn.b", "192.0.2.1"), api.ErrConflict},
		"a host that writes":   {false, session("pms-a", "iqn.a", "192.0.2.1"), api.ErrConflict},
		"a node has not told":  {true, api.Sessions{Silent: []string{"n2"}}, api.ErrConflict},
		"a node that has died": {true, api.Sessions{Away: []string{"n2"}}, nil},
	} {
		if err := mayChangeInUse(st, catalog.Export{ReadOnly: c.wasReadOnly}, e, c.now); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestAddressLockoutFor: addresses are kept out where each volume is served, and from its snapshots at the leader.
func TestAddressLockoutFor(t *testing.T) {
	st, _ := closedDisk()
	server := ids.Node{2}
	for _, id := range []ids.Volume{{2}, {3}} {
		st.Volumes[id] = catalog.Volume{ID: id, LastServed: 1, ServedBy: server, Servings: 7}
	}
	losses := []catalog.AccessLoss{{Volume: ids.Volume{1}}, {Volume: ids.Volume{2}},
		{Volume: ids.Volume{2}, Snapshot: ids.ID{9}}, {Volume: ids.Volume{3}, Host: "h"}}
	b, err := addressLockoutFor(st, losses)
	if err != nil || len(b.servings) != 3 || b.servings[2].Serving != 7 {
		t.Fatal(b, err)
	}
	units := map[ids.Node][]byte{}
	for _, o := range b.requests {
		for _, n := range o.Hosts.Restrictions {
			units[o.Service.Node] = append(units[o.Service.Node], n.Unit[0])
		}
	}
	if len(b.requests) != 2 || string(units[st.Leader]) != "\x01\x09" || string(units[server]) != "\x02\x03" {
		t.Error(units)
	}
	st.Epoch++
	if _, err := addressLockoutFor(st, losses); !errors.Is(err, api.ErrConflict) {
		t.Error("volumes that are not served:", err)
	}
}

// TestUnprotectedVolumes tries each kind of export, with and without protection.
func TestUnprotectedVolumes(t *testing.T) {
	st, closed := closedDisk()
	if open := UnprotectedVolumes(st); open != nil {
		t.Fatal(open)
	}
	all := catalog.SourceAddresses{Networks: []netip.Prefix{netip.MustParsePrefix("::/0")}}
	st.Hosts = map[string]catalog.Host{"named": {Name: "named", IQNs: []string{"iqn.named"}},
		"chap": {CHAPUser: "u"}, "near": {From: closed.From, IQNs: []string{"iqn.near"}}}
	st.Maps, st.Shares = map[ids.Volume][]catalog.Mapping{}, map[ids.Volume]catalog.ShareExport{}
	st.Snapshots = map[ids.Volume][]catalog.Snapshot{}
	add := func(name string) ids.Volume {
		id := ids.NewVolume()
		st.Volumes[id] = catalog.Volume{ID: id, Name: name}
		return id
	}
	add("unused")
	st.Exports[add("chap")] = catalog.Export{CHAPUser: "u", CHAPSecret: []byte("secret")}
	st.Exports[add("open-ticket")] = catalog.Export{CHAPUser: "node/1", CHAPSecret: []byte("node/1")}
	st.Exports[add("ticket")] = catalog.Export{CHAPUser: "node/1", CHAPSecret: []byte("node/1"), From: closed.From}
	st.Exports[add("open-names")] = catalog.Export{Initiators: []string{"iqn.a"}}
	st.Exports[add("open-network")] = catalog.Export{From: all}
	st.Maps[add("mapped")] = []catalog.Mapping{{Host: "chap"}, {Host: "near"}}
	st.Maps[add("open-map")] = []catalog.Mapping{{Host: "chap"}, {Host: "named"}}
	st.Snapshots[add("snapshot")] = []catalog.Snapshot{{}, {Export: &catalog.SnapshotExport{Host: "near"}}}
	st.Snapshots[add("open-snapshot")] = []catalog.Snapshot{{Name: "x", Export: &catalog.SnapshotExport{Host: "named"}}}
	st.Shares[add("share")] = catalog.ShareExport{
		Rules: []catalog.ShareRule{{Clients: netip.MustParsePrefix("10.0.0.0/8")}}}
	st.Shares[add("open-share")] = catalog.ShareExport{Rules: []catalog.ShareRule{{Clients: all.Networks[0]}}}
	open := UnprotectedVolumes(st)
	if !slices.Equal(open.Volumes, []string{"open-map", "open-names", "open-network", "open-share", "open-snapshot",
		"open-ticket"}) {
		t.Error(open.Volumes)
	}
	for _, command := range []string{"host set named --address", "lun export open-names --change --address",
		"share unexport open-share --client ::/0", "snapshot export open-snapshot x --host named --address"} {
		if !strings.Contains(open.Text, "pmsapp "+command) {
			t.Errorf("%q lacks %q", open.Text, command)
		}
	}
}
