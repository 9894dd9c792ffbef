package load

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"
)

// QEMU is a disk that `qemu-img bench` uses. Only one goroutine at a time may use it.
type QEMU struct {
	Image   string // the name by which QEMU opens the disk
	Size    int64  // in bytes, a power of two
	Flush   bool   // a flush follows each write
	Preload string // the result of BuildWriteFirst, if reads are to get a lease

	last Case
	rate float64 // of the last run, in requests per second
}

// URL returns the name by which QEMU opens the LUN.
func (d *Disk) URL() string { return fmt.Sprintf("iscsi://%s/%s/%d", d.Portal, d.Target, d.LUN) }

// completed finds the time in the output of qemu-img bench, which leaves out the time for opening the image.
var completed = regexp.MustCompile(`completed in ([0-9.]+) seconds`)

// Run is as for Disk, with one session. QEMU runs for a number of requests, not for a time. So each run takes that
// number from the rate of the run before, and the first run of a case is short.
//
// QEMU cannot choose places at random. So a random case goes in long steps of an odd number of blocks, which reach each
// block once before any is repeated.
func (q *QEMU) Run(ctx context.Context, c Case, length time.Duration) (Result, error) {
	n, count := int64(c.Bytes), 50+10*c.Depth
	if length == 0 {
		count = int(q.Size / n)
	} else if c == q.last {
		count = max(count, int(q.rate*length.Seconds()))
	}
	step := n
	if c.Random {
		step = (min(q.Size, 1<<30)/n*382/1000 | 1) * n
	}
	r, err := q.bench(ctx, c, count, step, rand.Int64N(q.Size/n)*n)
	q.last, q.rate = c, r.Rate()
	return r, err
}

// bench sends count requests. The first one is at the offset first, and each further one is step bytes behind it.
func (q *QEMU) bench(ctx context.Context, c Case, count int, step, first int64) (Result, error) {
	args := []string{"bench", "-f", "raw", "-t", "none", "-c", fmt.Sprint(count), "-d", fmt.Sprint(c.Depth),
		"-s", fmt.Sprint(c.Bytes), "-S", fmt.Sprint(step), "-o", fmt.Sprint(first)}
	if c.Write {
		args = append(args, "-w", "--pattern", fmt.Sprint(1+rand.IntN(255)))
	}
	if q.Flush {
		args = append(args, fmt.Sprint("--flush-interval=", c.Depth))
	}
	cmd := exec.CommandContext(ctx, "qemu-img", append(args, q.Image)...)
	cmd.Env = append(cmd.Environ(), "LD_PRELOAD="+q.Preload)
	out, err := cmd.CombinedOutput()
	found := completed.FindSubmatch(out)
	if err != nil || found == nil {
		return Result{}, errors.Join(fmt.Errorf("qemu-img on %s: %s", q.Image, out), err)
	}
	took, err := time.ParseDuration(string(found[1]) + "s")
	return Result{Count: count, Took: max(took, time.Millisecond)}, err
}

// Fill writes every block of the images. It writes all at the same time, so that their files lie in the same parts of
// the disk.
func Fill(ctx context.Context, size int64, images ...string) error {
	errs := make([]error, len(images))
	var all sync.WaitGroup
	for i, image := range images {
		all.Go(func() {
			_, errs[i] = (&QEMU{Image: image, Size: size}).Run(ctx, Case{Write: true, Bytes: 1 << 20, Depth: 8}, 0)
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

//go:embed preload/writefirst.c
var writeFirst string

// BuildWriteFirst compiles the library that makes QEMU write once after its login, and returns its path in dir.
func BuildWriteFirst(ctx context.Context, dir string) (string, error) {
	library := filepath.Join(dir, "writefirst.so")
	cmd := exec.CommandContext(ctx, "gcc", "-Wall", "-Werror", "-shared", "-fPIC", "-o", library, "-x", "c", "-")
	cmd.Stdin = strings.NewReader(writeFirst)
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("gcc: %w: %s", err, out)
	}
	return library, nil
}
