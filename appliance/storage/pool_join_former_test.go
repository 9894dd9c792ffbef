package storage

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/replication/replica"
)

func TestRemovedJoinedPoolIsKeptIfItMayBeNeededAgain(t *testing.T) {
	for _, c := range []struct {
		want   string
		change func(*site)
	}{
		{"<nil>", func(*site) {}},
		{"its last copy", func(s *site) { s.Nodes[1].Kill() }},
		{"its last copy", func(s *site) { s.on[1].disks.open[0].Err = replica.ErrCorrupt }},
		{"is a pool of node2", func(s *site) { s.addPool("/dev/pmsapp_00000a/joined", gib) }},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t)
			s.Volume("vm1", gib, s.Nodes[1])
			c.change(s)

			err := s.on[0].checkStillUnneeded(t.Context(), "/dev/mapper/pmsapp_00000a-joined")
			if !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("got the error %v, want %q", err, c.want)
			}
		})
	}
}
