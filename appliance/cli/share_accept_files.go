package cli

import "github.com/pmsapp/pmsapp/appliance/api"

type shareAcceptFilesCmd struct {
	Share string   `arg:"" help:"The share's name."`
	Paths []string `arg:"" name:"path" help:"A file as share uncertain-files lists it, or a folder; / stands for all."`
	Yes   bool     `help:"Do not ask at a terminal."`
}

func (shareAcceptFilesCmd) examples() []example {
	return []example{
		{"Let a guest use its disks again:", "pmsapp share accept-files images /images/100"},
	}
}

func (cmd shareAcceptFilesCmd) Run(e *env) error {
	err := e.confirmDisruptive(cmd.Yes, "Accept them?", func() (string, error) {
		return "Whoever may read these files may then find data of any other file of the share in them.", nil
	})
	if err != nil {
		return err
	}

	return e.call(func(c *api.Client) error {
		left, err := c.AcceptFiles(e.ctx, cmd.Share, cmd.Paths)
		if err != nil {
			return err
		}

		return e.showUncertainFiles(cmd.Share, left)
	})
}
