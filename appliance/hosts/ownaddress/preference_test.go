package ownaddress

import (
	"net/netip"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/hosts/vip"
)

func TestMeshAddressIsAnnouncedOnlyIfItWasBeforeOrIsTheOnlyOne(t *testing.T) {
	mesh := vip.Address{Prefix: netip.MustParsePrefix("10.15.15.1/32"), Interface: "lo"}
	office := vip.Address{Prefix: netip.MustParsePrefix("192.0.2.1/24"), Interface: "vmbr0"}

	for name, x := range map[string]struct {
		own       []vip.Address
		announced netip.Addr
		want      vip.Address
	}{
		"a new node":                     {[]vip.Address{mesh, office}, netip.Addr{}, office},
		"a node that has got a mesh":     {[]vip.Address{mesh, office}, office.Addr(), office},
		"a node that announces the mesh": {[]vip.Address{mesh, office}, mesh.Addr(), mesh},
		"a node with only a mesh":        {[]vip.Address{mesh}, netip.Addr{}, mesh},
	} {
		got := MeshLast(x.own, x.announced)[0].Addr()
		if got != x.want.Addr() {
			t.Errorf("%s: expected %v first, got %v", name, x.want.Addr(), got)
		}
	}
}
