package capacity

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// TestTooMuch: a pool may provision up to its size times the ratio. A ratio of 0 means no limit.
func TestTooMuch(t *testing.T) {
	for _, c := range []struct {
		promised, size int64
		ratio          float64
		much           bool
	}{{200, 100, 2, false}, {201, 100, 2, true}, {151, 101, 1.5, false}, {152, 101, 1.5, true}, {1 << 50, 1, 0, false},
		{5, -1, 2, false}} {
		if got := (Provisioning{Ratio: c.ratio}).WouldExceed(Pool{Size: c.size}, c.promised); got != c.much {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

// TestLargestNew: whoever asks for too large a volume learns which size all of its replicas could have.
func TestLargestNew(t *testing.T) {
	const gib = 1 << 30
	st := &catalog.State{Nodes: map[ids.Node]catalog.Node{}, Volumes: map[ids.Volume]catalog.Volume{
		{1}: {Size: 15 * gib, Replicas: []catalog.Place{{Node: ids.Node{1}, Pool: ids.Pool{1}}}}}}
	var pools []Pool
	// they may provision 25, 60 and a little over 8 GiB
	for i, size := range []int64{20 * gib, 30 * gib, 4*gib + 5000} {
		n, p := ids.Node{byte(i + 1)}, ids.Pool{byte(i + 1)}
		st.Nodes[n] = catalog.Node{ID: n, Pools: []catalog.Pool{{ID: p}}}
		pools = append(pools, Pool{Node: n, ID: p, Size: size, Free: 1})
	}
	for _, c := range []struct {
		replicas int
		on       []ids.Node
		want     int64
	}{{1, nil, 60 * gib}, {2, nil, 25 * gib}, {3, nil, 8 * gib}, {4, nil, 0}, {1, []ids.Node{{1}}, 25 * gib}} {
		if got := (Provisioning{st, 2, pools, st.Provisioned()}).LargestNew(c.replicas, c.on, 1<<46); got != c.want {
			t.Errorf("%d replicas on %v: %d, not %d", c.replicas, c.on, got, c.want)
		}
	}
	pools[1].Failed = true
	if got := (Provisioning{st, 2, pools, st.Provisioned()}).LargestNew(2, nil, 1<<46); got != 8*gib {
		t.Error("a pool that has failed counts:", got)
	}
}

// TestLargestGrown: whoever resizes a volume too far learns how large it can become in the pools that it has.
func TestLargestGrown(t *testing.T) {
	const gib = 1 << 30
	v := catalog.Volume{Size: 15 * gib, Replicas: []catalog.Place{{Node: ids.Node{1}, Pool: ids.Pool{1}},
		{Node: ids.Node{2}, Pool: ids.Pool{2}}, {Node: ids.Node{3}, Pool: ids.Pool{3}}}}
	st := &catalog.State{Volumes: map[ids.Volume]catalog.Volume{{1}: v, {2}: {Size: 4*gib + 5000,
		Replicas: v.Replicas[1:2]}}}
	pools := []Pool{{ID: ids.Pool{1}, Size: 20 * gib},
		{ID: ids.Pool{2}, Size: 18 * gib}} // the node of the third replica does not answer
	if got := (Provisioning{st, 2, pools, st.Provisioned()}).LargestGrown(v, 1<<46); got != 31*gib {
		t.Errorf("%d", got)
	}
	if got := (Provisioning{st, 1, pools, st.Provisioned()}).LargestGrown(v, 1<<46); got > v.Size {
		t.Errorf("%d, although the second pool has promised too much already", got)
	}
}

// TestTrashCounts: a deleted volume counts with what it uses, also in the limits for the catalog.
func TestTrashCounts(t *testing.T) {
	at := catalog.Place{Node: ids.Node{1}, Pool: ids.Pool{1}}
	volume := func(id byte) catalog.Volume {
		return catalog.Volume{ID: ids.Volume{id}, Size: 100, Replicas: []catalog.Place{at}}
	}
	live, small, unknown, large, hidden := volume(1), volume(2), volume(3), volume(4), volume(5)
	hidden.Hidden = &catalog.HiddenVolume{}
	st := catalog.Empty()
	st.Volumes = map[ids.Volume]catalog.Volume{live.ID: live, hidden.ID: hidden}
	st.Trash = map[ids.Volume]catalog.TrashedVolume{small.ID: {Volume: small}, unknown.ID: {Volume: unknown},
		large.ID: {Volume: large}}
	used := Used{{live.ID, at.Pool}: replica.SpaceUsage{Data: 1}, {small.ID, at.Pool}: {Data: 3, Undo: 4},
		{large.ID, at.Pool}: {Data: 90, Undo: 90}, {hidden.ID, at.Pool}: {Data: 20}}
	for back, want := range map[ids.Volume]catalog.Provisioned{{}: {All: 327, Trash: 227},
		small.ID: {All: 420, Trash: 220}} {
		p := Provisioning{st, 2, []Pool{{ID: at.Pool, Size: 500}}, used.Provisioned(st, back)}
		l, counted := p.Limits()[0], want.All-want.Trash // what the catalog compares with the limit
		if p.Have[at.Pool] != want || !l.Live || l.MaxBytes-counted != 1000-want.All {
			t.Errorf("got %+v and the limit %+v, want %+v", p.Have[at.Pool], l, want)
		}
	}
}

func TestOnlyPoolsOfKnownSizeAreTooSmall(t *testing.T) {
	st := &catalog.State{Nodes: map[ids.Node]catalog.Node{}}
	for i := range byte(3) {
		st.Nodes[ids.Node{i}] = catalog.Node{ID: ids.Node{i}, Pools: []catalog.Pool{{ID: ids.Pool{i}}}}
	}
	p := Provisioning{State: st, Ratio: 2, Pools: []Pool{{ID: ids.Pool{0}, Size: 100}, {ID: ids.Pool{1}, Size: 10}}}

	for name, c := range map[string]struct {
		size     int64
		replicas int
		on       []ids.Node
		want     bool
	}{
		"it fits everywhere":           {20, 3, nil, false},
		"one pool is too small":        {21, 3, nil, true},
		"the unknown pool may take it": {21, 2, nil, false},
		"the small pool is named":      {21, 2, []ids.Node{{0}, {1}}, true},
		"there are too few nodes":      {20, 4, nil, false},
	} {
		if got := p.IsTooSmallFor(catalog.Volume{Size: c.size}, c.replicas, c.on); got != c.want {
			t.Errorf("%s: expected that the pools are too small: %v, got %v", name, c.want, got)
		}
	}
}
