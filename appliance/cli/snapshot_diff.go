package cli

import (
	"encoding/json"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type snapshotDiffCmd struct {
	Volume   string `arg:"" help:"The volume's name."`
	Snapshot string `arg:"" help:"The snapshot's name."`
	With     string `arg:"" optional:"" help:"Another snapshot; by default the volume as it is now."`
}

func (snapshotDiffCmd) examples() []example {
	return []example{{line: "pmsapp snapshot diff vm1 monday tuesday"}}
}

func (cmd snapshotDiffCmd) Run(e *env, c *api.Client) error {
	all, err := c.DiffSnapshots(e.ctx, cmd.Volume, cmd.Snapshot, cmd.With, 0)
	for err == nil && all.Next > 0 {
		var more api.Difference
		more, err = c.DiffSnapshots(e.ctx, cmd.Volume, cmd.Snapshot, cmd.With, all.Next)
		all.Ranges, all.Next = append(all.Ranges, more.Ranges...), more.Next
	}
	if err != nil {
		return err
	}
	return json.NewEncoder(e.Out).Encode(all)
}
