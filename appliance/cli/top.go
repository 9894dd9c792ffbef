package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type topCmd struct {
	Every time.Duration `help:"How often, 500ms to 1m." default:"2s"`
	Count int           `help:"Exit after this many tables; 0: run until it is interrupted." default:"0"`
}

// Run prints the I/O rates of all volumes at the interval of --every. While the cluster has no leader, Run waits for
// one.
func (cmd topCmd) Run(e *env) error {
	if cmd.Every < 500*time.Millisecond || cmd.Every > time.Minute {
		return fmt.Errorf("--every has to be from 500ms to 1m, not %v", cmd.Every)
	}
	var before api.IO
	w, shown := waiter{pause: cmd.Every}, 0
	isDone := func() bool { return cmd.Count != 0 && shown >= cmd.Count }
	if isDone() { // The count is negative.
		return nil
	}
	err := w.until(e.ctx, func() (bool, string, error) {
		err := e.call(func(c *api.Client) error {
			now, err := c.IO(e.ctx)
			if err != nil {
				return err
			}
			// Each node has its own counters, so rates can be computed only from two answers of the same node.
			if before.Node == now.Node {
				shares, err := c.ShareLoads(e.ctx)
				if err != nil {
					return err
				}

				shown++
				if err := e.top(withShareLoads(rates(before, now), shares)); err != nil {
					return err
				}
			}
			before = now
			return nil
		})
		if errors.Is(err, api.ErrNoLeader) {
			err = nil
		}
		return isDone(), "", err
	})
	if errors.Is(e.ctx.Err(), context.Canceled) {
		return ifStopped(err, nil)
	}
	return ifStopped(err, e.ctx.Err())
}

// rate says how fast hosts read and write a volume. Calls and bytes are per second, latencies in seconds.
type rate struct {
	Volume       string  `json:"volume"`
	Reads        float64 `json:"reads"` // calls per second
	Writes       float64 `json:"writes"`
	ReadBytes    float64 `json:"read_bytes"`
	WrittenBytes float64 `json:"written_bytes"`
	ReadP99      float64 `json:"read_p99"`
	WriteP99     float64 `json:"write_p99"`

	Clients []api.ClientLoad `json:"clients,omitempty"` // the busiest ones of a share
	Files   []api.FileLoad   `json:"files,omitempty"`

	guest string
}

// rates returns the rates of all volumes between two answers of the same node.
func rates(before, now api.IO) []rate {
	seconds := now.Time.Sub(before.Time).Seconds()
	had := map[string]api.VolumeIO{}
	for _, v := range before.Volumes {
		had[v.Name] = v
	}
	out := []rate{}
	for _, v := range now.Volumes {
		r, w := v.Read.Since(had[v.Name].Read), v.Write.Since(had[v.Name].Write)
		out = append(out, rate{Volume: v.Name, guest: v.Guest,
			Reads: float64(r.Count()) / seconds, Writes: float64(w.Count()) / seconds,
			ReadBytes: float64(r.Bytes) / seconds, WrittenBytes: float64(w.Bytes) / seconds,
			ReadP99: r.Within(0.99, now.UpTo), WriteP99: w.Within(0.99, now.UpTo)})
	}
	return out
}

// top prints the rates of all volumes. On a terminal the new table overwrites the previous one.
func (e *env) top(all []rate) error {
	if !e.JSON && widthOf(e.Out) > 0 {
		fmt.Fprint(e.Out, "\033[H\033[J")
	}
	return e.show(all, func(w io.Writer) { topScreen(w, all, int(sizeOf(e.Out).Row)) })
}

// topScreen prints the volumes, and below them the busiest clients and files of shares. If height is not 0, these get
// at most half of the terminal.
func topScreen(w io.Writer, all []rate, height int) {
	rows := math.MaxInt
	if height > 0 {
		rows = height/4 - 2 // Each of the two tables also has a blank line and a header.
	}

	var shares strings.Builder
	shareLoadTables(&shares, busiestFirst(all), rows)

	if height > 0 {
		height -= strings.Count(shares.String(), "\n")
	}

	topTable(w, all, height)
	fmt.Fprint(w, shares.String())
}

// topTable prints rates, the volume with the most requests first. If height is not 0, it prints only what fits on a
// terminal with that many lines, because the busiest volumes would scroll away.
func topTable(w io.Writer, all []rate, height int) {
	all = busiestFirst(all)
	n := len(all)
	if height > 0 { // Reserve a line each for the header, the notes on omitted rows and columns, and the cursor.
		n = min(n, max(height-4, 1))
	}
	t := guestTable{head: []string{"VOLUME", "READS/S", "WRITES/S", "READ MIB/S", "WRITTEN MIB/S", "READ P99",
		"WRITE P99"}}
	for _, r := range all[:n] {
		t.add(r.guest, r.Volume, formatRate(r.Reads), formatRate(r.Writes), formatMiBRate(r.ReadBytes),
			formatMiBRate(r.WrittenBytes), formatP99(r.ReadP99), formatP99(r.WriteP99))
	}
	t.print(w)
	if n < len(all) {
		fmt.Fprintf(w, "(%d more do not fit; a pipe gets all)\n", len(all)-n)
	}
}

func busiestFirst(all []rate) []rate {
	return slices.SortedStableFunc(slices.Values(all), func(a, b rate) int {
		return cmp.Or(cmp.Compare(b.Reads+b.Writes, a.Reads+a.Writes),
			cmp.Compare(b.ReadBytes+b.WrittenBytes, a.ReadBytes+a.WrittenBytes))
	})
}

func formatRate(perSecond float64) string { return fmt.Sprintf("%.0f", perSecond) }

func formatMiBRate(bytes float64) string { return fmt.Sprintf("%.1f", bytes/(1<<20)) }

// formatP99 writes a p99 latency, which is known as an upper bound only. It is empty if there was no I/O.
func formatP99(seconds float64) string {
	if seconds == 0 {
		return ""
	}
	return "< " + time.Duration(seconds*float64(time.Second)).String()
}
