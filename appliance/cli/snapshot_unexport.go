package cli

import "github.com/pmsapp/pmsapp/appliance/api"

type snapshotUnexportCmd struct {
	Volume   string `arg:"" help:"The volume's name."`
	Snapshot string `arg:"" help:"The snapshot's name."`
	Yes      bool   `help:"Do not ask about hosts that may be reading it."`
}

func (snapshotUnexportCmd) examples() []example {
	return []example{{"Take a snapshot away from hosts again:", "pmsapp snapshot unexport vm1 before-upgrade"}}
}

// Help implements kong.HelpProvider.
func (snapshotUnexportCmd) Help() string {
	return "If Proxmox reports too many \"exported snapshots\", end an export with this command."
}

func (cmd snapshotUnexportCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error {
		if err := e.confirmDisruptive(cmd.Yes, "End that?", func() (string, error) {
			snapshot, err := c.Snapshot(e.ctx, cmd.Volume, cmd.Snapshot)
			if err != nil || snapshot.Export == nil {
				return "", err
			}
			s, err := c.Sessions(e.ctx)
			return losesSnapshot(*snapshot.Export, s.Sessions), err
		}); err != nil {
			return err
		}
		if err := c.UnexportSnapshot(e.ctx, cmd.Volume, cmd.Snapshot); err != nil {
			return err
		}
		return e.done("No host can read snapshot %s of %s any more; it is kept.", cmd.Snapshot, cmd.Volume)
	})
}
