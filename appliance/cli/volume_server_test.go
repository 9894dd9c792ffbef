package cli

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// TestServedBy: lists have their usual columns unless somebody wants another node than the leader to serve a volume.
func TestServedBy(t *testing.T) {
	plain := api.Volume{Name: "vm1", ServedBy: "node1"}
	moved := api.Volume{Name: "vm2", ServedBy: "node2", Server: "node2"}
	stays := api.Volume{Name: "vm3", ServedBy: "node1", Server: "node2", ServerReason: "node2 cannot be reached"}
	table := func(volumes ...api.Volume) string {
		var b strings.Builder
		volumeTable(&b, volumes)
		return b.String()
	}
	if got := table(plain); !strings.HasPrefix(got, "VOLUME\tSIZE\tSTATE\tREPLICAS\tUSED\tWHY\n") {
		t.Error(got)
	}
	if got := table(plain, moved); !strings.HasPrefix(got, "VOLUME\tSIZE\tSTATE\tREPLICAS\tUSED\tSERVED BY\tWHY\n") ||
		!strings.Contains(got, "\tnode2\t-\n") {
		t.Error(got)
	}
	for want, v := range map[string]api.Volume{
		"node1":                plain,
		"node2, as configured": moved,
		"node1, and not node2 as configured, because node2 cannot be reached": stays,
		"node2, and not the leader as configured, because pve1 uses it, and has no session with node1": {
			ServedBy: "node2", ServerReason: "pve1 uses it, and has no session with node1"},
		"": {},
		"no node, and not node2 as configured, because node2 is about to serve it": {Server: "node2",
			ServerReason: "node2 is about to serve it"},
	} {
		if got := describeServer(v); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	s := api.Status{Leader: "node1", Nodes: []api.Node{{Name: "node1"}, {Name: "node2"}},
		Volumes: []api.Volume{plain, moved, stays}}
	if got := describeDelegation(
		s); got != "node2 serves 1 of the 3 volumes directly; the leader serves any others.\n" {
		t.Errorf("%q", got)
	}
	s.Volumes = []api.Volume{moved}
	if got := describeDelegation(s); got != "node2 serves all volumes directly; the leader serves any others.\n" {
		t.Errorf("%q", got)
	}
	lingers := api.Volume{Name: "vm4", ServedBy: "node2", ServerReason: "pve1 has no session with node1"}
	if got := table(lingers); !strings.Contains(got, "SERVED BY") {
		t.Error(got)
	}
}

func TestMoveToARelayKeepsTheRoomsApart(t *testing.T) {
	v := api.Volume{ServedBy: "node1", Replicas: []api.Replica{{Node: "node1"}, {Node: "node3"}}}
	rooms := map[string]string{"node1": "office", "node3": "cellar"}

	for room, want := range map[string]string{"office": "node1", "cellar": "node3", "attic": "node3", "": "node3"} {
		if got := replicaForRelay(v, room, rooms); got != want {
			t.Errorf("a relay in room %q: expected the replica on %s to move, got that on %s", room, want, got)
		}
	}
}
