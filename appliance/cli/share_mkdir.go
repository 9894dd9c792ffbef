package cli

import "github.com/pmsapp/pmsapp/appliance/api"

type shareMkdirCmd struct {
	Share string `arg:"" help:"The share's name."`
	Path  string `arg:"" help:"The new folder, as in anna or home/anna. Its parent must exist."`
	Owner string `help:"Its user and group, by number; by default those of its parent." placeholder:"UID:GID"`
	Mode  string `help:"As for chmod; by default 700 with --owner, and else that of its parent." placeholder:"MODE"`
}

func (shareMkdirCmd) examples() []example {
	return []example{{line: "pmsapp share mkdir office anna --owner 1000:100"}}
}

func (cmd shareMkdirCmd) Run(e *env) error {
	folder := api.NewFolder{Path: cmd.Path, Owner: cmd.Owner, Mode: cmd.Mode}

	return e.call(func(c *api.Client) error {
		if err := c.CreateFolderWith(e.ctx, cmd.Share, folder); err != nil {
			return err
		}

		return e.done("The folder %q is created in %s.", cmd.Path, cmd.Share)
	})
}
