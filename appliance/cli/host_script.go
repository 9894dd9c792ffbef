package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type hostScriptCmd struct {
	Volume   string `arg:"" help:"The name of the volume or the share."`
	For      string `required:"" enum:"esxi,xcp-ng,hyper-v,proxmox,linux,libvirt,samba,qemu" help:"The kind of host: ${enum}." placeholder:"KIND"`
	Host     string `help:"One of the hosts or initiators that may use the volume; needed only if their settings or timeouts differ." placeholder:"HOST"`
	Snapshot string `help:"Connect to this exported snapshot, and not to the volume itself." placeholder:"NAME"`
}

func (hostScriptCmd) examples() []example {
	return []example{
		{line: "pmsapp host script vm1 --for esxi"},
		{line: "pmsapp host script vm1 --for hyper-v --host hv1"},
	}
}

// Help implements kong.HelpProvider.
func (hostScriptCmd) Help() string {
	return "For Incus and VirtualBox, use --for linux. The script reads CHAP secrets from the environment variables " +
		"PMSAPP_CHAP_SECRET and PMSAPP_MUTUAL_SECRET, if these are set.\n\n" +
		"On XCP-ng, HA keeps a host disabled while an SR is missing, so a booting host sets the XCP-ng pool's " +
		"ha-allow-overcommit until the SRs are attached. If that host never boots again, reset the option yourself."
}

// Run prints only the script to standard output, so that it can be redirected to a file.
func (cmd hostScriptCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error {
		all, err := c.HostScripts(e.ctx, cmd.Volume, api.HostScriptQuery{Host: cmd.Host, Snapshot: cmd.Snapshot})
		if err != nil {
			return err
		}
		i := slices.IndexFunc(all, func(s api.HostScript) bool { return s.For == cmd.For })
		if i < 0 {
			return api.Errorf(api.ErrNotFound, "upgrade the nodes", "the cluster has no script for %s", cmd.For)
		}
		s := all[i]
		if s.Unusable != "" {
			return api.Errorf(api.ErrConflict, "", "%s", s.Unusable)
		}
		if e.JSON {
			return writeJSON(e.Out, s)
		}
		if _, err := fmt.Fprintln(e.Out, strings.Join(s.Lines, "\n")); err != nil {
			return err
		}
		for _, text := range s.Warnings {
			fmt.Fprintf(e.Err, "Warning: %s\n", text)
		}
		if e.promptTerminal() != nil {
			fmt.Fprintln(e.Err, s.Usage)
		}
		return nil
	})
}

// mentionScript tells a person at a terminal how to get the set-up script. Output that a program reads stays as it is.
func (e *env) mentionScript(w io.Writer, arguments string) {
	if widthOf(e.Out) > 0 {
		fmt.Fprintf(w, "To set a host up: pmsapp host script %s --for KIND\n", arguments)
	}
}
