package cli

import (
	"errors"
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/catalogbackup/catalogfile"
	"github.com/pmsapp/pmsapp/appliance/storage/diskencryption"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

type encryptionOnCmd struct {
	Sheet     string `help:"A file with the sheet that this command has printed before. It takes the place of typing the key back." type:"existingfile" placeholder:"FILE"`
	KeyServer string `xor:"by" help:"A node, or the URL of a tang server, that unlocks the nodes instead of a quorum of nodes. It must not depend on this storage." placeholder:"NODE|URL"`
	Majority  bool   `xor:"by" name:"no-key-server" help:"Give the key server up, so that the nodes unlock each other again."`
	Interrupt bool   `help:"Restart each node for its conversion, or after a new sheet, even if volumes stop for that time, as with a single node."`

	Thumbprint string `help:"With --key-server URL: refuse the server unless its key has this thumbprint." placeholder:"TEXT"`

	Replace []string `sep:"none" help:"Then move the unencrypted pool OLD of a node to the blank disk NEW, and wait for the end. Repeat it for each pool." placeholder:"NODE:OLD=NEW"`
	Detach  bool     `help:"With --replace: do not wait."`
}

func (encryptionOnCmd) examples() []example {
	return []example{
		{line: "pmsapp encryption on"},
		{"Encrypt them, and move the pool of each node to a blank disk:",
			"pmsapp encryption on --replace node1:/dev/sdb=/dev/sdc --replace node2:/dev/sdb=/dev/sdc"},
	}
}

// aboutEncryption is printed before anything is encrypted.
const aboutEncryption = `Encryption protects disks that are stolen or sent back, and one stolen machine.
It does not protect a running node, nor two stolen machines without a key server.
The nodes unlock each other. A node that starts alone needs the recovery sheet.
Without a quorum of the nodes and without the sheet, the data are lost for good.
All nodes need fixed addresses. Nodes that run restart once, one after the other.
Encryption cannot be switched off again.
`

// Help implements kong.HelpProvider.
func (encryptionOnCmd) Help() string {
	return "If you name a key server for a cluster that is already encrypted, also change the recovery sheet, " +
		"because older backups of system disks reveal the sheet's key. A key server still unlocks nodes that you " +
		"have removed. To stop that, rotate the server's keys, and repeat this command. Delete the old keys when " +
		"pmsapp task list shows that the change has ended.\n\n" +
		"A machine can run only one encrypted node. That node's state directory must not be a mount point, and the " +
		"directories above it must be writable only by root."
}

func (cmd encryptionOnCmd) Run(e *env) error {
	spares, err := readSpares(cmd.Replace)
	if err != nil {
		return err
	}
	if cmd.Detach && spares == nil {
		return usageError{error: errors.New("--detach needs --replace")}
	}
	var was *api.DiskEncryption
	var out api.DiskEncryption
	if err := e.call(func(c *api.Client) (err error) {
		was, out, err = cmd.begin(e, c, spares)
		return err
	}); err != nil {
		return err
	}
	waits := spares != nil && !cmd.Detach
	if waits {
		if out, err = e.awaitSpares(out); err != nil {
			return err
		}
	}
	return e.show(out, func(w io.Writer) {
		fmt.Fprintf(w, "Encryption is on, with the key ID %s. pmsapp encryption status shows what is left.\n",
			out.KeyID)
		switch {
		case waits:
			printConversion(w, out)
		case spares != nil:
			fmt.Fprintln(w, "The pools move to their new disks when all nodes have encrypted their states.")
		case was == nil:
			fmt.Fprintln(w, "The nodes now restart in turn. Then replace each pool, overwrite its old disk, run "+
				"pmsapp cluster rekey, and replace all other secrets (/usr/share/doc/pmsapp/ENCRYPTION.md).")
		}
		if cmd.KeyServer != "" && out.Thumbprint != "" {
			fmt.Fprintln(w, aboutThumbprint(out))
		}
		if was != nil && out.KeyServer != was.KeyServer {
			fmt.Fprintln(w, out.Start)
			if out.KeyServer != "" {
				fmt.Fprintln(w, "Earlier copies of system disks have the key until pmsapp encryption sheet --new.")
			}
		}
	})
}

// begin makes the admin confirm the recovery key, if necessary, and sends the change to the cluster. The first result
// is the previous state of the disk encryption, and is nil if the disks were unencrypted before.
func (cmd encryptionOnCmd) begin(e *env, c *api.Client, spares *[]api.Spare) (was *api.DiskEncryption,
	out api.DiskEncryption, err error) {
	now, err := c.Encryption(e.ctx)
	if err != nil {
		return nil, out, err
	}
	if was = now.Disks; was == nil {
		s, err := c.Status(e.ctx, false)
		if err != nil {
			return nil, out, err
		}
		fmt.Fprint(e.Err, aboutEncryption+escapeControls(diskencryption.ColdStartRequirements(len(s.Nodes),
			cmd.KeyServer))+
			"\n\n")
	}
	var key recoverykey.Key
	if was == nil || cmd.Sheet != "" {
		key, err = e.confirmedKey(cmd.Sheet, e.newSheet(c, spares))
	} else if was.KeyLost {
		key, err = e.askKey(recoverykey.ID(was.KeyID))
	}
	if err == nil {
		want := api.EncryptDisks{KeyServer: cmd.KeyServer, Majority: cmd.Majority, Interrupt: cmd.Interrupt,
			Replace: spares, Thumbprint: cmd.Thumbprint}
		if key != "" {
			want.Key, want.ID = string(key), string(key.ID())
		}
		out, err = c.EncryptDisks(e.ctx, want)
	}
	return was, out, err
}

func (e *env) newSheet(c *api.Client, spares *[]api.Spare) func() (api.ClusterSheet, error) {
	return func() (api.ClusterSheet, error) {
		return c.ClusterSheet(e.ctx, api.AskSheet{New: true, Replace: spares})
	}
}

// confirmedKey returns a recovery key that the admin has proved to possess: the key of the sheet in a file, or the key
// of a new sheet, which the admin types back. A script cannot type the key back. Without a terminal, confirmedKey
// therefore prints the new sheet, and returns an error that says to repeat the command with --sheet.
func (e *env) confirmedKey(file string, offer func() (api.ClusterSheet, error)) (recoverykey.Key, error) {
	if file != "" {
		text, err := e.keyText(file)
		if err != nil {
			return "", err
		}
		if catalogfile.IsSheet(text) {
			return "", fmt.Errorf("%w: leave --sheet out to get a sheet for them", errCatalogSheet)
		}
		return recoverykey.FromSheet(text)
	}
	sheet, err := offer()
	if err == nil {
		err = e.showClusterSheet(sheet)
	}
	switch {
	case err != nil:
		return "", err
	case e.promptTerminal() == nil:
		return "", errors.New("nothing was changed yet: save this sheet away from the cluster, and repeat the " +
			"command with --sheet FILE; on a node, keep that file only in /run")
	}
	fmt.Fprintln(e.Err, "\nPrint this sheet, or write the key and its ID down. Nothing changes until you type it back.")
	return e.askKey(recoverykey.ID(sheet.ID))
}
