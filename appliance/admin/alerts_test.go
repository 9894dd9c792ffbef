package admin

import (
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
)

// want checks that there is one warning for each part, in this order, and that it contains the part.
func want(t *testing.T, what string, got []string, parts ...string) {
	t.Helper()
	ok := len(got) == len(parts)
	for i := range parts {
		ok = ok && strings.Contains(got[i], parts[i])
	}
	if !ok {
		t.Errorf("%s: %q, and it should be about %q", what, got, parts)
	}
}

// TestSickDisk: a disk that fails or hangs causes a warning.
func TestSickDisk(t *testing.T) {
	since := time.Date(2026, 12, 20, 1, 2, 3, 0, time.UTC)
	s := api.Status{Leader: "a", Nodes: []api.Node{
		{Name: "a", State: "alive", Pools: []api.Pool{{Path: "/p", State: "the disk hangs", Since: since}}},
		{Name: "b", State: "alive", Pools: []api.Pool{{Path: "/p", State: "ok", Size: 100, Free: 50}}},
	}, Volumes: []api.Volume{{Name: "v", Served: true, Replicas: []api.Replica{{Node: "a", Pool: "/p",
		State: "in sync"},
		{Node: "b", Pool: "/p", State: "in sync"}}}}}
	want(t, "the disk", poolsFailed(s.Nodes),
		"pool /p of node a: the disk hangs since 2026-12-20 01:02:03 UTC: look at")
	want(t, "the volume", replicasMissing(s), "volume v has 1 of 2 replicas in sync")
	want(t, "its I/O", volumesWaiting(s))
}

// TestMissingReplicas: if a volume has fewer good replicas than it should have, a warning says how many it should
// have. A volume that should have one replica, and has it, causes none.
func TestMissingReplicas(t *testing.T) {
	nodes := []api.Node{{Name: "a", Pools: []api.Pool{{}}}, {Name: "b", Pools: []api.Pool{{}}}}
	on := func(wanted int, replicas ...api.Replica) api.Status {
		return api.Status{Nodes: nodes, Volumes: []api.Volume{{Name: "v", Wanted: wanted, Replicas: replicas}}}
	}
	a, b := api.Replica{Node: "a", State: "in sync"}, api.Replica{Node: "b", State: "resync"}
	want(t, "one of one", replicasMissing(on(1, a)))
	want(t, "one of two", replicasMissing(on(2, a)), "volume v has 1 of 2 replicas in sync: what it lacks is made")
	want(t, "a resync", replicasMissing(on(2, a, b)), "volume v has 1 of 2 replicas in sync")
	moving := a
	moving.Leaves = "moving"
	want(t, "a move", replicasMissing(on(1, moving, b)), "volume v has 1 of 2 replicas in sync")
	want(t, "before the upgrade is finished", replicasMissing(on(0, a)), "volume v has one replica")
	nodes = nodes[:1]
	want(t, "a cluster of one", replicasMissing(on(0, a)))
}

func TestStateDisks(t *testing.T) {
	const mib = 1 << 20
	want(t, "state directories", stateDisks(map[string]health.Machine{
		"a": {State: "/s", Size: 10000 * mib, Free: 600 * mib},
		"b": {State: "/s", Size: 10000 * mib, Free: 400 * mib},
		"c": {State: "/s", Size: 200 * mib, Free: 60 * mib}, // a small disk only for the state directory is normal
		"d": {State: "/s", Size: 200 * mib, Fault: "the disk is full", Full: true},
		"e": {State: "/s", Size: 200 * mib, Free: 100 * mib, Fault: "the disk fails: input/output error"},
	}), "/s of node b is almost full: 400 MiB", "/s of node d is full", "/s of node e: the disk fails")
}

// TestClocksApart: of three nodes, the one whose clock is wrong is named. Of two nodes, it is not known which one is
// wrong.
func TestClocksApart(t *testing.T) {
	of := func(ahead ...time.Duration) map[string]health.Machine {
		all := map[string]health.Machine{}
		for i, d := range ahead {
			all[string(rune('a'+i))] = health.Machine{Ahead: d}
		}
		return all
	}
	want(t, "one", clocksApart(of(0)))
	want(t, "right ones", clocksApart(of(0, time.Second, 3*time.Second)))
	want(t, "two", clocksApart(of(0, time.Hour)), "node b is 1h0m0s ahead of that of node a")
	want(t, "one ahead", clocksApart(of(0, time.Hour, time.Second)), "node b is 59m59s ahead of the others'")
	want(t, "one behind", clocksApart(of(0, -time.Hour, time.Second)), "node b is 1h0m0s behind the others'")
	want(t, "this one behind", clocksApart(of(0, time.Hour, time.Hour+time.Second, time.Hour)),
		"node a is 1h0m0s behind")
}

func TestReleases(t *testing.T) {
	want(t, "builds of one release", releases([]api.Node{{Name: "a", Version: "1.2.0"}, {Name: "b",
		Version: "1.2.0+ab"},
		{Name: "c", Version: "1.1.0", State: notJoined}}))
	want(t, "two releases", releases([]api.Node{{Name: "a", Version: "1.2.0"}, {Name: "b", Version: "1.1.0"}}),
		"1.1.0 on b; 1.2.0 on a")
}
