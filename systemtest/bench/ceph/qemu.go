package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"regexp"
	"strconv"
	"sync"

	"github.com/pmsapp/pmsapp/systemtest/bench/load"
)

// completed finds the time in the output of qemu-img bench, which leaves out the time for opening the image.
var completed = regexp.MustCompile(`completed in ([0-9.]+) seconds`)

// run has qemu-img send so many requests, and returns their rate for each second. It cannot choose places at random.
// So a random case goes in long steps of an odd number of blocks, which reach each block once before any is repeated.
func (s side) run(ctx context.Context, c load.Case, count int) (rate float64, err error) {
	n := int64(c.Bytes)
	step := n
	if c.Random {
		step = (min(*size, 1<<30)/n*382/1000 | 1) * n
	}
	args := []string{"bench", "-f", "raw", "-t", "none", "-c", fmt.Sprint(count), "-d", fmt.Sprint(c.Depth),
		"-s", fmt.Sprint(n), "-S", fmt.Sprint(step), "-o", fmt.Sprint(rand.Int64N(*size/n) * n)}
	if c.Write {
		args = append(args, "-w", "--pattern", fmt.Sprint(1+rand.IntN(255)))
	}
	out, err := exec.CommandContext(ctx, "qemu-img", append(args, s.image)...).CombinedOutput()
	found := completed.FindSubmatch(out)
	if err != nil || found == nil {
		return 0, errors.Join(fmt.Errorf("qemu-img on %s: %s", s.name, out), err)
	}
	seconds, err := strconv.ParseFloat(string(found[1]), 64)
	return float64(count) / max(seconds, 0.001), err
}

// fill writes every block of the LUN and of Ceph's image. It writes both at the same time, so that their files lie in
// the same parts of the disk.
func fill(ctx context.Context, sides []side) error {
	errs := make([]error, len(sides))
	var all sync.WaitGroup
	for i, s := range sides {
		all.Go(func() { _, errs[i] = s.run(ctx, load.Case{Write: true, Bytes: 1 << 20, Depth: 8}, int(*size>>20)) })
	}
	all.Wait()
	return errors.Join(errs...)
}
