package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"path/filepath"
	"sync"
	"testing/fstest"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/systemtest/bench/load"
	"github.com/pmsapp/pmsapp/systemtest/rig/backupservers"
)

// This file has the measurements with a remote bucket, behind a simulated WAN link.

const bucket = "offsite" // the name of the bucket, and of its repository

// remoteSetup is a cluster with a repository in a bucket, and the link to it.
type remoteSetup struct {
	*ours
	line *wanLink
}

type remoteMeasurement func(context.Context, remoteSetup) error

func withBucket(measure remoteMeasurement) measurement {
	return func(ctx context.Context, dir string) error {
		server, stop, err := startMinIO(ctx, filepath.Join(dir, "minio"))
		if err != nil {
			return err
		}
		defer stop()
		f := remoteSetup{line: &wanLink{server: server, up: traffic{}, down: traffic{}}}
		if f.line.Listener, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			return err
		}
		var work sync.WaitGroup
		defer work.Wait()
		defer f.line.Close()
		work.Go(func() { f.line.serve(ctx) })
		if f.ours, err = startOurs(ctx, dir); err != nil {
			return err
		}
		defer f.close()
		if _, err := f.Client().AddRepository(ctx, api.NewRepository{Name: bucket, VerifyData: new(0),
			Address:   fmt.Sprintf("s3+http://%s/%s", f.line.Addr(), bucket),
			KeyID:     backupservers.AccessKey,
			SecretKey: backupservers.SecretKey}); err != nil {
			return err
		}
		return measure(ctx, f)
	}
}

// startMinIO starts a server that has the bucket, with object lock.
func startMinIO(ctx context.Context, dir string) (endpoint string, stop func(), _ error) {
	path := backupservers.Find("minio")
	if path == "" {
		return "", nil, errors.New("minio is missing (conda-forge's package minio-server)")
	}
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, err
	}
	endpoint = free.Addr().String()
	free.Close()
	cmd := backupservers.MinIO(path, dir, endpoint)
	if err := cmd.Start(); err != nil {
		return "", nil, err
	}
	stop = func() { _, _ = cmd.Process.Kill(), cmd.Wait() } // Wait only reports the signal.
	if err := local.Wait(ctx, "MinIO to serve", local.Timeout, func(ctx context.Context) (bool, error) {
		c, err := backupservers.ConnectS3(ctx, endpoint)
		if err == nil {
			err = c.MakeBucket(ctx, bucket, minio.MakeBucketOptions{ObjectLocking: true})
		}
		return err == nil, err
	}); err != nil {
		stop()
		return "", nil, err
	}
	return endpoint, stop, nil
}

// run backs volumes up, and returns the time until their run is complete. It also waits for the work that follows.
func (f remoteSetup) run(ctx context.Context, name string, volumes ...string) (time.Duration, error) {
	began := time.Now()
	j, err := f.Client().CreateBackup(ctx, api.NewBackup{Volumes: volumes, Repository: bucket, Name: name})
	if err == nil {
		err = f.waitForJob(ctx, j, func() error { time.Sleep(10 * poll); return nil })
	}
	took := time.Since(began)
	if err != nil {
		return 0, err
	}
	return took, local.Wait(ctx, "all tasks to end", local.Timeout, func(ctx context.Context) (bool, error) {
		all, err := f.Client().AllTasks(ctx)
		return err == nil && len(all) == 0, err
	})
}

// unchangedVolumes measures the second run of n volumes. Each has a piece of data that no other one has.
func unchangedVolumes(n int, target string) remoteMeasurement {
	return func(ctx context.Context, f remoteSetup) error {
		var all []string
		for i := range n {
			all = append(all, fmt.Sprint("vm", i))
			d, err := load.New(ctx, f.Cluster, all[i], 8*mib, f.on)
			if err != nil {
				return err
			}
			if err = d.Connect(ctx); err == nil {
				_, err = d.WriteAt(randomBytes(i, 64<<10), 0)
			}
			if d.Close(); err != nil {
				return err
			}
		}
		first, err := f.run(ctx, "first", all...)
		if err != nil {
			return err
		}
		_, down := f.line.reset(linkQuality{roundTrip: 30 * time.Millisecond})
		downloaded, _ := down.mibs()
		row(fmt.Sprintf("%d new volumes, 0 ms", n), fmt.Sprintf("%s; %.1f MiB downloaded", seconds(first), downloaded),
			"", "")
		took, err := f.run(ctx, "second", all...)
		if err != nil {
			return err
		}
		_, down = f.line.reset(linkQuality{})
		downloaded, _ = down.mibs()
		row(fmt.Sprintf("%d unchanged volumes, 30 ms", n),
			fmt.Sprintf("%s; %.1f MiB downloaded", seconds(took), downloaded), "", target)
		return nil
	}
}

// send backs up so many MiB that cannot be compressed, and returns what has gone over a link of the given quality.
func (f remoteSetup) send(ctx context.Context, mibs int, q linkQuality) (up, down traffic, _ error) {
	for i := range mibs {
		if _, err := f.disk.WriteAt(randomBytes(i, mib), int64(i)*mib); err != nil {
			return nil, nil, err
		}
	}
	f.line.reset(q)
	_, err := f.run(ctx, "first", volume)
	up, down = f.line.reset(linkQuality{})
	return up, down, err
}

func failingLink(ctx context.Context, f remoteSetup) error {
	const mibs = 200
	up, _, err := f.send(ctx, mibs, linkQuality{rate: 100e6 / 8, breakAfter: 90 * mib})
	if sent, _ := up.mibs(); err == nil {
		row("sent with a break after each 90 MiB", fmt.Sprintf("%.2f x of %d MiB", sent/mibs, mibs), "", "1.3 x")
	}
	return err
}

func rateLimitedLink(ctx context.Context, f remoteSetup) error {
	limits := api.SetRepository{Limit: new(int64(mib)), DownloadLimit: new(int64(mib))}
	if _, err := f.Client().SetRepository(ctx, bucket, limits); err != nil {
		return err
	}
	up, down, err := f.send(ctx, 12, linkQuality{})
	if err == nil {
		_, sent := up.mibs()
		_, downloaded := down.mibs()
		row("busiest second with limits of 1M", fmt.Sprintf("%.2f MiB sent; %.2f MiB downloaded", sent, downloaded), "",
			"2 MiB")
	}
	return err
}

// directories measures the restore of a share with n directories, each of which has one small file.
func directories(n int, target string) remoteMeasurement {
	return func(ctx context.Context, f remoteSetup) error {
		tree := fstest.MapFS{}
		for i := range n {
			tree[fmt.Sprintf("d%d/letter", i)] = &fstest.MapFile{Data: randomBytes(i, 2000), Mode: 0o644}
		}
		share := api.NewVolume{Name: "tree", Size: 256 * mib, Replicas: 2}
		if _, err := f.Client().CreateShare(ctx, share); err != nil {
			return err
		}
		c := nfsclient.New(nfsclient.Dial(f.Nodes[f.Index(f.on[0])].Config.Address.NFS))
		defer c.Close()
		if err := f.inShare(ctx, c, "tree", func(top nfs3.Handle) error {
			return c.Copy(ctx, tree, top, func(string) {})
		}); err != nil {
			return err
		}
		if _, err := f.run(ctx, "first", "tree"); err != nil {
			return err
		}
		f.line.reset(linkQuality{roundTrip: 100 * time.Millisecond})
		asked := time.Now()
		r, err := f.Client().RestoreBackup(ctx, "tree", "first", api.RestoreBackup{Repository: bucket, As: "back"})
		began := time.Now()
		if err == nil {
			err = f.waitForJob(ctx, *r.Job, nil)
		}
		if err != nil {
			return err
		}
		row(fmt.Sprintf("restore of %d directories, 100 ms", n), fmt.Sprintf("%s, after %s to find the backup",
			seconds(time.Since(began)), seconds(began.Sub(asked))), "", target)
		return f.inShare(ctx, c, "back", func(top nfs3.Handle) error { return c.Compare(ctx, tree, top) })
	}
}

// inShare exports and mounts a share, and calls do with its top directory.
func (f remoteSetup) inShare(ctx context.Context, c *nfsclient.Client, share string, do func(nfs3.Handle) error) error {
	if _, err := f.Client().SetShareRule(ctx, share,
		api.NewShareRule{Client: "127.0.0.0/8", Squash: "none", Secure: new(false)}); err != nil {
		return err
	}
	var top nfs3.Handle
	if err := local.Wait(ctx, "to mount "+share, local.Timeout, func(ctx context.Context) (_ bool, err error) {
		top, _, err = c.Mount(ctx, "/"+share)
		return err == nil, err
	}); err != nil {
		return err
	}
	return do(top)
}

// randomBytes returns n bytes that cannot be compressed.
func randomBytes(seed, n int) []byte {
	b := make([]byte, n)
	rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}).Read(b)
	return b
}
