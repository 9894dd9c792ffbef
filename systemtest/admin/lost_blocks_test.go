package admin

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// siteAfterCrashOfNode2 returns a site whose volume v begins with want. Node2 was killed after a write near the first
// block, so its resync compares that block. The result dir has the replica of node1.
func siteAfterCrashOfNode2(t *testing.T) (s site, want []byte, dir string) {
	s, want = siteWithWitness(t), content(1<<20)
	s.newLUN("v", 8<<20)
	s.write("v", 0, want)

	s.insist(0, "leader transfer node2", "") // A hand-over clears the write-intent bits.
	s.settled("v")
	s.insist(0, "leader transfer node1", "")
	dir = replicaDir(s.settled("v"), "node1")

	s.write("v", 512<<10, want[512<<10:][:4096])
	s.Must(s.Kill(1))
	s.write("v", 6<<20, want[:512])

	return s, want, dir
}

func (s site) awaitNoLoss() {
	s.T.Helper()

	s.AwaitStatus("no warning of lost data", func(st api.Status) bool {
		return !testsite.HasAlert(st, "data-unreadable") && !testsite.HasAlert(st, "last-copy")
	})
}

func TestReturningReplicaRepairsABlockThatWasNotWrittenSince(t *testing.T) {
	s, want, dir := siteAfterCrashOfNode2(t)
	s.CorruptBlock(dir, want[:4096])

	s.Must(s.Start(1))

	s.settled("v")
	compare(s.Site, "v", want)
	s.awaitNoLoss()

	if kept := s.snapshotsOf("v", "kept-"); len(kept) > 0 {
		t.Errorf("expected no snapshot for a block that was repaired, got %v", kept)
	}
}

func TestAdminTakesTheKeptVersionOfBlocksThatWereWrittenSince(t *testing.T) {
	s, want, dir := siteAfterCrashOfNode2(t)

	newer := slices.Concat(bytes.Repeat([]byte{7}, 4096), bytes.Repeat([]byte{8}, 4096))
	s.write("v", 0, newer)
	s.CorruptBlock(dir, newer[:4096])
	s.CorruptBlock(dir, newer[4096:])

	s.Must(s.Start(1))
	s.settled("v")
	s.failToReadFirstBlock("v")
	s.expectSnapshot(0, "v", "kept-", want)

	const take = "volume take-kept-blocks v"
	s.AwaitStatus("the advice to take the kept version", func(st api.Status) bool {
		return strings.Contains(strings.Join(st.Warnings, "\n"), "pmsapp "+take)
	})
	s.insist(0, "volume show v", "8 KiB of that")

	// A host overwrites the second block meanwhile, and another node than the leader serves the volume.
	copy(want[4096:], bytes.Repeat([]byte{9}, 4096))
	s.write("v", 4096, want[4096:8192])
	s.serveElsewhere("v")
	s.awaitVolume("v", "to be served by node2", func(v api.Volume) bool { return v.ServedBy == "node2" })

	s.Refuses("use --yes", take)
	s.insist(0, take+" --yes", "4 KiB of v can be read again")
	s.insist(0, take+" --yes", "has no unreadable block")

	compare(s.Site, "v", want)
	s.awaitNoLoss()
	s.insist(0, "snapshot show v "+s.snapshotsOf("v", "kept-")[0], "kept for")
}

func TestKeptVersionOutlastsItsReplica(t *testing.T) {
	s, want, dir := siteAfterCrashOfNode2(t)

	newer := bytes.Repeat([]byte{7}, 4096)
	s.write("v", 0, newer)
	s.CorruptBlock(dir, newer)

	s.Must(s.Start(1))
	s.settled("v")

	s.Insist("volume replica remove v --yes --node node2")
	s.awaitVolume("v", "to have one replica", func(v api.Volume) bool { return len(v.Replicas) == 1 })
	s.Insist("pool leftover delete v --node node2 --yes")

	// A new replica has no version of the block, and joins at once.
	s.Insist("volume replica add v --node node2 --over-subscribe")
	s.awaitVolume("v", "to have two replicas", func(v api.Volume) bool {
		return len(v.Replicas) == 2 && testsite.InSync(v)
	})
	s.failToReadFirstBlock("v")

	s.insist(0, "volume take-kept-blocks v --yes", "4 KiB of v can be read again")
	compare(s.Site, "v", want)
}

func TestMoveKeepsASourceThatHasAnUnreadableBlock(t *testing.T) {
	s, want := siteWithWitness(t), content(1<<20)
	s.newLUN("v", 8<<20)
	s.write("v", 0, want)
	dir := replicaDir(s.settled("v"), "node1")

	isOnlyOn := func(node string) func(api.Volume) bool {
		return func(v api.Volume) bool { return len(v.Replicas) == 1 && v.Replicas[0].Node == node }
	}

	s.Insist("volume replica remove v --yes --node node2")
	s.awaitVolume("v", "to be only on node1", isOnlyOn("node1"))
	s.CorruptBlock(dir, want[:4096])

	s.Insist("volume replica move v --from node1 --to node2 --over-subscribe")
	s.awaitVolume("v", "to be only on node2", isOnlyOn("node2"))

	s.AwaitStatus("the warning last-copy", func(st api.Status) bool { return testsite.HasAlert(st, "last-copy") })
	s.insist(0, "pool leftover list", "node1")

	if _, err := os.Stat(dir); err != nil {
		t.Errorf("expected the source to keep its files, got %v", err)
	}
}
