package main

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing/fstest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/systemtest/bench/load"
	"github.com/pmsapp/pmsapp/systemtest/bench/measure"
)

const (
	share             = "files"
	filesPerDirectory = 30
	restoreRounds     = 5
)

// smallFiles returns files of 256 bytes to 64 KiB, most of them short, which compress to a half.
func smallFiles(count int) fstest.MapFS {
	source := rand.NewChaCha8([32]byte{3})
	random := rand.New(source)
	files := fstest.MapFS{}

	for i := range count {
		content := make([]byte, int(math.Exp2(8+8*random.Float64())))
		source.Read(content[len(content)/2:])
		files[fmt.Sprintf("directory%d/file%d", i/filesPerDirectory, i)] = &fstest.MapFile{Data: content, Mode: 0o644}
	}

	return files
}

// restoreSmallFiles restores the same files on both sides in turn, and prints the median of the ratios.
func restoreSmallFiles(ctx context.Context, dir string) error {
	// A MapFS searches all its files for each listing, so the files are read from the disk.
	source := filepath.Join(dir, "source")
	if err := os.CopyFS(source, smallFiles(*fileCount)); err != nil {
		return err
	}

	theirs, err := startRestic(ctx, filepath.Join(dir, "restic"))
	if err != nil {
		return err
	}
	defer theirs.image.Close()

	if _, err := theirs.run(ctx, "backup", source); err != nil {
		return err
	}

	o, err := startOurs(ctx, filepath.Join(dir, "ours"))
	if err != nil {
		return err
	}
	defer o.close()

	client := load.NFSClient(o.Cluster)
	defer client.Close()

	if err := o.backUpFiles(ctx, client, source); err != nil {
		return err
	}

	var restored string
	times, err := measure.InTurn(restoreRounds, func() (float64, error) {
		restored = fmt.Sprint("restored", time.Now().UnixMilli())
		took, err := o.restore(ctx, share, restored)

		return took.Seconds(), err
	}, func() (float64, error) { return theirs.restoreFiles(ctx) })
	if err != nil {
		return err
	}

	row(fmt.Sprintf("restore of %d small files", *fileCount),
		fmt.Sprintf("%.2f s, %v", measure.Median(times[0]), measure.Compare(times[0], times[1])),
		fmt.Sprintf("%.2f s", measure.Median(times[1])), "the time of restic")

	root, err := o.mount(ctx, client, restored)
	if err != nil {
		return err
	}

	return client.Compare(ctx, os.DirFS(source), root)
}

// backUpFiles copies a directory into a new share, and backs that up.
func (o *ours) backUpFiles(ctx context.Context, client *nfsclient.Client, source string) error {
	_, err := o.Client().CreateShare(ctx, api.NewVolume{Name: share, Size: int64(*fileCount)<<16 + 64*mib, Replicas: 2,
		Nodes: o.on})
	if err != nil {
		return err
	}

	root, err := o.mount(ctx, client, share)
	if err != nil {
		return err
	}

	if err := copyDirectories(ctx, client, source, root); err != nil {
		return err
	}

	job, err := o.Client().CreateBackup(ctx, api.NewBackup{Volumes: []string{share}, Repository: mainRepository})
	if err != nil {
		return err
	}

	return o.waitForJob(ctx, job, nil)
}

// copyDirectories copies the directories in source side by side.
func copyDirectories(ctx context.Context, client *nfsclient.Client, source string, root nfs3.Handle) error {
	entries, err := os.ReadDir(source)
	if err != nil {
		return err
	}

	var copies errgroup.Group
	copies.SetLimit(64)

	for _, e := range entries {
		copies.Go(func() error {
			made, err := client.Mkdir(ctx, root, e.Name(), nfs3.SetAttr{})
			if err != nil {
				return err
			}

			return client.Copy(ctx, os.DirFS(filepath.Join(source, e.Name())), made.File, nil)
		})
	}

	return copies.Wait()
}

func (o *ours) mount(ctx context.Context, client *nfsclient.Client, name string) (nfs3.Handle, error) {
	export, err := o.Client().SetShareRule(ctx, name,
		api.NewShareRule{Client: "127.0.0.0/8", Squash: "none", Secure: new(false)})
	if err != nil {
		return nil, err
	}

	root, _, err := client.Mount(ctx, export.Path)

	return root, err
}

// restoreFiles returns the seconds until the restored files are durable, as ours are.
func (r *restic) restoreFiles(ctx context.Context) (float64, error) {
	target, err := os.MkdirTemp(r.dir, "restored")
	if err != nil {
		return 0, err
	}

	flush := func() error { return exec.CommandContext(ctx, "sync", "--file-system", target).Run() }
	if err := flush(); err != nil { // What others have written must not count.
		return 0, err
	}

	began := time.Now()
	if _, err := r.run(ctx, "restore", "latest", "--target", target); err != nil {
		return 0, err
	}

	err = flush()

	return time.Since(began).Seconds(), err
}
