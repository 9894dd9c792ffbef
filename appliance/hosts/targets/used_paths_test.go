package targets

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

func TestNodeRemembersOnlySessionsThatMayBeOneOfSeveralPaths(t *testing.T) {
	for name, c := range map[string]struct {
		isid  iscsi.ISID
		group uint16
		paths Paths
		want  int
	}{
		"Linux":                     {linuxPort(1), groupA, PathsNodes, 2},
		"Windows":                   {iscsi.ISID{0x40, 0, 1, 0x37}, groupA, PathsNodes, 2},
		"without a virtual address": {linuxPort(1), groupA, PathsVirtual, 2},
		"at the virtual address":    {linuxPort(1), VirtualGroup, PathsVirtual, 0},
		"with redirection":          {linuxPort(1), groupA, PathsRedirect, 0},
		"QEMU":                      {portName(1), groupA, PathsNodes, 0},
	} {
		r, export := newRegistry(new(true)), exportOf(ids.NewVolume())
		export.Paths = c.paths
		if err := r.Apply([]Export{export}, nil, nil); err != nil {
			t.Fatal(err)
		}

		r.Serve(export.Volume, disk{}, nil)

		for _, portal := range []string{"192.0.2.1:3260", "192.0.2.1:3260", "198.51.100.1:3260"} {
			l := login("vol", "iqn.h", "", new(error))
			l.ISID, l.Group, l.Portal = c.isid, c.group, netip.MustParseAddrPort(portal)

			o, err := r.Open(l)
			if err != nil {
				t.Fatal(err)
			}

			o.Nexus.End(target.ErrLogout)
		}

		if err := r.Apply(nil, nil, nil); err != nil {
			t.Fatal(err)
		}

		if got := r.PathHistory(PathQuery{Volume: export.Volume}).Paths; len(got) != c.want {
			t.Errorf("%s: expected %d paths after the end of the export, got %v", name, c.want, got)
		}
		if got := r.PathHistory(PathQuery{Volume: export.Volume, Fence: 9}).Paths; len(got) > 0 {
			t.Errorf("%s: expected no paths since a later fence, got %v", name, got)
		}
	}
}

func TestOnlyAnInitiatorThatMayHaveHadSeveralPathsIsNamed(t *testing.T) {
	knows := func(initiator string) PathHistory {
		return PathHistory{Age: time.Hour, Paths: []PastPath{{initiator, time.Minute}}}
	}

	for name, c := range map[string]struct {
		other PathHistory
		want  []string
	}{
		"a second path":      {knows("iqn.a"), []string{"iqn.a"}},
		"another host":       {knows("iqn.b"), nil},
		"no other path":      {PathHistory{Age: time.Hour}, nil},
		"a node's restart":   {PathHistory{Age: time.Second}, []string{"iqn.a"}},
		"a node that's dead": {PathHistory{}, []string{"iqn.a"}},
	} {
		if got := MultipathInitiators([]PathHistory{knows("iqn.a"), c.other}); !slices.Equal(got, c.want) {
			t.Errorf("%s: expected %v, got %v", name, c.want, got)
		}
	}
}
