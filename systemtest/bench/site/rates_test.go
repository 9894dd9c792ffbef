package site

import (
	"errors"
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/bench/load"
	"github.com/pmsapp/pmsapp/systemtest/bench/measure"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

var rounds = flag.Int("rounds", 15, "how often BenchmarkScatteredWrites runs each side")

// BenchmarkScatteredWrites compares QEMU's scattered writes to a large volume, without and with a snapshot, with those
// to a small volume, whose regions are all active. Nothing else may run on the machine.
func BenchmarkScatteredWrites(b *testing.B) {
	const smallSize = 256 * mib
	runs := []struct {
		depth, count int
		target       float64 // with a snapshot
	}{{1, 500, 0.5}, {32, 1500, 0.4}}
	must := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	if *binary == "" {
		*binary = program.Build(b)
	}
	ctx := b.Context()
	c, err := load.StartUncached(ctx, *binary, b.TempDir())
	must(err)
	defer c.Close()
	create := func(name string, size int64) string {
		d, err := load.NewForGuest(ctx, c, name, size)
		must(err)
		return d.URL()
	}
	small := &load.QEMU{Image: create("small", smallSize), Size: smallSize}
	large := &load.ColdWrites{Image: create("large", load.ColdSize)}
	snapshotted := &load.ColdWrites{Image: create("snapshotted", load.ColdSize)}
	blocks := *rounds * (runs[0].count + runs[1].count)
	must(errors.Join(load.Fill(ctx, smallSize, small.Image), large.Prepare(ctx, blocks),
		snapshotted.Prepare(ctx, blocks)))
	_, err = c.Client().CreateSnapshots(ctx, api.NewSnapshot{Volumes: []string{"snapshotted"}})
	must(err)
	time.Sleep(load.ColdPause)

	for _, r := range runs {
		cold := func(w *load.ColdWrites) func() (float64, error) {
			return func() (float64, error) {
				result, err := w.Run(ctx, r.count, r.depth)
				return result.Rate(), err
			}
		}
		hot := func() (float64, error) {
			result, err := small.Run(ctx, load.Case{Write: true, Bytes: blockSize, Depth: r.depth, Random: true},
				200*time.Millisecond)
			return result.Rate(), err
		}
		_, err := hot() // The first run is short, and makes the regions active.
		must(err)
		rates, err := measure.InTurn(*rounds, hot, cold(large), cold(snapshotted))
		must(err)
		fmt.Printf("scattered writes of 4 KiB at QD%d, relative to a small volume (%.0f/s)\n", r.depth,
			measure.Median(rates[0]))
		fmt.Printf("  256 GiB                  %v  target 0.85\n", measure.Compare(rates[1], rates[0]))
		fmt.Printf("  256 GiB with a snapshot  %v  target %g\n", measure.Compare(rates[2], rates[0]), r.target)
	}
}
