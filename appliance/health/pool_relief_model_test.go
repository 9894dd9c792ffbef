package health

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// This file has a model of a site whose guests have filled a disk. It knows the true bytes of everything.

const gib = int64(1) << 30

type modelDisk struct {
	catalog.Place
	path, class string
	size        int64
	layer       int64 // the size of the thin pool below it; 0: there is none
}

type modelVolume struct {
	id               ids.Volume
	name, class      string
	size, data, kept int64
	isDeleted        bool
	on               []*modelDisk
}

type modelSite struct {
	storageNodes int
	hasWitness   bool
	disks        []*modelDisk
	volumes      []*modelVolume
	made         byte // counts the disks
}

func (s *modelSite) addDisk(node ids.Node, size int64, class string) *modelDisk {
	s.made++
	d := &modelDisk{Node: node, Pool: ids.Pool{s.made}, path: fmt.Sprint("/dev/disk", s.made),
		size: size, class: class}
	s.disks = append(s.disks, d)

	return d
}

func (s *modelSite) volumesOn(d *modelDisk) []*modelVolume {
	return slices.DeleteFunc(slices.Clone(s.volumes), func(v *modelVolume) bool { return !slices.Contains(v.on, d) })
}

// usable returns the bytes of a disk that its layer backs.
func (d *modelDisk) usable() int64 {
	if d.layer > 0 {
		return min(d.layer, d.size)
	}

	return d.size
}

func (s *modelSite) free(d *modelDisk) int64 {
	free := d.usable()
	for _, v := range s.volumesOn(d) {
		free -= v.data + v.kept
	}

	return free
}

// writable returns how much a guest can add to a volume.
func (s *modelSite) writable(v *modelVolume) int64 {
	most := s.free(v.on[0])
	for _, d := range v.on {
		most = min(most, s.free(d))
	}

	return most
}

// generateFullSite makes one node, two with a witness, or five, and lets guests write until a disk is full.
func generateFullSite(seed uint64) *modelSite {
	r := rand.New(rand.NewPCG(seed, 0))
	s := &modelSite{storageNodes: []int{1, 2, 5}[seed%3], hasWitness: seed%3 == 1}
	size := (100 + r.Int64N(4000)) * gib

	var first []*modelDisk
	for n := range s.storageNodes {
		for i := range 1 + r.IntN(2)*r.IntN(4) {
			d := s.addDisk(ids.Node{byte(n + 1)}, size*[]int64{2, 4, 4, 4, 8}[r.IntN(5)]/4, catalog.SSD)
			switch kind := r.IntN(12); {
			case kind == 0:
				d.layer = d.size / 2
			case kind == 1:
				d.path = fmt.Sprintf("/dev/mapper/pmsapp_%06x-joined", s.made)
			case kind == 2 && i > 0:
				d.class = catalog.HDD
			}

			if i == 0 {
				first = append(first, d)
			}
		}
	}

	// The volumes date from when the site had fewer nodes.
	first = first[:min(len(first), 2+r.IntN(4))]
	count := []int{1, 1, 2, 3, 6, 20}[r.IntN(6)]
	for i := range count {
		v := &modelVolume{id: ids.Volume{byte(i + 1)}, name: fmt.Sprint("vm", i), isDeleted: i > 0 && r.IntN(12) == 0,
			size: size * (60 + r.Int64N(120)) / 100 / int64(count)}
		if r.IntN(4) == 0 {
			v.class = catalog.SSD
		}

		for _, n := range r.Perm(len(first))[:min(len(first), []int{1, 2, 2, 2, 3}[r.IntN(5)])] {
			v.on = append(v.on, first[n])
		}
		s.volumes = append(s.volumes, v)
	}

	s.writeUntilFull(r)

	return s
}

// writeUntilFull lets the guests write. Snapshots keep what a full volume overwrites.
func (s *modelSite) writeUntilFull(r *rand.Rand) {
	for {
		v := s.volumes[r.IntN(len(s.volumes))]
		bytes := min(1+r.Int64N(v.size/10), s.writable(v))
		added := min(bytes, v.size-v.data)
		v.data, v.kept = v.data+added, v.kept+bytes-added

		if s.writable(v) == 0 && !v.isDeleted {
			return
		}
		if s.writable(v) == 0 {
			v.data, v.kept = v.data/2, v.kept/2
		}
	}
}

// facts returns what the leader knows of the site.
func (s *modelSite) facts() Facts {
	base := newSite()
	like := *base.node(0)
	base.Nodes, base.Votes, base.OverSubscription = nil, s.storageNodes, 2

	for n := range s.storageNodes {
		node := like
		node.ID, node.Name, node.Pools = ids.Node{byte(n + 1)}, fmt.Sprint("node", n+1), nil
		base.Nodes = append(base.Nodes, node)
	}

	if s.hasWitness {
		base.Nodes = append(base.Nodes, *newSite().node(2))
		base.Votes++
	}

	base.State.Classes = map[ids.Pool]catalog.PoolClass{}
	for _, d := range s.disks {
		p := Pool{ID: d.Pool, Node: d.Node, Path: d.path, Size: d.usable(), Free: s.free(d), State: PoolOK,
			Class: d.class}
		if d.usable() < d.size { // Another warning would advise if the layer had figures.
			p.Layers = []warning.Layer{{Kind: api.LayerThinPool, Name: "vg/" + d.path[5:], State: "ok", Limits: true}}
		}

		node := base.node(int(d.Node[0]) - 1)
		node.Pools = append(node.Pools, p)
		base.State.Classes[d.Pool] = catalog.PoolClass{Class: d.class}
	}

	var usage []replica.SpaceUsage
	for _, v := range s.volumes {
		usage = append(usage, v.addTo(base)...)
	}
	base.Used = capacity.UsedFrom(map[ids.Node][]replica.SpaceUsage{{}: usage})

	return base.facts()
}

// addTo lists a volume in a site, and returns what its replicas use.
func (v *modelVolume) addTo(s *site) (usage []replica.SpaceUsage) {
	record := catalog.Volume{ID: v.id, Name: v.name, Size: v.size, Wanted: len(v.on), Class: v.class}
	shown := Volume{ID: v.id, Name: v.name, Size: v.size, Wanted: len(v.on), State: controller.Serving}
	snapshot := catalog.Snapshot{ID: ids.ID(v.id), Volume: v.id, Name: "monday"}

	// Half of the volumes have locked snapshots.
	if v.id[0]%2 == 1 {
		snapshot.LockedUntil = s.Now.AddDate(0, 1, 0)
	}

	for _, d := range v.on {
		record.Replicas = append(record.Replicas, d.Place)
		shown.Replicas = append(shown.Replicas, Replica{Place: d.Place, State: InSync})
		snapshot.CompleteIn = append(snapshot.CompleteIn, d.Pool)
		usage = append(usage, replica.SpaceUsage{Volume: v.id, Pool: d.Pool, Data: v.data, Undo: v.kept,
			Points: map[ids.ID]int64{snapshot.ID: v.kept}})
	}
	record.InSync = record.Replicas

	if v.isDeleted {
		s.State.Trash[v.id] = catalog.TrashedVolume{Volume: record}
		return usage
	}

	s.Volumes, s.State.Volumes[v.id] = append(s.Volumes, shown), record
	if v.kept > 0 {
		s.State.Snapshots[v.id] = []catalog.Snapshot{snapshot}
	}

	return usage
}
