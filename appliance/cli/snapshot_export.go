package cli

import (
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

type snapshotExportCmd struct {
	Volume   string `arg:"" help:"The volume's name."`
	Snapshot string `arg:"" help:"The snapshot's name."`
	Host     string `help:"Who may read it, a name of host list; by default the hosts that the volume itself is exported to." placeholder:"HOST"`

	Address []string `sep:"none" help:"From where it may be read: an address, a network or @GROUP; repeat it for several. By default, and with any, from where those hosts may log in." type:"networks" placeholder:"ADDRESS"`
}

func (snapshotExportCmd) examples() []example {
	return []example{{line: "pmsapp snapshot export vm1 before-upgrade --host backup"}}
}

func (cmd snapshotExportCmd) Run(e *env, c *api.Client) error {
	export := api.NewSnapshotLUN{Host: cmd.Host}
	if len(cmd.Address) > 0 {
		export.Addresses = new(api.Addresses(cmd.Address))
	}
	out, err := c.ExportSnapshot(e.ctx, cmd.Volume, cmd.Snapshot, export)
	if err != nil {
		return err
	}
	return e.show(out, func(w io.Writer) {
		fmt.Fprintf(w, "Snapshot %s of %s is LUN %d of %s, read-only%s\n", out.Snapshot, out.Volume, out.Number,
			out.Target, fromText(out.Addresses))
		for _, p := range out.HostPortals {
			fmt.Fprintf(w, "  %s\n", api.ISCSIURL(p, out.Target, out.Number))
		}
		e.mentionScript(w, out.Volume+" "+humanize.Option("--snapshot", out.Snapshot))
	})
}
