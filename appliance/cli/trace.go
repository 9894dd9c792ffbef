package cli

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/monitor/tracing"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

type traceCmd struct {
	Volume string        `arg:"" help:"The name of the volume or share."`
	For    time.Duration `help:"How long to follow requests, in whole seconds from 1s to 1m." default:"5s"`
}

func (traceCmd) examples() []example {
	return []example{{line: "pmsapp trace vm1"}}
}

// Help implements kong.HelpProvider.
func (traceCmd) Help() string {
	return "The column WAITED FOR shows each step's part of the time of all requests. BY THE SLOWEST 1 % shows the " +
		"same for only the slowest requests. For a share, only the I/O on its volume is timed. These are the steps, " +
		"and what makes them slow:\n\n" +
		"\"data from the host\": The host's network is slow, or very many writes are waiting.\n\n" +
		"\"checks, reservations\": Hosts take disks from each other.\n\n" +
		"\"earlier requests\": Several requests need the same blocks.\n\n" +
		"\"volume could not go on\": A replica is unreachable, or a snapshot or failover is under way.\n\n" +
		"\"disk of NODE\": The serving node's disk is slow.\n\n" +
		"\"network, disk of NODE\": The network or that disk is slow, or the link is full. The summary says " +
		"which.\n\n" +
		"\"confirmation by NODE\": The network between the nodes is slow.\n\n" +
		"\"answer to the host\": The host reads its answers slowly.\n\n" +
		"If a guest measures a much higher latency than the trace shows, the time is lost in the guest's host, or " +
		"between that host and pmsApp."
}

func (cmd traceCmd) Run(e *env) error {
	if cmd.For < time.Second || cmd.For > time.Minute || cmd.For%time.Second != 0 {
		return usageError{error: fmt.Errorf("--for has to be whole seconds from 1s to 1m, not %v", cmd.For)}
	}
	return e.call(func(c *api.Client) error {
		t, err := c.Trace(e.ctx, cmd.Volume, uint64(cmd.For/time.Second))
		if err != nil {
			return err
		}
		return e.show(t, func(w io.Writer) { showTrace(w, t) })
	})
}

// showTrace prints the report of a trace: sentences, a table for each kind and size of requests, and time lines of two
// requests of the kind that took the most time.
func showTrace(w io.Writer, t api.Trace) {
	fmt.Fprintf(w, "%s on %s: %d requests in %.0f s, %d of them followed to the answer.\n", t.Volume, t.Node, t.Arrived,
		t.Seconds, t.Followed)
	for _, s := range t.Summary {
		fmt.Fprintln(w, wrapText(s, 79))
	}
	for _, p := range t.Trips {
		fmt.Fprintf(w, "A message to %s and back takes %s without a disk.\n", p.Node, tracing.FormatDuration(p.Median))
	}
	for _, g := range t.Groups {
		fmt.Fprintln(w)
		showTraced(w, g)
	}
	if len(t.Groups) > 0 {
		g := t.Groups[0]
		showTimeLine(w, "A typical "+g.Kind, g.Typical)
		showTimeLine(w, "The slowest "+g.Kind, g.Slowest)
	}
	if len(t.Waiting) > 0 {
		showTimeLine(w, "Without an answer: a "+t.Waiting[0].Kind, t.Waiting[0])
	}
}

// showTraced prints the table of the requests of one kind and size. It leaves out the local steps of the I/O path that
// account for less than 0.5 % of their latency.
func showTraced(w io.Writer, g api.TraceGroup) {
	name := strings.ToUpper(g.Kind) + "S"
	switch {
	case g.UpTo == 0:
		name = "FLUSHES"
	case g.UpTo > 1<<40:
		name += " OVER 8 MIB"
	default:
		name += " UP TO " + strings.ToUpper(humanize.Size(g.UpTo))
	}
	row(w, name, "MEDIAN", "P99", "WAITED FOR", "BY THE SLOWEST 1 %")
	for _, s := range g.Steps {
		if s.Share < 0.005 && s.SlowShare < 0.005 && s.Node == "" {
			continue
		}
		row(w, tracing.Label(s.Step, s.Node), tracing.FormatDuration(s.Median), tracing.FormatDuration(s.P99),
			fmt.Sprintf("%.0f %%", 100*s.Share), fmt.Sprintf("%.0f %%", 100*s.SlowShare))
	}
	row(w, fmt.Sprintf("in all (%d requests)", g.Requests), tracing.FormatDuration(g.Median),
		tracing.FormatDuration(g.P99), "100 %",
		"100 %")
}

// showTimeLine prints the steps of one request.
func showTimeLine(w io.Writer, what string, q api.TraceRequest) {
	if q.Bytes > 0 {
		what += " of " + humanize.Size(q.Bytes)
	}
	fmt.Fprintf(w, "\n%s took %s:\n", what, tracing.FormatDuration(q.Seconds))
	if q.Initiator != "" {
		fmt.Fprintf(w, "  (from %s)\n", q.Initiator)
	}
	fmt.Fprint(w, tracing.Timeline(q))
}

// wrapText breaks a text into lines of at most width characters, if its words allow that.
func wrapText(text string, width int) string {
	var out strings.Builder
	used := 0
	for word := range strings.FieldsSeq(text) {
		n := len([]rune(word))
		switch {
		case used == 0:
		case used+1+n > width:
			out.WriteString("\n")
			used = 0
		default:
			out.WriteString(" ")
			used++
		}
		out.WriteString(word)
		used += n
	}
	return out.String()
}
