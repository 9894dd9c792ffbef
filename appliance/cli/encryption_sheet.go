package cli

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type encryptionSheetCmd struct {
	New   bool   `help:"Change the key: print a new sheet, and give its key to all disks when it is typed back. Each node restarts once, in a maintenance."`
	Sheet string `help:"With --new: a file with the new sheet that this command has printed before." type:"existingfile" placeholder:"FILE"`

	Interrupt bool `help:"With --new: restart each node even if volumes stop for that time, as with a single node."`
}

func (encryptionSheetCmd) examples() []example {
	return []example{
		{line: "pmsapp encryption sheet"},
		{"Change the key, because a stranger may have seen the sheet:", "pmsapp encryption sheet --new"},
	}
}

func (cmd encryptionSheetCmd) Run(e *env) error {
	if cmd.Sheet != "" && !cmd.New {
		return usageError{error: errors.New("--sheet needs --new")}
	}
	if cmd.Interrupt && !cmd.New {
		return usageError{error: errors.New("--interrupt needs --new")}
	}
	if cmd.New {
		return cmd.change(e)
	}
	return e.call(func(c *api.Client) error {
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

// change replaces the recovery key, and waits until the nodes have finished the steps of the key change that need no
// action by an admin.
func (cmd encryptionSheetCmd) change(e *env) error {
	var id string
	if err := e.call(func(c *api.Client) (err error) {
		id, err = cmd.begin(e, c)
		return err
	}); err != nil {
		return err
	}
	d, err := e.awaitDisks(func(d api.DiskEncryption) api.Task {
		switch {
		case d.KeyID != id:
			return api.Task{Ended: true, Why: "somebody has changed the key again"}
		case !d.ChangingKeys:
			return waitingFor("")
		}

		return api.Task{Why: strings.Join(append([]string{d.Waits}, lockProblems(&d)...), "; ")}
	})
	if err != nil {
		return keepBoth(err)
	}
	if d.Waits != "" {
		fmt.Fprintf(e.Err, "The work on the disks is not finished, because %s.\n", escapeControls(d.Waits))
	}
	for _, text := range d.Exposures {
		fmt.Fprintln(e.Err, "Warning:", escapeControls(text))
	}
	return e.done("The sheet with the key ID %s now opens all disks that are connected.\n"+
		"Keep the former sheet for older copies of the catalog, and for disks that are absent.", id)
}

// begin makes the admin confirm a new recovery key, sends the key to the cluster, and returns its ID.
func (cmd encryptionSheetCmd) begin(e *env, c *api.Client) (string, error) {
	was, err := c.Encryption(e.ctx)
	if err != nil || was.Disks == nil {
		return "", cmp.Or(err, errors.New("this cluster does not encrypt its disks: pmsapp encryption on changes that"))
	}
	key, err := e.confirmedKey(cmd.Sheet, e.newSheet(c, nil))
	if err != nil {
		return "", err
	}
	id := string(key.ID())
	if _, err := c.EncryptDisks(e.ctx, api.EncryptDisks{Key: string(key), ID: id, Replaces: was.Disks.KeyID,
		Interrupt: cmd.Interrupt}); err != nil {
		return "", keepBoth(err)
	}
	return id, nil
}

func keepBoth(err error) error {
	return fmt.Errorf("%w; keep both sheets, and see pmsapp encryption status", err)
}
