package health

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

const joinedPool = "/dev/mapper/pmsapp_00000a-joined"

func TestAdviceForAFullPoolDependsOnWhetherItsVolumeFits(t *testing.T) {
	for _, c := range []struct {
		path        string
		sizePercent int64   // of the volume, relative to the pool
		emptyPools  []int64 // their sizes, likewise
		replicas    int
		want        string
	}{
		{realDisk, 50, nil, 2, "Add a disk"},
		{realDisk, 180, nil, 2, "needs a larger pool. Add a disk of at least 2.5 TiB"},
		{realDisk, 180, []int64{90}, 2, "Remove the empty and the full pool"},
		{realDisk, 180, []int64{25, 25}, 2, "Remove the empty and the full pool"},
		{realDisk, 180, []int64{25, 25}, 1, "needs a larger pool. Add a disk of at least 2.5 TiB"},
		{realDisk, 180, []int64{100, 100, 100}, 2, "Remove the empty pools"},
		{joinedPool, 180, []int64{100, 100, 100}, 2, "pmsapp pool extend"},
	} {
		for _, freePercent := range []int64{0, 10} {
			s := realSite()
			pool := s.pool(1)
			pool.Path, pool.Free = c.path, pool.Size/100*freePercent

			v := s.State.Volumes[s.volume("datastore", InSync, InSync).ID]
			v.Size = pool.Size / 100 * c.sizePercent
			v.InSync = v.InSync[2-c.replicas:]
			s.State.Volumes[v.ID] = v

			for i, percent := range c.emptyPools {
				empty := *pool
				empty.ID, empty.Path = ids.Pool{0xff, byte(i)}, fmt.Sprint("/dev/disk", i)
				empty.Size, empty.Free = pool.Size/100*percent, pool.Size/100*percent
				s.node(1).Pools = append(s.node(1).Pools, empty)
			}

			if got := s.judged(t, c.want).Problems[0].Todo(); !strings.Contains(got, c.want) {
				t.Errorf("%+v with %d %% free: got the advice %q, want %q", c, freePercent, got, c.want)
			}
		}
	}
}

func TestFailedJoinedPoolIsNotReplacedByOneDisk(t *testing.T) {
	s := realSite()
	s.volume("datastore", InSync, Unreachable)
	s.pool(1).Path, s.pool(1).State = joinedPool, PoolFailed

	if got := s.judged(t, "a dead disk").Todo; !strings.Contains(got, "join the others again") {
		t.Errorf("got the advice %q, want one that joins the good disks again", got)
	}
}
