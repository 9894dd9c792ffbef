package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/systemtest/bench/load"
)

// A neighbour's copy fills a queue, and small requests of another volume or file have to pass the same queue.
// neighbour_scenes.go lists the queues.

const quietVolume = "quiet"

var (
	largeWrite = load.Case{Write: true, Bytes: 1 << 20, Depth: 32}
	largeRead  = load.Case{Bytes: 1 << 20, Depth: 32}
	smallWrite = load.Case{Write: true, Bytes: 4 << 10, Depth: 1, Random: true}
	smallRead  = load.Case{Bytes: 4 << 10, Depth: 1, Random: true}
)

// disruptions are the events that load alone must not cause.
var disruptions = []event.Kind{event.TookOver, event.MembersRemoved, event.HomeAway}

// runner is a LUN, a file, or a bare connection.
type runner interface {
	Run(context.Context, load.Case, time.Duration) (load.Result, error)
}

// trial is a copy, and what is timed beside it. A runner that is nil is left out.
type trial struct {
	copy   func(context.Context, time.Duration) (bytesPerSecond float64, _ error)
	quiet  runner
	leased runner // its reads are covered by a lease
	bare   runner // a TCP connection of its own, across the link that the copy fills
}

// copyOn returns a copy that runs a case.
func copyOn(r runner, c load.Case) func(context.Context, time.Duration) (float64, error) {
	return func(ctx context.Context, length time.Duration) (float64, error) {
		result, err := r.Run(ctx, c, length)
		return result.Rate() * float64(c.Bytes), err
	}
}

// run returns the cells of the trial's row. The copy begins alone, and then the small requests take turns beside it.
func (t trial) run(ctx context.Context, length time.Duration) (cells string, _ error) {
	var rate float64
	var copyErr, err error
	var copying sync.WaitGroup
	copying.Go(func() { rate, copyErr = t.copy(ctx, length) })
	time.Sleep(length / 10)

	for _, probe := range []struct {
		runner
		load.Case
		percent time.Duration
	}{{t.quiet, smallWrite, 30}, {t.quiet, smallRead, 30}, {t.leased, smallRead, 10}, {t.bare, smallWrite, 15}} {
		cell := "-"
		if probe.runner != nil && err == nil {
			var r load.Result
			r, err = probe.Run(ctx, probe.Case, length*probe.percent/100)
			cell = percentiles(r)
		}
		cells += cell + "\t"
	}

	copying.Wait()
	return cells + fmt.Sprintf("%.1f", rate/1e6), errors.Join(copyErr, err)
}

func percentiles(r load.Result) string {
	if len(r.Times) == 0 {
		return "-"
	}
	return fmt.Sprintf("%.1f; %.1f", r.Times[len(r.Times)/2].Seconds()*1e3, r.Times[len(r.Times)*99/100].Seconds()*1e3)
}

// slowestNetwork returns the first network with the lowest rate.
func (p *plan) slowestNetwork() *network {
	return slices.MinFunc(p.networks, func(a, b *network) int { return cmp.Compare(a.Rate, b.Rate) })
}

// measureNeighbours measures each version in each scene, and prints the results. It has to come last, because a version
// may lose replicas.
func (p *plan) measureNeighbours(ctx context.Context, out io.Writer, w *switchProcess) error {
	n := p.slowestNetwork()
	for _, v := range p.versions {
		fmt.Fprintf(out, "\n%s: median and p99 of 4 KiB at depth 1 in ms, beside 1 MiB at depth 32, at %g Gbit/s\n",
			v.name, n.Rate/1e9)
		table := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
		fmt.Fprintln(table, "the neighbour\twrites\treads\twith a lease\tbare TCP\tits MB/s\tfailovers and removals")

		s := &site{version: v, network: w, link: n.link}
		err := s.prepare(ctx)
		for _, scene := range scenes {
			if err == nil && p.scenes.MatchString(scene.name) {
				err = s.measure(ctx, table, scene)
			}
		}
		if err := errors.Join(err, table.Flush()); err != nil {
			return fmt.Errorf("beside a neighbour, with %s: %w", v.name, err)
		}
	}
	return nil
}

// measure prints the row of a scene.
func (s *site) measure(ctx context.Context, table io.Writer, scene scene) (err error) {
	defer func() {
		if err = errors.Join(err, s.reset()); err != nil {
			err = fmt.Errorf("%s: %w", scene.name, err)
		}
	}()

	s.length = *neighbour
	if !scene.isLong {
		s.length /= 4
	}
	if err := s.findLeader(ctx); err != nil {
		return err
	}
	t, err := scene.arrange(s, ctx)
	if err != nil {
		return err
	}

	if _, err := s.newDisruptions(ctx); err != nil {
		return err
	}
	cells, err := t.run(ctx, s.length)
	if err != nil {
		return err
	}
	disrupted, err := s.newDisruptions(ctx)
	fmt.Fprintf(table, "%s\t%s\t%s\n", scene.name, cells, cmp.Or(strings.Join(disrupted, "; "), "none"))
	return err
}

// newDisruptions returns the texts of the disruptions since its last call.
func (s *site) newDisruptions(ctx context.Context) (texts []string, _ error) {
	events, err := s.cluster.Client().Events(ctx, s.lastEvent, 2000)
	for _, e := range events {
		s.lastEvent = max(s.lastEvent, e.Index)
		if slices.Contains(disruptions, event.Kind(e.Kind)) {
			texts = append(texts, e.Text)
		}
	}
	return texts, err
}
