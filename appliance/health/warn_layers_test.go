package health

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// thinPool returns a thin pool of which some percent are free.
func thinPool(percent int64) warning.Layer {
	layer := warning.Layer{Kind: api.LayerThinPool, Name: "pve/data", State: api.LayerOK, Size: 1000 << 30,
		Free: percent * 10 << 30, MetadataSize: 1 << 30, MetadataFree: 1 << 29}
	if percent == 0 {
		layer.State = api.LayerFull
	}

	return layer
}

// putOn puts the pool of a node on a layer.
func (s *site) putOn(node int, layer warning.Layer) {
	p := s.pool(node)
	layer.Limits = layer.Free < p.Free
	p.Layers, p.Free = []warning.Layer{layer}, min(p.Free, layer.Free)
}

func (s *site) breakLayers() {
	s.pool(0).Layers = []warning.Layer{{Kind: api.LayerArray, Name: "md0", State: api.LayerDegraded}}
	s.pool(1).Layers = []warning.Layer{{Kind: api.LayerThinPool, Name: "pve/data", State: api.LayerUnknown}}
	s.pool(1).Path = "/dev/pve/pmsapp-data"
}

func TestLayerThatLacksSpaceIsTheOnlyProblem(t *testing.T) {
	lowMetadata := thinPool(90)
	lowMetadata.MetadataFree = 1 << 26
	zpool := warning.Layer{Kind: api.LayerZpool, Name: "rpool", State: api.LayerFull, Size: 1000 << 30}

	for layer, command := range map[warning.Layer]string{
		thinPool(10): "lvextend --extents", thinPool(4): "lvextend --extents", thinPool(1): "lvextend --extents",
		thinPool(0): "lvextend --extents", lowMetadata: "lvextend --poolmetadatasize", zpool: "zfs list",
	} {
		s := realSite()
		s.volume("vm1", InSync, InSync)
		s.putOn(1, layer)

		h := s.judged(t, layer.Title())
		if len(h.Problems) != 1 || !strings.HasPrefix(h.Problems[0].Command, command) {
			t.Errorf("%+v gives %d problems and %q, want one with %q", layer, len(h.Problems), h.Todo, command)
		}
	}
}

func TestPoolThatHangsOnFullLayerIsNoFailedDisk(t *testing.T) {
	s := realSite()
	s.volume("vm1", InSync, Unreachable)
	s.putOn(1, thinPool(0))
	s.pool(1).State, s.pool(1).Since = PoolFailed, s.Now

	h := s.judged(t, "a full thin pool")
	if len(h.Problems) != 1 || h.Problems[0].Cause.Kind != warning.LayerFull.Kind {
		t.Errorf("got %d problems and the headline %q, want only the full layer", len(h.Problems), h.Text)
	}
	if kinds := s.look(); kinds[warning.PoolFailed.Kind] != 0 {
		t.Errorf("got the warnings %v, want no pool-failed", kinds)
	}
}

func TestLayerHidesNoFaultOfThePoolItself(t *testing.T) {
	for want, harm := range map[warning.Kind]func(*Pool){
		warning.PoolFull.Kind:   func(p *Pool) { p.Free = 0 },
		warning.PoolFailed.Kind: func(p *Pool) { p.State = PoolFailed },
	} {
		s := realSite()
		s.volume("vm1", InSync, InSync)
		harm(s.pool(1))
		s.putOn(1, thinPool(10))

		if got := s.judged(t, string(want)).Problems[0].Cause.Kind; got != want {
			t.Errorf("the first problem is %s, want %s", got, want)
		}
	}
}

func TestReadOnlyThinPoolIsTheCauseOfItsFailedPool(t *testing.T) {
	s := realSite()
	s.volume("vm1", InSync, Unreachable)
	s.pool(1).Layers = []warning.Layer{{Kind: api.LayerThinPool, Name: "pve/data", State: api.LayerFailed}}
	s.pool(1).State, s.pool(1).Since = PoolFailed, s.Now

	if got := s.judged(t, "a read-only thin pool").Problems[0].Cause.Kind; got != warning.LayerDegraded.Kind {
		t.Errorf("the first problem is %s, want the thin pool", got)
	}
}

func TestAvailableSpaceIsWhatTheLayerLeavesToThePool(t *testing.T) {
	const free = 57 << 20

	layer := thinPool(1)
	layer.Free = free

	s := realSite()
	for i, n := range s.Nodes[:2] {
		s.putOn(i, layer)
		s.State.Nodes[n.ID] = catalog.Node{ID: n.ID, Pools: []catalog.Pool{{ID: s.pool(i).ID}}}
	}

	if got := s.Space().Capacity(capacity.Volumes{Replicas: 2}).Free; got > free || got < free*99/100 {
		t.Errorf("%d bytes are available, want %d less the checksums", got, free)
	}
}

func TestFullLayerStaysCriticalWhenItsReportsStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite()
		s.t, s.Now = t, time.Now()
		s.volume("vm1", InSync, InSync)

		box := newMailbox(t, s)
		box.after(func(s *site) { s.putOn(1, thinPool(1)) })
		box.after(func(s *site) {
			s.pool(1).Layers = []warning.Layer{{Kind: api.LayerThinPool, Name: "pve/data", State: api.LayerUnknown}}
		})

		box.mu.Lock()
		defer box.mu.Unlock()

		isFull := func(a catalog.Alarm) bool { return a.Kind == string(warning.LayerFull.Kind) }
		if !slices.ContainsFunc(slices.Collect(maps.Values(s.State.Alarms)), isFull) {
			t.Errorf("the alarms are %v, want layer-full until a report ends it", s.State.Alarms)
		}
	})
}
