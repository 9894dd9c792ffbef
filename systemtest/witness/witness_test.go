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
)

// TestSmallMachine: a 32-bit witness stores the catalog of a 64-bit cluster, including the files of shares. It goes on
// after its own restart, and keeps the cluster in service when a storage node dies.
func TestSmallMachine(t *testing.T) {
	if testing.Short() {
		t.Skip("starts daemons")
	}
	small := program.BuildARM(t, "armhf")
	c := program.Cluster(t, local.Config{Nodes: 3, Witness: true, NFS: true})
	restartWith(t, c, 2, small)
	fill(t, c)
	restartWith(t, c, 2, small)
	expectWitnessDecidesFailover(t, c)
}

// restartWith restarts a node with a program, and waits until all nodes vote.
func restartWith(t *testing.T, c *local.Cluster, node int, binary string) {
	t.Helper()
	if err := c.Terminate(node, local.Timeout); err != nil {
		t.Fatal(err)
	}

	c.Nodes[node].Binary = binary
	if err := c.Start(node); err != nil {
		t.Fatal(err)
	}
	whole(t, c)
}

// expectWitnessDecidesFailover kills the leader, and changes the catalog without it.
func expectWitnessDecidesFailover(t *testing.T, c *local.Cluster) {
	t.Helper()
	leader := c.Index(whole(t, c).Leader)
	if err := c.Kill(leader); err != nil {
		t.Fatal(err)
	}
	if _, err := c.WaitStatus(t.Context(), "the other storage node to lead", local.Timeout, func(s api.Status) bool {
		return s.Leader != "" && c.Index(s.Leader) == 1-leader
	}); err != nil {
		t.Fatal(err)
	}
	if err := local.Wait(t.Context(), "a volume, for which the witness must vote", local.Timeout,
		func(ctx context.Context) (bool, error) {
			_, err := c.Client().CreateVolume(ctx, api.NewVolume{Name: "new", Size: 16 << 20, Replicas: 1})
			return err == nil, err
		}); err != nil {
		t.Fatal(err)
	}
	if err := c.Start(leader); err != nil {
		t.Fatal(err)
	}
	whole(t, c)
}

// whole waits until all nodes vote.
func whole(t *testing.T, c *local.Cluster) api.Status {
	t.Helper()
	st, err := c.WaitStatus(t.Context(), "all nodes to vote", local.Timeout, func(s api.Status) bool {
		ok := s.Leader != "" && len(s.Nodes) == 3
		for _, n := range s.Nodes {
			ok = ok && n.State == "alive" && n.Voter
		}
		return ok
	})
	if err != nil {
		t.Fatalf("%v: %+v", err, st)
	}
	return st
}

// fill makes a share with files, which the catalog then contains.
func fill(t *testing.T, c *local.Cluster) {
	t.Helper()
	if _, err := c.Client().CreateShare(t.Context(), api.NewVolume{Name: "share", Size: 64 << 20, Replicas: 2}); err !=
		nil {
		t.Fatal(err)
	}
	if _, err := c.Client().ExportShare(t.Context(), "share", api.ShareRule{Client: "127.0.0.0/8",
		Squash: "none"}); err != nil {
		t.Fatal(err)
	}
	cl := nfsclient.New(nfsclient.Dial(c.Nodes[c.Index(whole(t, c).Leader)].Config.Address.NFS))
	t.Cleanup(cl.Close)
	var root nfs3.Handle
	if err := local.Wait(t.Context(), "a mount", local.Timeout, func(ctx context.Context) (_ bool, err error) {
		root, _, err = cl.Mount(ctx, "/share")
		return err == nil, err
	}); err != nil {
		t.Fatal(err)
	}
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
