package admin

import (
	"bytes"
	"context"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// retiredSite has two storage nodes and a witness. The only disk of node2 is loose, and its replica of v is retired.
// Only that replica has a good copy of the first block.
type retiredSite struct {
	site
	want  []byte // at the beginning of v
	loose string // the path of node2's pool
}

func newRetiredSite(t *testing.T, hasSnapshot bool) retiredSite {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}

	rebuildSoon := func(_ int, c *config.Config) { c.Timeouts.ReplaceAfter = 3 * time.Second }
	s := retiredSite{site: site{testsite.New(t, testsite.Options{Nodes: 3, Witness: true, Change: rebuildSoon})}}
	s.want, s.loose = content(1<<20), s.Nodes[1].Config.Pools[0]

	s.newLUN("v", 8<<20)
	s.write("v", 0, s.want)
	decaying := replicaDir(s.settled("v"), "node1")
	if hasSnapshot {
		s.Insist("snapshot create v --name monday")
	}

	s.restartWithoutDisk()
	s.write("v", 4<<20, s.later())
	s.loseBlock(decaying, s.want[:4096])
	if hasSnapshot { // The id of the loss changes when the snapshot's block is listed, too.
		s.awaitInStatus("of v or its snapshots that the other replicas cannot read")
	}

	const remove = "pool remove node2 --no-wait --yes"
	refusal := s.Refuses("may have the only good copy", remove, s.loose)
	s.Run(remove+" "+regexp.MustCompile(`--accept-loss v:blocks:\w+`).FindString(refusal), s.loose)
	s.awaitVolume("v", "to have one replica", func(v api.Volume) bool { return len(v.Replicas) == 1 })
	s.Insist("pool evacuate node2 --cancel", s.loose) // That ends the consent, too.

	return s
}

// restartWithoutDisk restarts node2 with its disk loose. It waits until the node counts as alive again, because the
// commands for a pool are refused while its node is offline.
func (s retiredSite) restartWithoutDisk() {
	s.T.Helper()

	s.Must(s.Terminate(1, local.Timeout))
	s.Must(os.Rename(s.loose, s.loose+".loose"))
	s.Must(s.Start(1))

	s.AwaitStatus("node2 to be alive again", testsite.AllVote)
}

// later returns what was written at 4 MiB while the disk was loose.
func (retiredSite) later() []byte { return bytes.Repeat([]byte{7}, 64<<10) }

func (s retiredSite) awaitInStatus(words string) {
	s.T.Helper()

	s.AwaitStatus("the words "+words, func(st api.Status) bool {
		return strings.Contains(strings.Join(st.Warnings, "\n"), words)
	})
}

func TestKeptReplicaBecomesTheNewOne(t *testing.T) {
	s := newRetiredSite(t, true)
	s.write("v", 0, make([]byte, 4096)) // Now only the snapshot has the bad block.

	s.Must(os.Rename(s.loose+".loose", s.loose))
	s.settled("v")

	s.Await("the snapshot to be repaired", func(ctx context.Context) (bool, error) {
		got, err := s.Command(ctx, "snapshot read v monday --length 1048576").Output()

		return bytes.Equal(got, s.want), err
	})
	s.AwaitStatus("the warnings to end", func(st api.Status) bool {
		return !testsite.HasAlert(st, "data-unreadable") && !testsite.HasAlert(st, "last-copy")
	})
}

func TestReinstatedReplicaKeepsTheBlockThatNoMemberCanRead(t *testing.T) {
	s := newRetiredSite(t, false)

	s.Must(os.Rename(s.loose+".loose", s.loose))
	s.settled("v")
	s.failToReadFirstBlock("v")
	s.expectSnapshot(0, "v", "kept-", s.want)

	s.insist(0, "volume take-kept-blocks v --yes", "4 KiB of v can be read again")
	compare(s.Site, "v", slices.Concat(s.want, make([]byte, 3<<20), s.later()))
	s.AwaitStatus("the warning to end", func(st api.Status) bool { return !testsite.HasAlert(st, "last-copy") })
}

func TestReinstatedReplicaKeepsItsFormerStateForAForce(t *testing.T) {
	s := newRetiredSite(t, false)

	// The resync takes most of a minute, so it is interrupted.
	s.Insist("volume resize v 128M")
	s.write("v", 8<<20, content(48<<20))
	s.Insist("resync limit 1")

	s.Must(os.Rename(s.loose+".loose", s.loose))
	s.awaitVolume("v", "to be resynced", func(v api.Volume) bool {
		return slices.ContainsFunc(v.Replicas, func(r api.Replica) bool { return r.Done > 0 })
	})
	s.onNodes(s.Kill, 0)

	s.insist(1, "volume force v --replica node2 --incomplete --yes", "was out of use for some time")

	withoutLaterWrite := append(s.want, make([]byte, 4<<20)...)
	s.expectSnapshot(1, "v", "found-", withoutLaterWrite)
}
