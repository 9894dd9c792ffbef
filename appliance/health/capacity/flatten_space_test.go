package capacity

import (
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/spaceclaim"
)

// TestNoPoolForCopy: a clone does not copy its data if that would take the last 5 % of a pool, which is for the writes
// of hosts. Copies that are under way count, too.
func TestNoPoolForCopy(t *testing.T) {
	const mib = 1 << 20
	pool := func(id byte, free int64) Pool {
		return Pool{ID: ids.Pool{id}, Size: 1000 * mib, Free: free * mib}
	}
	for _, c := range []struct {
		what     string
		needs    int64 // in MiB
		replicas int
		others   int64 // what other copies still take in pool 1, in MiB
		pools    []Pool
		want     byte // the pool that is too full; 0: none
	}{
		{"there is room", 180, 2, 0, []Pool{pool(1, 230), pool(2, 230)}, 0},
		{"it would fit, and take what is left to hosts", 180, 2, 0, []Pool{pool(1, 230), pool(2, 229)}, 2},
		{"another copy takes the room", 180, 2, 1, []Pool{pool(1, 230), pool(2, 230)}, 1},
		{"the fullest of two counts", 180, 2, 0, []Pool{pool(1, 20), pool(2, 50)}, 1},
		{"one replica goes where there is room", 180, 1, 0, []Pool{pool(1, 20), pool(2, 230)}, 0},
		{"a pool that has no replica is full", 180, 2, 0, []Pool{pool(1, 230), pool(3, 0)}, 0},
		{"there is nothing to copy", 0, 2, 0, []Pool{pool(1, 0)}, 0},
		{"no node has answered", 180, 2, 0, nil, 0},
	} {
		x := Copy{c.needs * mib, []ids.Pool{{1}, {2}}, c.replicas}
		space := Cluster{Pools: c.pools, Claims: spaceclaim.Claims{{1}: {Bytes: c.others * mib}}}
		if p, lacks := x.tooFull(space); p.ID != (ids.Pool{c.want}) || (lacks > 0) != (c.want != 0) {
			t.Errorf("%s: pool %d lacks %d bytes", c.what, p.ID[0], lacks)
		}
	}
}

// TestNoSpaceToFlatten: if a flatten is refused for lack of space, the error has the numbers and advice. The advice is
// not to delete the source snapshot.
func TestNoSpaceToFlatten(t *testing.T) {
	st, gold := catalog.Empty(), catalog.Volume{ID: ids.Volume{1}, Name: "gold"}
	monday := catalog.Snapshot{ID: ids.ID{1}, Volume: gold.ID, Name: "monday", Time: time.Unix(900, 0)}
	web := catalog.Volume{ID: ids.Volume{2}, Name: "web", Source: &catalog.CloneSource{Volume: gold.ID,
		Snapshot: monday.ID}}
	node, pool := ids.Node{1}, ids.Pool{1}
	st.Nodes[node] = catalog.Node{ID: node, Name: "node1"}
	gold.InSync = []catalog.Place{{Node: node, Pool: pool}}
	st.Volumes[gold.ID] = gold
	monday.CompleteIn = []ids.Pool{pool}
	old := catalog.Snapshot{ID: ids.ID{7}, Volume: gold.ID, Name: "old", CompleteIn: monday.CompleteIn,
		Time: monday.Time.Add(-time.Hour)}
	st.Snapshots = map[ids.Volume][]catalog.Snapshot{gold.ID: {old, monday}}
	used := Used{{gold.ID, pool}: {Points: map[ids.ID]int64{old.ID: 70 << 20, monday.ID: 90 << 20}}}
	p := Pool{Node: node, ID: pool, Path: "/srv/p", Size: 1000 << 20, Free: 84 << 20}
	c := Copy{Needs: 180 << 20, Pools: []ids.Pool{pool}, Replicas: 1}
	claims := spaceclaim.Claims{pool: {Bytes: 30 << 20, Volumes: []string{"db"}}}
	short, _ := Cluster{State: st, Pools: []Pool{p}, Used: used, Now: time.Unix(1000, 0),
		Claims: claims}.CopyFills(web, c)
	message := short.Text + short.Todo
	for _, w := range []string{"the data of web is not copied", "needs 180 MiB in pool /srv/p of node node1",
		"where 84 MiB are free", "under way there need 30 MiB (db)", "another 50 MiB have to stay free",
		"pmsapp snapshot delete gold old (70 MiB)"} {
		if !strings.Contains(message, w) {
			t.Errorf("%q does not say %q", message, w)
		}
	}
	if strings.Contains(message, "delete gold monday") {
		t.Errorf("%q would have the snapshot deleted that is to be copied", message)
	}
	if _, made := st.Volumes[web.ID]; made {
		t.Error("asking has changed the catalog")
	}
}
