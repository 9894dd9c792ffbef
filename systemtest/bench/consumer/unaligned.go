package main

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/pmsapp/pmsapp/systemtest/bench/load"
)

// sector63 is where the first partition of an old guest begins.
const sector63 = 63 * 512

// countUnaligned counts the flushes of writes that share blocks, and compares their rates with those of aligned ones.
func countUnaligned(ctx context.Context, s *site) error {
	const size = 16 * mib

	lun, err := s.newLUN(ctx, "guest", size)
	if err != nil {
		return err
	}

	lun.Content = make([]byte, size)
	if _, err := lun.Run(ctx, load.Case{Write: true, Bytes: mib, Depth: 4}, 0); err != nil {
		return err
	}
	if err := s.slowDown(lun); err != nil {
		return err
	}

	for _, c := range []load.Case{
		{Write: true, Bytes: 32 << 10, Depth: 32, Shift: sector63},
		{Write: true, Bytes: 7680, Depth: 8},
		{Write: true, Bytes: block, Depth: 32, Shift: sector63, Random: true},
	} {
		if err := s.compareWithAligned(ctx, lun, c); err != nil {
			return err
		}
	}

	return nil
}

// compareWithAligned runs a case with whole blocks, and then as it is. It checks what a stream has left on the LUN.
func (s *site) compareWithAligned(ctx context.Context, lun *load.Disk, c load.Case) error {
	aligned := c
	aligned.Bytes, aligned.Shift = (c.Bytes+block-1)/block*block, 0

	alignedRate, _, err := s.runWithNewContent(ctx, lun, aligned)
	if err != nil {
		return err
	}

	want := lun.Content
	rate, flushes, err := s.runWithNewContent(ctx, lun, c)
	if err != nil {
		return err
	}

	order := map[bool]string{false: "in order", true: "scattered"}[c.Random]
	report(fmt.Sprintf("flushes for %g KiB at QD%d, unaligned, %s (%.2f x)", float64(c.Bytes)/1024, c.Depth, order,
		rate/alignedRate), flushes, 0.3)
	if c.Random {
		return nil
	}

	length := (lun.Size - c.Shift) / int64(c.Bytes) * int64(c.Bytes)
	copy(want[c.Shift:], lun.Content[c.Shift:][:length])

	return expectContent(lun, want)
}

// contents generates the bytes that the runs write. They differ from run to run, so that a lost write cannot hide
// behind the same bytes of an earlier run.
var contents = rand.NewChaCha8([32]byte{})

// runWithNewContent returns the rate of a case, and the flushes for each write. A stream goes once over the LUN.
func (s *site) runWithNewContent(ctx context.Context, lun *load.Disk, c load.Case) (rate, flushes float64, _ error) {
	lun.Content = make([]byte, lun.Size)
	_, _ = contents.Read(lun.Content)

	length := 200 * *flushTime
	if !c.Random {
		length = 0
	}

	var result load.Result
	cost, err := s.disks.Count(func() (err error) {
		result, err = lun.Run(ctx, c, length)
		return err
	})

	return result.Rate(), cost.Flushes / float64(result.Count), err
}

// expectContent returns an error unless a LUN begins with these bytes, which are whole MiB.
func expectContent(lun *load.Disk, want []byte) error {
	got := make([]byte, mib)

	for off := 0; off < len(want); off += mib {
		if _, err := lun.ReadAt(got, int64(off)); err != nil {
			return err
		}
		if !bytes.Equal(got, want[off:][:mib]) {
			return fmt.Errorf("the MiB at offset %d of %s has the wrong bytes", off, lun.Target)
		}
	}

	return nil
}
