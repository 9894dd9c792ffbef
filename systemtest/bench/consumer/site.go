package main

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/bench/load"
)

// site is two storage nodes with a disk each, and a witness.
type site struct {
	cluster *local.Cluster
	disks   load.ConsumerDisks
	luns    []*load.Disk
}

// poolKind says how the nodes use their disks.
type poolKind int

const (
	wholeDisks  poolKind = iota
	directories          // on ext4
)

// poolPaths returns the path of a pool on each disk.
func poolPaths(disks load.ConsumerDisks, kind poolKind) (paths []string, err error) {
	if kind == wholeDisks {
		return disks.Devices(), nil
	}

	for _, d := range disks {
		if err := d.Format(); err != nil {
			return nil, err
		}

		path := filepath.Join(d.Mount, "pool")
		if err := os.Mkdir(path, 0o700); err != nil {
			return nil, err
		}
		paths = append(paths, path)
	}

	return paths, nil
}

// withSite runs a function with a new site of a program.
func withSite(ctx context.Context, program string, kind poolKind, use func(*site) error) error {
	program, err := filepath.Abs(program)
	if err != nil {
		return err
	}

	dir, err := os.MkdirTemp(*parent, "pmsapp-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	s := &site{}
	s.disks, err = load.NewConsumerDisks(ctx, dir, 2)
	if err != nil {
		return err
	}
	defer s.disks.Close()

	pools, err := poolPaths(s.disks, kind)
	if err != nil {
		return err
	}

	s.cluster, err = local.New(local.Config{Binary: program, Dir: filepath.Join(dir, "cluster"), Nodes: 3,
		Witness: true,
		Thrifty: true, Log: slog.New(slog.DiscardHandler), Change: func(node int, c *config.Config) {
			if node < len(s.disks) {
				c.Pools = []string{pools[node]}
			}
		}})
	if err != nil {
		return err
	}
	defer s.cluster.Close()
	defer s.closeLUNs()

	if err := s.cluster.Form(ctx); err != nil {
		return err
	}

	return use(s)
}

// withOtherVersion returns a case that gets a second site, of the program -beside, if there is one.
func withOtherVersion(compare func(context.Context, ...*site) error) func(context.Context, *site) error {
	return func(ctx context.Context, s *site) error {
		if *beside == "" {
			return compare(ctx, s)
		}

		return withSite(ctx, *beside, wholeDisks, func(other *site) error { return compare(ctx, s, other) })
	}
}

func (s *site) closeLUNs() {
	for _, lun := range s.luns {
		lun.Close()
	}
}

// newLUN makes a volume with a replica on each disk, and connects to it.
func (s *site) newLUN(ctx context.Context, name string, size int64) (*load.Disk, error) {
	volume := api.NewVolume{Name: name, Size: size, Replicas: len(s.disks), OverSubscribe: true}
	if _, err := s.cluster.Client().CreateVolume(ctx, volume); err != nil {
		return nil, err
	}

	return s.connect(ctx, name, size)
}

func (s *site) connect(ctx context.Context, name string, size int64) (*load.Disk, error) {
	lun, err := load.Export(ctx, s.cluster, name, size)
	if err != nil {
		return nil, err
	}
	s.luns = append(s.luns, lun)

	return lun, lun.Connect(ctx)
}

func (s *site) snapshot(ctx context.Context, volume string) error {
	_, err := s.cluster.Client().CreateSnapshots(ctx, api.NewSnapshot{Volumes: []string{volume}})
	return err
}

// slowDown makes the disks slow, and writes to the last block of a LUN until the nodes have noticed that.
func (s *site) slowDown(lun *load.Disk) error {
	err := s.disks.SlowDown(*flushTime)
	for i := 0; i < 20 && err == nil; i++ {
		_, err = lun.WriteAt(content[:block], lun.Size-block)
	}

	return err
}
