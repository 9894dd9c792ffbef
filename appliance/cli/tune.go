package cli

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/nodes/tune"
)

type tuneCmd struct {
	Show     tuneShowCmd     `cmd:"" default:"1" help:"Show the timeouts, and where each value comes from."`
	Set      tuneSetCmd      `cmd:"" help:"Set timeouts for all nodes, at once and without a restart."`
	Reset    tuneResetCmd    `cmd:"" help:"Return to the values in the nodes' configuration files."`
	Profile  tuneProfileCmd  `cmd:"" help:"Set all timeouts as a kind of hosts needs them, or list the kinds."`
	Forecast tuneForecastCmd `cmd:"" help:"Show the longest I/O pause when the leader fails."`
}

type tuneShowCmd struct{}

func (tuneShowCmd) Run(e *env, c *api.Client) error {
	t, err := c.Tunables(e.ctx)
	if err != nil {
		return err
	}
	return e.tunables(t)
}

// tunedHost is the flag of the commands that can change timeouts for a single host.
type tunedHost struct {
	Host string `help:"Towards this host or initiator alone." type:"initiator" placeholder:"NAME"`
}

type tuneSetCmd struct {
	tunedHost
	IfWas    []string `help:"Only if it is this now: a value, or NAME=VALUE where several are set." placeholder:"VALUE"`
	Timeouts []string `arg:"" name:"name=value" help:"As in hosts.noop_interval=10s."`
}

func (tuneSetCmd) examples() []example {
	return []example{{line: "pmsapp tune set hosts.noop_interval=10s"}}
}

func (cmd tuneSetCmd) Run(e *env) error {
	s := api.SetTunables{Host: cmd.Host}
	var err error
	if s.Set, err = assignments(cmd.Timeouts); err != nil {
		return err
	}
	if len(cmd.IfWas) == 1 && !strings.Contains(cmd.IfWas[0], "=") && len(s.Set) == 1 {
		s.IfWas = map[string]string{}
		for name := range s.Set {
			s.IfWas[name] = canonicalDuration(cmd.IfWas[0])
		}
	} else if s.IfWas, err = assignments(cmd.IfWas); err != nil {
		return fmt.Errorf("--if-was: %w", err)
	}
	return e.setTunables(s)
}

// assignments reads arguments of the form NAME=VALUE, or a NAME that is followed by its VALUE.
func assignments(args []string) (map[string]string, error) {
	all := map[string]string{}
	for i := 0; i < len(args); i++ {
		name, value, ok := strings.Cut(args[i], "=")
		if !ok && i+1 < len(args) && !strings.Contains(args[i+1], "=") {
			i++
			value, ok = args[i], true
		}
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		if !ok || name == "" || value == "" {
			return nil, fmt.Errorf("%q has no value: write %s=10s", args[i], strings.TrimSuffix(args[i], "="))
		}
		if _, twice := all[name]; twice {
			return nil, fmt.Errorf("%s has two values", name)
		}
		all[name] = canonicalDuration(value)
	}
	return all, nil
}

type tuneResetCmd struct {
	tunedHost
	All   bool     `help:"All of them."`
	Names []string `arg:"" optional:"" name:"name" help:"As in hosts.noop_interval."`
}

func (tuneResetCmd) examples() []example {
	return []example{{line: "pmsapp tune reset --all"}}
}

func (cmd tuneResetCmd) Run(e *env) error {
	if cmd.All == (len(cmd.Names) > 0) {
		return fmt.Errorf("name timeouts, as in pmsapp tune reset hosts.noop_interval, or give --all")
	}
	if cmd.All {
		cmd.Names = []string{"all"}
	}
	return e.setTunables(api.SetTunables{Host: cmd.Host, Reset: cmd.Names})
}

type tuneProfileCmd struct {
	tunedHost
	Name string `arg:"" optional:"" help:"esxi, proxmox, xcp-ng, hyper-v, linux-multipath or lan."`
}

func (tuneProfileCmd) examples() []example {
	return []example{{line: "pmsapp tune profile proxmox"}}
}

// Help implements kong.HelpProvider.
func (tuneProfileCmd) Help() string {
	return "With the profile lan, a node counts as failed when it has been silent for 1.5 s, so a stall of that " +
		"length causes a failover."
}

func (cmd tuneProfileCmd) Run(e *env) error {
	if cmd.Name != "" {
		return e.setTunables(api.SetTunables{Host: cmd.Host, Profile: cmd.Name})
	}
	type profile struct {
		Name  string `json:"name"`
		About string `json:"about"`
	}
	var all []profile
	for _, p := range tune.Profiles() {
		all = append(all, profile{p.Name, p.About})
	}
	return e.show(all, func(w io.Writer) {
		row(w, "PROFILE", "FOR")
		for _, p := range all {
			row(w, p.Name, p.About)
		}
	})
}

func (e *env) setTunables(s api.SetTunables) error {
	return e.call(func(c *api.Client) error {
		t, err := c.SetTunables(e.ctx, s)
		if err != nil {
			return err
		}
		return e.tunables(t)
	})
}

func (e *env) tunables(t api.Tunables) error {
	return e.show(t, func(w io.Writer) {
		row(w, "TIMEOUT", "VALUE", "TOWARDS", "FROM", "MAY BE")
		for _, x := range t.Timeouts {
			from := x.From
			switch {
			case x.By != "":
				from = "cluster: " + x.By + ", " + x.Since.Local().Format(time.DateTime)
			case len(x.Nodes) > 0:
				var all []string
				for _, name := range slices.Sorted(maps.Keys(x.Nodes)) {
					all = append(all, name+" "+x.Nodes[name])
				}
				from = "files that differ: " + strings.Join(all, ", ")
			}
			towards := cmp.Or(x.Host, "all hosts")
			if strings.HasPrefix(x.Name, "peers.") {
				towards = "other nodes"
			}
			row(w, x.Name, x.Value, towards, from, x.Range)
		}
		for _, c := range slices.Concat(t.Contradictions, t.Warnings) {
			fmt.Fprintf(w, "Warning: %s\n", c)
		}
		if len(t.Replaced) > 0 {
			fmt.Fprintf(w, "\nThe profile has replaced these tuned values: %s\n", strings.Join(t.Replaced, " "))
		}
		if len(t.RerunScript) > 0 {
			fmt.Fprintf(w, "\nThese hosts keep their former timers until they run their script again, and log in "+
				"again: %s\nTo print a script: pmsapp host script VOLUME --for KIND --host HOST\n",
				strings.Join(t.RerunScript, ", "))
		}
		if len(t.AtNextStart) > 0 {
			fmt.Fprintf(w, "\nOn these hosts, each container and claim gets the new timers at its next start: %s\n",
				strings.Join(t.AtNextStart, ", "))
		}
	})
}
