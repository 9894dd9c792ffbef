package release

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// mixedSite has two storage nodes, a witness and this release's command line. Only node1, which leads, may have this
// release, too. The disk of node2 is loose, and has the only good copy of a block of v.
type mixedSite struct {
	*testsite.Site
	loose string // the path of node2's pool
}

func newMixedSite(t *testing.T, isLeaderNew bool) mixedSite {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}

	old, now := program.Release(t, release050), program.Build(t)
	s := mixedSite{Site: testsite.New(t, testsite.Options{Binary: old, Nodes: 3, Witness: true, LogsCommands: true})}
	s.loose = s.Nodes[1].Config.Pools[0]

	block := bytes.Repeat([]byte("the only copy..."), 256)
	v := s.CreateVolume(api.NewVolume{Name: "v", Size: 8 << 20, Replicas: 2})
	s.Export(api.NewLUN{Volume: "v"})
	s.write(0, block)

	if isLeaderNew {
		restart(s.Site, 0, now)
	}

	for _, n := range s.Nodes {
		if n.Binary == "" {
			n.Binary = old
		}
	}
	s.Binary = now

	s.Must(s.Terminate(1, local.Timeout))
	s.write(4<<20, make([]byte, 4096)) // It is node1 that leads now.
	s.Must(os.Rename(s.loose, s.loose+".loose"))
	s.Must(s.Start(1))
	s.AwaitStatus("node2 to be alive again", testsite.AllVote)

	s.CorruptBlock(filepath.Join(s.Nodes[0].Config.Pools[0], "replicas", v.ID), block)
	s.Insist("volume scrub v")
	s.AwaitStatus("the unreadable block and the missing disk", func(st api.Status) bool {
		return testsite.HasAlert(st, "data-unreadable") && testsite.HasAlert(st, "pool-failed")
	})

	return s
}

func (s mixedSite) write(offset int64, data []byte) {
	s.Retry("a write", func(ctx context.Context) error {
		disk, err := s.OpenDisk(ctx, "v", initiator.DiskConfig{})
		if err != nil {
			return err
		}
		defer disk.Close()

		return disk.WriteAt(ctx, data, offset)
	})
}

// removals returns the commands that would give up the loose disk's replica.
func (s mixedSite) removals() []string {
	return []string{"volume replica remove v --node node2 --yes", "pool remove node2 --yes " + s.loose,
		"pool replace node2 --yes " + s.loose + " " + s.T.TempDir()}
}

func TestNewLeaderOfOldNodesGivesNothingUpUnnamed(t *testing.T) {
	s := newMixedSite(t, true)
	const loss = "only good copy of 4 KiB of v"

	var refusal string
	for node := range s.Nodes {
		for _, s.Binary = range []string{s.Nodes[1].Binary, s.Nodes[0].Binary} {
			for _, command := range s.removals() {
				refusal = s.At(testsite.OnNode(node)).Refuses(loss, command)
			}
		}
	}

	consent := regexp.MustCompile(`--accept-loss v:blocks:\w+`).FindString(refusal)
	out := s.Insist(s.removals()[1] + " " + consent)
	if !strings.Contains(out, "Keep the old disk") {
		t.Errorf("expected the advice to keep the disk, got %q", out)
	}
}

func TestOldLeaderMakesTheCommandLinePromiseNothing(t *testing.T) {
	s := newMixedSite(t, false)

	for _, command := range s.removals() {
		s.Refuses("cannot check --accept-loss", command+" --accept-loss v:blocks:00000000")
	}

	s.write(0, make([]byte, 4096)) // Otherwise no new replica gets in sync.
	out := s.Insist(s.removals()[2])
	if !strings.Contains(out, "does not report what only node2 has") || strings.Contains(out, "complete again") {
		t.Errorf("expected a warning that nothing was checked, and no promise, got %q", out)
	}
}
