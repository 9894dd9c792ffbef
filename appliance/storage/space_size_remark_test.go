package storage

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/appliance/api"
)

func TestSizeRemarkComparesAVolumeWithTheLargestPoolOfEachNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.on[0].disks.open[0].Size = 400 * gib
		s.addPool("/second", 100*gib)
		v := api.Volume{Name: "datastore", Size: 180 * gib, Replicas: []api.Replica{{Node: "node1"}, {Node: "node2"}}}

		if got := s.on[0].SizeRemark(t.Context(), v); !strings.Contains(got, "larger than any pool of node2") {
			t.Errorf("got the remark %q, want one about node2", got)
		}

		s.on[1].disks.open[1].Size = 200 * gib
		if got := s.on[0].SizeRemark(t.Context(), v); got != "" {
			t.Errorf("got the remark %q, want none for a volume that fits", got)
		}
	})
}
