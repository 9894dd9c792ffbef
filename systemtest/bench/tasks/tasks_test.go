package tasks

import (
	"flag"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/bench/load"
	"github.com/pmsapp/pmsapp/systemtest/bench/measure"
)

var (
	size      = flag.Int64("size", 256, "the benchmark's MiB of dense data, and its pieces of scattered data")
	rounds    = flag.Int("rounds", 3, "how often the benchmark runs each task and its floor")
	neighbour = flag.Bool("neighbour", false, "a guest writes to another volume meanwhile, and its p99 is shown")
)

func TestEachKindOfTaskHasABound(t *testing.T) {
	for _, name := range api.TaskKinds() {
		hasBound := slices.ContainsFunc(kinds(), func(k kind) bool { return k.name == name })
		if hasBound == (unmeasured()[name] != "") {
			t.Errorf("expected the task %q either in kinds, with its bounds, or in unmeasured, with a reason", name)
		}
	}
}

func TestFlushesOfTasksAreBounded(t *testing.T) {
	for _, x := range shapes(64) {
		t.Run(x.name, func(t *testing.T) {
			s := newSite(t, x, true)

			for _, k := range kinds() {
				t.Run(k.name, func(t *testing.T) {
					s.Site = s.For(t)

					got := s.measure(k.prepare(s)).flushesPerMiB
					t.Logf("%.1f flushes for each MiB", got)
					if most := k.mostFlushes[x.name]; got > most {
						t.Errorf("expected at most %g flushes for each MiB, got %.1f", most, got)
					}
				})
			}
		})
	}
}

// BenchmarkTasks runs each task and its floor in turn, on a site of their own.
func BenchmarkTasks(b *testing.B) {
	for _, disk := range []string{"fast", "consumer"} {
		for _, x := range shapes(*size) {
			for _, k := range kinds() {
				b.Run(disk+"/"+x.name+"/"+k.name, func(b *testing.B) { newSite(b, x, disk == "consumer").compare(k) })
			}
		}
	}
}

// cost is what some work has taken.
type cost struct {
	seconds       float64
	flushesPerMiB float64 // of the busiest disk; 0 without consumer disks
}

func (s *site) measure(w work) cost {
	before, began := s.flushes(), time.Now()
	w.run()
	c := cost{seconds: time.Since(began).Seconds()}

	for i, after := range s.flushes() {
		c.flushesPerMiB = max(c.flushesPerMiB, float64(after-before[i])*mib/float64(w.bytes))
	}

	return c
}

func (s *site) flushes() (ofDisks []int) {
	for _, disk := range s.disks {
		counts, err := disk.Counts()
		s.Must(err)
		ofDisks = append(ofDisks, counts.Flushes)
	}

	return ofDisks
}

func (s *site) compare(k kind) {
	var guest *load.Disk
	if *neighbour {
		guest = s.newEmptyVolume().lun
		s.Must(guest.Connect(s.Ctx))
		defer guest.Close()
	}

	var flushes []float64
	var latencies []time.Duration
	task := func() (float64, error) {
		w := k.prepare(s)
		stop := s.keepWriting(guest)
		c := s.measure(w)
		flushes, latencies = append(flushes, c.flushesPerMiB), append(latencies, stop()...)

		return c.seconds, nil
	}
	floor := func() (float64, error) { return s.measure(k.floor.prepare(s)).seconds, nil }

	seconds, err := measure.InTurn(*rounds, task, floor)
	s.Must(err)

	line := fmt.Sprintf("%-50s %6.2f s, %s the %.2f s of %s", s.T.Name(), measure.Median(seconds[0]),
		measure.Compare(seconds[0], seconds[1]), measure.Median(seconds[1]), k.floor.name)
	if s.disks != nil {
		line += fmt.Sprintf("; %.1f flushes for each MiB", measure.Median(flushes))
	}
	if len(latencies) > 0 {
		slices.Sort(latencies)
		line += fmt.Sprint("; the neighbour's p99 is ", latencies[len(latencies)*99/100].Round(100*time.Microsecond))
	}
	fmt.Println(line)
}

// keepWriting writes one block after the other to a LUN, unless that is nil. The result stops it, and returns how long
// the writes took.
func (s *site) keepWriting(lun *load.Disk) (stop func() []time.Duration) {
	var latencies []time.Duration
	var isStopped atomic.Bool
	var writer errgroup.Group

	writer.Go(func() (err error) {
		for b := slices.Repeat([]byte{1}, 4096); lun != nil && err == nil && !isStopped.Load(); {
			began := time.Now()
			_, err = lun.WriteAt(b, 0)
			latencies = append(latencies, time.Since(began))
		}

		return err
	})

	return func() []time.Duration {
		isStopped.Store(true)
		s.Must(writer.Wait())

		return latencies
	}
}
