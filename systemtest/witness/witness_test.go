package witness

import (
	"context"
	"fmt"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestSmallMachine: a 32-bit witness stores the catalog of a 64-bit cluster, including the files of shares. It goes on
// after its own restart, and keeps the cluster in service when a storage node dies.
func TestSmallMachine(t *testing.T) {
	if testing.Short() {
		t.Skip("starts daemons")
	}
	small := program.BuildARM(t, "armhf")
	c := testsite.New(t, testsite.Options{Nodes: 3, Witness: true, NFS: true})
	restartWith(c, 2, small)
	fill(t, c)
	restartWith(c, 2, small)
	expectWitnessDecidesFailover(c)
}

// restartWith restarts a node with a program, and waits until all nodes vote.
func restartWith(c *testsite.Site, node int, binary string) {
	c.T.Helper()
	c.Must(c.Terminate(node, local.Timeout))

	c.Nodes[node].Binary = binary
	c.Must(c.Start(node))
	whole(c)
}

// expectWitnessDecidesFailover kills the leader, and changes the catalog without it.
func expectWitnessDecidesFailover(c *testsite.Site) {
	c.T.Helper()
	leader := c.Index(whole(c).Leader)
	c.Must(c.Kill(leader))
	c.AwaitStatus("the other storage node to lead", func(s api.Status) bool {
		return s.Leader != "" && c.Index(s.Leader) == 1-leader
	})
	c.Retry("a volume, for which the witness must vote", func(ctx context.Context) error {
		_, err := c.Client().CreateVolume(ctx, api.NewVolume{Name: "new", Size: 16 << 20, Replicas: 1})
		return err
	})
	c.Must(c.Start(leader))
	whole(c)
}

// whole waits until all nodes vote.
func whole(c *testsite.Site) api.Status {
	c.T.Helper()
	return c.AwaitStatus("all nodes to vote", func(s api.Status) bool {
		return len(s.Nodes) == 3 && testsite.AllVote(s)
	})
}

// fill makes a share with files, which the catalog then contains.
func fill(t *testing.T, c *testsite.Site) {
	t.Helper()
	if _, err := c.Client().CreateShare(t.Context(), api.NewVolume{Name: "share", Size: 64 << 20, Replicas: 2}); err !=
		nil {
		t.Fatal(err)
	}
	if _, err := c.Client().SetShareRule(t.Context(), "share", api.NewShareRule{Client: "127.0.0.0/8",
		Squash: "none", Secure: new(false)}); err != nil {
		t.Fatal(err)
	}
	cl := nfsclient.New(nfsclient.Dial(c.Nodes[c.Index(whole(c).Leader)].Config.Address.NFS))
	t.Cleanup(cl.Close)
	var root nfs3.Handle
	c.Retry("a mount", func(ctx context.Context) (err error) {
		root, _, err = cl.Mount(ctx, "/share")
		return err
	})
	for i := range 200 {
		f, err := cl.Create(t.Context(), nfs3.CreateArgs{Where: nfs3.DirOp{Dir: root, Name: fmt.Sprint("file", i)},
			How: nfs3.Guarded})
		if err == nil {
			_, err = cl.Write(t.Context(), f.File, uint64(i)<<32, []byte("contents"), nfs3.FileSync)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
