// Command ceph compares a LUN of pmsApp with an image of Debian's Ceph. Both keep two durable copies on the same file
// system, both read from the disk, and QEMU uses each by its own driver. The sides are measured in turn, and the
// command prints medians and ratios. `make bench-ceph` runs it. Nothing else may run on the machine.
package main

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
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
	name  string
	image string // the name by which QEMU opens it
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
	c := &ceph{dir: filepath.Join(dir, "ceph")}
	defer c.stop()
	theirs, err := c.start(ctx)
	if err != nil {
		return fmt.Errorf("starting Ceph: %w", err)
	}
	ours, stop, err := startOurs(ctx, filepath.Join(dir, "cluster"))
	if err != nil {
		return fmt.Errorf("starting pmsApp: %w", err)
	}
	defer stop()
	sides := []side{theirs, ours}
	if err := fill(ctx, sides); err != nil {
		return err
	}
	for _, j := range jobs() {
		if !strings.Contains(j.name, *only) {
			continue
		}
		if err := compare(ctx, j, sides); err != nil {
			return fmt.Errorf("%s: %w", j.name, err)
		}
	}
	return nil
}

// startOurs starts three nodes without a cache of reads, and makes a LUN with two replicas, one of them at the leader.
func startOurs(ctx context.Context, dir string) (s side, stop func(), err error) {
	bin, err := filepath.Abs(*binary)
	if err != nil {
		return s, nil, err
	}
	c, err := local.New(local.Config{Binary: bin, Dir: dir, Nodes: 3, Log: slog.New(slog.DiscardHandler),
		Change: func(_ int, c *config.Config) { c.ReadCache = 0 }})
	if err != nil {
		return s, nil, err
	}
	var on []string
	var d *load.Disk
	if err = c.Form(ctx); err == nil {
		on, err = load.Places(ctx, c)
	}
	if err == nil {
		d, err = load.New(ctx, c, "bench", *size, on[:2])
	}
	if err != nil {
		c.Close()
		return s, nil, err
	}
	return side{"pmsapp", fmt.Sprintf("iscsi://%s/%s/%d", d.Portal, d.Target, d.LUN)}, c.Close, nil
}

// compare measures a case on both sides in turn, and prints a line for each. QEMU runs for a number of requests, not
// for a time. So each run takes that number from the rate of the run before, and the first round is not counted.
func compare(ctx context.Context, j job, sides []side) error {
	rates, counts := make([][]float64, len(sides)), make([]int, len(sides))
	for round := range *rounds + 1 {
		for _, i := range measure.Order(round, len(sides)) {
			rate, err := sides[i].run(ctx, j.Case, max(counts[i], 50+10*j.Depth))
			if err != nil {
				return err
			}
			counts[i] = int(rate * length.Seconds())
			if round > 0 {
				rates[i] = append(rates[i], rate)
			}
		}
	}
	fmt.Printf("%s\n  %-14s %9.0f/s\n", j.name, sides[0].name, measure.Median(rates[0]))
	fmt.Printf("  %-14s %9.0f/s  %v  target %d\n", sides[1].name, measure.Median(rates[1]),
		measure.Compare(rates[1], rates[0]), target)
	return nil
}
