package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/bench/load"
	"github.com/pmsapp/pmsapp/systemtest/bench/measure"
)

// A guest's files and random bytes cross the slowest link in turn, in each of the ways that nodes may compress.

const transferVolume = "transferred"

// transfer is a row of the table. It moves a whole volume between the two storage nodes.
type transfer struct {
	name    string
	prepare func(*site, context.Context) error // it is not timed
	run     func(*site, context.Context) error
}

// transfers returns the rows, in the order in which they run. The first one shows what the link can carry at all. The
// last one leaves the site as the first one finds it.
func transfers(d *load.Disk) []transfer {
	whole := func(c load.Case) func(*site, context.Context) error {
		return func(_ *site, ctx context.Context) error {
			_, err := d.Run(ctx, c, 0)
			return err
		}
	}

	return []transfer{
		{"bare TCP", func(*site, context.Context) error { return nil },
			func(s *site, ctx context.Context) error { return echo{s.leader, s.follower}.transfer(ctx, d.Content) }},
		{"writes", func(s *site, ctx context.Context) error { return s.compressGuests(ctx, false) }, whole(largeWrite)},
		{"a rebuild",
			func(s *site, ctx context.Context) error { return s.removeReplica(ctx, s.follower) },
			func(s *site, ctx context.Context) error { return s.rebuild(ctx, s.follower) }},
		{"writes with guest-compression",
			func(s *site, ctx context.Context) error { return s.compressGuests(ctx, true) }, whole(largeWrite)},
		{"reads with guest-compression",
			func(s *site, ctx context.Context) error { return s.removeReplica(ctx, s.leader) }, whole(largeRead)},
		{"a rebuild of the leader's replica",
			func(s *site, ctx context.Context) error { return s.compressGuests(ctx, false) },
			func(s *site, ctx context.Context) error { return s.rebuild(ctx, s.leader) }},
	}
}

// transferSample has, for each round, the rate in bytes per second, and the part of the bytes that crossed the link.
type transferSample struct{ rates, crossed []float64 }

// measureTransfers prints a table for each version.
func (p *plan) measureTransfers(ctx context.Context, out io.Writer, w *switchProcess) error {
	n := p.slowestNetwork()
	files, err := guestFiles(*transferSize)
	if err := errors.Join(err, w.change(n.link)); err != nil {
		return err
	}
	noise := make([]byte, len(files))
	rand.Read(noise)

	for _, v := range p.versions {
		fmt.Fprintf(out, "\n%s: MB/s at %g Gbit/s; relative to its raw rate; to bare TCP; the part that crossed it\n",
			v.name, n.Rate/1e9)

		s := &site{version: v, network: w, link: n.link}
		if err := errors.Join(s.measureTransfers(ctx, out, [2][]byte{files, noise}), s.reset()); err != nil {
			return fmt.Errorf("a full link, with %s: %w", v.name, err)
		}
	}
	return nil
}

func (s *site) measureTransfers(ctx context.Context, out io.Writer, contents [2][]byte) error {
	if err := s.findLeader(ctx); err != nil {
		return err
	}
	created, err := s.create(ctx, transferVolume, *transferSize, "node1", "node2")
	if err != nil {
		return err
	}
	d := s.open(created, s.leader, s.portal)

	rows := transfers(d)
	samples := make([][2]transferSample, len(rows))
	for round := range *transferRounds {
		for _, content := range measure.Order(round, len(contents)) {
			d.Content = contents[content]
			for i, row := range rows {
				if err := s.timeTransfer(ctx, row, &samples[i][content]); err != nil {
					return fmt.Errorf("%s: %w", row.name, err)
				}
			}
		}
	}

	table := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "on a full link\tfiles\trandom bytes\tfiles, relative to random bytes")
	for i, row := range rows {
		fmt.Fprintf(table, "%s\t", row.name)
		for content, x := range samples[i] {
			rate, bare := measure.Median(x.rates), measure.Median(samples[0][content].rates)
			fmt.Fprintf(table, "%.0f; %.2f; %.2f; %.2f\t",
				rate/1e6, rate*8/s.link.Rate, rate/bare, measure.Median(x.crossed))
		}
		fmt.Fprintln(table, measure.Compare(samples[i][0].rates, samples[i][1].rates))
	}
	return errors.Join(table.Flush(), s.cluster.Client().EndVolume(ctx, transferVolume, true))
}

func (s *site) timeTransfer(ctx context.Context, t transfer, sample *transferSample) error {
	if err := t.prepare(s, ctx); err != nil {
		return err
	}
	before, err := s.follower.traffic()
	if err != nil {
		return err
	}

	began := time.Now()
	if err := t.run(s, ctx); err != nil {
		return err
	}
	sample.rates = append(sample.rates, float64(*transferSize)/time.Since(began).Seconds())

	after, err := s.follower.traffic()
	sample.crossed = append(sample.crossed, float64(after-before)/float64(*transferSize))
	return err
}

func (s *site) compressGuests(ctx context.Context, on bool) error {
	if _, err := s.cluster.Client().CompressGuests(ctx, on); err != nil && !s.isOther {
		return err // the other version may not know this call
	}
	return nil
}

// removeReplica returns when the node has freed the replica, which is no part of a rebuild.
func (s *site) removeReplica(ctx context.Context, m *machine) error {
	err := s.cluster.Client().RemoveReplica(ctx, transferVolume, s.nameOf(m))
	time.Sleep(time.Second)
	return err
}

// rebuild adds a replica, and returns when it is in sync.
func (s *site) rebuild(ctx context.Context, m *machine) error {
	c := s.cluster.Client()
	v, err := c.AddReplica(ctx, transferVolume, api.NewReplica{Node: s.nameOf(m), OverSubscribe: true})

	for err == nil && (len(v.Replicas) < 2 || v.Replicas[0].State != "in sync" || v.Replicas[1].State != "in sync") {
		time.Sleep(25 * time.Millisecond)
		v, err = c.Volume(ctx, transferVolume)
	}
	return err
}

// traffic returns how many bytes the machine's card has received and sent.
func (m *machine) traffic() (int64, error) {
	var table []byte
	if err := m.run(func() (err error) {
		table, err = os.ReadFile("/proc/thread-self/net/dev")
		return err
	}); err != nil {
		return 0, err
	}

	_, row, _ := strings.Cut(string(table), cardName+":")
	columns := strings.Fields(row)
	received, err1 := strconv.ParseInt(columns[0], 10, 64)
	sent, err2 := strconv.ParseInt(columns[8], 10, 64)
	return received + sent, errors.Join(err1, err2)
}

// guestFiles returns n bytes as a guest's system disk has them: this machine's files of up to 3 MiB, each in whole
// blocks. They repeat if there are too few.
func guestFiles(n int64) ([]byte, error) {
	var paths []string
	for _, top := range []string{"/usr/share", "/usr/bin", "/usr/lib"} {
		_ = filepath.WalkDir(top, func(path string, e fs.DirEntry, err error) error { // it skips what it cannot read
			if err == nil && e.Type().IsRegular() {
				paths = append(paths, path)
			}
			return nil
		})
	}
	mathrand.New(mathrand.NewPCG(1, 1)).Shuffle(len(paths), func(i, j int) { paths[i], paths[j] = paths[j], paths[i] })

	b := make([]byte, 0, n+4<<20)
	for i := 0; i < len(paths) && int64(len(b)) < n; i++ {
		if info, err := os.Stat(paths[i]); err == nil && info.Size() <= 3<<20 {
			content, _ := os.ReadFile(paths[i]) // any part of a file will do
			b = append(b, content...)
			b = append(b, make([]byte, -len(b)&4095)...)
		}
	}
	if len(b) == 0 {
		return nil, errors.New("/usr has no files")
	}

	for int64(len(b)) < n {
		b = append(b, b[:min(int64(len(b)), n-int64(len(b)))]...)
	}
	return b[:n], nil
}
