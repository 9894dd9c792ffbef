package repair

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// site has the nodes a, b and c, with the ids 1 to 3 and the pool /p on each. The node a leads.
type site struct{ Facts }

func newSite() *site {
	s := &site{}
	s.State = &catalog.State{}
	s.State.Nodes = map[ids.Node]catalog.Node{}
	s.Self, s.Leader, s.Leading = ids.Node{1}, ids.Node{1}, true

	for i, name := range []string{"a", "b", "c"} {
		s.join(name, byte(i+1))
	}

	return s
}

func (s *site) join(name string, id byte) {
	node, pool := ids.Node{id}, ids.Pool{id}

	s.Votes++
	s.State.Nodes[node] = catalog.Node{ID: node, Name: name, Pools: []catalog.Pool{{ID: pool, Path: "/p"}}}
	s.Nodes = append(s.Nodes, health.Node{ID: node, Name: name, State: health.Alive, Votes: true,
		Pools: []health.Pool{{ID: pool, Node: node, Path: "/p", State: health.PoolOK}}})
}

func (s *site) removeC() {
	delete(s.State.Nodes, ids.Node{3})
	s.Nodes = append(s.Nodes[:2], s.Nodes[3:]...)
	s.State.Removals = nil
}

func (s *site) loseLeader() { s.Leader, s.Leading = ids.Node{}, false }

func (s *site) loseQuorum() {
	s.loseLeader()
	s.Nodes[1].State, s.Nodes[2].State = health.Dead, health.Dead
}

func (s *site) order(r catalog.Removal) { s.State.Removals = []catalog.Removal{r} }

// moment is a change of the cluster, and the title of the step that is next afterwards.
type moment struct {
	change func(*site)
	next   string
}

func nothing(*site) {}

func TestRepairsFollowTheCluster(t *testing.T) {
	const join, copyNode, copyPool = "Let the new machine join", "Copy the data, and remove the old node",
		"Copy the data, and remove the old pool"

	for _, c := range []struct {
		name, repair string
		query        api.RepairQuery
		moments      []moment
	}{
		{"an old node is not the new machine", "replace-node", api.RepairQuery{Node: "c"}, []moment{
			{nothing, join},
			{func(s *site) { s.join("d", 4) }, "Start the replacement"},
			{func(s *site) { s.order(catalog.Removal{Node: ids.Node{3}, By: ids.Node{4}}) }, copyNode},
			{(*site).removeC, "Result"},
			{(*site).loseLeader, "Wait for a leader"},
		}},
		{"a removed node is not replaced yet", "replace-node", api.RepairQuery{Node: "c"}, []moment{
			{nothing, join},
			{(*site).removeC, join},
			{func(s *site) { s.join("d", 4) }, "Result"},
		}},
		{"an admin may name an old node", "replace-node", api.RepairQuery{Node: "c", By: "b"}, []moment{
			{nothing, "Start the replacement"},
		}},
		{"a mistyped node is not replaced", "replace-node", api.RepairQuery{Node: "x"}, []moment{
			{nothing, "Choose the old node"},
		}},
		{"a new disk may get the old path", "replace-disk", api.RepairQuery{Node: "b", Pool: "/p"}, []moment{
			{nothing, "Put in the new disk, and pick it"},
			{func(s *site) { s.order(catalog.Removal{Node: ids.Node{2}, Pool: ids.Pool{2}, Replace: true}) }, copyPool},
			{func(s *site) {
				s.State.Nodes[ids.Node{2}].Pools[0].ID, s.Nodes[1].Pools[0].ID = ids.Pool{9}, ids.Pool{9}
			}, copyPool},
			{func(s *site) { s.State.Removals = nil }, "Result"},
		}},
		{"space is freed when the warning ends", "make-room", api.RepairQuery{Node: "b", Pool: "/p"}, []moment{
			{func(s *site) {
				s.Warnings = []warning.Warning{{ID: warning.PoolFull.ID(warning.Pool("/p", "b")), Text: "full"}}
			}, "Free space, or add some"},
			{func(s *site) { s.Warnings = nil }, "Result"},
			{func(s *site) { s.Nodes[1].Pools[0].State = health.PoolUnknown }, "Free space, or add some"},
		}},
		{"a forced quorum waits for the restart", "go-alone", api.RepairQuery{}, []moment{
			{(*site).loseQuorum, "Force quorum"},
			{func(s *site) { s.FormsCluster = true }, "Serve the volumes"},
			{func(s *site) {
				s.Leader, s.Leading, s.State.Ancestors = s.Self, true, []catalog.Ancestor{{}}
				s.Nodes[1].State, s.Nodes[2].State = health.NotJoined, health.NotJoined
			}, "Serve the volumes"},
			{func(s *site) {
				s.FormsCluster, s.Volumes = false, []health.Volume{{Name: "vm1", Restored: true, ReplicasAgree: true}}
			}, "Force the volumes whose replicas agree"},
			{func(s *site) { s.Volumes[0].ReplicasAgree = false }, "Decide on the unavailable volumes"},
			{func(s *site) { s.Volumes = nil }, "Result"},
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, q := newSite(), c.query

			for i, m := range c.moments {
				m.change(s)

				r, err := Plan(s.Facts, c.repair, q)
				if err != nil {
					t.Fatal(err)
				}

				if got := r.Steps[r.Next].Title; got != m.next || r.Done != (got == "Result") {
					t.Fatalf("moment %d: expected the step %q, got %q, and done is %t", i, m.next, got, r.Done)
				}

				q.ID, q.Known, q.By, q.Role = r.Choices["id"], r.Choices["known"], r.Choices["by"], r.Choices["role"]
			}
		})
	}
}

func TestEachRepairHasANextStepOnANodeThatKnowsNothing(t *testing.T) {
	f := Facts{State: &catalog.State{}}
	q := api.RepairQuery{Node: "b", Pool: "/p", Volume: "vm1", By: "c", ID: ids.ID{2}.String()}

	for _, name := range []string{"replace-disk", "replace-node", "make-room", "go-alone", "force-all", "force"} {
		r, err := Plan(f, name, q)
		if err != nil || r.Done || r.Steps[r.Next].Done {
			t.Errorf("%s: expected an open step, got %+v and the error %v", name, r, err)
		}
	}

	_, err := Plan(f, "other", q)
	if !errors.Is(err, api.ErrNotFound) {
		t.Errorf("expected that an unknown repair is not found, got %v", err)
	}
}

func nextStep(t *testing.T, s *site, repair string, q api.RepairQuery) api.RepairStep {
	t.Helper()

	r, err := Plan(s.Facts, repair, q)
	if err != nil {
		t.Fatal(err)
	}

	return r.Steps[r.Next]
}

func TestForcedQuorumWaitsForAStoppedSurvivorWithoutAnyChoice(t *testing.T) {
	s := newSite()
	s.State.Ancestors, s.Survivors = []catalog.Ancestor{{}}, []string{"b"}
	s.Nodes[1].State, s.Nodes[2].State = health.NotJoined, health.NotJoined
	s.Volumes = []health.Volume{{Name: "vm1", Restored: true}}

	got := nextStep(t, s, "go-alone", api.RepairQuery{})
	if got.Form != "rejoin" || got.Manual[0].Text != "On b, type:" {
		t.Errorf("expected the step that starts b, got %+v", got)
	}

	got = nextStep(t, s, "go-alone", api.RepairQuery{Survivors: got.Buttons[0].Choices["survivors"]})
	if got.Title != "Decide on the unavailable volumes" || len(got.Warnings) != 1 {
		t.Errorf("expected the decision with a warning about b, got %+v", got)
	}

	s.Nodes[1].State = health.Alive
	got = nextStep(t, s, "go-alone", api.RepairQuery{})
	if got.Title != "Decide on the unavailable volumes" || len(got.Warnings) != 0 {
		t.Errorf("expected the decision without a warning once b has rejoined, got %+v", got)
	}
}

func TestOnlyNodesThatJoinedAfterTheFailureAreOfferedAsTheNewMachine(t *testing.T) {
	failure := time.Unix(1e9, 0)
	offline := catalog.Alarm{Kind: string(warning.NodeOffline.Kind), Subject: `"node" "c" "" ""`, Since: failure}

	s := newSite()
	s.join("d", 4)
	s.State.Alarms = map[string]catalog.Alarm{offline.Key(): offline}
	s.State.Events = []catalog.Event{
		{Kind: string(event.JoinTokenUsed), Node: ids.Node{2}, Time: failure.Add(-time.Minute)},
		{Kind: string(event.JoinTokenUsed), Node: ids.Node{4}, Time: failure.Add(time.Minute)},
	}

	for state, want := range map[health.NodeState][]string{
		health.Dead:      {"d is the new machine", "Remove c…"},
		health.Alive:     {"Remove c…"},
		health.NotJoined: {"Remove c…"},
	} {
		s.Nodes[2].State = state

		var got []string
		for _, b := range nextStep(t, s, "replace-node", api.RepairQuery{Node: "c"}).Buttons {
			got = append(got, b.Label)
		}

		if !slices.Equal(got, want) {
			t.Errorf("old node in state %d: expected the buttons %q, got %q", state, want, got)
		}
	}
}
