package cli

import "github.com/pmsapp/pmsapp/appliance/api"

type catalogSheetCmd struct {
	New bool `help:"Change the key, because a stranger may have the sheet or the disk of a node. Earlier backups still need the former sheet."`
}

func (cmd catalogSheetCmd) Run(e *env, c *api.Client) error {
	sheet, err := c.CatalogSheet(e.ctx, api.AskCatalogSheet{NewKey: cmd.New})
	if err != nil {
		return err
	}

	return e.showClusterSheet(sheet)
}
