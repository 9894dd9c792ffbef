package admin

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestLostWithLeader: the first sentence of the status says so if hosts lose their storage with the leader, because the
// next one has another virtual address or serves no shares.
func TestLostWithLeader(t *testing.T) {
	a, b, c := ids.Node{1}, ids.Node{2}, ids.Node{3}
	const portal, other = "192.0.2.10:3260", "192.0.2.100:3260"
	const lose = "If a dies now, hosts lose their storage: "
	well := health.VirtualView{Portal: portal}
	for _, x := range []struct {
		name  string
		views map[ids.Node]health.VirtualView
		dead  ids.Node
		nfs   string // address.nfs of b
		want  string // the beginning; empty: nothing is lost
	}{
		{"all have the same", map[ids.Node]health.VirtualView{a: well, b: well, c: well}, ids.Node{}, "x", ""},
		{"none has one", map[ids.Node]health.VirtualView{a: {}, b: {}, c: {}}, ids.Node{}, "x", ""},
		{"one does not answer", map[ids.Node]health.VirtualView{a: well, c: well}, ids.Node{}, "x", ""},
		{"one of two differs", map[ids.Node]health.VirtualView{a: well, b: {Portal: other}, c: well}, ids.Node{}, "x",
			"If a dies now, hosts may lose their storage: virtual.portal is " + portal + " on a, and " + other +
				" on b."},
		{"the only other one has none", map[ids.Node]health.VirtualView{a: well, b: {}}, c, "x",
			lose + "virtual.portal is " + portal + " on a, and not set on b."},
		{"it cannot take the address", map[ids.Node]health.VirtualView{a: well,
			b: {Portal: portal, Fault: "no such network"}}, c, "x",
			lose + "b cannot take over the virtual address: no such network."},
		{"it takes the address all the same", map[ids.Node]health.VirtualView{a: well,
			b: {Portal: portal, Fault: "outside", Outside: true}}, c, "x", ""},
		{"the leader is the one at fault", map[ids.Node]health.VirtualView{b: well,
			a: {Portal: other, Fault: "no such network"}}, c, "x", ""},
		{"it serves no shares", map[ids.Node]health.VirtualView{a: well, b: well}, c, "",
			lose + "b does not serve shares"},
	} {
		st := &catalog.State{Nodes: map[ids.Node]catalog.Node{a: {ID: a, Name: "a", NFS: "x"},
			b: {ID: b, Name: "b", NFS: x.nfs}, c: {ID: c, Name: "c", NFS: "x"}, {4}: {ID: ids.Node{4}, Witness: true}},
			Shares: map[ids.Volume]catalog.ShareExport{{1}: {}}}
		opinions := map[ids.Node]cluster.Liveness{b: cluster.Alive, c: cluster.Alive, {4}: cluster.Alive}
		if !x.dead.IsZero() {
			opinions[x.dead] = cluster.Dead
		}
		got := lostWithLeader(st, a, opinions, x.views)
		if !strings.HasPrefix(got, x.want) || (got == "") != (x.want == "") {
			t.Errorf("%s: %q", x.name, got)
		}
	}
	st := &catalog.State{Nodes: map[ids.Node]catalog.Node{a: {ID: a, Name: "a"}, b: {ID: b, Name: "b", NFS: "x"}},
		Shares: map[ids.Volume]catalog.ShareExport{{1}: {}}}
	alive, dead := map[ids.Node]cluster.Liveness{b: cluster.Alive}, map[ids.Node]cluster.Liveness{b: cluster.Dead}
	if withoutNFS(st, a, alive) != "b" || withoutNFS(st, a, dead) != "" || withoutNFS(st, b, alive) != "" {
		t.Error("whether the leader is the one without NFS")
	}
	s := api.Status{Leader: "a", Volumes: []api.Volume{{Name: "x", Served: true, Replicas: []api.Replica{
		{Node: "a", State: "in sync"}, {Node: "b", State: "in sync"}}}}}
	for _, name := range []string{"a", "b", "c"} {
		s.Nodes = append(s.Nodes, api.Node{Name: name, Voter: true, State: "alive"})
	}
	if got := safety(s, headline{lost: "Hosts lose it."}); got.Level != "warn" || got.Text != "Hosts lose it." ||
		got.Todo == "" {
		t.Errorf("%+v", got)
	}
	if got := safety(s, headline{nfs: "b"}); got.Level != "bad" || !strings.Contains(got.Text, "a leads") ||
		!strings.Contains(got.Todo, "leader transfer b") {
		t.Errorf("%+v", got)
	}
}
