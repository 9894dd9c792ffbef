package admin

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// TestTooFull: a volume is not restored if that might fill a pool. Pools without an in-sync replica do not count, and
// a small volume may go back in a large pool that is almost full.
func TestTooFull(t *testing.T) {
	const mib = 1 << 20
	v := catalog.Volume{Size: 512 * mib, InSync: []catalog.Place{{Pool: ids.Pool{1}}, {Pool: ids.Pool{2}}}}
	pool := func(id byte, size, free int64) pooled {
		return pooled{pool: ids.Pool{id}, size: size * mib, free: free * mib}
	}
	for _, c := range []struct {
		what    string
		differs int64 // in MiB
		pools   []pooled
		want    byte // the pool that is too full; 0: none
	}{
		{"there is room", 200, []pooled{pool(1, 600, 300), pool(2, 600, 300)}, 0},
		{"one pool is full", 200, []pooled{pool(1, 600, 300), pool(2, 600, 0)}, 2},
		{"the fullest of two counts", 200, []pooled{pool(1, 600, 20), pool(2, 600, 50)}, 1},
		{"it would fit, and leave nothing to hosts", 200, []pooled{pool(1, 600, 220)}, 1},
		{"another pool is full", 200, []pooled{pool(1, 600, 300), pool(3, 600, 0)}, 0},
		{"nothing differs", 0, []pooled{pool(1, 600, 0)}, 0},
		{"a large pool is almost full, and has room", 200, []pooled{pool(1, 1<<20, 1000)}, 0},
	} {
		p, lacks := tooFull(v, roomToGoBack(c.differs*mib, v.Size), c.pools)
		if p.pool != (ids.Pool{c.want}) || (lacks > 0) != (c.want != 0) {
			t.Errorf("%s: pool %d lacks %d bytes", c.what, p.pool[0], lacks)
		}
	}
}

// TestFullestOf: of several full pools the status always names the same one, in whichever order the nodes answer.
func TestFullestOf(t *testing.T) {
	v := catalog.Volume{InSync: []catalog.Place{{Pool: ids.Pool{1}}, {Pool: ids.Pool{2}}, {Pool: ids.Pool{3}}}}
	pools := []pooled{{pool: ids.Pool{2}, free: 4096}, {pool: ids.Pool{3}, free: 9 << 20},
		{pool: ids.Pool{1}, free: 8192}, {pool: ids.Pool{4}}}
	for range 2 {
		if p, known := fullestOf(v, pools); !known || p.pool != (ids.Pool{1}) {
			t.Errorf("pool %d of %+v", p.pool[0], pools)
		}
		slices.Reverse(pools)
	}
}

// TestNoRoomToGoBack: whoever may not restore a volume for want of room, or finds it waiting for room, is told where
// that lacks and which commands help. None of them deletes a snapshot that the volume needs.
func TestNoRoomToGoBack(t *testing.T) {
	now, node, pool := time.Unix(1000, 0), ids.Node{1}, ids.Pool{1}
	st := catalog.Empty()
	st.Nodes[node] = catalog.Node{ID: node, Name: "node1"}
	v := catalog.Volume{ID: ids.Volume{1}, Name: "vm1", InSync: []catalog.Place{{Node: node, Pool: pool}}}
	st.Volumes[v.ID] = v
	st.Snapshots = map[ids.Volume][]catalog.Snapshot{}
	cuts := map[ids.ID]int64{}
	for i, name := range []string{"old", "a", "before"} {
		x := catalog.Snapshot{ID: ids.ID{byte(i + 1)}, Volume: v.ID, Name: name, Whole: []ids.Pool{pool},
			Time: now.Add(time.Duration(i) * time.Second)}
		st.Snapshots[v.ID], cuts[x.ID] = append(st.Snapshots[v.ID], x), 100<<20
	}
	used := usedSpace{{v.ID, pool}: {Cuts: cuts}}
	p := pooled{node: node, pool: pool, path: "/srv/p", size: 600 << 20, free: 8 << 20}
	check := func(what, got string, words ...string) {
		t.Helper()
		for _, w := range words {
			if !strings.Contains(got, w) {
				t.Errorf("%s: %q does not say %q", what, got, w)
			}
		}
		if strings.Contains(got, "delete vm1 a") {
			t.Errorf("%s: %q would have the snapshot deleted to which the volume goes back", what, got)
		}
	}

	then := onItsWay(st, v, st.Snapshots[v.ID][1])
	err := noRoomToGoBack(then, "vm1", "a", lackOfRoom{p, 200 << 20, roomIn(then, p, used, now)})
	if !errors.Is(err, api.ErrConflict) {
		t.Errorf("%v is no conflict", err)
	}
	check("before", err.Error(), "may need 200 MiB in pool /srv/p of node node1, where 8 MiB are free",
		"another 30 MiB have to stay free", "pmsapp snapshot delete vm1 old (100 MiB)")
	if st.Volumes[v.ID].GoingBack != nil {
		t.Error("asking has changed the catalog")
	}

	v.GoingBack = &catalog.GoingBack{To: ids.ID{2}, Before: ids.ID{3}}
	st.Volumes[v.ID] = v
	const end = "pmsapp snapshot restore vm1 before gives up"
	full := controller.Return{To: ids.ID{2}, Total: 1, Seconds: -1, Waits: "block: a pool is full", Full: true}
	check("the volume's reason", returnText(st, v, full, p),
		"is being restored to snapshot a, and waits for room in pool "+
			"/srv/p of node node1, where 8 MiB are free", end)
	todo := roomForReturn(st, v, p, roomIn(st, p, used, now))
	check("what to do", todo, "pool /srv/p of node node1", "pmsapp snapshot delete vm1 old (100 MiB)", end)
	s := api.Status{Leader: "node1", Volumes: []api.Volume{{Name: "vm1", State: string(controller.Serving),
		Served: true, Holding: "it waits"}}}
	if got := safety(s, headline{returns: map[string]string{"vm1": todo}}); got.Todo != todo {
		t.Errorf("the status begins with %q", got.Todo)
	}
}
