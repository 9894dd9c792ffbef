package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/lineage"
	"github.com/pmsapp/pmsapp/internal/twonodes"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// clusterOf returns a scene with nodes named node1, node2 and so on. The last one may be a witness.
func clusterOf(size int, hasWitness bool) *scene {
	letters := strings.Fields("a b c d e f g")[:size]
	if hasWitness {
		letters[size-1] = "w"
	}

	s := sceneOf(strings.Join(letters, " "))
	for i := range s.Nodes {
		s.Nodes[i].Name = fmt.Sprint("node", i+1)
	}

	return s
}

// survive leaves the cluster without a leader, and with only the nodes that have logs.
func (s *scene) survive(logs map[string]twonodes.LogPosition) *scene {
	s.Leader, s.Leading = ids.Node{}, false
	for i, n := range s.Nodes {
		log, isAlive := logs[n.Name]
		if isAlive {
			s.Self, s.Nodes[i].Machine = n.ID, &Machine{Log: log, Size: 10 << 30, Free: 5 << 30}
		} else {
			s.are(n.Name, Dead)
		}
	}

	return s
}

func (s *scene) headline() Headline {
	f := s.facts()
	return f.Judge(Warnings(f))
}

// expectInOrder checks that a text has the parts, one after the other.
func expectInOrder(t *testing.T, text string, parts ...string) {
	t.Helper()

	rest := text
	for _, part := range parts {
		var found bool
		_, rest, found = strings.Cut(rest, part)
		if !found {
			t.Errorf("expected %q in this order, got %q", parts, text)
			return
		}
	}
}

func TestEachLossOfTheMajorityHasAWayOn(t *testing.T) {
	for size := 2; size <= catalog.MaxNodes; size++ {
		for _, hasWitness := range []bool{false, true} {
			for alive := 1; alive < 1<<size; alive++ {
				// A later node has a newer term, and a shorter log.
				logs := map[string]twonodes.LogPosition{}
				for i := range uint64(size) {
					if alive&(1<<i) != 0 {
						logs[fmt.Sprint("node", i+1)] = twonodes.LogPosition{Term: i + 1, Index: 100 - i}
					}
				}

				s := clusterOf(size, hasWitness).survive(logs)
				if len(logs) <= size/2 {
					t.Run(fmt.Sprintf("%d nodes, witness %v, alive %b", size, hasWitness, alive), s.expectWayOn)
				} else if r := s.facts().Recovery(); r.Procedure != "" {
					t.Errorf("expected no way on for %d of %d nodes, got %+v", len(logs), size, r)
				}
			}
		}
	}
}

func (s *scene) expectWayOn(t *testing.T) {
	var missing, survivors []string
	chosen := ""
	for _, n := range s.Nodes {
		if n.State == Dead {
			missing = append(missing, n.Name)
			continue
		}

		survivors = append(survivors, n.Name)
		if n.Role == Storage {
			chosen = n.Name
		}
	}

	h := s.headline()
	text := h.Problems[0].Cause.Text
	expectInOrder(t, h.Text, missing...)
	for _, w := range Warnings(s.facts()) {
		if strings.Contains(w.Text, "node replace") {
			t.Errorf("expected no advice that needs a leader, got %q", w.Text)
		}
	}

	steps := []string{"make sure that", " off"}
	others := slices.DeleteFunc(slices.Clone(survivors), func(name string) bool { return name == chosen })
	switch {
	case chosen == "":
		steps = append(steps, "Most catalogs are lost")
	case len(others) > 0:
		steps = slices.Concat(steps, []string{"stop pmsApp on"}, others)
		fallthrough
	default:
		steps = append(steps, "force quorum on "+chosen, "pmsapp cluster force-quorum")
	}
	expectInOrder(t, h.Todo, steps...)
	expectInOrder(t, text, steps...)

	if chosen != "" && strings.Contains(h.Todo, "--new-cluster") != (len(s.Nodes) > 2) {
		t.Errorf("expected --new-cluster for more than two nodes only, got %q", h.Todo)
	}

	isWitnessNewer := chosen != "" && chosen != survivors[len(survivors)-1]
	loss := "written or changed without " + chosen + " will be lost"
	if strings.Contains(h.Problems[0].Details, loss) != isWitnessNewer {
		t.Errorf("expected a word about a newer witness: %v; got %q", isWitnessNewer, h.Problems[0].Details)
	}
}

func TestChoiceOfTheSurvivor(t *testing.T) {
	type logs = map[string]twonodes.LogPosition
	older, newer := twonodes.LogPosition{Term: 2, Index: 8}, twonodes.LogPosition{Term: 2, Index: 9}

	for name, c := range map[string]struct {
		s    *scene
		want []string
	}{
		"a longer log": {clusterOf(4, false).survive(logs{"node1": older, "node2": newer}),
			[]string{"on node2, which has the newest catalog"}},
		"equal logs": {clusterOf(4, false).survive(logs{"node2": newer, "node3": newer}),
			[]string{"quorum on node2"}},
		"an older release": {clusterOf(4, false).survive(logs{"node1": {}, "node2": older}),
			[]string{"not known for node1", "quorum on node2: "}},
		"a full state directory": {clusterOf(4, false).survive(logs{"node1": older, "node2": newer}).
			node("node2", func(n *Node) { n.Machine.Full = true }),
			[]string{"newer catalog of node2", "quorum on node1: "}},
		"encrypted disks": {clusterOf(4, false).survive(logs{"node1": newer, "node2": newer}).
			with(func(f *Facts) { f.State.DiskEncryption.Key = "key" }),
			[]string{"systemctl stop pmsapp-tang.socket pmsapp"}},
		"the only vote is dead": {clusterOf(2, false).survive(logs{"node1": newer}).
			node("node1", func(n *Node) { n.Votes = false }).with(func(f *Facts) { f.Votes = 1 }),
			[]string{"Most catalogs are lost"}},
	} {
		t.Run(name, func(t *testing.T) { expectInOrder(t, c.s.facts().Recovery().Advice(), c.want...) })
	}
}

func TestHeadlineAndStepNameAllDeadNodes(t *testing.T) {
	for size := 5; size <= catalog.MaxNodes; size++ {
		for count := 2; count < (size+1)/2; count++ {
			s := clusterOf(size, false).volume("v", "a b")

			var dead []string
			for _, n := range s.Nodes[1 : 1+count] {
				dead = append(dead, n.Name)
				s.are(n.Name, Dead)
			}

			h := s.second(Unreachable).headline()
			expectInOrder(t, h.Text, append(slices.Clone(dead), "are offline")...)
			expectInOrder(t, h.Todo, dead...)
		}
	}
}

func TestDeadNodeOfSevenIsRemovedBeforeANewOneJoins(t *testing.T) {
	all := nodesOffline(clusterOf(catalog.MaxNodes, false).are("node3", Dead).facts())

	expectInOrder(t, all[0].Text, "pmsapp node remove node3", "new machine")
}

func TestStepsAfterAForcedQuorumComeInOrder(t *testing.T) {
	s := clusterOf(4, false).are("node2 node3 node4", NotJoined).volume("v", "b d").that(func(v *Volume) {
		v.Restored, v.State = true, controller.NeedsForce
		v.Replicas[0].State, v.Replicas[1].State = NotKnown, NotKnown
	})
	s.State.Ancestors = []catalog.Ancestor{{}}
	expectInOrder(t, s.headline().Todo, "Start node2 and node4", "pmsapp volume force v")

	s.Former = []lineage.FormerNodeStatus{{Name: "node2", Presence: lineage.Superseded}}
	expectInOrder(t, s.headline().Todo, "pmsapp node rejoin node2")

	s.are("node2 node4", Alive).Former = nil
	s.Volumes[0].ReplicasAgree = true
	expectInOrder(t, s.headline().Todo, "pmsapp volume force --all")
}

func TestRemovalNotesThatEvenVotesDoNotHelp(t *testing.T) {
	for size := 3; size <= catalog.MaxNodes; size++ {
		text := clusterOf(size, false).facts().WithoutNode(nodeOf("b")).Text

		want := size == 5 || size == 7
		if strings.Contains(text, "votes survive no more failures") != want {
			t.Errorf("%d nodes: expected a word about even votes: %v; got %q", size, want, text)
		}
	}
}
