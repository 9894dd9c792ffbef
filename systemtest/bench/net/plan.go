package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/systemtest/bench/load"
)

// job is one case to measure.
type job struct {
	name string
	load.Case
}

func jobs() []job {
	const k = 1 << 10
	return []job{
		{"4k-write-qd1", load.Case{Write: true, Bytes: 4 * k, Depth: 1, Random: true}},
		{"4k-read-qd1", load.Case{Bytes: 4 * k, Depth: 1, Random: true}},
		{"4k-write-qd32", load.Case{Write: true, Bytes: 4 * k, Depth: 32, Random: true}},
		{"4k-read-qd32", load.Case{Bytes: 4 * k, Depth: 32, Random: true}},
		{"256k-write-qd8", load.Case{Write: true, Bytes: 256 * k, Depth: 8}},
		{"256k-read-qd8", load.Case{Bytes: 256 * k, Depth: 8}},
	}
}

// network is one of the networks in which everything is measured.
type network struct {
	trip time.Duration // how long a small message there and back takes
	link
	measured time.Duration // how long it really takes
}

// plan says what is measured.
type plan struct {
	jobs     []job
	networks []*network
	versions []*version
	results  map[point]*sample
	pairs    [][2]pair      // by network and version
	scenes   *regexp.Regexp // matches the names of those that are measured
}

// point says what a sample is of: indices of the plan's networks, jobs and versions, and of places.
type point struct{ network, job, version, place int }

// sample has the results of all runs at a point.
type sample struct {
	rates []float64 // commands per second
	times []float64 // the time in which a tenth of the commands ended, in nanoseconds
}

// newPlan reads the flags.
func newPlan() (*plan, error) {
	p := &plan{results: map[point]*sample{}}
	for _, j := range jobs() {
		if strings.Contains(j.name, *only) {
			p.jobs = append(p.jobs, j)
		}
	}
	switch {
	case flag.NArg() > 0:
		return nil, fmt.Errorf("%q is not an option; -help lists them", flag.Arg(0))
	case len(p.jobs) == 0:
		return nil, fmt.Errorf("-case %s: no case has a name with this in it", *only)
	case *rounds < 0 || *length <= 0:
		return nil, errors.New("-rounds must be at least 0, and -time above 0")
	case *neighbour != 0 && *neighbour < time.Millisecond:
		return nil, errors.New("-neighbour must be 0, or at least 1ms")
	case *size < 1<<20 || *size%(1<<20) != 0 || *transferSize < 1<<20 || *transferSize%(1<<20) != 0:
		return nil, errors.New("-size and -transfer-size must be multiples of 1 MiB")
	}
	var err error
	p.scenes, err = regexp.Compile(*onlyScenes)
	if err != nil || !slices.ContainsFunc(scenes, func(s scene) bool { return p.scenes.MatchString(s.name) }) {
		return nil, fmt.Errorf("-neighbours %s: it is no regular expression that matches a row's name", *onlyScenes)
	}
	for _, program := range []string{*ours, *otherVersion} {
		if _, err := os.Stat(program); program != "" && err != nil {
			return nil, fmt.Errorf("the program to measure: %w; `make build` makes bin/pmsapp", err)
		}
	}
	var delays []time.Duration
	for trip := range strings.SplitSeq(*trips, ",") {
		d, err := time.ParseDuration(trip)
		if err != nil || d <= 0 || d > 100*time.Millisecond {
			return nil, fmt.Errorf("-trips %s: each is a time such as 100us or 2ms, at most 100ms", *trips)
		}
		delays = append(delays, d)
	}
	slices.Sort(delays)
	delays = slices.Compact(delays)
	for rate := range strings.SplitSeq(*rates, ",") {
		gigabits, err := strconv.ParseFloat(rate, 64)
		if err != nil || !(gigabits >= 0.01 && gigabits <= 100) {
			return nil, fmt.Errorf("-rates %s: each is a number of Gbit/s from 0.01 to 100", *rates)
		}
		for _, d := range delays {
			p.networks = append(p.networks, &network{trip: d, Rate: gigabits * 1e9})
		}
	}
	return p, nil
}
