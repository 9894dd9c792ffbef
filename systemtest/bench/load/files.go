package load

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
)

// These constants say how the files are made.
const (
	perDirectory = 1000
	connections  = 4
	calls        = 96 // calls under way on each connection
)

// NFSClient returns a client that tries all nodes in turn.
func NFSClient(c *local.Cluster) *nfsclient.Client {
	cfg := nfsclient.Dial("")
	next := 0
	cfg.Dial = func(ctx context.Context) (net.Conn, error) {
		n := c.Nodes[next%len(c.Nodes)]
		next++
		return (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", n.Config.Address.NFS)
	}
	cfg.Timeout, cfg.Retry = 3*time.Second, 10*time.Millisecond
	return nfsclient.New(cfg)
}

// MakeFiles makes n empty files, with perDirectory files in each directory.
func MakeFiles(ctx context.Context, c *local.Cluster, root nfs3.Handle, n int) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next atomic.Int64 // the number of the next directory
	var all sync.WaitGroup
	for range connections {
		client := NFSClient(c)
		defer client.Close()
		for range calls {
			all.Go(func() {
				for {
					d := int(next.Add(1)) - 1
					if d*perDirectory >= n {
						return
					}
					if err := makeDirectory(ctx, client, root, d, min(perDirectory, n-d*perDirectory)); err != nil {
						cancel(err)
						return
					}
				}
			})
		}
	}
	all.Wait()
	return context.Cause(ctx)
}

func makeDirectory(ctx context.Context, client *nfsclient.Client, root nfs3.Handle, number, n int) error {
	dir, err := client.Mkdir(ctx, root, fmt.Sprint("directory", number), nfs3.SetAttr{})
	for i := 0; i < n && err == nil; i++ {
		_, err = client.Create(ctx,
			nfs3.CreateArgs{Where: nfs3.DirOp{Dir: dir.File, Name: fmt.Sprintf("file%06d-%06d", number, i)},
				How: nfs3.Guarded})
	}
	return err
}
