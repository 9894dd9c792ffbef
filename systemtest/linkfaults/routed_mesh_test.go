package linkfaults

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/config"
)

// layRoutedCable joins the two storage nodes as a routing protocol does: each has one address on its loopback
// interface, and a route to the other's.
func (s *site) layRoutedCable() {
	s.sh("ip link add to2 netns s%[1]d-node1 type veth peer name to1 netns s%[1]d-node2", s.number)

	for node := range 2 {
		s.setCable(node, 1-node, "up")
	}

	for node := range 2 {
		s.sh(`ip -n s%[1]d-node%[2]d addr add %[3]s/32 dev lo
ip -n s%[1]d-node%[2]d route add %[4]s/32 dev to%[5]d src %[3]s`,
			s.number, node+1, s.onCable(node, 1-node), s.onCable(1-node, node), 2-node)
	}
}

// The nodes listen for hosts at a wildcard, which covers their portal for peers.
func TestRoutedMeshCarriesTheReplicasAndIsNotAnnouncedToHosts(t *testing.T) {
	s := newCabledSite(t, 31, 9000, (*site).layRoutedCable, func(_ *site, _ int, a *config.Address) {
		a.PeerPortal = a.Portal
		a.Portal = "0.0.0.0:3260"
	})
	s.startGuests()

	_, err := s.Client().SetCable(t.Context(), s.onCable(0, 1)+"/24", true)
	if err != nil {
		t.Fatal(err)
	}

	s.awaitTraffic(0, 1)

	status, err := s.Client().Status(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}

	for i, n := range status.Nodes {
		if !strings.HasPrefix(n.Portal, s.address(i+1)+":") {
			t.Errorf("expected %s to announce %s to hosts, got %s", n.Name, s.address(i+1), n.Portal)
		}
	}
}
