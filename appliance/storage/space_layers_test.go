package storage

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// fillThinPool puts the node's pool on a thin pool that is full.
func (n *node) fillThinPool(t *testing.T) {
	n.layers.Root = t.TempDir()
	n.disks.open[0].Path = "/dev/dm-0"

	for name, text := range map[string]string{
		"dev/dm-0":                     "",
		"sys/block/dm-0/dm/uuid":       "LVM-x-tpool",
		"sys/block/dm-0/dm/name":       "pve-data-tpool",
		"run/pmsapp-layers/thin-pools": "pve-data-tpool: 0 419430400 thin-pool 1 9/99 200/200 - out_of_data_space\n",
	} {
		path := filepath.Join(n.layers.Root, name)

		err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644))
		if err != nil {
			t.Fatal(err)
		}
	}

	n.layers.Update(n.disks.open)
}

func TestFullLayerCountsForEverythingButDeletions(t *testing.T) {
	s, ctx := newSite(t), context.Background()
	leader, other := s.on[0], s.on[1]
	at := catalog.Place{Node: s.Nodes[1].Self(), Pool: other.disks.open[0].ID}
	other.fillThinPool(t)

	if shown := leader.PoolsOf(ctx, time.Minute)[at.Node][0]; shown.Free != 0 {
		t.Errorf("the leader sees %d free bytes, want 0", shown.Free)
	}
	if usage := leader.MeasureSnapshots(ctx, at, nil); usage.Free != 90*gib {
		t.Errorf("snapshots are reclaimed by %d free bytes, want the nominal 90 GiB", usage.Free)
	}
	isFull := func(p capacity.Pool) bool { return p.IsFull() }
	if pools := leader.NominalSpaceNow(ctx).Pools; slices.ContainsFunc(pools, isFull) {
		t.Errorf("locks are stopped by the pools %+v, want none of them full", pools)
	}
	if lacks, _ := (trashAdapter{leader.Manager}).Shortfall(ctx, at); lacks > 0 {
		t.Errorf("the trash is to free %d bytes, want none", lacks)
	}

	olderCall := cluster.Method[struct{}, []api.Pool](callPools)
	pools, err := cluster.Call(ctx, leader.cfg.Cluster, at.Node, olderCall, struct{}{})
	if err != nil || pools[0].Free != 90*gib {
		t.Errorf("an older leader gets %+v, %v; want the nominal 90 GiB", pools, err)
	}
}

func TestPoolThatHangsOnFullLayerNamesTheLayer(t *testing.T) {
	n := newSite(t).on[0]
	n.disks.open[0].Err = replica.ErrHangs
	n.fillThinPool(t)

	if got, want := n.OwnPools()[0].State, "the thin pool pve/data below it is full"; got != want {
		t.Errorf("got the state %q, want %q", got, want)
	}
}

// A zvol refuses writes at once, whereas a thin pool holds them.
func TestPoolOnFullZpoolIsNotCalledAFailedDisk(t *testing.T) {
	layers := []api.PoolLayer{{Kind: api.LayerZpool, Name: "rpool", State: api.LayerFull}}

	if got, want := explainFailure(replica.ErrDeviceFull, layers), "the zpool rpool below it is full"; got != want {
		t.Errorf("got the state %q, want %q", got, want)
	}
}

func TestEventsOfPoolOnFullLayerAdviseNoNewDisk(t *testing.T) {
	s := newSite(t)
	leader := s.on[0]
	s.on[1].fillThinPool(t)
	leader.polledReports.Store(new(leader.pollPools(t.Context(), time.Minute)))

	for _, c := range []struct {
		kind        event.Kind
		args        event.Args
		blamesLayer bool
	}{
		{event.DiskError, event.Args{Pool: "/dev/dm-0"}, true},
		{event.PoolFilling, event.Args{Pool: "/dev/dm-0"}, true},
		{event.PoolFull, event.Args{Pool: "/dev/dm-0"}, true},
		{event.PoolFull, event.Args{Case: event.BySnapshots}, true},
		{event.DiskError, event.Args{Pool: "/dev/dm-0", Bytes: 4096}, false}, // a failed read
		{event.DiskError, event.Args{Pool: "/dev/sdb"}, false},
	} {
		e := event.Event{Kind: c.kind, Node: s.Nodes[1].Self(), Args: c.args}
		e.Args.Layer = leader.layerBehind(e)
		guidance, _ := e.Guidance()

		advisesDisk := strings.Contains(guidance.Command, "pool add") || strings.Contains(guidance.Do, "replace")
		if strings.Contains(e.Text(), "thin pool pve/data") != c.blamesLayer || advisesDisk == c.blamesLayer {
			t.Errorf("got %q and %+v; want that they blame the thin pool: %v", e.Text(), guidance, c.blamesLayer)
		}
	}
}
