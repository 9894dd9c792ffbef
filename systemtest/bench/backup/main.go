// Command backup measures the backups of a cluster of real daemons. It compares them with those that Debian's restic
// makes of an image file with the same bytes; both write to a directory on the same file system. The other rows have a
// bucket of MinIO behind a slow link that fails. `make bench-backup` runs it, and nothing else may run on the machine.
// Each figure is measured once, except for the restore of small files.
//
// Our times are those that a person waits for: they include the snapshot and the check, and a restore writes two
// replicas. restic's image never grows beyond the data, because it would read the zeros of 1 TiB for half an hour.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"
)

const mib = 1 << 20

var (
	rows    = flag.String("rows", allRows, "what is measured")
	program = flag.String("binary", "bin/pmsapp", "the program")
	data    = flag.Int64("data", 1024, "how much data the volume has, in MiB; they compress to a half")
	size    = flag.Int64("size", 1024, "the size to which the volume grows after its first backup, in GiB")
	idle    = flag.Duration("idle", 5*time.Second, "how long the guest is measured without a backup, before and after")
	parent  = flag.String("dir", "", "where the data go; a new directory in the system's temporary one by default")

	fileCount = flag.Int("files", 9000, "how many small files the share has")
)

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "bench-backup:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	if *data < 1 || *size<<10 <= *data {
		return errors.New("-data must be at least 1, and less than -size")
	}
	chosen := strings.Split(*rows, ",")
	for _, name := range chosen {
		if measurements[name] == nil {
			return fmt.Errorf("there is no row %q; the rows are %s", name, allRows)
		}
	}
	row("", "pmsapp", "restic", "target")
	for _, name := range chosen {
		dir, err := os.MkdirTemp(*parent, "pmsapp-bench-backup-")
		if err == nil {
			err = errors.Join(measurements[name](ctx, dir), os.RemoveAll(dir))
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// measurement prints rows. It starts a cluster of its own in an empty directory.
type measurement func(ctx context.Context, dir string) error

const allRows = "restic,files,guest,unchanged,breaks,limit,directories,unchanged10,directories10"

var measurements = map[string]measurement{
	"restic":        compareWithRestic,
	"files":         restoreSmallFiles,
	"guest":         guestLatency,
	"unchanged":     withBucket(unchangedVolumes(100, "20 s; 5 MiB")),
	"unchanged10":   withBucket(unchangedVolumes(1000, "")),
	"breaks":        withBucket(failingLink),
	"limit":         withBucket(rateLimitedLink),
	"directories":   withBucket(directories(150, "4 s")),
	"directories10": withBucket(directories(1500, "")),
}

func compareWithRestic(ctx context.Context, dir string) (err error) {
	var b bench
	if b.restic, err = startRestic(ctx, filepath.Join(dir, "restic")); err != nil {
		return err
	}
	defer b.restic.image.Close()
	if b.ours, err = startOurs(ctx, filepath.Join(dir, "ours")); err != nil {
		return err
	}
	defer b.ours.close()
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	watcher.Go(func() { b.ours.watchPeakMemory(ctx) })
	for _, step := range []func(context.Context) error{b.first, b.restore, b.unchanged, b.changed} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	row("most memory of the child", fmt.Sprint(b.ours.peak.Load()/mib, " MiB"), fmt.Sprint(b.restic.peak/mib, " MiB"),
		"512 MiB with 1 TiB of data")
	return nil
}

func row(what, ours, restic, target string) {
	fmt.Printf("%-42s %-42s %-20s %s\n", what, ours, restic, target)
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.2f s", d.Seconds()) }

// rate tells the time for all data, and the speed.
func rate(d time.Duration) string {
	return fmt.Sprintf("%s, %.0f MB/s", seconds(d), float64(*data*mib)/1e6/d.Seconds())
}

// bench has the two sides. Its methods are the steps, and each prints a row.
type bench struct {
	ours   *ours
	restic *restic
}

// write gives the same new bytes to both sides, in the MiBs with the given numbers.
func (b bench) write(ctx context.Context, seed byte, where []int) error {
	return errors.Join(write(ctx, seed, where, b.ours.disk, b.restic.image), b.restic.image.Sync())
}

// firstMiBs returns the numbers of the first n MiBs.
func firstMiBs(n int64) []int {
	all := make([]int, n)
	for i := range all {
		all[i] = i
	}
	return all
}

// write writes bytes that compress to a half.
func write(ctx context.Context, seed byte, where []int, disks ...io.WriterAt) error {
	random, buf := rand.NewChaCha8([32]byte{seed}), make([]byte, mib)
	for _, i := range where {
		for off := 0; off < mib; off += 4096 {
			random.Read(buf[off : off+2048])
		}
		for _, to := range disks {
			if _, err := to.WriteAt(buf, int64(i)*mib); err != nil || ctx.Err() != nil {
				return errors.Join(err, ctx.Err())
			}
		}
	}
	return nil
}

// both makes a backup on each side.
func (b bench) both(ctx context.Context) (ours backup, restic time.Duration, err error) {
	if ours, err = b.ours.backUp(ctx, mainRepository, nil); err == nil {
		restic, err = b.restic.backUp(ctx)
	}
	return ours, restic, err
}

func (b bench) first(ctx context.Context) error {
	if err := b.write(ctx, 1, firstMiBs(*data)); err != nil {
		return err
	}
	ours, restic, err := b.both(ctx)
	if err == nil {
		row(fmt.Sprintf("first backup of %d MiB", *data), rate(ours.took), rate(restic),
			"as fast as restic, and 100 MB/s")
	}
	return err
}

func (b bench) restore(ctx context.Context) error {
	ours, err := b.ours.restore(ctx, volume, "restored")
	if err != nil {
		return err
	}
	restic, err := b.restic.restore(ctx)
	if err == nil {
		row("restore", rate(ours), rate(restic), "as fast as restic, and 100 MB/s")
	}
	return err
}

func (b bench) unchanged(ctx context.Context) error {
	if err := b.ours.grow(ctx); err != nil {
		return err
	}
	ours, restic, err := b.both(ctx)
	if err == nil {
		row(fmt.Sprintf("nothing changed in %d GiB", *size),
			fmt.Sprintf("%s, %d bytes read", seconds(ours.took), ours.Read), seconds(restic), "2 s")
	}
	return err
}

func (b bench) changed(ctx context.Context) error {
	runs := rand.New(rand.NewPCG(1, 2)).Perm(int(*data))[:max(1, *data/100)]
	if err := b.write(ctx, 2, runs); err != nil {
		return err
	}
	ours, restic, err := b.both(ctx)
	if err == nil {
		row(fmt.Sprintf("%.1f %% changed, in runs", 100*float64(len(runs))/float64(*data)),
			fmt.Sprintf("%s, %.2f %% read, %.1f x", seconds(ours.took), 100*float64(ours.Read)/float64(*data*mib),
				restic.Seconds()/ours.took.Seconds()), seconds(restic), "1.3 % read, 10 x as fast as restic")
	}
	return err
}
