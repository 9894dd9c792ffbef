package luns

import (
	"errors"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// A host is shown only the portals that discovery reports to it. Programs still get all of them.
func TestPortalsFollowPaths(t *testing.T) {
	const virtual = "192.0.2.10:3260"
	nodes := []string{"192.0.2.1:3260", "192.0.2.2:3260"}
	st := catalog.Empty()
	st.Nodes = map[ids.Node]catalog.Node{{1}: {Name: "a", Portal: nodes[0]}, {2}: {Name: "b", Portal: nodes[1]},
		{3}: {Name: "c", Portal: "192.0.2.3:3260", Witness: true}}
	v := catalog.Volume{ID: ids.Volume{1}, Name: "vm1"}
	for _, c := range []struct {
		virtual, paths string
		want           []string
	}{{virtual, "", []string{virtual}}, {virtual, catalog.PathsVirtual, []string{virtual}}, {"", "", nodes},
		{virtual, catalog.PathsNodes, nodes}, {virtual, catalog.PathsRedirect, nodes}} {
		b, e := New(Config{FileVirtual: c.virtual}), catalog.Export{Paths: c.paths}
		st.Exports = map[ids.Volume]catalog.Export{v.ID: e}
		st.Hosts = map[string]catalog.Host{"h": {IQNs: []string{"iqn.h"}, Paths: c.paths}}
		all := nodes
		if c.virtual != "" {
			all = slices.Concat([]string{virtual}, nodes)
		}
		l := b.ShowLUN(st, v, e)
		exported := b.ShowSnapshotLUN(st, catalog.Snapshot{Volume: v.ID, Export: &catalog.SnapshotExport{}})
		mapped := b.ShowSnapshotLUN(st, catalog.Snapshot{Export: &catalog.SnapshotExport{Host: "h"}})
		for i, got := range [][2][]string{{l.HostPortals, l.Portals}, {exported.HostPortals, exported.Portals},
			{mapped.HostPortals, mapped.Portals}} {
			if !slices.Equal(got[0], c.want) || !slices.Equal(got[1], all) {
				t.Errorf("%+v, %d: %v", c, i, got)
			}
		}
	}
}

// The script for Hyper-V relies on SeveralWriters to keep two hosts from one file system.
func TestSeveralWriters(t *testing.T) {
	v := catalog.Volume{ID: ids.Volume{1}, Name: "vm1"}
	one, two := []string{"iqn.a"}, []string{"iqn.a", "iqn.b"}
	type maps = []catalog.Mapping
	for name, c := range map[string]struct {
		export  *catalog.Export
		maps    maps
		host    string
		several bool
		names   []string
		err     error
	}{
		"any initiator":        {export: &catalog.Export{}, several: true},
		"one initiator":        {export: &catalog.Export{Initiators: one}, names: one},
		"two initiators":       {export: &catalog.Export{Initiators: two}, several: true, names: two},
		"read-only":            {export: &catalog.Export{ReadOnly: true}},
		"one host":             {maps: maps{{Host: "a"}}, names: one},
		"two hosts":            {maps: maps{{Host: "a"}, {Host: "b"}}, several: true, names: two},
		"one of two":           {maps: maps{{Host: "a"}, {Host: "b"}}, host: "a", several: true, names: one},
		"the other reads":      {maps: maps{{Host: "a"}, {Host: "b", ReadOnly: true}}, host: "a", names: one},
		"different numbers":    {maps: maps{{Host: "a"}, {Host: "b", LUN: 2}}, err: api.ErrInvalid},
		"an export and a host": {export: &catalog.Export{}, host: "a", several: true},
		"not for that host":    {maps: maps{{Host: "a"}}, host: "b", err: api.ErrNotFound},
		"for no host":          {err: api.ErrConflict},
	} {
		st := catalog.Empty()
		st.Hosts = map[string]catalog.Host{"a": {IQNs: two[:1]}, "b": {IQNs: two[1:]}}
		st.Maps = map[ids.Volume][]catalog.Mapping{v.ID: c.maps}
		if c.export != nil {
			st.Exports = map[ids.Volume]catalog.Export{v.ID: *c.export}
		}
		a, err := volumeAccess(st, v, c.host, "common")
		if !errors.Is(err, c.err) || a.lun.SeveralWriters != c.several || !slices.Equal(a.lun.Initiators, c.names) {
			t.Errorf("%s: %+v, %v", name, a, err)
		}
	}
}

// The script for Samba relies on SoleInitiator to keep a second guest from its file system.
func TestSoleInitiatorIsSetOnlyIfNobodyElseIsAdmitted(t *testing.T) {
	v := catalog.Volume{ID: ids.Volume{1}, Name: "vm1"}
	one, two := []string{"iqn.a"}, []string{"iqn.b", "iqn.c"}

	for name, c := range map[string]struct {
		export     *catalog.Export
		maps       []catalog.Mapping
		host, want string
	}{
		"one initiator":         {export: &catalog.Export{Initiators: one}, want: "iqn.a"},
		"one host":              {maps: []catalog.Mapping{{Host: "a"}}, want: "iqn.a"},
		"any initiator":         {export: &catalog.Export{}},
		"one of two initiators": {export: &catalog.Export{Initiators: two}, host: "iqn.b"},
		"a host with two names": {maps: []catalog.Mapping{{Host: "b"}}},
		"another host reads":    {maps: []catalog.Mapping{{Host: "a"}, {Host: "b", ReadOnly: true}}, host: "a"},
	} {
		st := catalog.Empty()
		st.Hosts = map[string]catalog.Host{"a": {IQNs: one}, "b": {IQNs: two}}
		st.Maps = map[ids.Volume][]catalog.Mapping{v.ID: c.maps}
		if c.export != nil {
			st.Exports = map[ids.Volume]catalog.Export{v.ID: *c.export}
		}

		a, err := volumeAccess(st, v, c.host, "common")
		if err != nil || a.lun.SoleInitiator != c.want {
			t.Errorf("%s: got the sole initiator %q and the error %v, want %q", name, a.lun.SoleInitiator, err, c.want)
		}
	}
}
