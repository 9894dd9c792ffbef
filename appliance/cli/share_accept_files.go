package cli

import "github.com/pmsapp/pmsapp/appliance/api"

type shareAcceptFilesCmd struct {
	Share string   `arg:"" help:"The share's name."`
	Paths []string `arg:"" name:"path" help:"A file as share uncertain-files lists it, or a folder; / stands for all."`
}

func (shareAcceptFilesCmd) examples() []example {
	return []example{{line: "pmsapp share accept-files images /images/100"}}
}

func (cmd shareAcceptFilesCmd) Run(e *env, c *api.Client) error {
	left, err := c.AcceptFiles(e.ctx, cmd.Share, cmd.Paths)
	if err != nil {
		return err
	}

	return e.showUncertainFiles(cmd.Share, left)
}
