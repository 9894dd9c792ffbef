package admin

import (
	"reflect"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

var mailVolume, spareVolume, sharedVolume = ids.Volume{1}, ids.Volume{2}, ids.Volume{3}

// siteWithSecret has two LUNs that are mapped to pve, which uses CHAP, and an export that it shares with esx.
func siteWithSecret() *catalog.State {
	leader, other := ids.Node{1}, ids.Node{2}
	st := &catalog.State{Epoch: 1, Leader: leader, Volumes: map[ids.Volume]catalog.Volume{},
		Nodes: map[ids.Node]catalog.Node{leader: {Name: "node1"}, other: {Name: "node2"}},
		Hosts: map[string]catalog.Host{
			"pve": {Name: "pve", CHAPUser: "pve", Paths: catalog.PathsNodes},
			"esx": {Name: "esx", Paths: catalog.PathsNodes},
		},
		Maps: map[ids.Volume][]catalog.Mapping{
			mailVolume:  {{Host: "pve"}},
			spareVolume: {{Host: "pve"}, {Host: "esx"}},
		},
		Exports: map[ids.Volume]catalog.Export{
			sharedVolume: {Hosts: []catalog.ExportHost{{Name: "esx"}, {Name: "pve"}}},
		}}

	for id, name := range map[ids.Volume]string{mailVolume: "mail", spareVolume: "spare", sharedVolume: "shared"} {
		st.Volumes[id] = catalog.Volume{ID: id, Name: name, LastServed: 1,
			InSync: []catalog.Place{{Node: leader}, {Node: other}}}
	}

	return st
}

func TestChangesThatEndASessionWithASecret(t *testing.T) {
	changeExport := func(change func(*catalog.Export)) func(*catalog.State) {
		return func(st *catalog.State) {
			e := st.Exports[sharedVolume]
			change(&e)
			st.Exports[sharedVolume] = e
		}
	}
	serveBy := func(n ids.Node) func(*catalog.State) {
		return func(st *catalog.State) {
			v := st.Volumes[mailVolume]
			v.Server = n
			st.Volumes[mailVolume] = v
		}
	}
	ofExport := []whatif.Step{whatif.Disconnect("node1", "pve", "shared")}

	for name, c := range map[string]struct {
		apply func(*catalog.State)
		want  []whatif.Step
	}{
		"unmapping or deleting another volume": {func(st *catalog.State) { delete(st.Maps, spareVolume) },
			[]whatif.Step{whatif.Disconnect("node1", "pve", "mail")}},
		"making another volume read-only": {func(st *catalog.State) { st.Maps[spareVolume][0].ReadOnly = true },
			[]whatif.Step{whatif.Disconnect("node1", "pve", "mail", "spare")}},
		"taking another host out of an export": {changeExport(func(e *catalog.Export) { e.Hosts = e.Hosts[1:] }),
			ofExport},
		"other paths of an export": {changeExport(func(e *catalog.Export) { e.Paths = catalog.PathsNodes }), ofExport},
		"another server":           {serveBy(ids.Node{2}), []whatif.Step{whatif.Switchover("node1", "pve", "mail")}},

		"choosing the present server": {serveBy(ids.Node{1}), nil},
		"a further mapping":           {func(st *catalog.State) { st.Maps[mailVolume] = st.Maps[spareVolume] }, nil},
		"a further host of an export": {changeExport(func(e *catalog.Export) {
			e.Hosts = append(e.Hosts, catalog.ExportHost{Name: "xcp"})
		}), nil},
		"unmapping a host without CHAP": {func(st *catalog.State) {
			st.Maps[spareVolume] = st.Maps[spareVolume][:1]
		}, nil},
		"the end of an export, which has its own harm": {func(st *catalog.State) { st.Exports = nil }, nil},
	} {
		after := siteWithSecret()
		c.apply(after)

		if got := disconnects(siteWithSecret(), after, ""); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: expected the steps %v, got %v", name, c.want, got)
		}
	}
}
