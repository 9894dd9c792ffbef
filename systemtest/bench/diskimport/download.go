package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/systemtest/bench/measure"
)

// createGuestDisk writes a raw image of which an eighth is data. As in a file system, some of its blocks are zeros.
func createGuestDisk(path string) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()

	source := rand.NewChaCha8([32]byte{1})
	random, run := rand.New(source), make([]byte, runSize)

	for off := int64(0); off < *dataGiB<<33; off += 8 * runSize {
		source.Read(run)
		for block := range slices.Chunk(run, 4096) {
			if random.IntN(64) == 0 {
				clear(block)
			}
		}

		if _, err := f.WriteAt(run, off); err != nil {
			return err
		}
	}

	return f.Truncate(*dataGiB << 33)
}

// compareDownloads writes a volume into a qcow2 image in both ways in each round, and prints the median of the ratios.
// Only our image is verified. Both are durable at the end.
func (b bench) compareDownloads(ctx context.Context) error {
	const volume = "downloaded"

	source := filepath.Join(filepath.Dir(b.image), "source.raw")
	if err := createGuestDisk(source); err != nil {
		return err
	}

	if err := b.createVolume(ctx, volume, "--from="+source); err != nil {
		return err
	}

	if err := os.Remove(source); err != nil {
		return err
	}

	lun, err := b.export(ctx, volume)
	if err != nil {
		return err
	}

	file := filepath.Join(filepath.Dir(b.image), "download.qcow2")
	timed := func(name string, args ...string) func() (float64, error) {
		return func() (float64, error) {
			began := time.Now()
			_, err := execute(ctx, name, args...)
			took := time.Since(began)

			return took.Seconds(), errors.Join(err, os.Remove(file))
		}
	}

	times, err := measure.InTurn(*rounds,
		timed(*binary, "--config", b.leader().File, "volume", "download", volume, file),
		timed("qemu-img", "convert", "-W", "-t", "none", "-f", "raw", "-O", "qcow2", lun, file))
	if err != nil || *rounds == 0 {
		return err
	}

	fmt.Printf("download as qcow2: %.1f s, qemu-img %.1f s; time relative to qemu-img: %v\n",
		measure.Median(times[0]), measure.Median(times[1]), measure.Compare(times[0], times[1]))

	return nil
}
