package guest

import (
	"os"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/target"
)

// This file judges TestGuestTwoHosts by what the nodes have logged. Unlike a pause, that does not depend on speed.

func (s *twoHosts) logOf(node string) string {
	s.t.Helper()

	log, err := os.ReadFile(s.Nodes[s.Index(node)].Log)
	s.Must(err)

	return string(log)
}

// expectAllPingsAnswered checks that no node has dropped a host's session because a ping was lost.
func (s *twoHosts) expectAllPingsAnswered() {
	s.t.Helper()

	for _, n := range s.Nodes {
		for line := range strings.Lines(s.logOf(n.Name)) {
			if strings.Contains(line, target.ErrIdle.Error()) && strings.Contains(line, "example:guest") {
				s.t.Errorf("expected each host to answer the pings of %s, which has logged: %s", n.Name, line)
			}
		}
	}
}

func (s *twoHosts) endedNFSConnections(node string) int {
	s.t.Helper()

	return strings.Count(s.logOf(node), `msg="connection ended"`)
}

// expectNoReconnectionsToFormerLeaders checks that a hand-over ends only one NFS connection of each host. One such
// hand-over is enough, because on a slow machine a host may reconnect before the address has moved.
func (s *twoHosts) expectNoReconnectionsToFormerLeaders() {
	s.t.Helper()
	s.t.Logf("the hand-overs have ended so many NFS connections: %v", s.endedByHandOver)

	if len(s.endedByHandOver) > 0 && slices.Min(s.endedByHandOver) > len(s.hosts) {
		s.t.Errorf("expected a hand-over to end %d NFS connections, got at least %d", len(s.hosts),
			slices.Min(s.endedByHandOver))
	}
}
