package health

import (
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/whatif"
)

const (
	bySessions, byFloating = whatif.PathSessions, whatif.PathFloating
	byRedirect, byMount    = whatif.PathRedirect, whatif.PathMount
)

// path lets the host h use the volume v, which the given node serves.
func (s *scene) path(kind whatif.PathKind, nodes, server string) *scene {
	s.HostPaths = append(s.HostPaths, whatif.Path{Host: "h", Volume: "v", Kind: kind, Server: server,
		IsShare: kind == byMount, Nodes: strings.Fields(nodes)})

	return s
}

func mirrored(nodes string) *scene { return sceneOf(nodes).volume("v", "a b") }

func TestHeadlineRestsOnThePathsOfHosts(t *testing.T) {
	const safe, lost, mayBeLost = "nothing stops.", "If a dies now, h loses v.", "If a dies now, h may lose v."

	drain := func(n *Node) { n.Draining = true }
	unconfigure := func(n *Node) { n.Virtual = &VirtualView{} }

	for name, c := range map[string]struct {
		site       *scene
		text, todo string
	}{
		"no host":                 {mirrored("a b w"), safe, ""},
		"multipath":               {mirrored("a b w").path(bySessions, "a b", "a"), safe, ""},
		"the virtual address":     {mirrored("a b w").virtual().path(byFloating, "a", "a"), safe, ""},
		"a home address":          {mirrored("a b w").virtual().path(byFloating, "b", "b"), safe, ""},
		"redirected":              {mirrored("a b w").path(byRedirect, "b", "a"), safe, ""},
		"a server and the leader": {mirrored("a b c").path(bySessions, "a b", "b"), safe, ""},
		"all but a drained node":  {mirrored("a b c").node("c", drain).path(bySessions, "a b", "a"), safe, ""},

		"one session":        {mirrored("a b w").path(bySessions, "a", "a"), lost, "log in at b"},
		"two paths of three": {mirrored("a b c").path(bySessions, "a b", "a"), mayBeLost, "log in at c"},
		"not redirected":     {mirrored("a b w").path(byRedirect, "a", "a"), mayBeLost, "log in at b"},
		"a mount":            {mirrored("a b w").path(byMount, "a", "a"), lost, "virtual-address set"},
		"a mount beside the virtual address": {
			mirrored("a b w").virtual().path(byMount, "a", "a"), lost, "address 192.0.2.10."},
		"a server without the leader": {
			mirrored("a b c").path(bySessions, "b c", "b"), "If b dies now, h loses v.", "log in at a"},
		"a successor without the virtual address": {
			mirrored("a b w").virtual().node("b", unconfigure).path(byFloating, "a", "a"), "their storage", ""},
	} {
		t.Run(name, func(t *testing.T) {
			f := c.site.facts()
			h := f.Judge(Warnings(f))

			if !strings.Contains(h.Text+h.Effect, c.text) || !strings.Contains(h.Todo, c.todo) {
				t.Errorf("expected %q with the advice %q, got %q with %q", c.text, c.todo, h.Text, h.Todo)
			}

			isSafe := c.text == safe
			if (h.Claim == NothingStops) != isSafe || (h.Safety == Safe) != isSafe || (len(h.Losses) == 0) != isSafe {
				t.Errorf("expected safety: %t, got the claim %s with the losses %+v", isSafe, h.Claim, h.Losses)
			}

			if gap := f.PathGap(); (gap == "") != isSafe {
				t.Errorf("expected a gap in the checklist: %t, got %q", !isSafe, gap)
			}
		})
	}
}

func TestHostWhoseRedirectorIsDeadDependsOnItsServer(t *testing.T) {
	die := func(n *Node) { n.State = Dead }

	losses := mirrored("a b c").node("c", die).path(byRedirect, "c", "a").facts().WhatIfCluster().PathLosses()
	if len(losses) != 1 || losses[0].Node != "a" {
		t.Errorf("expected that the host may lose its volume with a, got %+v", losses)
	}
}

func TestVolumeThatStopsAnywayIsNoLossOfAPath(t *testing.T) {
	for _, s := range []*scene{mirrored("a b"), sceneOf("a b w").volume("v", "a")} {
		if h := s.path(bySessions, "a", "a").facts().Judge(nil); len(h.Losses) > 0 || h.Claim != SomethingStops {
			t.Errorf("expected only the volume's stop, got the claim %s with the losses %+v", h.Claim, h.Losses)
		}
	}
}

func TestCommandsCautionAboutASinglePath(t *testing.T) {
	f := mirrored("a b w").path(byMount, "a", "a").facts()
	isPathLost := func(o Obstacle) bool { return o.Kind == PathLost }

	for purpose, node := range map[Purpose]string{Maintain: "a", Restart: "a", Fail: "a", HandOver: "a", Lead: "b"} {
		if v := Readiness(f, nodeOf(node), purpose); !slices.ContainsFunc(v.Cautions, isPathLost) {
			t.Errorf("purpose %d: expected the caution path-lost, got %+v", purpose, v)
		}
	}

	if v := Readiness(f, nodeOf("b"), LeadAutomatically); !slices.ContainsFunc(v.Refusals, isPathLost) {
		t.Errorf("expected that the leadership does not move by itself, got %+v", v)
	}

	if v := Readiness(f, nodeOf("b"), Restart); slices.ContainsFunc(v.Cautions, isPathLost) {
		t.Errorf("expected no caution for the restart of a follower, got %+v", v)
	}
}

func TestRemovalOfANodeForeseesTheLossOfAPath(t *testing.T) {
	f := mirrored("a b c w").path(bySessions, "a c", "a").facts()

	if text, want := f.WithoutNode(nodeOf("c")).Text, "If a dies, h loses v."; !strings.HasSuffix(text, want) {
		t.Errorf("expected the ending %q, got %q", want, text)
	}
}

func TestHostWithAFormerSecretIsLostWithTheVirtualAddress(t *testing.T) {
	s := mirrored("a b w").virtual().path(byFloating, "a", "a")
	s.HostPaths[0].Outdated = []string{"a"}
	f := s.facts()

	if h := f.Judge(Warnings(f)); h.Claim != SomethingStops || !strings.Contains(h.Text, "h loses v") ||
		!strings.Contains(h.Todo, "new CHAP secret") {
		t.Errorf("expected that h loses v and needs the new secret, got %q with %q", h.Text, h.Todo)
	}

	if len(f.MissingKeys(f.Nodes[0])) == 0 || len(f.MissingKeys(f.Nodes[1])) > 0 {
		t.Error("expected that only the leader's unattended restart waits")
	}
}

func TestSilentWitnessIsNoVote(t *testing.T) {
	f := mirrored("a b w").node("w", func(n *Node) { n.IsSilent = true }).facts()

	if h := f.Judge(Warnings(f)); h.Claim != SomethingStops || !strings.Contains(h.Text, "everything stops") {
		t.Errorf("expected that everything stops with another node, got the claim %s with %q", h.Claim, h.Text)
	}
}

func TestFailoverNeedsARemedyUnlessAllHostsGoOn(t *testing.T) {
	for want, s := range map[string]*scene{
		"":                     mirrored("a b w").path(bySessions, "a b", "a"),
		"cannot count on b":    mirrored("a b w").are("b", Dead),
		"cannot count on w":    mirrored("a b w").node("w", func(n *Node) { n.IsSilent = true }),
		"join --witness":       mirrored("a b"),
		"another storage node": sceneOf("a w x").volume("v", "a"),
		"h loses v":            mirrored("a b w").path(bySessions, "a", "a"),
	} {
		if got := s.facts().FailoverRemedy(); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("expected a remedy with %q, got %q", want, got)
		}
	}
}
