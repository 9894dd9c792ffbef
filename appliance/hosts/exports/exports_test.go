package exports

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestActive: hosts use a volume at the node that serves it, and its snapshots at the leader.
func TestActive(t *testing.T) {
	leader, server := ids.Node(ids.New()), ids.Node(ids.New())
	s := &catalog.State{Epoch: 5, Leader: leader, Nodes: map[ids.Node]catalog.Node{leader: {Group: 3},
		server: {Group: 4}}}
	set := []catalog.Place{{Node: leader}, {Node: server}}
	for name, x := range map[string]struct {
		volume            catalog.Volume
		active, snapshots uint16
	}{
		"the leader serves":         {catalog.Volume{LastServed: 5}, 3, 3},
		"another node serves":       {catalog.Volume{LastServed: 5, ServedBy: server}, 4, 3},
		"no node has served it yet": {catalog.Volume{}, 0, 0},
		"it was served before that": {catalog.Volume{LastServed: 4, ServedBy: server}, 0, 0},
		"and is to go on": {catalog.Volume{LastServed: 4, ServedBy: server, Server: server, InSync: set},
			4, 0},
		"but it is not in sync": {catalog.Volume{LastServed: 4, ServedBy: server, Server: server, InSync: set[:1]},
			0, 0},
		"but the catalog is restored": {catalog.Volume{LastServed: 4, ServedBy: server, Server: server, InSync: set,
			Foreign: true}, 0, 0},
	} {
		if a, r := ActiveGroup(s, x.volume), snapshotGroup(s, x.volume); a != x.active || r != x.snapshots {
			t.Errorf("%s: hosts use the volume at %d, and its snapshots at %d", name, a, r)
		}
	}
}

// TestGeometry: while no mirror is open, hosts are told what the mirror will say. A host asks for the write cache only
// when it finds a path. If it was told that there is none, it would never flush a volume that acknowledges from memory.
func TestGeometry(t *testing.T) {
	for name, x := range map[string]struct {
		volume   catalog.Volume
		volatile bool
	}{
		"on disks":      {catalog.Volume{Losses: 2}, false},
		"in memory":     {catalog.Volume{Memory: true}, true},
		"not any more":  {catalog.Volume{Volatile: []catalog.VolatileMember{{}}, Losses: 3}, true},
		"never written": {catalog.Volume{}, false},
	} {
		if g := Geometry(x.volume); g.Volatile != x.volatile || g.Losses != x.volume.Losses {
			t.Errorf("%s: %+v", name, g)
		}
	}
}
