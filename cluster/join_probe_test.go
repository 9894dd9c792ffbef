package cluster

import (
	"net"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

func TestProbeNamesThePortsThatANodeCannotReachAndLeavesTheTokenValid(t *testing.T) {
	s := realSite(t)
	all := s.form(t, 1)
	token := tokenOf(t, all, false)

	candidate := catalog.Node{Name: "new", Address: s.address(1), PeerPortal: s.address(1)}

	blocked := ProbeJoin(t.Context(), token, candidate)
	if len(blocked) != 0 {
		t.Errorf("expected no blocked port in an open network, got %v", blocked)
	}

	// As behind NAT, the announced address leads to another machine, which has a server at that port, too.
	behindNAT := func(string) string { return s.address(2) }

	stranger, err := net.Listen("tcp", candidate.Address)
	if err != nil {
		t.Fatal(err)
	}
	defer stranger.Close()

	want := []BlockedPort{
		{"node0", "new", "tcp", candidate.Address},
		{"node0", "new", "udp", candidate.Address},
		{"node0", "new", "tcp", candidate.PeerPortal},
	}

	blocked = probeJoin(t.Context(), token, candidate, behindNAT)
	if !slices.Equal(blocked, want) {
		t.Errorf("expected the blocked ports %v, got %v", want, blocked)
	}

	_, err = s.join(t.Context(), t.TempDir(), "new", token, false)
	if err != nil {
		t.Fatalf("expected the token to be valid after the probes, got %v", err)
	}

	blocked = probeJoin(t.Context(), token, candidate, behindNAT)
	if len(blocked) != 0 {
		t.Errorf("expected no node to connect anywhere for a used token, got the results %v", blocked)
	}
}

func TestClusterReportsWhetherATokenIsForAWitnessAndLeavesItValid(t *testing.T) {
	s := realSite(t)
	all := s.form(t, 1)

	for name, isWitness := range map[string]bool{"voter": true, "storage": false} {
		token := tokenOf(t, all, isWitness)
		if got := IsWitnessToken(t.Context(), token); got != isWitness {
			t.Errorf("expected %v for the token of %s, got %v", isWitness, name, got)
		}

		_, err := s.join(t.Context(), t.TempDir(), name, token, isWitness)
		if err != nil {
			t.Errorf("expected the token of %s to be valid after the question, got %v", name, err)
		}
	}
}

func TestCandidateTestsThePortsOfEachNode(t *testing.T) {
	s := realSite(t)
	closed := nodePort{"tcp", s.address(0)}
	open := nodePort{"tcp", s.address(0)}

	listener, err := net.Listen("tcp", open.Address)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	got := portsReport{Node: "node0", Own: []nodePort{open, closed}}.blockedPorts(t.Context(), "new")
	want := []BlockedPort{{"new", "node0", "tcp", closed.Address}}
	if !slices.Equal(got, want) {
		t.Errorf("expected the blocked ports %v, got %v", want, got)
	}
}

func TestOnlyPortsThatEveryNodeNeedsAreRequired(t *testing.T) {
	const cluster, portal = "192.0.2.1:7460", "192.0.2.1:3260"

	for name, x := range map[string]struct {
		node            catalog.Node
		isCallerWitness bool
		want            int
	}{
		"a storage node":         {catalog.Node{Address: cluster, PeerPortal: portal}, false, 3},
		"called by a witness":    {catalog.Node{Address: cluster, PeerPortal: portal}, true, 2},
		"a witness":              {catalog.Node{Address: cluster, PeerPortal: portal, Witness: true}, false, 2},
		"a network for replicas": {catalog.Node{Address: cluster, PeerPortal: "10.0.1.1:3260"}, false, 2},
		"an address on a cable":  {catalog.Node{Address: cluster, Links: []string{"192.0.2.1/30"}}, false, 0},
	} {
		got := requiredPorts(x.node, x.isCallerWitness)
		if len(got) != x.want {
			t.Errorf("%s: expected %d required ports, got %v", name, x.want, got)
		}
	}
}
