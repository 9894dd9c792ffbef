package admin

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestNoDeadEnd: node1 is reinstalled, and keeps its place. Then the witness and node2 die, and node1 forces quorum,
// with a pool that its configuration never named. At last the others come back: they serve nothing, and rejoin.
func TestNoDeadEnd(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}
	bin := program.Build(t)
	c := testsite.New(t, testsite.Options{Binary: bin, Nodes: 3, Witness: true})
	s := site{c}
	shows := func(command string, words ...string) {
		t.Helper()
		out := s.admin("%s", command)
		for _, w := range words {
			if !strings.Contains(out, w) {
				t.Fatalf("pmsapp %s does not say %q: %s", command, w, out)
			}
		}
	}
	no := func(command string, words ...string) {
		t.Helper()
		refused(t, bin, c.Nodes[0].File, strings.Fields(command), words...)
	}
	added := filepath.Join(t.TempDir(), "added")
	s.Must(os.Mkdir(added, 0o700))
	s.admin("pool add %s", added)
	home := c.Virtual[:strings.LastIndex(c.Virtual, ".")] + ".101"
	s.admin("home-address add node1 %s", home)
	s.newLUN("v", 8<<20)
	s.admin("volume replica move v --from node1 --pool %s", added)
	s.awaitVolume("v", "to be in the added pool", func(v api.Volume) bool {
		return slices.ContainsFunc(v.Replicas, func(r api.Replica) bool { return r.Pool == added })
	})
	create(c, "single", "--size", "8M", "--replicas", "1", "--nodes", "node2")
	want := content(1 << 20)
	write := func() { slices.Reverse(want); s.write("v", 0, want) }
	write()

	s.Must(c.Terminate(0, local.Timeout))
	s.Must(c.LoseState(0))
	write()
	var token api.Token
	s.Retry("a join token", func(ctx context.Context) (err error) {
		token, err = c.Client().NewToken(ctx, false)
		return err
	})
	no("join "+token.Token, "--reinstalled")
	shows("join --reinstalled "+token.Token, "The pool "+added+" keeps its replicas.")
	s.Must(c.Start(0))
	_, err := c.WaitStatus(t.Context(), "node1 to vote again", local.Timeout, func(s api.Status) bool {
		return synced(s) && !slices.ContainsFunc(s.Nodes, func(n api.Node) bool {
			return !n.Voter || n.State != api.NodeAlive
		})
	})
	s.Must(err)
	s.admin("cluster wait")
	shows("home-address list", home, "node1")
	no("cluster force-quorum --new-cluster --yes", "are not all dead")

	s.Must(c.Kill(2))
	write()
	s.Must(c.Kill(1))
	no("cluster force-quorum --yes", "force-quorum --new-cluster")
	no("cluster force-quorum --new-cluster --yes", "single (it has no replica here)", "--partial")
	no("cluster force-quorum --new-cluster --partial", "If node2 and node3 have run together without node1", "--yes")
	shows("cluster force-quorum --new-cluster --partial --yes", "node1 leads alone",
		"wait for pmsapp volume force: single.")
	shows("cluster force-quorum --new-cluster --yes", "node1 leads alone already")
	shows("event list", "the last survivor has forced quorum and formed a new cluster")
	compare(c, "v", want)
	shows("home-address list", home, "node1")
	write()

	shows("status", "start it where it reaches this node", "pmsapp node rejoin node2")
	no("node rejoin node2", "does not answer")
	s.Must(c.Start(1))
	s.Must(c.Start(2))
	s.warns(0, "superseded", "node2", "node3")
	s.warns(1, "superseded", "node2")
	s.servesNothing(1)
	shows("node rejoin node2", "node2 is a member")
	shows("node rejoin node2", "node2 is a member")
	s.Must(c.Kill(2)) // the witness comes back by hand, and the client still has the admin token of the first cluster
	s.Must(c.LoseState(2))
	s.Must(c.Join(t.Context(), 2))
	s.settled("v")
	s.admin("leader transfer node2") // the leader reads from its own replica
	compare(c, "v", want)
}
