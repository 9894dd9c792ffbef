package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/bench/load"
)

const (
	volume, mainRepository = "disk", "main"
	poll                   = 20 * time.Millisecond
)

// ours is a cluster of two storage nodes and a witness, with a volume and a repository.
type ours struct {
	*local.Cluster
	dir  string
	on   []string // the storage nodes, the leader first
	disk *load.Disk

	peak atomic.Int64 // the most memory that a child process has used, in bytes
}

func startOurs(ctx context.Context, dir string) (*ours, error) {
	bin, err := filepath.Abs(*program)
	if err != nil {
		return nil, err
	}
	c, err := local.New(local.Config{Binary: bin, Dir: filepath.Join(dir, "nodes"), Nodes: 3, Witness: true,
		NFS: true, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, err
	}
	o := &ours{Cluster: c, dir: dir}
	if err := o.form(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return o, nil
}

func (o *ours) form(ctx context.Context) (err error) {
	if err := o.Form(ctx); err != nil {
		return err
	}
	if o.on, err = load.NodesLeaderFirst(ctx, o.Cluster); err != nil {
		return err
	}
	o.on = slices.DeleteFunc(o.on, func(name string) bool { return o.Index(name) == 2 })
	if o.disk, err = load.New(ctx, o.Cluster, volume, *data*mib, o.on); err != nil {
		return err
	}
	if err := o.disk.Connect(ctx); err != nil {
		return err
	}
	return o.addRepository(ctx, mainRepository)
}

func (o *ours) close() {
	o.disk.Close()
	o.Close()
}

func (o *ours) addRepository(ctx context.Context, name string) error {
	place := filepath.Join(o.dir, name)
	if err := os.Mkdir(place, 0o700); err != nil {
		return err
	}
	_, err := o.Client().AddRepository(ctx, api.NewRepository{Name: name, Address: place, Node: o.on[0],
		VerifyData: new(0)})
	return err
}

// watchPeakMemory records the highest peak of memory among the children of the leader. It misses the last moments of
// each. Each sample takes a processor for milliseconds, so it must not run while latencies are measured.
func (o *ours) watchPeakMemory(ctx context.Context) {
	pid := o.Nodes[o.Index(o.on[0])].PID()
	for ; ctx.Err() == nil; time.Sleep(5 * poll) {
		lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
		for _, list := range lists {
			children, _ := os.ReadFile(list) // threads and children may end at any time
			for child := range strings.FieldsSeq(string(children)) {
				status, _ := os.ReadFile("/proc/" + child + "/status")
				if f := strings.Fields(string(status)); slices.Contains(f, "VmHWM:") {
					kib, _ := strconv.ParseInt(f[slices.Index(f, "VmHWM:")+1], 10, 64)
					o.peak.Store(max(o.peak.Load(), kib<<10))
				}
			}
		}
	}
}

// waitForJob waits for the end of a job. Between its polls it calls meanwhile, if that is not nil.
func (o *ours) waitForJob(ctx context.Context, j api.BackupJob, meanwhile func() error) (err error) {
	for j.State != api.JobDone {
		if j.HasFailed() {
			return fmt.Errorf("the %s has failed: %s", j.Kind, j.Why)
		}
		if meanwhile == nil {
			time.Sleep(poll)
		} else if err := meanwhile(); err != nil {
			return err
		}
		if j, err = o.Client().BackupJob(ctx, j.ID); err != nil {
			return err
		}
	}
	return nil
}

// backup is a backup, and how long it took.
type backup struct {
	api.Backup
	took time.Duration
}

func (o *ours) backUp(ctx context.Context, repository string, meanwhile func() error) (b backup, _ error) {
	began := time.Now()
	j, err := o.Client().CreateBackup(ctx, api.NewBackup{Volumes: []string{volume}, Repository: repository,
		Name: fmt.Sprint("b", began.UnixMilli())})
	if err == nil {
		err = o.waitForJob(ctx, j, meanwhile)
	}
	if b.took = time.Since(began); err == nil {
		b.Backup, err = o.Client().Backup(ctx, api.BackupName{Repository: repository, Volume: volume, Backup: j.Name})
	}
	return b, err
}

func (o *ours) restore(ctx context.Context, name, as string) (time.Duration, error) {
	began := time.Now()
	r, err := o.Client().RestoreBackup(ctx, name, api.LatestBackup, api.RestoreBackup{Repository: mainRepository,
		As: as})
	if err == nil {
		err = o.waitForJob(ctx, *r.Job, nil)
	}
	return time.Since(began), err
}

// grow gives the volume its large size, and makes the backup that the next one begins with.
func (o *ours) grow(ctx context.Context) error {
	o.disk.Close()
	large := api.NewSize{Size: *size << 30, OverSubscribe: true}
	if _, err := o.Client().ResizeVolume(ctx, volume, large); err != nil {
		return err
	}
	if _, err := o.backUp(ctx, mainRepository, nil); err != nil {
		return err
	}
	return o.disk.Connect(ctx)
}
