package cli

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/catalogbackup/catalogfile"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/setup/bootstrap"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

type catalogBackupCmd struct {
	File    string `arg:"" help:"Where to write it; what is there is replaced once the new one is whole." type:"path"`
	Offline bool   `help:"Read the catalog of this machine's stopped node: what is left of a cluster that cannot elect a leader any more."`
}

func (catalogBackupCmd) examples() []example {
	return []example{{line: "pmsapp catalog backup FILE"}}
}

func (cmd catalogBackupCmd) Run(e *env) error {
	b, err := cmd.read(e)
	if err != nil {
		return err
	}
	out, err := catalogfile.Save(cmd.File, b)
	if err != nil {
		return err
	}
	return e.show(out, func(w io.Writer) {
		fmt.Fprintf(w, "%s has the catalog of cluster %s, %s.\n", out.File, out.Cluster, describeBackup(out))
		if out.KeyID != "" {
			fmt.Fprintf(w, "It is sealed: only the recovery sheet with the key ID %s opens it.\n", out.KeyID)
			return
		}
		if out.SecretsKeyID != "" {
			fmt.Fprintf(w, "It has no data of volumes. Its secrets are sealed: the recovery sheet with the key ID %s "+
				"opens them. %s\n", out.SecretsKeyID, cmd.whereSheetIs(e, recoverykey.ID(out.SecretsKeyID)))
			return
		}
		if out.LacksSecrets {
			fmt.Fprintln(w, "It has no data of volumes, and no secrets, because the cluster had no key for them yet.")
			return
		}
		fmt.Fprintf(w, "It has no data of volumes, but secrets: those of hosts for CHAP, the passwords and keys of "+
			"the receivers of notifications, and the key of an uploaded certificate. Keep it as safe as the admin "+
			"token, and not on these machines alone. It lacks the passphrases and keys of repositories, so keep "+
			"their recovery sheets, too. Once the upgrade is finished, new backups have their secrets sealed.\n")
	})
}

// whereSheetIs says how to get the sheet for a backup. A cluster that does not run cannot print it.
func (cmd catalogBackupCmd) whereSheetIs(e *env, id recoverykey.ID) string {
	if !cmd.Offline {
		return "pmsapp catalog sheet prints it. Keep it away from the backup."
	}

	c, _ := config.Load(e.Config) // The backup was made with it.
	sheet := catalogfile.SheetFile(c.State, id)

	_, err := os.Lstat(sheet)
	if err != nil {
		return "Unless you have that sheet, keep " + c.State + ", which has its key."
	}

	return "Unless you have that sheet, keep a copy of " + sheet + " for pmsapp init --restore FILE --sheet SHEET."
}

// read gets the backup from the leader or, with --offline, makes it from the disk of this machine's stopped node.
func (cmd catalogBackupCmd) read(e *env) (b []byte, err error) {
	if cmd.Offline {
		c, err := config.Load(e.Config)
		if err != nil {
			return nil, err
		}
		return bootstrap.OfflineBackup(c)
	}
	err = e.call(func(c *api.Client) error {
		b, err = c.BackupCatalog(e.ctx)
		return err
	})
	return b, err
}

// describeBackup summarizes a backup of the catalog: how recent it is, and what it contains.
func describeBackup(b catalogfile.Info) string {
	s := fmt.Sprintf("index %d", b.Index)
	if !b.Newest.IsZero() {
		s += ", newest event " + b.Newest.Local().Format(time.DateTime)
	}
	s += fmt.Sprintf(": %s, %s", plural(b.Nodes, "node"), plural(b.Volumes, "volume"))
	if b.Trash > 0 {
		s += fmt.Sprintf(", %d in the trash", b.Trash)
	}
	return s
}

func plural(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
