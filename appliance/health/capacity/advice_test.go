package capacity

import (
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// TestAdvice: the advice begins with what frees the most space, says how much that is, and names nothing that cannot
// be deleted.
func TestAdvice(t *testing.T) {
	pool, other, now := ids.Pool{1}, ids.Pool{2}, time.Unix(1000, 0)
	at := func(p ids.Pool) []catalog.Place { return []catalog.Place{{Node: ids.Node{1}, Pool: p}} }
	volume := func(id byte, name string, size int64, p ids.Pool) catalog.Volume {
		return catalog.Volume{ID: ids.Volume{id}, Name: name, Size: size, Replicas: at(p)}
	}
	st := catalog.Empty()
	live := volume(1, "live", 1<<30, pool)
	st.Volumes[live.ID] = live
	st.Nodes[ids.Node{1}] = catalog.Node{Name: "a"}
	p := Pool{ID: pool, Node: ids.Node{1}, Path: "/p"}
	message := func(what string, used Used, words ...string) {
		t.Helper()
		got := Cluster{State: st, Used: used, Now: now}.Advice(p, Need{})
		for _, w := range words {
			if !strings.Contains(got, w) {
				t.Errorf("%s: %q does not say %q", what, got, w)
			}
		}
	}
	never := func(what, word string) {
		t.Helper()
		if got := (Cluster{State: st, Used: nil, Now: now}).Advice(p, Need{}); strings.Contains(got, word) {
			t.Errorf("%s: %q", what, got)
		}
	}
	message("nothing can go", nil, "replace it by a disk of at least that size", "pool replace a /p NEW")
	never("the only volume is to be deleted", "purge")

	snapshot := func(id byte, name string, ago time.Duration, p ids.Pool) catalog.Snapshot {
		return catalog.Snapshot{ID: ids.ID{id}, Volume: live.ID, Name: name, Time: now.Add(-ago),
			CompleteIn: []ids.Pool{p}}
	}
	locked := snapshot(1, "locked", 3*time.Hour, pool)
	locked.LockedUntil = now.Add(time.Hour)
	st.Snapshots = map[ids.Volume][]catalog.Snapshot{live.ID: {locked}}
	idle := volume(7, "idle", 1<<30, pool)
	st.Volumes[idle.ID] = idle
	message("all of it is locked", Used{{live.ID, pool}: {Points: map[ids.ID]int64{{1}: 3 << 30}}},
		"Snapshot locked of live holds 3072 MiB, and is locked until 1970-01-01 01:16 UTC",
		"replace it by a disk of at least that size",
		"what nobody needs of idle: pmsapp volume delete NAME --purge")
	delete(st.Volumes, idle.ID)
	never("a volume with a locked snapshot is to be deleted", "purge")

	st.Snapshots = map[ids.Volume][]catalog.Snapshot{live.ID: {snapshot(2, "elsewhere", 4*time.Hour, other),
		snapshot(3, "monday", 2*time.Hour, pool), snapshot(4, "tuesday", time.Hour, pool)}}
	message("snapshots of unknown size", nil,
		"It is not known how much", "pmsapp snapshot delete live monday, pmsapp snapshot delete live tuesday.")
	cuts := map[ids.ID]int64{{1}: 9 << 30, {2}: 9 << 30, {3}: 1 << 30, {4}: 3 << 30}
	used := Used{{live.ID, pool}: {Points: cuts}}
	message("the largest first, and the oldest frees all that it has", used, "To get up to 4096 MiB now",
		"pmsapp snapshot delete live tuesday (3072 MiB once the older ones are deleted), "+
			"pmsapp snapshot delete live monday (1024 MiB).")
	st.Snapshots[live.ID] = append([]catalog.Snapshot{locked}, st.Snapshots[live.ID]...)
	message("one that is locked stays, and may need what others have", used, "It is not known how much",
		"live tuesday (up to 3072 MiB), pmsapp snapshot delete live monday (up to 1024 MiB).")

	st.Snapshots[live.ID] = st.Snapshots[live.ID][1:]

	deleted := snapshot(8, "gold", 5*time.Hour, pool)
	deleted.Hidden = true
	clone := volume(9, "web1", 1<<30, pool)
	clone.Source = &catalog.CloneSource{Volume: live.ID, Snapshot: deleted.ID}
	st.Snapshots[live.ID], st.Volumes[clone.ID] = append([]catalog.Snapshot{deleted}, st.Snapshots[live.ID]...), clone
	message("a clone has the room of a deleted snapshot", used, "becomes free when web1 is purged",
		"pmsapp clone flatten frees it, too", "stops when less than 5 % of the pool are free")
	st.Snapshots[live.ID] = st.Snapshots[live.ID][1:]
	delete(st.Volumes, clone.ID)

	st.Trash = map[ids.Volume]catalog.TrashedVolume{}
	for _, v := range []catalog.Volume{volume(2, "small", 1<<30, pool), volume(3, "large", 20<<30, pool),
		volume(4, "far", 90<<30, other)} {
		st.Trash[v.ID] = catalog.TrashedVolume{Volume: v}
	}
	message("the trash before snapshots", used, "To get up to 24.0 GiB now",
		"pmsapp volume purge large (up to 20.0 GiB), pmsapp volume purge small (up to 1024 MiB), pmsapp snapshot "+
			"delete live tuesday (3072 MiB once the older ones are deleted).", "until it is purged", "show 1 more")
	used[replicaIn{ids.Volume{2}, pool}] = replica.SpaceUsage{Data: 900 << 20, Undo: 100 << 20}
	used[replicaIn{ids.Volume{3}, pool}] = replica.SpaceUsage{Data: 4096}
	delete(st.Snapshots, live.ID)
	message("the trash, with what it takes", used, "To get 1000 MiB now, delete what you do not need of this: "+
		"pmsapp volume purge small (1000 MiB).")
}

// TestAdviceOfSnapshots: the advice does not hide a snapshot of unknown size behind small ones, and does not promise
// space that a snapshot would not free.
func TestAdviceOfSnapshots(t *testing.T) {
	pool, now := ids.Pool{1}, time.Unix(1000, 0)
	type snapshot struct {
		name string
		mib  int64 // -1: not known
	}
	const all = "pmsapp snapshot delete vm1 "
	for _, c := range []struct {
		what      string
		snapshots []snapshot // the oldest first
		to        string     // the volume is being rolled back to this snapshot
		want      string
	}{
		{"large ones of unknown size", []snapshot{{"a", 1}, {"b", 1}, {"c", 2}, {"d", -1}, {"e", -1}}, "",
			"To get up to 4 MiB now, delete what you do not need of this: " + all + "c (2 MiB once the older ones " +
				"are deleted), " + all + "a (1 MiB), " + all + "b (1 MiB once the older ones are deleted). It is not " +
				"known how much space these snapshots free: " + all + "d, " + all + "e."},
		{"an old one that holds nothing needs what a newer one holds", []snapshot{{"a", 0}, {"b", 200}}, "",
			"To get up to 200 MiB now, delete what you do not need of this: " + all + "b (200 MiB once the older " +
				"ones are deleted)."},
		{"the volume goes back to the oldest", []snapshot{{"a", 50}, {"b", 200}}, "a",
			"It is not known how much space these snapshots free: " + all +
				"b (up to 50 MiB). Some may free nothing, because an older snapshot that has to stay needs what they " +
				"hold."},
		{"what stays has nothing in common with the others", []snapshot{{"a", 0}, {"b", 200}}, "a",
			"Enlarge the pool to 1.5 GiB, or replace it by a disk of at least that size: " +
				"pmsapp pool replace node1 /p NEW."},
	} {
		st, v := catalog.Empty(), catalog.Volume{ID: ids.Volume{1}, Name: "vm1"}
		st.Nodes[ids.Node{1}] = catalog.Node{Name: "node1"}
		st.Snapshots = map[ids.Volume][]catalog.Snapshot{}
		cuts := map[ids.ID]int64{}
		for i, s := range c.snapshots {
			x := catalog.Snapshot{ID: ids.ID{byte(i + 1)}, Volume: v.ID, Name: s.name, CompleteIn: []ids.Pool{pool},
				Time: now.Add(time.Duration(i) * time.Second)}
			st.Snapshots[v.ID] = append(st.Snapshots[v.ID], x)
			if s.mib >= 0 {
				cuts[x.ID] = s.mib << 20
			}
			if s.name == c.to {
				v.Rollback = &catalog.Rollback{To: x.ID}
			}
		}
		st.Volumes[v.ID] = v
		st.Nodes[ids.Node{}] = catalog.Node{Name: "node1"}
		got := Cluster{State: st, Used: Used{{v.ID, pool}: {Points: cuts}}, Now: now}.Advice(
			Pool{ID: pool, Node: ids.Node{1}, Path: "/p", Size: 1 << 30}, Need{})
		if got != c.want {
			t.Errorf("%s:\n%s\nwant\n%s", c.what, got, c.want)
		}
	}
}

func TestHintNamesTheFullestPoolAndASizeThatIsEnough(t *testing.T) {
	const gib, lacks = 1 << 30, 30 << 30

	st := catalog.Empty()
	st.Nodes[ids.Node{1}], st.Nodes[ids.Node{2}] = catalog.Node{Name: "a"}, catalog.Node{Name: "b"}
	places := []catalog.Place{{Node: ids.Node{1}, Pool: ids.Pool{1}}, {Node: ids.Node{2}, Pool: ids.Pool{2}}}
	empty := Pool{Node: ids.Node{1}, ID: ids.Pool{1}, Path: "/empty", Size: 500 * gib, Free: 400 * gib}
	full := Pool{Node: ids.Node{2}, ID: ids.Pool{2}, Path: "/full", Size: 100 * gib, Free: 5 * gib}
	thin := full
	thin.IsLimited, thin.Layer = true, Layer{Name: "vg/thin", Title: "thin pool vg/thin"}

	for want, pools := range map[string][]Pool{
		"pool /full of b needs more space. Enlarge the pool to 150 GiB": {empty, full},
		"Enlarge the thin pool vg/thin on b by 45 GiB":                  {empty, thin},
		"free 45 GiB in each of its pools":                              nil,
	} {
		got := Cluster{State: st, Pools: pools}.Hint(places, Need{Lacks: lacks})
		if !strings.Contains(got, want) {
			t.Errorf("expected the hint %q, got %q", want, got)
		}
	}
}
