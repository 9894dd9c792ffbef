package site

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestOlderReleasesReadNoWiderExport(t *testing.T) {
	host := func(name, address, secret string) catalog.Host {
		h := catalog.Host{Name: name, IQNs: []string{"iqn." + name}, CHAPUser: secret, CHAPSecret: []byte(secret)}
		if address != "" {
			h.From.Networks = []netip.Prefix{netip.MustParsePrefix(address + "/32")}
		}
		return h
	}

	id, st := ids.Volume{1}, catalog.Empty()
	st.Volumes[id] = catalog.Volume{ID: id, Name: "vm1"}
	st.Hosts = map[string]catalog.Host{"a": host("a", "192.0.2.1", ""), "b": host("b", "192.0.2.2", "one"),
		"c": host("c", "", "two")}
	st.Exports[id] = catalog.Export{Volume: id,
		Hosts: []catalog.ExportHost{{Name: "a"}, {Name: "b"}, {Name: "c", ReadOnly: true}}}

	v, _ := VolumeOf(st, id)
	e := v.Export
	if !slices.Equal(e.Initiators, []string{"iqn.a", "iqn.b", "iqn.c"}) || e.CHAPSecret != "one" || !*e.ReadOnly ||
		!slices.Equal(e.Addresses, []string{"192.0.2.1/32", "192.0.2.2/32"}) || e.Hosts != nil {
		t.Errorf("expected all names, the secret of b from the addresses of a and b, and no writes, got %+v", e)
	}

	if !slices.Equal(v.HostExport.Hosts, []string{"a", "b", "c"}) || v.HostExport.LUN("vm1").AsStored().Everybody {
		t.Errorf("expected the export to the three hosts beside it, got %+v", v.HostExport)
	}
}
