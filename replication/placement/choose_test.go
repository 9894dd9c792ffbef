package placement

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestChoose: the best pools are chosen, each on another node. For each other pool the reason is returned.
func TestChoose(t *testing.T) {
	at := func(pool string) catalog.Place {
		return catalog.Place{Node: ids.Node{pool[0]}, Pool: ids.Pool{pool[0], pool[2]}}
	}
	pool := func(name string, free int64) Option {
		return Option{PoolSpace: PoolSpace{Node: at(name).Node, Pool: at(name).Pool, Free: free}}
	}
	with := func(o Option, set func(*Option)) Option {
		set(&o)
		return o
	}
	doubtful := func(o *Option) { o.Discouraged = true }
	tight := func(o *Option) { o.Overprovisioned = true }
	kept := func(o *Option) { o.HasData = true }
	for _, x := range []struct {
		name     string
		options  []Option
		replicas int
		need     int64
		places   string
		refused  []Refusal
	}{
		{name: "most space first", options: []Option{pool("a.1", 5), pool("b.1", 9), pool("c.1", 7)}, replicas: 2,
			places: "b.1 c.1"},
		{name: "of equals the first", options: []Option{pool("a.1", 5), pool("b.1", 5)}, replicas: 1, places: "a.1"},
		{name: "one for each node", options: []Option{pool("a.1", 9), pool("a.2", 8), pool("b.1", 1)}, replicas: 3,
			places: "a.1 b.1"},
		{name: "a doubtful one last", options: []Option{with(pool("a.1", 9), doubtful), pool("b.1", 1)}, replicas: 2,
			places: "b.1 a.1"},
		{name: "just enough", options: []Option{pool("a.1", 5)}, replicas: 1, need: 5, places: "a.1"},
		{name: "too little", options: []Option{pool("a.1", 5)}, replicas: 1, need: 6,
			refused: []Refusal{{Place: at("a.1"), Why: PoolTooFull, Free: 5, Need: 6}}},
		{name: "a kept replica in a tight pool only as the last resort", replicas: 2, need: 6, places: "b.1 a.1",
			options: []Option{with(pool("a.1", 5), kept), with(pool("b.1", 9), doubtful)}},
		{name: "promised too much", options: []Option{with(pool("a.1", 5), tight), pool("a.2", 1)}, replicas: 1,
			places: "a.2", refused: []Refusal{{Place: at("a.1"), Why: PoolOverprovisioned}}},
		{name: "an obstacle counts before space", options: []Option{
			with(pool("a.1", 0), func(o *Option) { o.Obstacle = NodeHasReplica })}, replicas: 1, need: 1,
			refused: []Refusal{{Place: at("a.1"), Why: NodeHasReplica}}},
	} {
		t.Run(x.name, func(t *testing.T) {
			places, refused := Choose(x.options, x.replicas, x.need)
			var want []catalog.Place
			for _, name := range strings.Fields(x.places) {
				want = append(want, at(name))
			}
			if d := cmp.Diff(want, places); d != "" {
				t.Error(d)
			}
			if d := cmp.Diff(x.refused, refused); d != "" {
				t.Error(d)
			}
		})
	}
}
