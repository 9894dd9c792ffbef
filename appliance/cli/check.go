package cli

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/setup/check"
)

type checkCmd struct {
	ForStatus bool `help:"Leave the findings for the running node, and print nothing. A timer does this as root."`
}

// Help implements kong.HelpProvider.
func (checkCmd) Help() string {
	return "The command changes nothing. It fails if it finds an error, but not if it finds only warnings. If the " +
		"user pmsapp is not in the group disk, the node cannot see LVM's settings, so run this command as root to " +
		"check them.\n\n" +
		"The command checks that the next boot will activate each pool. A zpool is checked only if the machine uses " +
		"a zpool.cache that is not empty. It is never checked on TrueNAS, and on Proxmox only if root runs the " +
		"check. If your own service activates a pool at boot, put its unit file into /etc/systemd/system, where the " +
		"check looks for it."
}

// Run returns an error if the check has found something that stops the node or loses data.
func (cmd checkCmd) Run(e *env) error {
	if cmd.ForStatus {
		return check.SaveFindings(e.ctx, e.Config)
	}
	r := check.Run(e.ctx, e.Config, func(ctx context.Context) (s api.Status, err error) {
		c, err := e.client()
		if err != nil {
			return s, err
		}
		defer c.Close()
		c.Retry = 0
		return c.Status(ctx, false)
	})
	if c, err := config.Load(e.Config); err == nil {
		if gone, removed := removalOf(c.State); removed {
			r.Findings = append([]check.Finding{{Severity: check.Error, About: "cluster", Text: gone.text(),
				Do: gone.todo(c, e.Config)}}, r.Findings...)
		}
	}
	if err := e.show(r, func(w io.Writer) { printReport(w, r) }); err != nil {
		return err
	}
	if n := r.Errors(); n > 0 {
		return fmt.Errorf("%s: %d of %d findings are errors: fix them before the node starts", r.File, n,
			len(r.Findings))
	}
	return nil
}

func printReport(w io.Writer, r check.Report) {
	for _, f := range r.Findings {
		fmt.Fprintf(w, "%s: %s: %s", strings.ToUpper(string(f.Severity[:1]))+string(f.Severity[1:]), f.About, f.Text)
		if f.Do != "" {
			fmt.Fprintf(w, ": %s", f.Do)
		}
		fmt.Fprintln(w)
	}
	if len(r.Findings) == 0 {
		fmt.Fprintf(w, "%s: nothing to fix.\n", r.File)
	}
}
