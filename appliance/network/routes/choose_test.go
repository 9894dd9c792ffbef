package routes

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/network/links"
)

func TestChoose(t *testing.T) {
	cable, office := netip.MustParseAddrPort("192.0.2.1:7460"), netip.MustParseAddrPort("198.51.100.1:7460")
	for _, c := range []struct {
		cable, office links.Health
		// Where a new connection begins, and where a stream goes from the cable and from the office network.
		first, fromCable, fromOffice netip.AddrPort
	}{
		{links.Up, links.Up, cable, cable, cable},
		{links.Untried, links.Untried, cable, cable, office},
		{links.Untried, links.Up, cable, cable, office},
		{links.Unheard, links.Up, office, cable, office},
		{links.Down, links.Up, office, office, office},
		{links.Returning, links.Up, office, office, office},
		{links.Returning, links.Down, cable, cable, cable},
		{links.Up, links.Unheard, cable, cable, cable},
	} {
		w := ways{{To: cable, Health: c.cable}, {To: office, Health: c.office}}
		fromCable, _ := w.better(cable)
		fromOffice, _ := w.better(office)
		got := []netip.AddrPort{w.toTry()[0], fromCable, fromOffice}
		if !slices.Equal(got, []netip.AddrPort{c.first, c.fromCable, c.fromOffice}) || len(w.toTry()) != 2 {
			t.Errorf("%v: %v", w, got)
		}
	}
}
