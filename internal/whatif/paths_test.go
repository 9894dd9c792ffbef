package whatif

import (
	"fmt"
	"strings"
	"testing"
)

// nodesOf returns healthy nodes. The one named w is a witness.
func nodesOf(names string) (all []Node) {
	for name := range strings.FieldsSeq(names) {
		all = append(all, Node{Name: name, Alive: true, Votes: true, Serves: name != "w"})
	}

	return all
}

func pathOf(kind PathKind, nodes, server, outdated string) Path {
	return Path{Host: "h", Volume: "v", Kind: kind, Server: server, Nodes: strings.Fields(nodes),
		Outdated: strings.Fields(outdated)}
}

// siteOf returns a cluster that the node a leads, with a replica of v on each of a and b.
func siteOf(nodes string, p Path) Cluster {
	v := Volume{Name: "v", Replicas: []Replica{{Node: "a", Good: true}, {Node: "b", Good: true}}}

	return Cluster{Nodes: nodesOf(nodes), Leader: "a", Volumes: []Volume{v}, Paths: []Path{p}}
}

// mark is "x" for a certain loss, "?" for a possible one, and "-" for none.
func mark(losses []PathLoss) string {
	switch {
	case len(losses) == 0:
		return "-"
	case losses[0].IsCertain:
		return "x"
	}

	return "?"
}

func TestEndingASessionLosesOnlyAHostWithAFormerSecret(t *testing.T) {
	host := pathOf(PathFloating, "a", "a", "").Host
	steps := []Step{Disconnect("a", host, "v"), Disconnect("b", host, "v"), Disconnect("a", "other", "v"),
		Disconnect("a", host, "other"), Disconnect("a", host), Switchover("a", host, "v")}

	for name, c := range map[string]struct {
		path Path
		want string
	}{
		"the present secret":           {pathOf(PathFloating, "a", "a", ""), "------"},
		"a former secret":              {pathOf(PathFloating, "a", "a", "a"), "x----x"},
		"a former secret, redirected":  {pathOf(PathRedirect, "b", "a", "a"), "x----x"},
		"a former secret on all paths": {pathOf(PathSessions, "a b", "a", "a b"), "x?----"},
	} {
		site, got := siteOf("a b c", c.path), ""
		for _, s := range steps {
			got += mark(site.Losses(s))
		}

		if got != c.want {
			t.Errorf("%s: expected the losses %s, got %s", name, c.want, got)
		}
	}
}

func TestEachStepLosesTheHostsThatCannotFollow(t *testing.T) {
	steps := []Step{Stop("a"), HandOver("a", ""), HandOver("a", "b"), Stop("b"), HandOver("b", ""), Recall("b", "v"),
		Recall("b", "other"), Recall("a")}

	for name, c := range map[string]struct {
		path Path
		want string
	}{
		"all sessions":                 {pathOf(PathSessions, "a b c", "a", ""), "--------"},
		"one session":                  {pathOf(PathSessions, "a", "a", ""), "xxx-----"},
		"two sessions of three":        {pathOf(PathSessions, "a b", "a", ""), "??------"},
		"only at another server":       {pathOf(PathSessions, "b", "b", ""), "---xxx--"},
		"no path even now":             {pathOf(PathSessions, "c", "a", ""), "--------"},
		"a mount":                      {pathOf(PathMount, "a", "a", ""), "xxx-----"},
		"logs in at its server":        {pathOf(PathRedirect, "a", "a", ""), "?-------"},
		"redirected":                   {pathOf(PathRedirect, "b", "a", ""), "--------"},
		"the virtual address":          {pathOf(PathFloating, "a", "a", ""), "--------"},
		"a former secret there":        {pathOf(PathFloating, "a", "a", "a"), "xxx-----"},
		"a former secret, relayed":     {pathOf(PathFloating, "a", "b", "b"), "xxxxxx--"},
		"a former secret at home":      {pathOf(PathFloating, "b", "b", "b"), "???xxx--"},
		"a former secret, redirected":  {pathOf(PathRedirect, "b", "a", "a"), "xxx-----"},
		"a former secret on all paths": {pathOf(PathSessions, "a b c", "a", "a b c"), "xxx-----"},
		"only the active path has one": {pathOf(PathSessions, "a b c", "a", "a"), "--------"},
		"one standby path has one":     {pathOf(PathSessions, "a b c", "a", "c"), "??------"},
	} {
		site, got := siteOf("a b c", c.path), ""
		for _, s := range steps {
			got += mark(site.Losses(s))
		}

		if got != c.want {
			t.Errorf("%s: expected the losses %s, got %s", name, c.want, got)
		}

		failures := len(site.Losses(Stop("a"))) + len(site.Losses(Stop("b"))) + len(site.Losses(Stop("c")))
		if all := site.PathLosses(); len(all) != failures {
			t.Errorf("%s: expected the %d losses of the single failures, got %+v", name, failures, all)
		}
	}
}

func TestRemovalLosesHostsThatWouldSurviveFewerFailures(t *testing.T) {
	for name, c := range map[string]struct {
		path Path
		want string
	}{
		"its last other path":  {pathOf(PathSessions, "a c", "a", ""), "x"},
		"its redirector":       {pathOf(PathRedirect, "c", "a", ""), "?"},
		"one of several paths": {pathOf(PathSessions, "a b c", "a", ""), "-"},
		"it has no other path": {pathOf(PathSessions, "a", "a", ""), "-"},
	} {
		if got := mark(siteOf("a b c w", c.path).Losses(Removal("c"))); got != c.want {
			t.Errorf("%s: expected %s, got %s", name, c.want, got)
		}
	}
}

func TestHostThatIsNoLongerRedirectedCannotFollow(t *testing.T) {
	for name, c := range map[string]struct {
		nodes string
		path  Path
		ends  bool
		want  string
	}{
		"redirected by another node": {"a b w", pathOf(PathRedirect, "b", "a", ""), true, "x"},
		"it is still redirected":     {"a b w", pathOf(PathRedirect, "b", "a", ""), false, "-"},
		"at the virtual address":     {"a b w", pathOf(PathFloating, "a", "a", ""), true, "-"},
		"no other storage node":      {"a w", pathOf(PathRedirect, "a", "a", ""), true, "-"},
	} {
		got := mark(siteOf(c.nodes, c.path).LossesWithoutRedirects(func(Path) bool { return c.ends }))
		if got != c.want {
			t.Errorf("%s: expected %s, got %s", name, c.want, got)
		}
	}
}

func TestRemovalOfTheSpareVoteCountsBesideSingleReplicas(t *testing.T) {
	c := siteOf("a b w", Path{})
	c.Volumes = []Volume{{"onA", []Replica{{Node: "a", Good: true}}}, {"onB", []Replica{{Node: "b", Good: true}}}}

	if !c.SurvivesMoreThan(c.AfterRemoval("w")) {
		t.Error("expected that each failure stops more without the witness")
	}

	if dead := c.AfterFailure("w"); dead.SurvivesMoreThan(dead.AfterRemoval("w")) {
		t.Error("expected that the removal of a dead witness changes nothing")
	}
}

func TestFaultyNodeKeepsItsReplicasAndIsNoVote(t *testing.T) {
	c := siteOf("a b w", Path{})
	c.Nodes[1].Faulty = true

	if _, votes := c.Votes(); votes != 2 || c.Evaluate().Copies["v"] != 2 {
		t.Errorf("expected two votes and two copies, got %d and %+v", votes, c.Evaluate())
	}

	if !c.AfterFailure("a").Evaluate().Leaderless {
		t.Error("expected that no node can lead without a")
	}
}

// BenchmarkLargeSite evaluates all single failures of five nodes with 1,000 volumes, each of which 50 hosts use. Five
// of the hosts have only one path.
func BenchmarkLargeSite(b *testing.B) {
	c := Cluster{Nodes: nodesOf("a b c d w"), Leader: "a"}

	for i := range 1000 {
		name := fmt.Sprint("vm-", i)
		c.Volumes = append(c.Volumes, Volume{Name: name,
			Replicas: []Replica{{Node: c.Nodes[i%4].Name, Good: true}, {Node: c.Nodes[(i+1)%4].Name, Good: true}}})

		for host := range 50 {
			p := pathOf(PathSessions, "a b c d", "a", "")
			if host < 5 {
				p.Nodes = p.Nodes[:1]
			}

			p.Host, p.Volume = fmt.Sprint("host-", host), name
			c.Paths = append(c.Paths, p)
		}
	}

	for b.Loop() {
		if losses := LossesBeyond(c.FailureImpacts(), c.PathLosses()); len(losses) != 5000 {
			b.Fatalf("expected 5000 losses, got %d", len(losses))
		}
	}
}
