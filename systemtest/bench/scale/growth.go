package main

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/systemtest/bench/load"
)

// growth measures what a share with many files costs a witness, which writes nothing but its catalog: the bytes
// written for each change, the memory, and the size of the state directory after everything was deleted.
func growth(ctx context.Context) error {
	c, stop, err := startWith(ctx, true)
	if err != nil {
		return err
	}
	defer stop()
	if _, err := c.Client().CreateShare(ctx, api.NewVolume{Name: "files", Size: 1 << 30, Replicas: 2}); err != nil {
		return err
	}
	if _, err := c.Client().SetShareRule(ctx, "files",
		api.NewShareRule{Client: "127.0.0.0/8", Squash: "none", Secure: new(false)}); err !=
		nil {
		return err
	}
	client := load.NFSClient(c)
	defer client.Close()
	root, _, err := client.Mount(ctx, "/files")
	if err != nil {
		return err
	}
	witness := c.Nodes[len(c.Nodes)-1]
	fmt.Printf("witness without files: %.0f MiB resident, %.1f MiB in its state directory\n",
		status(witness.PID(), "VmRSS"), stateSize(witness))
	if err := load.MakeFiles(ctx, c, root, *files); err != nil {
		return err
	}
	if _, err := waitInSync(ctx, c); err != nil {
		return err
	}
	if err := measureBytesPerChange(ctx, client, root, witness); err != nil {
		return err
	}
	fmt.Printf("witness with %d files: %.0f MiB resident, %.0f MiB at most (target: under 64), %.1f MiB in its state "+
		"directory\n", *files, status(witness.PID(), "VmRSS"), status(witness.PID(), "VmHWM"), stateSize(witness))
	if err := restart(ctx, c); err != nil {
		return err
	}
	fmt.Printf("after a restart: %.0f MiB resident\n", status(witness.PID(), "VmRSS"))
	if err := c.Client().UnexportShare(ctx, "files", ""); err != nil {
		return err
	}
	if err := c.Client().DeleteVolume(ctx, "files", true); err != nil {
		return err
	}
	if err := restart(ctx, c); err != nil {
		return err
	}
	began := time.Now()
	for stateSize(witness) >= 32 && time.Since(began) < time.Minute && ctx.Err() == nil {
		time.Sleep(100 * time.Millisecond)
	}
	fmt.Printf("after everything was deleted, and a restart: %.1f MiB in its state directory after %.1f s (target: "+
		"under 32)\n", stateSize(witness), time.Since(began).Seconds())
	return ctx.Err()
}

// createFilesSteadily makes a directory, makes 100 files a second in it for the given time, and returns their number.
func createFilesSteadily(ctx context.Context, client *nfsclient.Client, root nfs3.Handle, name string,
	long time.Duration) (n int,
	err error) {
	const rate = 100
	dir, err := client.Mkdir(ctx, root, name, nfs3.SetAttr{})
	tick := time.NewTicker(time.Second / rate)
	defer tick.Stop()
	for began := time.Now(); time.Since(began) < long && err == nil; n++ {
		_, err = client.Create(ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: dir.File, Name: fmt.Sprintf("file%06d", n)},
			How: nfs3.Guarded})
		select {
		case <-ctx.Done():
			return n, ctx.Err()
		case <-tick.C:
		}
	}
	return n, err
}

// measureBytesPerChange makes files steadily, and prints how many bytes the witness writes to its disk for each.
func measureBytesPerChange(ctx context.Context, client *nfsclient.Client, root nfs3.Handle, witness *local.Node) error {
	// These files make the witness write a snapshot, which includes what is left to write for the earlier files.
	if _, err := createFilesSteadily(ctx, client, root, "before", 30*time.Second); err != nil {
		return err
	}
	before := writtenBy(witness.PID())
	n, err := createFilesSteadily(ctx, client, root, "more", *lasting)
	if err != nil {
		return err
	}
	now := time.Now().UnixNano()
	batch := filetree.Batch{Ceil: now, Ops: []filetree.Op{{Kind: filetree.Create, How: filetree.Guarded,
		Type: filetree.Regular, Now: now, Reply: filetree.Key{1}, Dir: 1 << 20, Name: "file000000"}}}
	change, err := catalog.Empty().Encode(catalog.Command{Time: time.Now(),
		Body: catalog.ChangeTree{Ops: batch.Encode()}})
	if err != nil {
		return err
	}
	each := float64(writtenBy(witness.PID())-before) / float64(n)
	fmt.Printf("%d changes in %v: each writes %.0f bytes to the state directory, %.1f times the %d of its command "+
		"(target: at most 20)\n", n, *lasting, each, each/float64(len(change)), len(change))
	return nil
}

// writtenBy returns how many bytes the process has written to disks.
func writtenBy(pid int) (n int64) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	if err != nil {
		return -1
	}
	for line := range strings.Lines(string(b)) {
		if _, err := fmt.Sscanf(line, "write_bytes: %d", &n); err == nil {
			break
		}
	}
	return n
}

// stateSize returns the size of a node's state directory, in MiB.
func stateSize(n *local.Node) float64 {
	sum := int64(0)
	err := filepath.WalkDir(n.Config.State, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err == nil {
			sum += info.Size()
		}
		return err
	})
	if err != nil {
		return -1
	}
	return float64(sum) / (1 << 20)
}

// restart stops all nodes and starts them again.
func restart(ctx context.Context, c *local.Cluster) error {
	for i := range c.Nodes {
		if err := c.Terminate(i, time.Minute); err != nil {
			return err
		}
	}
	for i := range c.Nodes {
		if err := c.Start(i); err != nil {
			return err
		}
	}
	_, err := waitInSync(ctx, c)
	return err
}
