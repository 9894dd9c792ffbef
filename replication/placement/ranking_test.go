package placement

import (
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestClasses: which of two pools gets a replica of 100 bytes.
func TestClasses(t *testing.T) {
	const none = -1
	pool := func(class string, free int64) PoolSpace { return PoolSpace{Class: class, Free: free} }
	for _, x := range []struct {
		name        string
		class, lies string // the class that the volume names, and the one in which it has a replica
		pools       [2]PoolSpace
		want        int
	}{
		{"the faster one", "", "", [2]PoolSpace{pool("hdd", 9000), pool("ssd", 200)}, 1},
		{"the faster one has no room", "", "", [2]PoolSpace{pool("ssd", 99), pool("hdd", 9000)}, 1},
		{"its room is for hosts", "", "", [2]PoolSpace{{Class: "ssd", Free: 120, Reserved: 50}, pool("hdd", 900)}, 1},
		{"neither has room", "", "", [2]PoolSpace{pool("ssd", 10), pool("hdd", 90)}, 1},
		{"a word on a fast disk", "", "", [2]PoolSpace{pool("hdd", 9000), pool("db", 200)}, 1},
		{"a word on a slow disk", "", "", [2]PoolSpace{{Class: "old", Free: 900, Rotates: true}, pool("hdd", 200)}, 1},
		{"the disk lies", "", "", [2]PoolSpace{pool("hdd", 900), {Class: "ssd", Free: 200, Rotates: true}}, 1},
		{"the system's disk", "", "", [2]PoolSpace{pool("hdd", 900), {Class: "ssd", Free: 200, Discouraged: true}}, 1},
		{"only it has room", "", "", [2]PoolSpace{pool("ssd", 99), {Class: "hdd", Free: 200, Discouraged: true}}, 1},
		{"it is no faster", "", "", [2]PoolSpace{{Class: "ssd", Free: 200, Discouraged: true}, pool("ssd", 99)}, 1},
		{"in memory", "", "", [2]PoolSpace{{Free: 900, Discouraged: true}, pool("ssd", 99)}, 1},
		{"not known", "", "", [2]PoolSpace{pool("", 200), pool("hdd", 900)}, 1},
		{"a preferred node", "", "", [2]PoolSpace{pool("ssd", 900), {Class: "ssd", Free: 5, Preferred: true}}, 1},
		{"a preferred full node", "", "", [2]PoolSpace{{Class: "ssd", Preferred: true}, pool("ssd", 900)}, 1},
		{"a preferred slow node", "", "", [2]PoolSpace{{Class: "hdd", Free: 900, Preferred: true}, pool("ssd", 200)},
			1},
		{"like the other replica", "", "hdd", [2]PoolSpace{pool("ssd", 9000), pool("hdd", 200)}, 1},
		{"the faster one has promised its space", "", "",
			[2]PoolSpace{{Class: "ssd", Free: 256, Promised: 200}, pool("hdd", 9000)}, 1},
		{"what is written counts once", "", "",
			[2]PoolSpace{pool("hdd", 9000), {Class: "ssd", Free: 156, Promised: 100, Written: 100}}, 1},
		{"both have promised theirs", "", "",
			[2]PoolSpace{{Class: "hdd", Free: 900, Promised: 850}, {Class: "ssd", Free: 256, Promised: 400}}, 1},
		{"only the system's disk has not", "", "",
			[2]PoolSpace{{Class: "hdd", Free: 900, Discouraged: true}, {Class: "ssd", Free: 256, Promised: 200}}, 1},
		{"only memory has not", "", "", [2]PoolSpace{{Free: 900, Discouraged: true},
			{Class: "ssd", Free: 256, Promised: 200, Discouraged: true}}, 1},
		{"named, and promised", "ssd", "",
			[2]PoolSpace{pool("hdd", 9000), {Class: "ssd", Free: 256, Promised: 400}}, 1},
		{"named", "hdd", "ssd", [2]PoolSpace{pool("ssd", 9000), pool("hdd", 1)}, 1},
		{"named, and full", "ssd", "", [2]PoolSpace{pool("ssd", 0), pool("hdd", 9000)}, none},
		{"named, and not known", "ssd", "", [2]PoolSpace{pool("", 9000), pool("hdd", 9000)}, none},
	} {
		c := clusterOf("a0 b1", x.pools[:]...)
		c.View.Classes[at("z9").Pool] = catalog.PoolClass{Class: x.lies}
		for i, s := range c.Pools {
			if s.Class != "" {
				c.Pools[i].Class = catalog.HDD // what the node reports does not count, because the catalog has a class
			}
		}

		goal := newVolume(100, 1)
		goal.Volume.Class, goal.Volume.Replicas = x.class, []catalog.Place{at("z9")}

		got := none
		if places := c.Plan(goal).Places(); len(places) > 0 {
			got = int(places[0].Pool[1] - '0')
		}
		if got != x.want {
			t.Errorf("%s: pool %d, and not %d", x.name, got, x.want)
		}
	}
}

func TestRebuildPrefersBetterPoolIfDataCanDoubleThere(t *testing.T) {
	const size, reserved = 2048, 5

	for _, kind := range []string{"faster", "encrypted"} {
		for _, test := range []struct {
			data, free int64
			want       string
		}{{10, 500, "a1"}, {10, 20, "a1"}, {10, 19, "a2"}, {2000, size, "a1"}} {
			c := clusterOf("a1 a2", PoolSpace{Free: test.free + reserved, Reserved: reserved}, PoolSpace{Free: 9000})
			if kind == "faster" {
				c.View.Classes[at("a1").Pool] = catalog.PoolClass{Class: catalog.SSD}
			} else {
				c.View.UnencryptedPools = []ids.Pool{at("a2").Pool}
			}

			goal := NewReplicas{Volume: &catalog.Volume{Size: size}, Size: CopySize{Full: test.data}}
			if got := chosen(c.Plan(goal)); got != test.want {
				t.Errorf("%d bytes of data, %d free in the %s pool: expected the pool %s, got %s", test.data, test.free,
					kind, test.want, got)
			}
		}
	}
}

func TestThinCopiesDoNotCrowdOntoSmallSSDUnlessTheirOwnPoolIsOverpromised(t *testing.T) {
	for oldSize, want := range map[int64]int{1000 * gib: 2, 256 * gib: 4} {
		s := newSite()
		old, ssd := s.addPool(1, "ssd", oldSize), s.addPool(2, "ssd", 256*gib)
		s.addPool(2, "hdd", 8000*gib)

		var goal Copies
		for range 4 {
			v := s.addVolume(100*gib, gib, "", old)
			goal = append(goal, NewReplicas{Volume: &v, Size: CopySize{Full: gib}})
		}

		places := s.cluster().Plan(goal).Places()
		if got := slices.DeleteFunc(places, func(p catalog.Place) bool { return p != ssd }); len(got) != want {
			t.Errorf("beside a pool of %d GiB: expected %d copies on the SSD, got %d", oldSize/gib, want, len(got))
		}
	}
}

func TestEncryptedPoolWinsUnlessTheVolumeMightFillIt(t *testing.T) {
	const plain, sealed = "a1", "a2"

	for name, test := range map[string]struct {
		from                  string
		freePlain, freeSealed int64
		want                  string
	}{
		"both have room":                   {"z0", 900, 100, sealed},
		"only the plain one has room":      {"z0", 900, 99, plain},
		"the volume might fill either":     {"z0", 99, 50, sealed},
		"the encrypted one is full":        {"z0", 99, 0, plain},
		"a plain replica moves":            {"b1", 900, 99, plain},
		"an encrypted replica moves":       {"b2", 900, 99, sealed},
		"an encrypted replica has to stay": {"b2", 900, 0, ""},
	} {
		c := clusterOf("a1 a2 b1 b2", PoolSpace{Class: "nvme", Free: test.freePlain, Preferred: true},
			PoolSpace{Class: catalog.HDD, Free: test.freeSealed, Promised: 50}, PoolSpace{}, PoolSpace{})
		c.View.UnencryptedPools = []ids.Pool{at(plain).Pool, at("b1").Pool}

		goal := newVolume(100, 1)
		goal.Volume.Replicas, goal.Instead = []catalog.Place{at(test.from)}, at(test.from).Node

		if got := chosen(c.Plan(goal)); got != test.want {
			t.Errorf("%s: expected the pool %q, got %q", name, test.want, got)
		}
	}
}

func TestRoomsRankAfterEncryptionAndClassAndBeforeSpace(t *testing.T) {
	type change = func(*Cluster, *NewReplicas)

	otherRoom := func(edit func(*Cluster, *PoolSpace)) change {
		return func(c *Cluster, _ *NewReplicas) {
			edit(c, &c.Pools[2])
			edit(c, &c.Pools[3])
		}
	}
	sources := func(a, b string) change {
		return func(_ *Cluster, g *NewReplicas) { g.Size.SourcePools = []ids.Pool{at(a).Pool, at(b).Pool} }
	}

	for name, test := range map[string]struct {
		change change
		want   string
	}{
		"two rooms":      {func(*Cluster, *NewReplicas) {}, "a1 c1"},
		"three replicas": {func(*Cluster, *NewReplicas) {}, "a1 c1 b1"},
		"beside a guest": {func(c *Cluster, _ *NewReplicas) { c.Pools[3].Preferred = true }, "d1 a1"},
		"two without a room": {func(c *Cluster, _ *NewReplicas) {
			delete(c.View.Rooms, at("a1").Node)
			delete(c.View.Rooms, at("b1").Node)
		}, "a1 b1"},
		"a node without a room": {func(c *Cluster, _ *NewReplicas) { delete(c.View.Rooms, at("b1").Node) }, "a1 b1"},
		"the other is offline":  {func(c *Cluster, _ *NewReplicas) { c.Pools = c.Pools[:2] }, "a1 b1"},
		"the other is slower": {otherRoom(func(c *Cluster, s *PoolSpace) {
			c.View.Classes[s.Pool] = catalog.PoolClass{Class: catalog.HDD}
		}), "a1 b1"},
		"the other is plain": {otherRoom(func(c *Cluster, s *PoolSpace) {
			c.View.UnencryptedPools = append(c.View.UnencryptedPools, s.Pool)
		}), "a1 b1"},
		"the other is full":     {otherRoom(func(_ *Cluster, s *PoolSpace) { s.Reserved = 98 }), "a1 b1"},
		"the data does not fit": {func(_ *Cluster, g *NewReplicas) { g.Size.Full = 98 }, "a1 b1"},
		"only thin data fits":   {func(_ *Cluster, g *NewReplicas) { g.Volume.Size = 99 }, "a1 c1"},
		"the other has promised its space": {func(c *Cluster, _ *NewReplicas) {
			c.Pools[2].Promised, c.Pools[3].Promised = 90, 90
			c.View.Classes[at("d1").Pool] = catalog.PoolClass{Class: catalog.HDD}
		}, "a1 c1"},
		"a source in each room":   {sources("b1", "d1"), "b1 d1"},
		"all sources in one room": {sources("a1", "b1"), "a1 c1"},
	} {
		ssd := func(free int64) PoolSpace { return PoolSpace{Class: catalog.SSD, Free: free} }
		c := clusterOf("a1 b1 c1 d1", ssd(100), ssd(99), ssd(98), ssd(97))
		c.View.Rooms = catalog.Rooms{{'a'}: "east", {'b'}: "east", {'c'}: "west", {'d'}: "west"}

		goal := newVolume(50, len(strings.Fields(test.want)))
		test.change(&c, &goal)

		if got := chosen(c.Plan(goal)); got != test.want {
			t.Errorf("%s: expected the pools %s, got %s", name, test.want, got)
		}
	}
}
