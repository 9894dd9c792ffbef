package cli

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type encryptionSheetCmd struct {
	New   bool   `help:"Change the key: print a new sheet, and give its key to all disks when it is typed back."`
	Sheet string `help:"With --new: a file with the new sheet that this command has printed before." type:"existingfile" placeholder:"FILE"`
}

func (cmd encryptionSheetCmd) Run(e *env) error {
	if cmd.Sheet != "" && !cmd.New {
		return usageError{error: errors.New("--sheet needs --new")}
	}
	return e.call(func(c *api.Client) error {
		if cmd.New {
			return cmd.change(e, c)
		}
		sheet, err := c.ClusterSheet(e.ctx, api.AskSheet{})
		if err != nil {
			return err
		}
		return e.showClusterSheet(sheet)
	})
}

func (e *env) showClusterSheet(sheet api.ClusterSheet) error {
	if e.JSON {
		return writeJSON(e.Out, sheet)
	}
	_, err := fmt.Fprintln(e.Out, strings.Join(sheet.Lines, "\n"))
	return err
}

// change replaces the recovery key, and waits until the nodes have removed the former key from their disks.
func (cmd encryptionSheetCmd) change(e *env, c *api.Client) error {
	was, err := c.Encryption(e.ctx)
	if err != nil || was.Disks == nil {
		return cmp.Or(err, errors.New("this cluster does not encrypt its disks: pmsapp encryption on changes that"))
	}
	key, err := e.confirmedKey(cmd.Sheet, e.newSheet(c, nil))
	if err != nil {
		return err
	}
	id := string(key.ID())
	_, err = c.EncryptDisks(e.ctx, api.EncryptDisks{Key: string(key), ID: id, Replaces: was.Disks.KeyID})
	if err == nil {
		w := waiter{pause: time.Second, quiet: 5 * time.Second, gap: 10 * time.Second, tell: e.tell}
		err = w.until(e.ctx, func() (bool, string, error) {
			now, err := c.Encryption(e.ctx)
			if err != nil || now.Disks == nil || now.Disks.KeyID != id {
				return false, "", cmp.Or(err, errors.New("somebody has changed the key again"))
			}
			waits := append([]string{now.Disks.Waits}, lockProblems(now.Disks)...)
			return !now.Disks.ChangingKeys, "Waiting: " + strings.Join(waits, "; ") + ".", nil
		})
	}
	if err != nil {
		return fmt.Errorf("%w; keep both sheets, and see pmsapp encryption status", err)
	}
	return e.done("The sheet with the key ID %s now opens all disks that are connected.\n"+
		"Keep the former sheet for older copies of the catalog, and for disks that are absent.", id)
}
