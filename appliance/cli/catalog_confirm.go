package cli

import (
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

type catalogConfirmCmd struct {
	Sheet string `help:"A file with the sheet; by default its key is asked for, or read from standard input." type:"existingfile" placeholder:"FILE"`
}

func (cmd catalogConfirmCmd) Run(e *env) error {
	text, err := e.keyText(cmd.Sheet)
	if err != nil {
		return err
	}

	key, err := recoverykey.Parse(text)
	if err != nil {
		return err
	}

	return e.call(func(c *api.Client) error {
		if err := c.ConfirmCatalogSheet(e.ctx, string(key)); err != nil {
			return err
		}

		return e.done("The recovery sheet for the catalog is confirmed.")
	})
}
