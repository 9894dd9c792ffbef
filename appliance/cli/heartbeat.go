package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// heartbeatCmds are the commands about the URL that the leader calls while the cluster serves.
type heartbeatCmds struct {
	Show   heartbeatShowCmd   `cmd:"" help:"Show whether the calls reach the monitoring service."`
	Set    heartbeatSetCmd    `cmd:"" help:"Set the URL that the leader calls while the cluster serves, and call it now."`
	Remove heartbeatRemoveCmd `cmd:"" help:"Remove the URL, so that the calls end."`
}

type heartbeatShowCmd struct{}

func (heartbeatShowCmd) Run(e *env, c *api.Client) error {
	h, err := c.Heartbeat(e.ctx)
	if err != nil {
		return err
	}
	return e.show(h, func(w io.Writer) { showHeartbeat(w, h) })
}

func showHeartbeat(w io.Writer, h api.Heartbeat) {
	if h.State == api.HeartbeatOff {
		fmt.Fprintln(w, "There is no heartbeat. pmsapp heartbeat set URL begins one.")
		return
	}
	fmt.Fprintf(w, "The leader calls %s every %d seconds while the cluster serves.\n", h.URL, h.Seconds)
	switch h.State {
	case api.Reached:
		fmt.Fprintf(w, "The latest call was accepted at %s.\n", h.Reached.Local().Format(time.DateTime))
	case api.Failing:
		fmt.Fprintf(w, "The calls have failed since %s: %s\n", h.Failing.Local().Format(time.DateTime), h.Error)
	case api.HeartbeatSilent:
		fmt.Fprintln(w, "It makes no calls now, because hosts can use no volume. pmsapp status says why.")
	case api.Untried:
		fmt.Fprintln(w, "This leader has made no call yet.")
	}
}

type heartbeatSetCmd struct {
	URL string `arg:"" name:"url" help:"The ping URL of Healthchecks, the push URL of Uptime Kuma, or another address that takes GET; - reads it from standard input, because whoever knows it can keep the alarm quiet."`
	CA  string `name:"ca" help:"The server's own certificate, or that of its CA (PEM or DER); by default the CAs that this system trusts." type:"existingfile" placeholder:"FILE"`
}

func (heartbeatSetCmd) examples() []example {
	return []example{
		{"Get an alarm when the whole site is down; paste the URL of the monitoring service:",
			"pmsapp heartbeat set -"},
	}
}

// Help implements kong.HelpProvider.
func (heartbeatSetCmd) Help() string {
	return "Any URL works that answers GET with the status 2xx, but a redirect does not. A restored cluster does not " +
		"get the URL back."
}

func (cmd heartbeatSetCmd) Run(e *env) (err error) {
	wanted := api.NewHeartbeat{URL: cmd.URL}
	if cmd.URL == "-" {
		lines, err := secretLines(e, "the URL", "", 1)
		if err != nil {
			return err
		}
		wanted.URL = lines[0]
	}
	if cmd.CA != "" {
		if wanted.CA, err = readCA(cmd.CA); err != nil {
			return err
		}
	}
	return e.call(func(c *api.Client) error {
		h, err := c.SetHeartbeat(e.ctx, wanted)
		if err != nil {
			return err
		}
		if h.Error != "" {
			return api.Errorf(api.ErrConflict, "the leader keeps trying; if the URL is wrong, set it again",
				"the URL is saved, but the first call has failed: %s", h.Error)
		}
		return e.show(h, func(w io.Writer) { showHeartbeat(w, h) })
	})
}

type heartbeatRemoveCmd struct{}

func (heartbeatRemoveCmd) Run(e *env, c *api.Client) error {
	if err := c.RemoveHeartbeat(e.ctx); err != nil {
		return err
	}
	return e.done(
		"The leader makes no more calls. Pause the check at the monitoring service, or it raises an alarm.")
}
