package cli

import (
	"errors"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type repositorySetCmd struct {
	Name    string `arg:"" help:"The repository's name."`
	Address string `help:"Where the same repository is now." placeholder:"ADDRESS"`
	repositoryFlags
}

func (repositorySetCmd) examples() []example {
	return []example{{"Limit the speed of backups:", "pmsapp repository set offsite --limit 5M"}}
}

func (cmd repositorySetCmd) Run(e *env) error {
	if cmd.Address == "" && cmd.repositoryFlags == (repositoryFlags{}) {
		return usageError{error: errors.New("name what is to change, as with --limit 5M")}
	}
	keys, err := cmd.keys(e, false)
	if err != nil {
		return err
	}
	return e.call(func(c *api.Client) error {
		return e.printRepository(c.SetRepository(e.ctx, cmd.Name, api.SetRepository{Address: cmd.Address,
			Node:           cmd.Node,
			RepositoryKeys: keys, Removable: cmd.Removable, LockDays: cmd.LockDays, Limit: (*int64)(cmd.Limit),
			DownloadLimit: (*int64)(cmd.DownloadLimit), VerifyData: cmd.VerifyData}))
	})
}
