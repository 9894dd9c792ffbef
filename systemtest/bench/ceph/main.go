// Command ceph compares a LUN of pmsApp with an image of Debian's Ceph. Both keep two durable copies on the same file
// system, both read from the disk, and QEMU uses each by its own driver. The sides are measured in turn, and the
// command prints medians and ratios. `make bench-ceph` runs it. Nothing else may run on the machine.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/systemtest/bench/load"
	"github.com/pmsapp/pmsapp/systemtest/bench/measure"
)

var (
	binary = flag.String("binary", "bin/pmsapp", "the program")
	rounds = flag.Int("rounds", 15, "how often each case is run on each side")
	length = flag.Duration("time", time.Second, "of one run, roughly")
	size   = flag.Int64("size", 512<<20, "of the LUN and the image, in bytes; a power of two, at least 16 MiB")
	parent = flag.String("dir", "", "where the data go; a new directory in the system's temporary one by default")
	only   = flag.String("case", "", "only the cases whose names have this in them")
	cached = flag.Bool("ceph-cache", false, "let Ceph keep data in its own cache, as it does by default")
	hourly = flag.Bool("snapshot", true, "give both sides a new snapshot before each case that writes")
	flush  = flag.Duration("flush", 0, "give both sides emulated consumer disks whose flushes take so long (root)")
)

// target is how many times as fast as Ceph pmsApp should be in each case.
const target = 3

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// job is one case to measure.
type job struct {
	name string
	load.Case
}

func jobs() []job {
	const k = 1 << 10
	return []job{
		{"4k-scattered-write-qd1", load.Case{Write: true, Bytes: 4 * k, Depth: 1, Random: true}},
		{"4k-scattered-write-qd32", load.Case{Write: true, Bytes: 4 * k, Depth: 32, Random: true}},
		{"256k-sequential-write-qd8", load.Case{Write: true, Bytes: 256 * k, Depth: 8}},
		{"4k-scattered-read-qd1", load.Case{Bytes: 4 * k, Depth: 1, Random: true}},
		{"4k-scattered-read-qd32", load.Case{Bytes: 4 * k, Depth: 32, Random: true}},
		{"256k-sequential-read-qd8", load.Case{Bytes: 256 * k, Depth: 8}},
	}
}

// side is one of the two products.
type side struct {
	name string
	disk *load.QEMU
}

func run(ctx context.Context) error {
	if *rounds < 1 || *size < 16<<20 || *size&(*size-1) != 0 {
		return fmt.Errorf("-rounds is at least 1, and -size is a power of two of at least %d", 16<<20)
	}
	dir, err := os.MkdirTemp(*parent, "pmsapp-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	var osdDisks, poolDisks load.ConsumerDisks
	if *flush > 0 {
		disks, err := load.NewConsumerDisks(ctx, dir, 5)
		if err != nil {
			return err
		}
		defer disks.Close()

		err = disks.SlowDown(*flush)
		if err != nil {
			return err
		}
		osdDisks, poolDisks = disks[:2], disks[2:]
	}
	c := &ceph{dir: filepath.Join(dir, "ceph"), devices: osdDisks.Devices()}
	defer c.stop()
	theirs, err := c.start(ctx)
	if err != nil {
		return fmt.Errorf("starting Ceph: %w", err)
	}
	cluster, err := load.StartUncached(ctx, *binary, filepath.Join(dir, "cluster"), poolDisks.Devices()...)
	if err != nil {
		return fmt.Errorf("starting pmsApp: %w", err)
	}
	defer cluster.Close()
	ours, err := load.NewForGuest(ctx, cluster, "bench", *size)
	if err != nil {
		return err
	}
	preload, err := load.BuildWriteFirst(ctx, dir)
	if err != nil {
		return err
	}
	if err := load.Fill(ctx, *size, theirs.disk.Image, ours.URL()); err != nil {
		return err
	}
	snapshots := &hourlySnapshots{ceph: c, image: "disk", ours: load.HourlySnapshot{Cluster: cluster, Volume: "bench"}}
	for _, j := range jobs() {
		if !strings.Contains(j.name, *only) {
			continue
		}
		if j.Write {
			if err := snapshots.renew(ctx); err != nil {
				return err
			}
		}

		sides := []side{theirs, {"pmsapp", &load.QEMU{Image: ours.URL(), Size: *size}}}
		if !j.Write {
			sides = append(sides, side{"pmsapp, lease", &load.QEMU{Image: ours.URL(), Size: *size, Preload: preload}})
		}
		if err := compare(ctx, j, sides); err != nil {
			return fmt.Errorf("%s: %w", j.name, err)
		}
	}
	if strings.Contains(newDataJob.name, *only) {
		if err := compareNewData(ctx, c, cluster); err != nil {
			return err
		}
	}
	if strings.Contains(snapshotCase, *only) {
		if err := compareWithSnapshots(ctx, c, cluster); err != nil {
			return err
		}
	}
	if *flush > 0 && strings.Contains(traceCase, *only) {
		return compareTraces(ctx, c, cluster, osdDisks, poolDisks)
	}
	return nil
}

// compare measures a case on all sides in turn, and prints a line for each. The first round is not counted.
func compare(ctx context.Context, j job, sides []side) error {
	var runs []func() (float64, error)
	for _, s := range sides {
		runs = append(runs, func() (float64, error) {
			r, err := s.disk.Run(ctx, j.Case, *length)
			return r.Rate(), err
		})
	}
	if _, err := measure.InTurn(1, runs...); err != nil {
		return err
	}
	rates, err := measure.InTurn(*rounds, runs...)
	if err != nil {
		return err
	}
	fmt.Printf("%s\n  %-14s %9.0f/s\n", j.name, sides[0].name, measure.Median(rates[0]))
	for i := 1; i < len(sides); i++ {
		fmt.Printf("  %-14s %9.0f/s  %v  target %d\n", sides[i].name, measure.Median(rates[i]),
			measure.Compare(rates[i], rates[0]), target)
	}
	return nil
}
