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

var (
	rounds = flag.Int("rounds", 15, "how often BenchmarkScatteredWrites runs each side")
	beside = flag.String("beside", "", "another version of the program, for BenchmarkScatteredWrites")
)

// scatteredRuns has the queue depth, the writes of one run, and the target with a snapshot.
var scatteredRuns = []struct {
	depth, count int
	target       float64
}{{1, 300, 0.5}, {32, 1200, 0.4}}

// scatteredDisks are the three volumes of one cluster.
type scatteredDisks struct {
	small              *load.QEMU
	large, snapshotted *load.ColdWrites
}

// BenchmarkScatteredWrites compares QEMU's scattered writes to a large volume, without and with a snapshot, with those
// to a small volume, whose regions are all active. Nothing else may run on the machine.
func BenchmarkScatteredWrites(b *testing.B) {
	if *binary == "" {
		*binary = program.Build(b)
	}
	versions := []scatteredDisks{prepareScatteredDisks(b, *binary)}
	if *beside != "" {
		versions = append(versions, prepareScatteredDisks(b, *beside))
	}
	time.Sleep(load.ColdPause)

	for _, r := range scatteredRuns {
		var sides []func() (float64, error)
		for _, d := range versions {
			sides = append(sides, d.sides(b, r.count, r.depth)...)
		}
		rates, err := measure.InTurn(*rounds, sides...)
		if err != nil {
			b.Fatal(err)
		}
		fmt.Printf("scattered writes of 4 KiB at QD%d\n", r.depth)
		targets := []string{"", "target 0.85", fmt.Sprint("target ", r.target)}
		for i, name := range []string{"256 MiB", "256 GiB", "256 GiB with a snapshot"} {
			fmt.Printf("  %-24s %6.0f/s  %v  %-11s", name, measure.Median(rates[i]),
				measure.Compare(rates[i], rates[0]), targets[i])
			if *beside != "" {
				fmt.Printf("  the other version: %v; relative to its rate: %v",
					measure.Compare(rates[3+i], rates[3]), measure.Compare(rates[i], rates[3+i]))
			}
			fmt.Println()
		}
	}
}

func prepareScatteredDisks(b *testing.B, binary string) scatteredDisks {
	const smallSize = 256 * mib
	ctx := b.Context()
	c, err := load.StartUncached(ctx, binary, b.TempDir())
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(c.Close)
	create := func(name string, size int64) string {
		d, err := load.NewForGuest(ctx, c, name, size)
		if err != nil {
			b.Fatal(err)
		}
		return d.URL()
	}
	d := scatteredDisks{&load.QEMU{Image: create("small", smallSize), Size: smallSize},
		&load.ColdWrites{Image: create("large", load.ColdSize)},
		&load.ColdWrites{Image: create("snapshotted", load.ColdSize)}}
	blocks := *rounds * (scatteredRuns[0].count + scatteredRuns[1].count)
	err = errors.Join(load.Fill(ctx, smallSize, d.small.Image), d.large.PrepareInParts(ctx, blocks),
		d.snapshotted.PrepareInParts(ctx, blocks))
	if err == nil {
		_, err = c.Client().CreateSnapshots(ctx, api.NewSnapshot{Volumes: []string{"snapshotted"}})
	}
	if err != nil {
		b.Fatal(err)
	}
	return d
}

// sides returns a function for each volume, which measures its rate once.
func (d scatteredDisks) sides(b *testing.B, count, depth int) []func() (float64, error) {
	rateOf := func(r load.Result, err error) (float64, error) { return r.Rate(), err }
	small := func() (float64, error) {
		return rateOf(d.small.Run(b.Context(), load.Case{Write: true, Bytes: blockSize, Depth: depth, Random: true},
			150*time.Millisecond))
	}
	if _, err := small(); err != nil { // The first run is short, and makes the regions active.
		b.Fatal(err)
	}
	return []func() (float64, error){small,
		func() (float64, error) { return rateOf(d.large.Run(b.Context(), count, depth)) },
		func() (float64, error) { return rateOf(d.snapshotted.Run(b.Context(), count, depth)) }}
}
