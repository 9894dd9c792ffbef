// Command bench compares the iSCSI service of a cluster of three real daemons with Debian's tgtd, which keeps one
// copy, with its write cache off. All use the same file system. One client measures one after the other, and the
// command prints medians and ratios. The cluster has two LUNs: one with two replicas, one of them at the leader, and
// one with a single replica, at the leader. Writes are also compared with the disk itself, which gets two copies.
// Before each case that writes, the LUNs get a new snapshot, as the default schedule gives them each hour.
// First overwrites are compared with their floor, which makes only the disk requests of our design.
// With -uncached it measures reads from the disk instead, and compares them with a plain file.
// `make bench` runs it. It needs root and the Debian package tgt, and nothing else may run on the machine.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/systemtest/bench/load"
	"github.com/pmsapp/pmsapp/systemtest/bench/measure"
)

var (
	binary = flag.String("binary", "bin/pmsapp", "the program")
	rounds = flag.Int("rounds", 20, "how often each case is run on each side")
	length = flag.Duration("time", 150*time.Millisecond, "of one run")
	size   = flag.Int64("size", 512<<20, "of the LUNs, in bytes")
	parent = flag.String("dir", "",
		"where the data go; a new directory in the system's temporary one by default")
	copies        = flag.String("replicas", "2,1", "of our volumes: 2, 1 or both")
	otherVersions = flag.String("beside", "",
		"other versions of the program, separated by commas, in turn with -binary")
	unencrypted = flag.Bool("plain", false, "also measure -binary without encryption between the replicas")
	unbounded   = flag.Bool("unbounded", false, "also measure -binary on pools without a reserve and a size")
	only        = flag.String("case", "", "only the cases whose names have this in them")
	uncached    = flag.Bool("uncached", false, "measure reads from the disk, beside a plain file with direct I/O")
	snapshots   = flag.Bool("snapshot", true, "give our LUNs a new snapshot before each case that writes")
	traced      = flag.Bool("trace", false,
		"after each case, run it once more on -binary and print its `pmsapp trace`")
)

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
	targets map[int]float64 // the ratio to the first side to reach, by the number of replicas
}

func jobs() []job {
	const k = 1 << 10
	random := func(write bool, depth, sessions int) load.Case {
		return load.Case{Write: write, Bytes: 4 * k, Depth: depth, Random: true, Sessions: sessions}
	}
	if *uncached {
		return []job{
			{"4k-random-read-from-disk-qd1", random(false, 1, 1), nil},
			{"4k-random-read-from-disk-qd32", random(false, 32, 1), map[int]float64{2: 0.5}},
			{"256k-sequential-read-from-disk-qd8", load.Case{Bytes: 256 * k, Depth: 8}, nil},
			{"office", load.Case{Office: true, Bytes: 4 * k, Depth: 4, Random: true, Sessions: 8}, nil},
		}
	}
	first := func(bytes, depth int) load.Case {
		return load.Case{Write: true, Bytes: bytes, Depth: depth, Random: bytes == 4*k, Fresh: new(load.FreshPlaces)}
	}

	return []job{
		{"4k-random-write-qd1", random(true, 1, 1), map[int]float64{2: 0.9, 1: 1}},
		{"4k-random-write-8-sessions-qd1", random(true, 1, 8), nil},
		{"4k-random-write-qd32", random(true, 32, 1), map[int]float64{1: 1.5}},
		{"4k-random-read-qd1", random(false, 1, 1), map[int]float64{2: 1, 1: 1}},
		{"4k-random-read-qd32", random(false, 32, 1), map[int]float64{2: 3, 1: 1.3}},
		{"256k-sequential-write-qd8", load.Case{Write: true, Bytes: 256 * k, Depth: 8},
			map[int]float64{2: 0.85, 1: 1.2}},
		{newDataCase, load.Case{Write: true, Bytes: 64 * k, Depth: 1}, nil},
		{"256k-sequential-read-qd8", load.Case{Bytes: 256 * k, Depth: 8}, map[int]float64{2: 1.8, 1: 1.2}},
		{"4k-random-read-64-sessions-qd32", random(false, 32, manySessions), nil},
		{"4k-random-write-64-sessions-qd32", random(true, 32, manySessions), nil},
		{"4k-scattered-first-overwrite-qd1", first(4*k, 1), map[int]float64{2: 0.5}},
		{"4k-scattered-first-overwrite-qd32", first(4*k, 32), map[int]float64{2: 0.7}},
		{"64k-sequential-first-overwrite-qd1", first(64*k, 1), nil},
		{"256k-sequential-first-overwrite-qd8", first(256*k, 8), nil},
	}
}

const manySessions = 64

// newDataCase writes to LUNs of their own, which have emptySize bytes and are not filled. One of ours has no snapshot.
const (
	newDataCase = "64k-sequential-new-data-qd1"
	emptySize   = 100 << 30
)

// variant is a cluster of ours to measure.
type variant struct {
	name, program string
	isUnencrypted bool // the traffic between replicas is not encrypted
	isUnbounded   bool // its pools have neither a reserve nor an automatic size
}

func variants() []variant {
	all := []variant{{name: "pmsapp", program: *binary}}
	if *unencrypted {
		all = append(all, variant{name: "plain", program: *binary, isUnencrypted: true})
	}
	if *unbounded {
		all = append(all, variant{name: "unbounded", program: *binary, isUnbounded: true})
	}
	for program := range strings.FieldsFuncSeq(*otherVersions, func(r rune) bool { return r == ',' }) {
		all = append(all, variant{name: filepath.Base(program), program: program})
	}
	return all
}

func run(ctx context.Context) error {
	dir, err := os.MkdirTemp(*parent, "pmsapp-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	var sides []*side
	if !*uncached { // tgtd always reads through the page cache
		floor, err := startUndoFloor(dir)
		if err != nil {
			return fmt.Errorf("the floor of first overwrites: %w", err)
		}

		theirs, err := startTgtd(ctx, dir)
		if err != nil {
			return fmt.Errorf("tgtd: %w", err)
		}
		defer theirs[0].stop()
		sides = append([]*side{floor}, theirs...)
	}
	bare, err := startFiles(dir, 2)
	if err != nil {
		return fmt.Errorf("files with direct I/O: %w", err)
	}
	sides = append(sides, bare)
	for i, v := range variants() {
		ours, stop, err := startOurs(ctx, v, filepath.Join(dir, fmt.Sprint("cluster", i)))
		if err != nil {
			return fmt.Errorf("the cluster of %s: %w", v.name, err)
		}
		defer stop()
		for _, s := range ours {
			if i > 0 {
				s.name = v.name + strings.TrimPrefix(s.name, "pmsapp")
				s.trace = nil // an older version may not have the command
			}
			sides = append(sides, s)
		}
	}
	for _, s := range sides {
		defer s.disk.Close()
		if err := s.disk.Connect(ctx); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	if err := fill(ctx, sides); err != nil {
		return err
	}
	for _, j := range jobs() {
		if !strings.Contains(j.name, *only) {
			continue
		}
		if err := compare(ctx, j, sides); err != nil {
			return err
		}
		if err := trace(ctx, j, sides); err != nil {
			return fmt.Errorf("the trace of %s: %w", j.name, err)
		}
	}
	return nil
}

// fill writes and reads every block once before anything is measured. So no side pays for the allocation of blocks, and
// each has in memory what it keeps there.
//
// All sides are filled at the same time, so that their files lie in the same parts of the disk. A file system gives its
// small free extents to the files that come first, and large writes to these can be a fifth slower.
func fill(ctx context.Context, sides []*side) error {
	errs := make([]error, len(sides))
	var all sync.WaitGroup
	for i, s := range sides {
		all.Go(func() {
			if floor, isFloor := s.disk.(undoFloor); isFloor {
				errs[i] = floor.fill()
			}

			for _, write := range []bool{true, false} {
				if c := (load.Case{Write: write, Bytes: 1 << 20, Depth: 8}); s.runs(job{Case: c}) {
					if _, err := s.disk.Run(ctx, c, 0); err != nil {
						errs[i] = fmt.Errorf("%s: %w", s.name, err)
						return
					}
				}
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// compare measures a case on all sides in turn, and prints a line for each. The others are compared with the first
// side.
func compare(ctx context.Context, j job, sides []*side) error {
	sides = slices.DeleteFunc(slices.Clone(sides), func(s *side) bool { return !s.runs(j) })
	for _, s := range sides {
		if j.Write || j.Office {
			if err := s.renewSnapshot(ctx); err != nil {
				return err
			}
		}

		// Writes remove blocks from our cache, and not from the page cache. So each side first reads everything again.
		if !j.Write && !*uncached {
			if _, err := s.disk.Run(ctx, load.Case{Bytes: 1 << 20, Depth: 8}, 0); err != nil {
				return fmt.Errorf("%s on %s: %w", j.name, s.name, err)
			}
		}
	}
	all := make([]measure.Runs, len(sides))
	for round := range *rounds + 1 {
		for _, i := range measure.Order(round, len(sides)) {
			s := sides[i]
			c, err := s.nextCase(ctx, j.Case)
			if err != nil {
				return err
			}

			before := measure.Usage(s.procs)
			r, err := s.disk.Run(ctx, c, *length)
			if err != nil {
				return fmt.Errorf("%s on %s: %w", j.name, s.name, err)
			}
			if round > 0 { // the first round only warms up
				all[i].Add(r.Rate(), r.Count, before, measure.Usage(s.procs))
				all[i].Fair = append(all[i].Fair, r.Slowest)
				all[i].Times = append(all[i].Times, r.Times...)
			}
		}
	}
	fmt.Println(j.name)
	for i, s := range sides {
		fmt.Print(all[i].Line(s.name, &all[0], j.targets[s.copies], s.procs))
		if (j.Office || j.Bytes >= 256<<10) && len(all[i].Times) > 0 {
			fmt.Printf("   p99 %.1f ms", all[i].P99().Seconds()*1e3)
		} else if j.Sessions > 1 {
			fmt.Printf("   slowest session %.2f of the mean; memory", measure.Median(all[i].Fair))
			for _, p := range s.procs {
				fmt.Printf(" %s %d MiB", p.Name, measure.Memory(p.PID)>>20)
			}
		}
		fmt.Println()
		// The sides of -binary come before those of other versions.
		if k := slices.IndexFunc(sides, func(x *side) bool { return x.copies == s.copies }); s.copies > 0 && k < i {
			fmt.Println(all[k].CompareVersion(sides[k].name, &all[i]))
		}
	}
	return nil
}
