package admin

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// TestPausedHasNoEnd: the status does not say when a paused resync will end.
func TestPausedHasNoEnd(t *testing.T) {
	place := catalog.Place{Node: ids.Node{2}, Pool: ids.Pool{3}}
	st := &catalog.State{}
	st.Resync.Paused = true
	r := gatherReplica(st, catalog.Volume{}, place, controller.VolumeStatus{},
		mirror.Status{Resync: &mirror.ResyncStatus{Node: place.Node, Done: 1, Total: 10, ETA: 2000}})
	if r.State != health.Resyncing || r.Seconds >= 0 {
		t.Errorf("%+v", r)
	}
}

// TestMapRefused: if a volume cannot be mapped to a host, the error names the command that removes the obstacle.
func TestMapRefused(t *testing.T) {
	v, seven, many := catalog.Volume{ID: ids.Volume{1}, Name: "v"}, uint16(7), uint16(16384)
	hosts := map[string]catalog.Host{"h": {Name: "h"}}
	for _, c := range []struct {
		st    catalog.State
		share bool
		w     api.NewMap
		want  string
	}{
		{catalog.State{Hosts: hosts}, false, api.NewMap{Host: "h"}, ""},
		{catalog.State{Hosts: hosts}, true, api.NewMap{Host: "h"}, "pmsapp share export v"},
		{catalog.State{}, false, api.NewMap{Host: "h"}, "pmsapp host add"},
		{catalog.State{Hosts: hosts, Exports: map[ids.Volume]catalog.Export{v.ID: {}}}, false, api.NewMap{Host: "h"},
			"pmsapp lun unexport v"},
		{catalog.State{Hosts: hosts, Maps: map[ids.Volume][]catalog.Mapping{v.ID: {{Host: "h", LUN: 1}}}}, false,
			api.NewMap{Host: "h", LUN: &seven}, "pmsapp lun unmap v h"},
		{catalog.State{Hosts: hosts, Maps: map[ids.Volume][]catalog.Mapping{{2}: {{Host: "h", LUN: 7}}}}, false,
			api.NewMap{Host: "h", LUN: &seven}, "LUN 7 of h is another volume"},
		{catalog.State{Hosts: hosts, Maps: map[ids.Volume][]catalog.Mapping{v.ID: {{Host: "h", LUN: 7}}}}, false,
			api.NewMap{Host: "h", LUN: &seven}, ""},
		{catalog.State{Hosts: hosts, Maps: map[ids.Volume][]catalog.Mapping{{2}: {{Host: "other", LUN: 7}}}}, false,
			api.NewMap{Host: "h", LUN: &seven}, ""},
		{catalog.State{Hosts: hosts}, false, api.NewMap{Host: "h", LUN: &many}, "0 to 16383"},
	} {
		v.Share = c.share
		err := mayMap(&c.st, v, c.w)
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%+v: %v, not %q", c.w, err, c.want)
		}
	}
}

// TestStillMembers: a node that was removed is not waited for, although this node's own list still has it.
func TestStillMembers(t *testing.T) {
	a, b, gone := catalog.Node{ID: ids.Node{1}}, catalog.Node{ID: ids.Node{2}}, catalog.Node{ID: ids.Node{3}}
	for _, c := range []struct {
		members map[ids.Node]bool
		want    int
	}{{map[ids.Node]bool{a.ID: true, b.ID: false}, 2}, {nil, 3}} {
		got := stillMembers([]catalog.Node{a, gone, b}, c.members)
		if len(got) != c.want || got[len(got)-1].ID != b.ID {
			t.Errorf("%v: %v", c.members, got)
		}
	}
}
