package ownaddress

import (
	"net/netip"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/base/catalogcache"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/hosts/vip"
)

var meshAndOffice = []vip.Address{
	{Prefix: netip.MustParsePrefix("10.15.15.1/32"), Interface: "lo"},
	{Prefix: netip.MustParsePrefix("192.0.2.1/24"), Interface: "vmbr0"},
}

func TestNewNodePrefersTheOfficeNetworkToAMesh(t *testing.T) {
	got := MeshLast(meshAndOffice)
	if len(got) != 2 || got[0].Interface != "vmbr0" {
		t.Errorf("expected the office network first and the mesh second, got %v", got)
	}
}

func TestNodeKeepsAMeshAddressThatItHasAnnounced(t *testing.T) {
	const mesh, office, wildcard = "10.15.15.1:1", "192.0.2.1:1", "0.0.0.0:1"

	for name, x := range map[string]struct {
		portal    string
		announced catalogcache.Node
		want      bool
	}{
		"after an upgrade":        {office, catalogcache.Node{Portal: office}, true},
		"to nodes":                {office, catalogcache.Node{Address: mesh, Portal: office}, true},
		"to hosts":                {wildcard, catalogcache.Node{Address: office, Portal: mesh}, true},
		"only by a named address": {mesh, catalogcache.Node{Address: office, Portal: mesh}, false},
		"never":                   {wildcard, catalogcache.Node{Address: office, Portal: office}, false},
	} {
		got := hasChosenMesh(config.Address{Cluster: wildcard, Portal: x.portal}, x.announced, meshAndOffice)
		if got != x.want {
			t.Errorf("%s: expected that the node keeps the mesh to be %v, got %v", name, x.want, got)
		}
	}
}
