package luns

import (
	"encoding/json"
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// twoNodesAndWitness has a node with IPv6, a node with a home address, and the home address of a removed node.
func twoNodesAndWitness() *catalog.State {
	st := catalog.Empty()
	st.Nodes = map[ids.Node]catalog.Node{
		{1}: {ID: ids.Node{1}, Name: "a", Portal: "192.0.2.1:3260"},
		{2}: {ID: ids.Node{2}, Name: "b", Portal: "[2001:db8::2]:3260"},
		{3}: {ID: ids.Node{3}, Name: "c", Portal: "192.0.2.3:3260", Witness: true},
	}
	st.Homes = []catalog.HomeAddress{
		{Address: netip.MustParseAddr("192.0.2.21"), Node: ids.Node{1}},
		{Address: netip.MustParseAddr("192.0.2.22"), AtLeader: true},
	}

	return st
}

func TestConnectionsShowThePortalsOfTheHostsPaths(t *testing.T) {
	const virtual = "192.0.2.10:3261"

	v := catalog.Volume{ID: ids.Volume{1}, Name: "vm1"}
	nodes := []api.Portal{{Address: "192.0.2.1:3260", Node: "a"}, {Address: "[2001:db8::2]:3260", Node: "b"}}

	for _, c := range []struct {
		virtual, paths, advice string
		portals, homes         []api.Portal
	}{
		{virtual, "", "", []api.Portal{{Address: virtual}}, []api.Portal{{Address: "192.0.2.21:3261", Node: "a"}}},
		{virtual, catalog.PathsNodes, "Log in at all", nodes, nil},
		{virtual, catalog.PathsRedirect, "Log in at one", nodes, nil},
		{"", "", "The cluster has no virtual address", nodes, nil},
	} {
		st := twoNodesAndWitness()
		st.Exports = map[ids.Volume]catalog.Export{v.ID: {LUN: 1, Paths: c.paths}}

		got := New(Config{FileVirtual: c.virtual}).VolumeConnections(st, v)

		if !strings.HasPrefix(got[0].Advice, c.advice) || (c.advice == "") != (got[0].Advice == "") {
			t.Errorf("paths %q: got the advice %q, want one that begins with %q", c.paths, got[0].Advice, c.advice)
		}

		want := []api.LUNConnection{{Target: "iqn.2026-11.app.pmsapp:vm1", LUN: 1, Portals: c.portals,
			HomePortals: c.homes, Advice: got[0].Advice}}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("paths %q with the virtual address %q (-want +got):\n%s", c.paths, c.virtual, diff)
		}
	}
}

func TestHostsShareAConnectionOnlyIfAllItsFactsAreEqual(t *testing.T) {
	const secret = "a-secret-of-chap"

	v := catalog.Volume{ID: ids.Volume{1}, Name: "vm1"}
	st := twoNodesAndWitness()
	st.Hosts = map[string]catalog.Host{
		"plain":     {IQNs: []string{"iqn.a"}},
		"same":      {IQNs: []string{"iqn.b"}},
		"other-lun": {},
		"multipath": {Paths: catalog.PathsNodes},
		"chap":      {CHAPUser: "user", CHAPSecret: []byte(secret)},
		"mutual": {CHAPUser: "user", CHAPSecret: []byte(secret), MutualUser: "target",
			MutualSecret: []byte(secret + "2")},
	}
	st.Maps = map[ids.Volume][]catalog.Mapping{v.ID: {{Host: "plain", LUN: 1}, {Host: "other-lun", LUN: 2},
		{Host: "multipath", LUN: 1}, {Host: "chap", LUN: 1}, {Host: "same", LUN: 1}, {Host: "mutual", LUN: 1}}}

	all := New(Config{FileVirtual: "192.0.2.10:3260"}).VolumeConnections(st, v)

	var groups [][]string
	for _, c := range all {
		groups = append(groups, c.Hosts)
	}

	want := [][]string{{"plain", "same"}, {"other-lun"}, {"multipath"}, {"chap"}, {"mutual"}}
	if diff := cmp.Diff(want, groups); diff != "" {
		t.Errorf("the groups of hosts (-want +got):\n%s", diff)
	}

	const users = `"chap_user":"user","mutual_user":"target"`

	text, err := json.Marshal(all)
	if err != nil || !strings.Contains(string(text), users) || strings.Contains(string(text), secret) {
		t.Errorf("got %s (%v), want the CHAP users without their secrets", text, err)
	}
}
