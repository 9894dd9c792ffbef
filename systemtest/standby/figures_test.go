package standby

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/systemtest/bench/load"
	"github.com/pmsapp/pmsapp/systemtest/bench/measure"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

var figures = flag.Bool("figures", false, "runs TestStandbyFigures")

const (
	roundTrip = 30 * time.Millisecond
	// piece is the unit in which snapshots keep old data, and so the least that a run sends for a write.
	piece = 16 * kib
)

// bench is a pair of sites with pools on devices.
type bench struct {
	*sites
	random *rand.ChaCha8
}

// TestStandbyFigures prints the figures of appliance/standby/DESIGN.md. Nothing else should run on the machine.
func TestStandbyFigures(t *testing.T) {
	if !*figures {
		t.Skip("only measures: make bench-standby")
	}
	run := func(name string, f func(*bench)) {
		t.Run(name, func(t *testing.T) {
			if !isolate(t) {
				return
			}
			b := &bench{newSites(t, poolOnDevice), rand.NewChaCha8([32]byte{})}
			b.forwardAPIs()
			f(b)
		})
	}
	run("30", func(b *bench) { b.manyVolumes(30) })
	run("300", func(b *bench) { b.manyVolumes(300) })
	run("scattered", (*bench).scatteredChanges)
	t.Run("clones", measureClones)
	t.Run("earlier-point", measureEarlierPoint)
}

func poolOnDevice(t testing.TB) string { return deviceOfSize(t, 256*gib) }

func (b *bench) report(format string, args ...any) { fmt.Printf("FIGURE "+format+"\n", args...) }

func (b *bench) createVolume(name string, size int64) {
	_, err := program.CreateVolume(b.t.Context(), b.office.Cluster, api.NewVolume{Name: name, Size: size, Replicas: 2})
	testsite.Must(b.t, err)
	_, err = b.office.Client().Export(b.t.Context(), api.NewLUN{Volume: name, Addresses: api.Addresses{api.AnyAddress}})
	testsite.Must(b.t, err)
}

// connect logs in to a volume. The caller closes the disk.
func (s *site) connect(volume string) *load.Disk {
	d := &load.Disk{Portal: s.network.Virtual() + ":3260", Target: targets.TargetName(volume),
		LUN: targets.DefaultLUN}
	s.wait("a login to "+volume, func(ctx context.Context) (bool, error) {
		err := d.Connect(ctx)
		return err == nil, err
	})
	return d
}

// write writes noise, and returns how long that has taken.
func (b *bench) write(d *load.Disk, off int64, n int) time.Duration {
	data := make([]byte, n)
	_, _ = b.random.Read(data) // It cannot fail.
	began := time.Now()
	_, err := d.WriteAt(data, off)
	testsite.Must(b.t, err)
	return time.Since(began)
}

// processorTime returns the seconds that the nodes of each site have used.
func (b *bench) processorTime() (seconds [2]float64) {
	for _, s := range []*site{b.office, b.home} {
		for _, n := range s.Nodes {
			seconds[s.network.Number] += measure.Usage([]measure.Proc{{Name: n.Name, PID: n.PID()}})[n.Name].CPU
		}
	}
	return seconds
}

// timed returns how long a step takes, with the processor time of each site.
func (b *bench) timed(step func()) string {
	before, began := b.processorTime(), time.Now()
	step()
	after := b.processorTime()
	return fmt.Sprintf("%.1f s (processor: office %.1f s, home %.1f s)", time.Since(began).Seconds(),
		after[0]-before[0], after[1]-before[1])
}

// measureRun calls change while the line is down. It returns the traffic of the next run, and the time from its first
// request to its recovery point.
func (b *bench) measureRun(change func()) (traffic, time.Duration) {
	last := b.home.newestPoint()
	b.office.await("the report", func(p api.Standby) bool { return p.Point.Equal(last.Time) })
	// An answer that the break delays would count as the beginning of the run.
	silentPolls := 0
	b.office.wait("a silent line", func(context.Context) (bool, error) {
		if silentPolls++; b.line.count().bytes() > 0 {
			silentPolls = 0
		}
		return silentPolls > 20, nil
	})
	b.line.breakAfter(0)
	change()
	b.line.count()
	b.line.repair()
	b.report("the wait for a run, and that run: %s", b.timed(func() { b.home.awaitPoint(last.Time) }))
	carried := b.line.count()
	return carried, time.Since(carried.began)
}

func (b *bench) manyVolumes(n int) {
	names := make([]string, n)
	writeEach := func() {
		for _, name := range names {
			d := b.office.connect(name)
			b.write(d, 50*gib, 4*kib)
			d.Close()
		}
	}
	for i := range names {
		names[i] = fmt.Sprint("volume", i)
		b.createVolume(names[i], 100*gib)
	}
	writeEach()
	b.line.shape(100e6, roundTrip)
	b.report("%d volumes of 100 GiB: the first point after %s", n, b.timed(func() {
		b.home.pairWith(b.office)
		b.home.awaitPoint(time.Time{})
	}))
	carried, took := b.measureRun(writeEach)
	b.report("%d volumes: a run with one write each takes %.1f s; beside the data %d KiB down and %d KiB up", n,
		took.Seconds(), (carried.from[0]-int64(n)*4*kib)/kib, carried.from[1]/kib)
	var moved time.Time
	b.report("%d volumes: a planned move takes %s", n, b.timed(func() { moved = b.office.moveTo(b.home) }))
	b.office.awaitPoint(moved)
	b.report("%d volumes: promote --force takes %s", n, b.timed(func() {
		b.office.run("standby promote --force --yes")
	}))
}

func (b *bench) scatteredChanges() {
	const size = 256 * mib
	b.createVolume("large", size)
	d := b.office.connect("large")
	for off := int64(0); off < size; off += mib {
		b.write(d, off, mib)
	}
	b.home.pairWith(b.office)
	b.home.awaitPoint(time.Time{})
	var first, again []time.Duration
	// scatter writes 4 KiB twice into each of n pieces, of which no two are neighbours.
	scatter := func(d *load.Disk, n int) {
		for _, i := range rand.New(b.random).Perm(size / piece / 2)[:n] {
			off := int64(i) * 2 * piece
			first, again = append(first, b.write(d, off, 4*kib)), append(again, b.write(d, off, 4*kib))
		}
	}
	for _, rate := range []float64{20e6, 100e6} {
		pieces := min(int(10*rate/8/piece), size/piece/2) // for ten seconds
		b.line.shape(rate, roundTrip)
		carried, took := b.measureRun(func() { scatter(d, pieces) })
		b.report("%d scattered pieces at %.0f Mbit/s: %.1f s; they use %.0f %% of the line, and %.0f %% with headers",
			pieces, rate/1e6, took.Seconds(), float64(pieces*piece)*800/rate/took.Seconds(),
			float64(carried.from[0])*800/rate/took.Seconds())
	}
	b.report("%s", strings.Join(guestLatencies(first, again), "\nFIGURE "))

	const changed = 1000
	b.home.run("standby promote --force --yes")
	atHome := b.home.connect("large")
	scatter(atHome, changed)
	scatter(d, changed)
	d.Close()
	atHome.Close()
	b.line.count()
	began := time.Now()
	b.office.pairWith(b.home)
	b.office.awaitPoint(began)
	carried := b.line.count()
	b.report("a failback after %d pieces were changed at each site: %.1f s, and %.3f x the home's, with headers",
		changed, time.Since(carried.began).Seconds(), float64(carried.from[1])/(changed*piece))
}
