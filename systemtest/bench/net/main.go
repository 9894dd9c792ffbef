// Command net measures what a network costs the hosts that use a LUN. Three real daemons and a host run in
// network namespaces. The cables between them have the rates and round trips of real networks, and all data are in
// memory. So the results show round trips and copies, and not disks. The command prints how fast a host reads and
// writes if it is co-located with the leader, with a follower, or on its own machine. It also prints how many round
// trips a command waits for, what compression gains on a full link, and how long small requests take beside a large
// copy. `make bench-net` runs it. It needs root, and nothing else may run on the machine.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/systemtest/bench/measure"
)

var (
	ours         = flag.String("binary", "bin/pmsapp", "the program")
	otherVersion = flag.String("beside", "",
		"another version of the program, in a cluster of its own, in turn with -binary")
	rounds = flag.Int("rounds", 14, "how often each case is run at each place; 0: not at all")
	length = flag.Duration("time", 100*time.Millisecond, "of one run")
	size   = flag.Int64("size", 256<<20, "of the LUNs, in bytes")
	only   = flag.String("case", "", "only the cases whose names have this in them")
	trips  = flag.String("trips", "100us,500us", "how long a round trip takes; several are separated by commas")
	rates  = flag.String("rates", "1,10", "of the cables, in Gbit/s; several are separated by commas")

	transferRounds = flag.Int("transfers", 3, "how often files and random bytes cross a full link; 0: not at all")
	transferSize   = flag.Int64("transfer-size", 1<<30, "of the volume that crosses it, in bytes")

	neighbour = flag.Duration("neighbour", 40*time.Second,
		"how long a neighbour writes beside small requests, at the lowest rate (other rows: a quarter); 0: not at all")
	onlyScenes      = flag.String("neighbours", "", "only the neighbours whose names match this regular expression")
	defaultTimeouts = flag.Bool("default-timeouts", false, "do not lengthen the timeouts for a busy machine")
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		if !errors.Is(err, errReported) {
			fmt.Fprintln(os.Stderr, "bench-net:", err)
		}
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	role := os.Getenv(roleVar)
	if role == asSwitch {
		return serveSwitch(os.Args[1:])
	}
	flag.Parse()
	p, err := newPlan()
	if err != nil {
		return err
	}
	if role != asInside {
		return runIsolated(ctx, os.Stdout, os.Stderr, os.Args[1:]...)
	}
	if err := prepareNamespaces(); err != nil {
		return err
	}
	if err = p.measure(ctx); ctx.Err() != nil {
		return errors.New("it was interrupted")
	}
	return err
}

// measure starts everything, measures, and prints the results.
func (p *plan) measure(ctx context.Context) error {
	host, err := newMachine("", "10.78.0.1")
	if err != nil {
		return err
	}
	machines := []*machine{host}
	for i, program := range []string{*ours, *otherVersion} {
		if program == "" {
			continue
		}
		v, err := newVersion(program, i)
		if err != nil {
			return fmt.Errorf("the cluster of %s: %w", program, err)
		}
		defer v.Close()
		p.versions = append(p.versions, v)
		machines = append(machines, v.machines...)
	}
	w, err := connect(machines)
	if err != nil {
		return err
	}
	for _, v := range p.versions {
		if err := v.start(ctx, host); err != nil {
			return fmt.Errorf("the cluster of %s: %w", v.name, err)
		}
	}
	for _, n := range p.networks {
		if err := n.adjust(ctx, w, host, machines[1]); err != nil {
			return err
		}
	}

	if *rounds > 0 {
		if err := p.measureCases(ctx, w); err != nil {
			return err
		}
	}
	if *transferRounds > 0 {
		if err := p.measureTransfers(ctx, os.Stdout, w); err != nil {
			return err
		}
	}
	if *neighbour == 0 {
		return nil
	}
	return p.measureNeighbours(ctx, os.Stdout, w)
}

// measureCases measures all rounds in all networks, and prints the results.
func (p *plan) measureCases(ctx context.Context, w *switchProcess) error {
	p.pairs = make([][2]pair, len(p.networks))
	runs := (*rounds + 1) * len(p.networks) * (len(p.jobs)*len(places) + 2) * len(p.versions)
	fmt.Printf("%d runs, which take %v\n", runs, (time.Duration(runs) * *length).Round(time.Second))
	for round := range *rounds + 1 {
		for i, n := range p.networks {
			if err := w.change(n.link); err != nil {
				return err
			}
			if err := p.turn(ctx, i, round); err != nil {
				return err
			}
			if err := p.pair(ctx, i, round); err != nil {
				return err
			}
		}
	}
	p.print(os.Stdout)
	return nil
}

// turn measures every case once in a network: at each place, with each version. Round 0 only warms up.
func (p *plan) turn(ctx context.Context, network, round int) error {
	for j, job := range p.jobs {
		for place := range places {
			for _, i := range measure.Order(round, len(p.versions)) {
				v := p.versions[i]
				r, err := v.run(ctx, place, job.Case, *length)
				if err != nil {
					return fmt.Errorf("%s, %s, with %s: %w", job.name, places[place], v.name, err)
				}
				if round == 0 {
					continue
				}
				at := point{network, j, i, place}
				if p.results[at] == nil {
					p.results[at] = &sample{}
				}
				p.results[at].rates = append(p.results[at].rates, r.Rate())
				p.results[at].times = append(p.results[at].times, float64(r.Quick))
			}
		}
	}
	return nil
}
