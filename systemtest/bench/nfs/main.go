// Command nfs compares the NFS service of a cluster of three real daemons, a share with two replicas, with
// Debian's nfs-ganesha (VFS), which keeps one copy. Both use the same file system. One client with one connection
// measures one after the other, and the command prints medians and ratios. With -beside it compares two versions of
// our program in the same way, and with -alone -quotas a share with quotas and one without. `make bench-nfs` runs it.
// It needs root and the Debian packages nfs-ganesha, nfs-ganesha-vfs and rpcbind, and nothing else may run on the
// machine.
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

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/systemtest/bench/measure"
)

var (
	program       = flag.String("binary", "bin/pmsapp", "the program")
	otherVersions = flag.String("beside", "",
		"other versions of the program, separated by commas, each in a cluster of its "+
			"own, in turn with -binary")
	alone  = flag.Bool("alone", false, "without ganesha: ratios are those to the first cluster")
	quotas = flag.Bool("quotas", false, "add a cluster of -binary whose user has a quota")
	rounds = flag.Int("rounds", 12, "how often each case is run on each side")
	length = flag.Duration("time", 400*time.Millisecond, "of one run")
	size   = flag.Int64("size", 256<<20, "of the files, in bytes")
	parent = flag.String("dir", "", "where the data go; a new directory in the system's temporary one by default")
	only   = flag.String("case", "", "only the cases whose names have this in them")
)

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "bench-nfs:", err)
		os.Exit(1)
	}
}

// pauseAfterRemove is the pause after a file was removed. A share zeroes the file's space in the background, which
// would disturb the measurement of the next side.
const pauseAfterRemove = 2 * time.Second

// job is one case to measure.
type job struct {
	name   string
	kind   kind
	bytes  int // the number of bytes of each call
	depth  int // the number of calls under way
	random bool
	holes  bool // whether each run gets a new file without any allocated blocks
}

type kind uint8

const (
	read  kind = iota
	write      // FILE_SYNC
	files      // CREATE, an unstable WRITE of 4 KiB, and COMMIT
)

func jobs() []job {
	const k = 1 << 10
	return []job{
		{"4k-random-write-qd1", write, 4 * k, 1, true, false},
		{"4k-random-write-qd32", write, 4 * k, 32, true, false},
		{"4k-random-write-into-holes-qd32", write, 4 * k, 32, true, true},
		{"4k-random-read-qd32", read, 4 * k, 32, true, false},
		{"1m-sequential-write-qd4", write, k * k, 4, false, false},
		{"1m-sequential-read-qd4", read, k * k, 4, false, false},
		{"create-write-commit-16", files, 4 * k, 16, false, false},
	}
}

func run(ctx context.Context) error {
	dir, err := os.MkdirTemp(*parent, "pmsapp-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	var sides []*side
	defer func() {
		for _, s := range sides {
			s.stop()
		}
	}()
	if !*alone {
		theirs, err := startGanesha(ctx, dir)
		if err != nil {
			return fmt.Errorf("ganesha: %w", err)
		}
		sides = append(sides, theirs)
	}
	programs := []string{*program}
	if *otherVersions != "" {
		programs = append(programs, strings.Split(*otherVersions, ",")...)
	}
	if *quotas {
		programs = append(programs, *program)
	}
	for i, path := range programs {
		hasQuota := *quotas && i == len(programs)-1
		ours, err := startOurs(ctx, path, i, filepath.Join(dir, fmt.Sprint("cluster", i)), hasQuota)
		if err != nil {
			return fmt.Errorf("the cluster: %w", err)
		}
		sides = append(sides, ours)
	}
	for _, s := range sides {
		if s.file, err = s.make(ctx, "file", *size); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		// Every block is written and read once before anything is measured. So neither side pays for the allocation of
		// blocks, except in the cases that measure it.
		for _, k := range []kind{write, read} {
			if _, err := s.run(ctx, job{kind: k, bytes: 1 << 20, depth: 4}, 0); err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
		}
	}
	for _, j := range jobs() {
		if !strings.Contains(j.name, *only) {
			continue
		}
		if err := compare(ctx, j, sides); err != nil {
			return err
		}
	}
	if strings.Contains(singleCallsCase, *only) {
		return compareSingleCalls(ctx, sides)
	}
	return nil
}

// compare measures a case on all sides in turn, and prints a line for each.
func compare(ctx context.Context, j job, sides []*side) error {
	for _, s := range sides {
		// Writes remove blocks from our cache, and not from the page cache. So each side first reads everything again.
		if j.kind == read {
			if _, err := s.run(ctx, job{kind: read, bytes: 1 << 20, depth: 4}, 0); err != nil {
				return fmt.Errorf("%s on %s: %w", j.name, s.name, err)
			}
		}
	}
	all := make([]measure.Runs, len(sides))
	for round := range *rounds + 1 {
		for _, i := range measure.Order(round, len(sides)) {
			s := sides[i]
			file, name := s.file, fmt.Sprintf("%s-%d", j.name, round)
			var err error
			switch {
			case j.holes:
				s.file, err = s.make(ctx, name, *size)
			case j.kind == files:
				s.dir, err = s.mkdir(ctx, name)
			}
			if err != nil {
				return fmt.Errorf("%s on %s: %w", j.name, s.name, err)
			}
			before := measure.Usage(s.procs)
			r, err := s.run(ctx, j, *length)
			if err != nil {
				return fmt.Errorf("%s on %s: %w", j.name, s.name, err)
			}
			if round > 0 { // the first round only warms up
				all[i].Add(float64(r.count)/r.took.Seconds(), r.count, before, measure.Usage(s.procs))
			}
			if s.file = file; j.holes {
				if _, err := s.client.Remove(ctx, s.root, name); err != nil {
					return fmt.Errorf("%s on %s: %w", j.name, s.name, err)
				}
				time.Sleep(pauseAfterRemove)
			}
		}
	}
	fmt.Println(j.name)
	ours := 1 // the side of -binary; those of other versions follow
	if *alone {
		ours = 0
	}
	for i, s := range sides {
		fmt.Println(all[i].Line(s.name, &all[0], 0, s.procs))
		if i > ours {
			fmt.Println(all[ours].CompareVersion(sides[ours].name, &all[i]))
		}
	}
	return nil
}

// make creates a file of n bytes without any allocated blocks.
func (s *side) make(ctx context.Context, name string, n int64) (nfs3.Handle, error) {
	r, err := s.client.Create(ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: s.root, Name: name}, How: nfs3.Guarded})
	if err != nil {
		return nil, fmt.Errorf("making %s: %w", name, err)
	}
	length := uint64(n)
	if _, err := s.client.Setattr(ctx, r.File, nfs3.SetAttr{Size: &length}, nil); err != nil {
		return nil, fmt.Errorf("the size of %s: %w", name, err)
	}
	return r.File, nil
}

func (s *side) mkdir(ctx context.Context, name string) (nfs3.Handle, error) {
	r, err := s.client.Mkdir(ctx, s.root, name, nfs3.SetAttr{})
	return r.File, err
}
