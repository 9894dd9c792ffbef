// Command consumer measures what writes cost on emulated consumer disks, which flush slowly and have no command for
// zeroing. It counts the flushes and the bytes of synthetic loads, and of traces of real programs. It also measures
// rates, for which nothing else should run on the machine. It needs root. `make bench-consumer` runs it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"syscall"
	"time"
)

var (
	program   = flag.String("binary", "bin/pmsapp", "the program")
	beside    = flag.String("beside", "", "another version of the program, with which the rates are compared")
	flushTime = flag.Duration("flush", 5*time.Millisecond, "how long a flush takes")
	rounds    = flag.Int("rounds", 5, "how often each rate is measured on each side")
	only      = flag.String("case", "", "only the cases whose names match this regular expression")
	parent    = flag.String("dir", "", "where the data go; a new directory in the system's temporary one by default")
)

// cases each get a site of their own.
var cases = []struct {
	name    string
	pools   poolKind
	measure func(context.Context, *site) error
}{
	{"bursts", wholeDisks, countBursts},
	{"new-data", wholeDisks, countNewData},
	{"streams", wholeDisks, countStreams(deviceStreams)},
	{"streams-directory", directories, countStreams(directoryStreams)},
	{"unaligned", wholeDisks, countUnaligned},
	{"discard", wholeDisks, countDiscard},
	{"quiet-guest", wholeDisks, countQuietGuest},
	{"trace-postgres", wholeDisks, countTrace("postgres", 1.3)},
	{"trace-sqlite", wholeDisks, countTrace("sqlite", 1.8)},
	{"trace-mail", wholeDisks, countTrace("mail", 1.45)},
	{"trace-postgres-directory", directories, countYoungTrace("postgres")},
	{"trace-sqlite-directory", directories, countYoungTrace("sqlite")},
	{"trace-mail-directory", directories, countYoungTrace("mail")},
	{"rates", wholeDisks, withOtherVersion(measureRates)},
	{"neighbours", wholeDisks, withOtherVersion(measureNeighbours)},
}

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	chosen, err := regexp.Compile(*only)
	if err != nil {
		return fmt.Errorf("-case: %w", err)
	}
	if *rounds < 1 || *rounds > 30 {
		return errors.New("-rounds is between 1 and 30")
	}

	for _, c := range cases {
		if !chosen.MatchString(c.name) {
			continue
		}

		err := withSite(ctx, *program, c.pools, func(s *site) error { return c.measure(ctx, s) })
		if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
	}

	return nil
}

// report prints a count beside the most that it should be.
func report(what string, count, target float64) {
	verdict := ""
	if count > target {
		verdict = "  MISSED"
	}

	fmt.Printf("%-62s %6.2f  target %g%s\n", what, count, target, verdict)
}
