package admin

import (
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// The replica on a loose disk is given up, and rebuilt in another pool of its node. When the disk returns, the new
// replica is the only member, and has a block that has decayed.
func TestReturningDiskIsKeptAndStopsNoGuest(t *testing.T) {
	s := siteWithWitness(t)
	want := content(1 << 20)
	s.newLUN("v", 8<<20)
	s.write("v", 0, want)
	decaying, loose := replicaDir(s.settled("v"), "node1"), s.Nodes[1].Config.Pools[0]

	s.Must(s.Terminate(1, local.Timeout))
	s.Must(os.Rename(loose, loose+".loose"))
	s.Must(s.Start(1))
	s.write("v", 4<<20, want)
	s.loseBlock(decaying, want[:4096])

	const remove = "volume replica remove v --yes --node node2"
	refusal := s.Refuses("may have the only good copy of 4 KiB of v", remove)
	s.Run(remove + " " + regexp.MustCompile(`--accept-loss v:blocks:\w+`).FindString(refusal))

	s.write("v", 0, want)
	s.Insist("pool add --node node2", t.TempDir())
	s.awaitVolume("v", "to have one replica", func(v api.Volume) bool { return len(v.Replicas) == 1 })
	s.Insist("volume replica add v --node node2 --over-subscribe")
	rebuilt := s.awaitVolume("v", "to have two replicas", func(v api.Volume) bool {
		return len(v.Replicas) == 2 && testsite.InSync(v)
	})
	s.Insist("volume replica remove v --yes --node node1")
	s.awaitVolume("v", "to have one replica", func(v api.Volume) bool { return len(v.Replicas) == 1 })

	s.loseBlock(replicaDir(rebuilt, "node2"), want[:4096])
	s.Must(os.Rename(loose+".loose", loose))
	s.AwaitStatus("the disk to be back", func(st api.Status) bool {
		return !slices.ContainsFunc(st.Nodes[1].Pools, func(p api.Pool) bool { return p.State != api.PoolOK })
	})
	s.insist(0, "pool leftover list", loose)
	s.write("v", 5<<20, want)

	s.Must(s.Terminate(1, local.Timeout))
	s.Must(s.Start(1))
	s.write("v", 6<<20, want)
	s.insist(0, "pool leftover list", loose)
}

// loseBlock changes a byte of a block in the files of v's only member, and waits for the warning last-copy.
func (s site) loseBlock(dir string, block []byte) {
	s.T.Helper()

	isWarned := func(st api.Status) bool { return testsite.HasAlert(st, "last-copy") }
	s.AwaitStatus("no warning last-copy", func(st api.Status) bool { return !isWarned(st) })

	s.CorruptBlock(dir, block)
	s.Insist("volume scrub v")
	s.AwaitStatus("the warning last-copy", isWarned)
}
