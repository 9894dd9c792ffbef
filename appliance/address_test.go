package appliance

import (
	"errors"
	"net/netip"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/hosts/vip"
)

// TestOwnAddress: a node tells the other nodes an address of its own, not the virtual one. Only if the machine has no
// other address, as a single node may, it tells them the virtual one.
func TestOwnAddress(t *testing.T) {
	at := func(all ...string) (out []vip.Address) {
		for _, s := range all {
			out = append(out, vip.Address{Prefix: netip.MustParsePrefix(s)})
		}
		return out
	}
	for _, c := range []struct {
		have []vip.Address
		want string
	}{
		{at("127.0.0.1/8", "192.0.2.10/32", "192.0.2.1/24"), "192.0.2.1"},
		{at("127.0.0.1/8", "2001:db8::1/64", "169.254.1.1/16", "192.0.2.1/24"), "192.0.2.1"},
		{at("127.0.0.1/8", "192.0.2.10/24"), "192.0.2.10"},
		{at("127.0.0.1/8", "169.254.1.1/16"), ""},
	} {
		got, err := firstOwn(c.have, true, config.Virtual{Portal: "192.0.2.10:3260"})
		if c.want == "" {
			if !errors.Is(err, errNoAddress) {
				t.Errorf("%v: %v, %v", c.have, got, err)
			}
		} else if err != nil || got.String() != c.want {
			t.Errorf("%v: %v, %v", c.have, got, err)
		}
	}
}
