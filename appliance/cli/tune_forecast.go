package cli

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type tuneForecastCmd struct {
	Profile string `help:"As if all hosts were of this kind." placeholder:"NAME"`
}

func (cmd tuneForecastCmd) Run(e *env, c *api.Client) error {
	f, err := c.Forecast(e.ctx, cmd.Profile)
	if err != nil {
		return err
	}
	return e.show(f, func(w io.Writer) { printForecast(w, f, cmd.Profile != "") })
}

func printForecast(w io.Writer, f api.Forecast, isForProfile bool) {
	hosts, pauses := pausesOfHosts(f)
	hasTimers := len(f.Failures) > 0 && len(f.Failures[0].HostTimers) > 0

	who := f.Profile + " hosts"
	switch {
	case len(hosts) > 0 && !isForProfile:
		who = listSome(hosts)
	case !hasTimers:
		who = "the clients of the shares"
	}

	fmt.Fprintf(w, "The longest I/O pause of %s when the leader fails:\n\n", who)
	row(w, "THE LEADER", "AT WORST", "OF THAT")
	for _, x := range f.Failures {
		var parts []string
		for _, p := range x.Phases {
			parts = append(parts, inSeconds(p.Seconds)+" "+p.Name)
		}
		time := inSeconds(x.Seconds)
		if x.Seconds < 0 {
			time, parts = "until it is back", []string{"hosts cannot go on at another node"}
		}
		row(w, describeFailure(x.Kind), time, strings.Join(parts, ", "))
	}
	fmt.Fprintln(w)
	if len(hosts) > 1 {
		row(w, "HOST", "AT WORST")
		for _, name := range hosts {
			row(w, name, inSeconds(pauses[name]))
		}
		fmt.Fprintln(w)
	}
	if hasTimers {
		row(w, "A HOST'S OWN TIMER", "AFTER", "THEN")
		for _, t := range f.Failures[0].HostTimers {
			row(w, t.Name, inSeconds(t.Seconds), t.Then)
		}
		fmt.Fprintln(w)
	}
	safe := true
	for _, x := range f.Failures {
		if x.Change != "" {
			safe = false
			where := ""
			if len(x.Hosts) > 0 && x.Seconds >= 0 {
				where = " at " + and(x.Hosts)
			}
			fmt.Fprintf(w, "Warning: when the leader %s, %s expires%s. To change: %s\n", describeFailure(x.Kind),
				x.First, where, x.Change)
		}
	}
	if safe && hasTimers {
		fmt.Fprintf(w, "No guest notices: %s would be the first to expire, and does not.\n", f.Failures[0].First)
	}
	for _, x := range f.Warnings {
		fmt.Fprintf(w, "Warning: %s\n", x)
	}
	if len(f.Replaces) > 0 {
		fmt.Fprintf(w, "This profile would replace these tuned values: %s\n", strings.Join(f.Replaces, " "))
	}
}

// pausesOfHosts returns the names of the known hosts, and the longest pause of each in any failure.
func pausesOfHosts(f api.Forecast) ([]string, map[string]float64) {
	pauses := map[string]float64{}
	for _, x := range f.Failures {
		for name, seconds := range x.HostSeconds {
			pauses[name] = max(pauses[name], seconds)
		}
	}

	return slices.Sorted(maps.Keys(pauses)), pauses
}

// describeFailure describes the kind of a leader's failure, as the end of a sentence that begins with "the leader".
func describeFailure(kind string) string {
	switch kind {
	case "process":
		return "dies as a process"
	case "power":
		return "loses power"
	case "hang":
		return "hangs"
	case "link":
		return "is cut off"
	}
	return kind
}

func inSeconds(s float64) string {
	return time.Duration(s * float64(time.Second)).Round(10 * time.Millisecond).String()
}
