package daemons

import (
	"bytes"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient/nfstest"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// withSmallPools starts a cluster whose storage nodes have a pool of 192 MiB each.
func withSmallPools(t *testing.T, options testsite.Options) *testsite.Site {
	options.Pool = func(int) string { return testsite.Tmpfs(t, 192*oneMiB) }

	return testsite.New(t, options)
}

func TestCloneLargerThanFreeSpaceGetsSecondReplica(t *testing.T) {
	t.Parallel()
	c, ctx := withSmallPools(t, testsite.Options{Nodes: 3, Witness: true}), t.Context()
	template := export(c, api.NewVolume{Size: 256 << 20, Replicas: 2})
	defer template.Close()

	c.Must(template.WriteAt(ctx, pattern(1<<20, 1), 0))
	_, err := c.Client().CreateSnapshots(ctx, api.NewSnapshot{Volumes: []string{"v"}, Name: "base"})
	c.Must(err)

	c.Must(c.Kill(1))
	c.Must(template.WriteAt(ctx, pattern(4096, 2), 0))
	_, err = c.Client().CreateClone(ctx, api.NewClone{Source: "v", Snapshot: "base", Name: "guest",
		OverSubscribe: true})
	c.Must(err)

	c.Must(c.Start(1))
	awaitTrue(t, "two in-sync replicas of the clone", func() (bool, any) {
		clone, _ := c.Client().Volume(ctx, "guest")
		isBehind := func(r api.Replica) bool { return r.State != api.ReplicaInSync }
		return len(clone.Replicas) == 2 && !slices.ContainsFunc(clone.Replicas, isBehind), clone.Replicas
	})
}

func TestShareReportsItsSpaceLikeDatastore(t *testing.T) {
	t.Parallel()
	const mib = 1 << 20
	c, ctx := withSmallPools(t, testsite.Options{Nodes: 1, NFS: true}), t.Context()

	_, err := c.Client().CreateShare(ctx, api.NewVolume{Name: "s", Size: 32 * mib, Replicas: 1})
	c.Must(err)
	_, err = c.Client().SetShareRule(ctx, "s",
		api.NewShareRule{Client: "127.0.0.0/8", Squash: "none", Secure: new(false)})
	c.Must(err)

	client, root := remount(c)
	image, err := client.Create(ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: root, Name: "image"}, How: nfs3.Guarded})
	c.Must(err)

	fill := func(from, to uint64, value byte) {
		for at := from; at < to; at++ {
			_, err := client.Write(ctx, image.File, at*mib, bytes.Repeat([]byte{value}, mib), nfs3.FileSync)
			c.Must(err)
		}
	}
	awaitWarning := func(kind string) {
		expect(c, "the warning "+kind, func(s api.Status) bool {
			return slices.ContainsFunc(s.Alerts, func(a api.Alert) bool { return a.Kind == kind })
		})
	}
	awaitDF := func(what string, holds func(nfstest.FsstatResult) bool) {
		awaitTrue(t, what, func() (bool, any) {
			df, err := nfstest.Fsstat(ctx, client, root)
			return err == nil && holds(df), df
		})
	}

	fill(0, 28, 1)
	awaitWarning("share-low")
	fill(28, 32, 1)
	awaitWarning("share-full")

	_, err = c.Client().ResizeVolume(ctx, "s", api.NewSize{Size: 300 * mib})
	c.Must(err)
	fill(32, 64, 1) // The new space can be used at once.
	awaitDF("df to promise no more than the pool has", func(df nfstest.FsstatResult) bool {
		return df.Total-df.Free == 64*mib && df.Avail > 100*mib && df.Avail < 128*mib
	})

	fill(4, 80, 0)
	awaitDF("the zeros to return their space to the pool", func(df nfstest.FsstatResult) bool {
		return df.Total-df.Free == 4*mib && df.Avail > 160*mib && df.Avail < 188*mib
	})
}
