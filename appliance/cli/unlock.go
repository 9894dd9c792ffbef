package cli

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/storage/luks"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

type unlockCmd struct {
	Sheet   string `help:"A file with the recovery sheet, or with its key. By default the key is asked for." type:"existingfile" placeholder:"FILE"`
	Service bool   `help:"Be the service pmsapp-unlock, whose socket is standard input." hidden:""`
}

// Help implements kong.HelpProvider.
func (unlockCmd) Help() string {
	return "Run this as root on the machine of a node that starts without the others. The node then goes on by " +
		"itself. On a node that is unlocked, --sheet adds the key of another sheet, for a pool that needs it.\n\n" +
		"A node might ask for a certain key ID, for example after its system disk was restored. Then use the sheet " +
		"with that ID, or let the node join again with pmsapp join --reinstalled."
}

func (cmd unlockCmd) Run(e *env) error {
	c, err := config.Load(e.Config)
	if err != nil {
		return err
	}
	machine := luks.NewMachine(c.State)
	switch {
	case cmd.Service:
		l, err := net.FileListener(os.Stdin)
		if err != nil {
			return fmt.Errorf("only pmsapp-unlock.socket starts this service: %w", err)
		}
		return machine.Serve(e.ctx, l, slog.New(slog.NewTextHandler(e.Err, nil)))
	case os.Geteuid() != 0:
		return errors.New("only root may unlock the node: use sudo")
	case luks.IsEncrypted(c.State) && cmd.Sheet != "":
		return cmd.addKey(e, c.State)
	case !luks.IsLocked(c.State):
		return e.done("This machine is not locked.")
	}
	text, err := e.keyText(cmd.Sheet)
	if err != nil {
		return err
	}
	keys, err := recoverykey.Candidates(text)
	if err != nil {
		return err
	}
	if _, err := machine.Do(e.ctx, luks.Request{Op: luks.Unlock, Keys: keys}); err != nil {
		return err
	}
	return e.done("%s is unlocked. pmsapp status shows whether it needs other nodes to serve volumes.", c.Name)
}

// addKey adds the key of another recovery sheet to the keyring of a node that is already unlocked. The node tries that
// key on its pools after its next restart.
func (cmd unlockCmd) addKey(e *env, state string) error {
	var ring luks.Keyring
	key, err := e.confirmedKey(cmd.Sheet, nil)
	if err = cmp.Or(err, ring.Attach(state)); err != nil {
		return err
	}
	if slices.Contains(ring.All(), key) {
		return e.done("This machine is not locked, and has that key.")
	}
	if err := ring.Add(key); err != nil {
		return err
	}
	return e.done("The node tries this key on its pools after a restart: systemctl restart pmsapp.")
}

// keyText returns a key or a sheet from a file, from a person, or from standard input.
func (e *env) keyText(file string) (string, error) {
	if t := e.terminal(); t != nil && file == "" {
		return e.askHidden(t, "Recovery key: ")
	}
	text, _, err := savedText(e, "the recovery key", file, maxSecrets)
	return text, err
}

// askKey prompts for the recovery key that has the given ID. A person at a terminal may try three times.
func (e *env) askKey(id recoverykey.ID) (recoverykey.Key, error) {
	fmt.Fprintf(e.Err, "Type the recovery key from the sheet with the key ID %s.\n", escapeControls(string(id)))
	for attempt := 1; ; attempt++ {
		text, err := e.keyText("")
		if err != nil {
			return "", err
		}
		key, err := recoverykey.Confirm(text, id)
		if err == nil || attempt == 3 || e.terminal() == nil {
			return key, err
		}
		fmt.Fprintln(e.Err, humanize.Capital(err.Error())+".")
	}
}

// errLocked returns an error if a node's state directory is encrypted, and has not been unlocked yet.
func errLocked(state string) error {
	if !luks.IsLocked(state) {
		return nil
	}
	return fmt.Errorf("%w. %s", cluster.ErrLocked, luks.NewMachine(state).UnlockHint())
}
