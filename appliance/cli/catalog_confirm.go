package cli

import "github.com/pmsapp/pmsapp/appliance/api"

type catalogConfirmCmd struct {
	Sheet string `help:"A file with the sheet; by default its key is asked for, or read from standard input." type:"existingfile" placeholder:"FILE"`
}

func (catalogConfirmCmd) examples() []example {
	return []example{{"Type the key back from the printed sheet:", "pmsapp catalog confirm"}}
}

func (cmd catalogConfirmCmd) Run(e *env) error {
	key, err := e.keyText(cmd.Sheet)
	if err != nil {
		return err
	}

	return e.call(func(c *api.Client) error {
		if err := c.ConfirmCatalogSheet(e.ctx, key); err != nil {
			return err
		}

		return e.done("The recovery sheet for the catalog is confirmed.")
	})
}
