package backup

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/appliance/backup/repository/address"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/say"
)

// sheetOf writes the recovery sheet of a repository. Its reader has lost the cluster, and perhaps the manual.
func sheetOf(r catalog.Repository) api.RecoverySheet {
	a, _ := address.Parse(r.Address) // It was checked before it was stored.
	var text strings.Builder
	write := func(format string, a ...any) { fmt.Fprintf(&text, format+"\n", a...) }
	write("pmsApp: the recovery sheet of the repository %s\n", r.Name)
	write("Print this sheet, and keep it away from the cluster. Without the passphrase")
	write("nobody can read these backups, and nobody can make a new one for you.\n")
	write("    Address:     %s", r.Address)
	write("    Passphrase:  %s", string(r.Secrets.Passphrase))
	if r.Fingerprint != "" {
		write("    Server key:  %s", r.Fingerprint)
	}
	write("\n%s\n", whatElse(a, r))
	write("To restore the whole site, set up a new cluster with its pools, and run:\n")
	write("    %s", addCommand(a, r))
	write("    pmsapp backup restore --all --from %s\n", r.Name)
	if r.LockDays > 0 {
		write("If somebody has damaged the bucket in the last %d days, give the first command", r.LockDays)
		write("a time before that: --as-of \"YYYY-MM-DD HH:MM\" (kopia: --point-in-time).\n")
	}
	write("To restore without pmsApp, use the program kopia, 0.23 or later (kopia.io):\n")
	write("    kopia repository connect %s --readonly", kopiaPlace(a))
	write("    kopia snapshot list --all")
	write("    kopia restore ID DIRECTORY --write-sparse-files\n")
	write("ID is from the list, and kopia ls ID shows what it has: the raw image of a")
	write("volume, as NAME.img, or the files of a share.")
	if a.Kind != address.Directory {
		write("kopia reads images slowly from a server, so copy the repository to a disk first.")
	}
	return api.RecoverySheet{Address: r.Address, Passphrase: string(r.Secrets.Passphrase),
		Lines: strings.Split(strings.TrimSpace(text.String()), "\n")}
}

// typed returns the passphrase that somebody means who has typed it from paper.
func typed(text string) catalog.Secret { return catalog.Secret(repository.TypedPassphrase(text)) }

// whatElse says what is needed beside the sheet.
func whatElse(a address.Address, r catalog.Repository) string {
	switch {
	case a.Kind == address.SFTP:
		return "You also need the right to log in as " + a.User + ". A new cluster prints its public key."
	case a.Kind == address.Directory:
		return "The directory may be mounted at another path, and on any storage node."
	}
	text := "You also need an access key for the bucket. The provider can make a new one.\n" +
		"kopia takes it from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY."
	if r.CA != "" {
		text += "\nThe server has a CA of its own: give --ca FILE (kopia: --root-ca-pem-path)."
	}
	return text
}

// addCommand returns the command that adds a repository to a new cluster, with the settings that it has here.
func addCommand(a address.Address, r catalog.Repository) string {
	text := "pmsapp repository add " + r.Name + " " + say.Word(r.Address)
	if a.Kind == address.Directory {
		text += " --node " + say.Word(r.Node)
	}
	if r.Removable {
		text += " --removable"
	}
	if r.LockDays > 0 {
		text += fmt.Sprintf(" --lock-days %d", r.LockDays)
	}
	return text
}

// kopiaPlace returns the arguments by which the kopia program finds a repository.
func kopiaPlace(a address.Address) string {
	switch a.Kind {
	case address.Directory:
		return "filesystem --path " + say.Word(a.Path)
	case address.SFTP:
		return fmt.Sprintf("sftp --host %s --port %d --username %s --path %s --keyfile KEY --known-hosts "+
			"~/.ssh/known_hosts", say.Word(a.Host), cmp.Or(a.Port, 22), say.Word(a.User), say.Word(a.Path))
	}
	text := "s3 --endpoint " + say.Word(a.Endpoint()) + " --bucket " + a.Bucket
	if a.Prefix() != "" {
		text += " --prefix " + say.Word(a.Prefix())
	}
	if a.Region != "" {
		text += " --region " + a.Region
	}
	if a.Plain {
		text += " --disable-tls"
	}
	return text
}

// advice says what to do after a repository was created, or was found and added.
func advice(r catalog.Repository, created bool) []string {
	if !created {
		all := []string{fmt.Sprintf("pmsapp backup list --from %s shows its backups, and pmsapp backup restore --all "+
			"--from %[1]s restores the whole site.", r.Name)}
		if r.AsOf.IsZero() {
			all = append(all, "pmsapp repository take-over "+r.Name+" lets this cluster write there.")
		}
		return all
	}
	protection := "Nothing is locked there, so whoever takes over the cluster can destroy these backups."
	if r.LockDays > 0 {
		protection = fmt.Sprintf("Every state of the last %d days can be restored. Deletions free no space in this "+
			"bucket until you give it a lifecycle rule: expire noncurrent versions after %d days, and remove expired "+
			"delete markers.", r.LockDays, r.LockDays+int(repository.LockMargin.Hours())/24)
	}
	return []string{protection,
		"Print the recovery sheet, and prove that you have it: pmsapp repository confirm " + r.Name,
		"Then have backups made: pmsapp schedule create nightly --volumes '*' --every 1d --at 02:30 --backup-to " +
			r.Name + " --keep-daily 7 --keep-monthly 12"}
}
