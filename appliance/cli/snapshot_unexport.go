package cli

import "github.com/pmsapp/pmsapp/appliance/api"

type snapshotUnexportCmd struct {
	Volume   string `arg:"" help:"The volume's name."`
	Snapshot string `arg:"" help:"The snapshot's name."`
}

func (snapshotUnexportCmd) examples() []example {
	return []example{{line: "pmsapp snapshot unexport vm1 before-upgrade"}}
}

// Help implements kong.HelpProvider.
func (snapshotUnexportCmd) Help() string {
	return "If Proxmox reports too many \"exported snapshots\", end an export with this command."
}

func (cmd snapshotUnexportCmd) Run(e *env, c *api.Client) error {
	if err := c.UnexportSnapshot(e.ctx, cmd.Volume, cmd.Snapshot); err != nil {
		return err
	}
	return e.done("No host can read snapshot %s of %s any more; it is kept.", cmd.Snapshot, cmd.Volume)
}
