package admin

import (
	"net/netip"
	"reflect"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

func TestChangesThatRecallAVolume(t *testing.T) {
	leader, server, member, stranger := ids.Node{1}, ids.Node{2}, ids.Node{3}, ids.Node{4}
	id := ids.Volume{1}

	type change func(*catalog.State, *catalog.Volume)

	stateAfter := func(apply change) *catalog.State {
		v := catalog.Volume{ID: id, Name: "vm", Server: server, ServedBy: server, LastServed: 1,
			InSync: []catalog.Place{{Node: server}, {Node: member}}}
		st := &catalog.State{Epoch: 1, Leader: leader, Nodes: map[ids.Node]catalog.Node{server: {Name: "node2"}},
			Hosts: map[string]catalog.Host{"esx": {Name: "esx"}},
			Maps:  map[ids.Volume][]catalog.Mapping{id: {{Host: "esx"}}}}

		apply(st, &v)
		st.Volumes = map[ids.Volume]catalog.Volume{id: v}

		return st
	}
	choose := func(n ids.Node) change {
		return func(_ *catalog.State, v *catalog.Volume) { v.Server = n }
	}
	setPaths := func(paths string) change {
		return func(st *catalog.State, _ *catalog.Volume) { st.Hosts["esx"] = catalog.Host{Paths: paths} }
	}

	for name, c := range map[string]struct {
		apply      change
		isRecalled bool
	}{
		"a host at the virtual address": {setPaths(catalog.PathsVirtual), true},
		"a redirected host":             {setPaths(catalog.PathsRedirect), true},
		"a host with multipath":         {setPaths(catalog.PathsNodes), false},
		"a server without a replica":    {choose(stranger), true},
		"a server with a replica":       {choose(member), false},
		"the leader as the server":      {choose(leader), false},
		"no chosen server":              {choose(ids.Node{}), false},
		"a first virtual address": {func(st *catalog.State, _ *catalog.Volume) {
			st.Overrides.Virtual.Portal = netip.MustParseAddrPort("192.0.2.1:3260")
		}, true},
		"a server in maintenance": {func(st *catalog.State, v *catalog.Volume) {
			st.Maintenance, v.Server = member, member
		}, true},
		"a stale replica of the server": {func(_ *catalog.State, v *catalog.Volume) { v.InSync = v.InSync[1:] }, false},
	} {
		var want []whatif.Step
		if c.isRecalled {
			want = append(want, whatif.Recall("node2", "vm"))
		}

		before, after := stateAfter(choose(server)), stateAfter(c.apply)
		if got := recalls(before, after, ""); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: expected the steps %v, got %v", name, want, got)
		}

		if got := recalls(after, after, ""); len(got) > 0 {
			t.Errorf("%s: expected no step for a later change, got %v", name, got)
		}

		canary := before.Volumes[id]
		canary.Name = "pmsapp-drill-1800000000-lun"
		before.Volumes[id] = canary

		if got := recalls(before, after, ""); len(got) > 0 {
			t.Errorf("%s: expected no step for the volume of a drill, got %v", name, got)
		}
	}
}
