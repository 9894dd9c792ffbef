package growth

import (
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestSiteGrowsToSevenNodesAndShrinksToOne kills a node at each size: the leader on the way up, and a follower on the
// way down.
func TestSiteGrowsToSevenNodesAndShrinksToOne(t *testing.T) {
	t.Parallel()

	s := newSite(t)
	s.createData()

	s.grow()
	s.takeSnapshots("seven")
	s.expectEqualReplicas()

	s.shrink()

	for _, g := range s.guests[:3] {
		t.Logf("all %d acknowledged writes to %s were read back", g.written.Load(), g.volume)
	}
}

func (s *site) grow() {
	s.checkHeadline(theLeader)

	s.awaitAdvice("node token")
	s.addNode()
	s.follow("volume replica raise")
	s.checkHeadline(theLeader)

	s.awaitAdvice("node token")
	s.addNode()
	s.follow("pool rebalance")
	s.awaitStatus("the end of the warnings about space", func(status api.Status) bool {
		return !testsite.HasAlert(status, "pool-low")
	})
	s.checkHeadline(theLeader)

	// The clone leaves the nodes of its source before the source moves.
	for _, volume := range []string{clone, lun, share} {
		s.moveReplica(volume, s.addNode())
		s.checkHeadline(theLeader)
	}

	s.addNode()
	s.Insist("volume replica raise --to 3")
	s.checkHeadline(theLeader)
}

// shrink leaves only node7, so that nothing remains on the disk on which it was first written.
func (s *site) shrink() {
	for i, node := range []string{"node1", "node2", "node4", "node6", "node3", "node5"} {
		if i%2 == 0 || len(s.awaitCalm().Nodes) == 2 {
			s.Insist("leader transfer " + node)
		}

		s.removeNode(node)
		s.awaitStatus("new keys", func(status api.Status) bool { return !testsite.HasAlert(status, "keys") })
		s.awaitCalm()
		s.checkHeadline(aFollower)
	}
}

// addNode returns the name of the new node.
func (s *site) addNode() string {
	node, err := s.Add()
	s.Must(err)
	s.Must(s.Join(s.Ctx, node))

	return s.Nodes[node].Name
}

func (s *site) moveReplica(volume, to string) {
	from := nodesOf(s.awaitCalm(), volume)[0]
	s.Insist("volume replica move " + volume + " --from " + from + " --to " + to)

	nodes := nodesOf(s.awaitCalm(), volume)
	if slices.Contains(nodes, from) || !slices.Contains(nodes, to) {
		s.T.Fatalf("expected the replica of %s to move from %s to %s, but it is on %v", volume, from, to, nodes)
	}
}

// removeNode follows "Remove a node" in the manual.
func (s *site) removeNode(node string) {
	before := s.awaitCalm()

	if len(before.Nodes) > len(nodesOf(before, lun)) {
		s.Insist("node drain " + node)
		s.Insist("cluster wait")
	} else {
		s.removeReplicas(node, before)
	}

	s.Insist("node remove --yes --keep-admin-token " + node)
	s.Must(s.Terminate(s.Index(node), local.Timeout))

	after := s.awaitCalm()
	if len(after.Nodes) != len(before.Nodes)-1 {
		s.T.Fatalf("expected %d nodes without %s, got %+v", len(before.Nodes)-1, node, after.Nodes)
	}

	for _, v := range before.Volumes {
		if nodes, want := nodesOf(after, v.Name), min(len(v.Replicas), len(after.Nodes)); len(nodes) != want {
			s.T.Errorf("expected %d replicas of %s without %s, got them on %v", want, v.Name, node, nodes)
		}
	}
}

// removeReplicas empties a node whose replicas have nowhere to go.
func (s *site) removeReplicas(node string, status api.Status) {
	for _, v := range status.Volumes {
		s.Insist("volume replica remove " + v.Name + " --yes --node " + node)
	}

	if status.Leader == node {
		s.Refuses("pmsapp leader transfer", "node remove --yes "+node)
		s.Insist("leader transfer")
	}
}

// expectEqualReplicas scrubs all volumes, because hosts read only one replica of each.
func (s *site) expectEqualReplicas() {
	for _, g := range s.guests {
		s.Insist("volume scrub " + g.volume)

		var report *api.ScrubReport
		s.awaitStatus("the scrub of "+g.volume, func(status api.Status) bool {
			if scrub := volumeIn(status, g.volume).Scrub; scrub != nil {
				report = scrub.Last
			}

			return report != nil
		})

		if report.Differing+report.Mended+report.Unreadable > 0 {
			s.T.Errorf("expected equal and intact replicas of %s, got %+v", g.volume, report)
		}
	}
}
