package cli

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type shareLocksCmd struct {
	Share string `arg:"" help:"The share's name."`
}

func (shareLocksCmd) examples() []example {
	return []example{{line: "pmsapp share locks images"}}
}

// Help implements kong.HelpProvider.
func (shareLocksCmd) Help() string {
	return "For a Mac's file locks, the nodes must reach its port 111 and its lockd service, by UDP and TCP. If " +
		"they cannot, mount with the option locallocks. Other hosts then do not see the Mac's locks."
}

func (cmd shareLocksCmd) Run(e *env, c *api.Client) error {
	all, err := c.ShareLocks(e.ctx, cmd.Share)
	if err != nil {
		return err
	}
	return e.show(all, func(w io.Writer) {
		if len(all) == 0 {
			fmt.Fprintf(w, "No client has locked anything in %s.\n", cmd.Share)
			return
		}
		showLocks(w, all)
		if slices.ContainsFunc(all, func(l api.ShareLock) bool { return l.BeforeRestart }) {
			fmt.Fprintln(w, "\nA client that has restarted gets such locks back if you run sm-notify -f there.")
		}
	})
}

func showLocks(w io.Writer, all []api.ShareLock) {
	row(w, "CLIENT", "NAME", "FILE", "BYTES", "FOR", "SINCE")
	for _, l := range all {
		what, since := "reading", ""
		if l.Exclusive {
			what = "writing"
		}
		if l.Since != nil {
			since = l.Since.Local().Format(time.DateTime)
		}
		if l.BeforeRestart {
			since = "before the client's restart"
		}
		row(w, l.Client, l.Name, l.File, lockedBytes(l), what, since)
	}
}

// lockedBytes writes the range of a lock as its first and last byte: "0-99", "100-" for a lock without an end, or
// "all".
func lockedBytes(l api.ShareLock) string {
	switch {
	case l.Offset == 0 && l.Length == 0:
		return "all"
	case l.Length == 0:
		return fmt.Sprintf("%d-", l.Offset)
	}
	return fmt.Sprintf("%d-%d", l.Offset, l.Offset+l.Length-1)
}
