package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
)

const gib = int64(1 << 30)

// site is a model of a cluster that knows the true bytes. It is also the Usage that its nodes report.
type site struct {
	st     *catalog.State
	places []catalog.Place // of all pools
	sizes  map[ids.Pool]int64
	dead   map[ids.Pool]bool
	data   map[ids.Volume]int64
}

func newSite() *site {
	st := catalog.Empty()
	st.Epoch, st.Upgraded, st.Classes = 1, catalog.Version, map[ids.Pool]catalog.PoolClass{}

	return &site{st: st, sizes: map[ids.Pool]int64{}, dead: map[ids.Pool]bool{}, data: map[ids.Volume]int64{}}
}

func (s *site) addPool(node byte, class string, size int64) catalog.Place {
	p := catalog.Place{Node: ids.Node{node}, Pool: ids.Pool{node, byte(len(s.places))}}

	n := s.st.Nodes[p.Node]
	n.ID, n.Name, n.Version = p.Node, fmt.Sprint("node", node), catalog.Version
	n.Pools = append(n.Pools, catalog.Pool{ID: p.Pool})

	s.st.Nodes[n.ID], s.st.Classes[p.Pool] = n, catalog.PoolClass{Class: class}
	s.places, s.sizes[p.Pool] = append(s.places, p), size

	return p
}

func (s *site) addVolume(size, data int64, class string, places ...catalog.Place) catalog.Volume {
	number := len(s.st.Volumes) + 1
	v := catalog.Volume{ID: ids.Volume{byte(number)}, Name: fmt.Sprint("vm", number), Size: size, Class: class,
		Replicas: places, InSync: places, Wanted: len(places), Version: 1, LastServed: 1}
	s.st.Volumes[v.ID], s.data[v.ID] = v, data

	return v
}

// free returns the bytes of a pool that are neither used nor reserved for hosts.
func (s *site) free(pool ids.Pool) int64 {
	free := s.sizes[pool] - poolspace.HostReserve(s.sizes[pool])
	for id := range s.st.Volumes {
		free -= s.AllocatedIn(id, pool)
	}

	return free
}

func (s *site) cluster() Cluster {
	c := Cluster{View: s.st.NodesView(), State: s.st, Used: s}
	for _, p := range s.places {
		if !s.dead[p.Pool] {
			size := s.sizes[p.Pool]
			reserve := poolspace.HostReserve(size)
			c.Pools = append(c.Pools,
				PoolSpace{Node: p.Node, Pool: p.Pool, Size: size, Free: s.free(p.Pool) + reserve, Reserved: reserve})
		}
	}

	return c
}

func (s *site) AllocatedIn(id ids.Volume, pool ids.Pool) int64 {
	if v := s.st.Volumes[id]; !v.HasReplicaIn(pool) {
		return 0
	}

	return s.data[id]
}

func (s *site) WrittenIn(id ids.Volume, pool ids.Pool) (int64, bool) {
	return s.AllocatedIn(id, pool), !s.dead[pool]
}

func (s *site) CopySize(_ *catalog.State, v catalog.Volume) CopySize {
	return CopySize{Full: s.data[v.ID]}
}

func (s *site) Incoming(*catalog.State) map[ids.Pool]int64 { return nil }

// finish ends a move.
func (s *site) finish(m Move) {
	v := s.st.Volumes[m.Volume]
	v.Replicas = slices.DeleteFunc(slices.Clone(v.Replicas), func(p catalog.Place) bool { return p == m.From })
	v.Replicas = append(v.Replicas, m.To)
	v.InSync = v.Replicas
	s.st.Volumes[v.ID] = v
}

// generateSite returns two to seven nodes with mixed disks and thin volumes. Some sites have rooms, unencrypted pools,
// a dead disk, or a node in maintenance.
func generateSite(r *rand.Rand) *site {
	s, classes := newSite(), []string{"nvme", "ssd", "ssd", "hdd", "hdd"}
	nodes, rooms := 2+r.IntN(6), r.IntN(4)

	var plain []ids.Pool
	for i := range byte(nodes) {
		for range 1 + r.IntN(3) {
			p := s.addPool(i+1, classes[r.IntN(len(classes))], 100*gib<<r.IntN(4))
			if r.IntN(3) == 0 {
				plain = append(plain, p.Pool)
			}
		}

		if rooms > 1 {
			n := s.st.Nodes[ids.Node{i + 1}]
			n.Room = fmt.Sprint(r.IntN(rooms))
			s.st.Nodes[n.ID] = n
		}
	}

	if r.IntN(3) == 0 {
		s.st.DiskEncryption = catalog.DiskEncryption{Key: "key", NodeStatus: map[ids.Node]catalog.NodeEncryption{}}
		for id := range s.st.Nodes {
			s.st.DiskEncryption.NodeStatus[id] = catalog.NodeEncryption{UnencryptedPools: plain}
		}
	}

	for range 5 + r.IntN(40) {
		data, count := (1+r.Int64N(60))*gib, 1+r.IntN(min(nodes, catalog.MaxReplicas))

		var places []catalog.Place
		for _, i := range r.Perm(len(s.places)) {
			p := s.places[i]
			if len(places) < count && !catalog.HasNode(places, p.Node) && s.free(p.Pool)+4*gib >= data {
				places = append(places, p)
			}
		}

		if len(places) > 0 {
			s.addVolume(data<<r.IntN(3), data, []string{"ssd", "hdd", ""}[min(r.IntN(12), 2)], places...)
		}
	}

	switch p := s.places[r.IntN(len(s.places))]; r.IntN(5) {
	case 0:
		s.dead[p.Pool] = true
	case 1:
		s.st.Maintenance = p.Node
	}

	return s
}
