package cli

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

type resyncCmd struct {
	Show   resyncShowCmd   `cmd:"" default:"1" help:"Show how fast resyncs and scrubs may be, and why."`
	Pause  resyncPauseCmd  `cmd:"" help:"Stop all resyncs and scrubs where they are, until resume."`
	Resume resyncResumeCmd `cmd:"" help:"Resume all resyncs and scrubs."`
	Limit  resyncLimitCmd  `cmd:"" help:"Limit the total bandwidth of all resyncs and scrubs."`
}

type resyncShowCmd struct{}

func (resyncShowCmd) Run(e *env, c *api.Client) error {
	s, err := c.Throttle(e.ctx)
	if err != nil {
		return err
	}
	return e.throttle(s)
}

type resyncPauseCmd struct{}

func (resyncPauseCmd) examples() []example {
	return []example{{"Pause all resyncs, scrubs, backups and copies to a standby:", "pmsapp resync pause"}}
}

func (resyncPauseCmd) Run(e *env) error {
	yes := true
	if err := e.setThrottle(api.SetThrottle{Paused: &yes}); err != nil || e.JSON {
		return err
	}
	return e.call(func(c *api.Client) error {
		if s, err := c.Status(e.ctx, false); err == nil { // ignore an error, because the resyncs are already paused
			if volumes := degradedVolumes(s); len(volumes) > 0 {
				fmt.Fprintf(e.Out, "Until pmsapp resync resume these volumes lack a copy: %s.\n", and(volumes))
			}
		}
		return nil
	})
}

// degradedVolumes returns the names of the volumes that have a replica which is not in sync.
func degradedVolumes(s api.Status) (volumes []string) {
	for _, v := range s.Volumes {
		if slices.ContainsFunc(v.Replicas, func(r api.Replica) bool { return r.State != api.ReplicaInSync }) {
			volumes = append(volumes, v.Name)
		}
	}
	return volumes
}

type resyncResumeCmd struct{}

func (resyncResumeCmd) Run(e *env) error {
	no := false
	return e.setThrottle(api.SetThrottle{Paused: &no})
}

type resyncLimitCmd struct {
	Limit mibSpeed `arg:"" name:"mib" help:"MiB in a second, or a speed with its unit, as in 1.5M or 500Mbit/s; 0: no limit."`
}

func (resyncLimitCmd) examples() []example {
	return []example{{line: "pmsapp resync limit 100"}}
}

func (cmd resyncLimitCmd) Run(e *env) error {
	return e.setThrottle(api.SetThrottle{Limit: new(int64(cmd.Limit))})
}

func (e *env) setThrottle(s api.SetThrottle) error {
	return e.call(func(c *api.Client) error {
		out, err := c.SetThrottle(e.ctx, s)
		if err != nil {
			return err
		}
		return e.throttle(out)
	})
}

func (e *env) throttle(s api.Throttle) error {
	return e.show(s, func(w io.Writer) {
		second := func(d float64) time.Duration {
			return time.Duration(d * float64(time.Second)).Round(100 * time.Microsecond)
		}
		rate := "as fast as they can be"
		switch {
		case s.Paused:
			rate = "paused"
		case s.Rate > 0:
			rate = "at most " + humanize.Size(s.Rate) + "/s at present"
		}
		limit, p99 := "none", "hardly any I/O, or nothing is copied"
		if s.Limit > 0 {
			limit = humanize.Size(s.Limit) + "/s"
		}
		if s.GuestP99 > 0 {
			p99 = second(s.GuestP99).String()
		}
		row(w, "resyncs and scrubs", rate)
		row(w, "limit", limit)
		row(w, "floor", humanize.Size(s.Floor)+"/s")
		row(w, "p99 of hosts' I/O", p99)
		row(w, "they give way above", second(s.MostP99).String())
	})
}
