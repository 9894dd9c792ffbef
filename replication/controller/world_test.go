package controller

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// world is a model of everything around a Core: a catalog that follows the rules of the state machine, and nodes that
// can be fenced.
type world struct {
	isUnnumbered bool // RecordServed stores no NextIntentSeq

	view  *catalog.View
	nodes map[ids.Node]*mnode
	order []ids.Node
	keeps bool // deleted volumes go to the trash
	trash []catalog.Volume
}

// mnode is a storage node.
type mnode struct {
	id       ids.Node
	down     bool
	accepted peer.Epoch
	recorded map[ids.Pool]bool            // which pools have recorded accepted: beside it on the catalog disk
	session  map[ids.Pool]peer.FencedPool // what the newest session found: Poll repeats what was before the fence
	pools    []*mpool
	terms    map[ids.Volume]uint32 // what the leader of the accepted epoch has told this process
}

type mpool struct {
	id       ids.Pool
	absent   bool
	busy     bool
	accepted []peer.EpochRange
	replicas []peer.FencedReplica
}

const mib = 1 << 20

func nodeID(s string) (id ids.Node)     { copy(id[:], s); return }
func poolID(s string) (id ids.Pool)     { copy(id[:], s); return }
func volumeID(s string) (id ids.Volume) { copy(id[:], s); return }

func lineageID(s string) (id ids.Lineage) {
	copy(id[:], s)
	return
}

// name returns the readable form of an id that was made by one of the functions above.
func name[T ~[16]byte](id T) string { return string(bytes.TrimRight(id[:], "\x00")) }

// newWorld returns an empty cluster.
func newWorld() *world {
	view := &catalog.View{Index: 1, Lineage: lineageID("catalog")}

	return &world{view: view, nodes: make(map[ids.Node]*mnode)}
}

func (w *world) addNode(n string, witness bool, pools ...string) {
	id := nodeID(n)
	v := w.change()
	tn := catalog.NodeView{ID: id, Name: n, Witness: witness}
	if !witness {
		m := &mnode{id: id}
		for _, p := range pools {
			m.pools = append(m.pools, &mpool{id: poolID(p)})
			tn.Pools = append(tn.Pools, poolID(p))
		}
		w.nodes[id] = m
		w.order = append(w.order, id)
	}
	v.Nodes = append(v.Nodes, tn)
	w.view = v
}

// place returns the pool "a.1" of node a, for example.
func place(s string) catalog.Place {
	n, _, _ := strings.Cut(s, ".")
	return catalog.Place{Node: nodeID(n), Pool: poolID(s)}
}

func (w *world) pool(p catalog.Place) *mpool {
	for _, mp := range w.nodes[p.Node].pools {
		if mp.id == p.Pool {
			return mp
		}
	}
	return nil
}

func (w *world) addVolume(id string, places ...string) {
	v := w.change()
	tv := catalog.Volume{ID: volumeID(id), Lineage: lineageID("L" + id), Name: id, Size: mib, Region: mib, Logical: 512,
		Version: 1}
	for _, s := range places {
		p := place(s)
		tv.Replicas = append(tv.Replicas, p)
		w.pool(p).put(specOf(&tv, p))
	}
	tv.InSync = slices.Clone(tv.Replicas)
	v.Volumes = append(v.Volumes, tv)
	w.view = v
}

func (p *mpool) replica(v ids.Volume) *peer.FencedReplica {
	for i := range p.replicas {
		if p.replicas[i].Spec.Volume == v {
			return &p.replicas[i]
		}
	}
	return nil
}

func (p *mpool) put(s peer.Spec) {
	if r := p.replica(s.Volume); r != nil {
		*r = peer.FencedReplica{Spec: s}
		return
	}
	p.replicas = append(p.replicas, peer.FencedReplica{Spec: s})
}

func (p *mpool) remove(v ids.Volume) {
	p.replicas = slices.DeleteFunc(p.replicas, func(r peer.FencedReplica) bool { return r.Spec.Volume == v })
}

// change begins the next state of the catalog.
func (w *world) change() *catalog.View {
	v := *w.view
	v.Index++
	v.Volumes = slices.Clone(v.Volumes)
	for i := range v.Volumes {
		v.Volumes[i].InSync = slices.Clone(v.Volumes[i].InSync)
	}
	v.Nodes = slices.Clone(v.Nodes)
	v.Deleted, v.Trash = slices.Clone(v.Deleted), slices.Clone(v.Trash)
	return &v
}

var errDown = errors.New("connection refused")

func ms(n int) time.Duration { return time.Duration(n) * time.Millisecond }

// reborn moves the pools of a node, with their replicas, to a new identity of the same machine, as the catalog does.
func (w *world) reborn(old, id string) {
	m := w.nodes[nodeID(old)]
	delete(w.nodes, m.id)
	w.order[slices.Index(w.order, m.id)] = nodeID(id)
	m.id, m.accepted, m.recorded = nodeID(id), 0, nil
	w.nodes[m.id] = m
	v := w.change()
	for i := range v.Nodes {
		if v.Nodes[i].ID == nodeID(old) {
			v.Nodes[i].ID, v.Nodes[i].Name = m.id, id
		}
	}
	move := func(ps []catalog.Place) []catalog.Place {
		ps = slices.Clone(ps)
		for i := range ps {
			if ps[i].Node == nodeID(old) {
				ps[i].Node = m.id
			}
		}
		return ps
	}
	for i := range v.Volumes {
		tv := &v.Volumes[i]
		tv.Replicas, tv.InSync = move(tv.Replicas), move(tv.InSync)
		tv.Version++
	}
	w.view = v
}
