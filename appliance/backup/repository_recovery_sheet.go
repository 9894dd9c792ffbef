package backup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/appliance/backup/repository/address"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

// recoverySheetOf writes the recovery sheet of a repository. The sheet is written for an admin who has lost the
// cluster, and perhaps the manual. The lines of the parameter first come before the steps of a restore.
func recoverySheetOf(r catalog.Repository, first ...string) api.RecoverySheet {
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
	write("\n%s\n", otherPrerequisites(a, r))
	for _, line := range first {
		write("%s", line)
	}
	writeRestoreSteps(write, a, r)
	writeKopiaSteps(write, a, r)
	return api.RecoverySheet{Address: r.Address, Passphrase: string(r.Secrets.Passphrase),
		Lines: strings.Split(strings.TrimSpace(text.String()), "\n")}
}

// OnClusterSheet returns what the recovery sheet of an encrypted cluster says about backups and a standby site.
func OnClusterSheet(st *catalog.State, key recoverykey.Key) []string {
	lines := append(failoverSteps(st),
		"Repositories that are created while this sheet counts and no node is unencrypted",
		"have the passphrase "+repository.NewPassphrase(key.RepositorySeed())+". It opens no disk.")
	for _, r := range st.RepositoriesByName() {
		sheet := recoverySheetOf(r).Lines
		if r.Secrets.AreMissing() {
			sheet = []string{"Keep the former sheet of the repository " + r.Name + ": its passphrase is missing."}
		}

		lines = slices.Concat(lines, []string{"", ""}, sheet)
	}
	return lines
}

// failoverSteps returns the lines of a recovery sheet about the standby site, or none if this cluster has no standby.
func failoverSteps(st *catalog.State) []string {
	g := st.Pairing.Invitation
	if !g.IsClaimed() {
		return nil
	}
	return []string{
		"This cluster has a standby site: " + g.Standby.Name,
		"A failover to it is faster than a restore. Make sure that the guests here are",
		"off. Then type this at the standby. It says what is lost, and asks:", "",
		"    pmsapp standby promote --force", "",
		"On a Proxmox host there: pmsapp-guests restore --all --start --from standby", ""}
}

// writeRestoreSteps writes the commands that restore the site into a new cluster, and then resume its backups.
func writeRestoreSteps(write func(string, ...any), a address.Address, r catalog.Repository) {
	write("To restore the whole site, set up a new cluster with its pools, and run:\n")
	write("    %s", addCommand(a, r))
	write("    pmsapp backup restore --all --from %s --together\n", r.Name)
	write("It asks whether this cluster is off for good, or whether it is only a trial.")
	write("It ends with notes that say what is left to do. Follow them.\n")
	write("For Proxmox, add the storage with its old prefix. Then this command on a host")
	write("brings the guests back: pmsapp-guests restore --all --start")
	write("To have them run at once, from their backups, do this BEFORE the second")
	write("command above. If this cluster is off for good, confirm that on a new node:")
	write("pmsapp repository set %s --former-cluster-off", r.Name)
	write("Then type this on the host: pmsapp-guests restore --all --live --no-wait\n")
	write("One damaged guest goes back with: pmsapp-guests restore NUMBER --replace\n")
	if r.LockDays > 0 {
		write("If somebody has damaged the bucket in the last %d days, give the first command", r.LockDays)
		write("a time before that: --as-of \"YYYY-MM-DD HH:MM\". New backups then need a new")
		write("repository and a new schedule, instead of the take-over below. kopia takes")
		write("the time in UTC: connect with --point-in-time YYYY-MM-DDTHH:MM:SSZ.\n")
	}
	write("When the site works, let it make backups again, unless it is a trial. SCHEDULE")
	write("is each name that pmsapp schedule list shows:\n")
	write("    pmsapp repository take-over %s", r.Name)
	write("    pmsapp schedule resume SCHEDULE\n")
}

// writeKopiaSteps writes the commands that restore without pmsApp.
func writeKopiaSteps(write func(string, ...any), a address.Address, r catalog.Repository) {
	write("To restore without pmsApp, use the program kopia, 0.23 or later (kopia.io):\n")
	if a.Kind == address.SFTP {
		write("    ssh-keyscan -p %d %s > known_hosts", cmp.Or(a.Port, 22), humanize.Word(a.Host))
		write("    ssh-keygen -l -f known_hosts | grep -F %s", humanize.Word(r.Fingerprint))
	}
	write("    kopia repository connect %s --readonly", kopiaStorageArgs(a, r))
	write("    kopia snapshot list --all")
	write("    kopia restore ID DIRECTORY --write-sparse-files\n")
	if a.Kind == address.SFTP {
		write("Go on only if the second command prints a line. KEY is the file of a private")
		write("key that the server accepts.")
	}
	write("ID is from the list, and kopia ls ID shows what it has: the raw image of a")
	write("volume, as NAME.img, or the files of a share.")
	if a.Kind != address.Directory {
		write("kopia reads images slowly from a server. To restore much, first make a copy")
		write("on a disk, in a new directory with the whole path COPY:\n")
		write("    mkdir COPY")
		write("    kopia repository sync-to filesystem --path COPY")
		write("    kopia repository connect filesystem --path COPY --readonly")
	}
}

// typedPassphrase normalizes a passphrase that was typed from the recovery sheet.
func typedPassphrase(text string) catalog.Secret {
	return catalog.Secret(repository.TypedPassphrase(text))
}

// otherPrerequisites describes what a restore needs in addition to the recovery sheet.
func otherPrerequisites(a address.Address, r catalog.Repository) string {
	switch {
	case a.Kind == address.SFTP:
		return "You also need the right to log in as " + a.User + ". A new cluster prints its public key."
	case a.Kind == address.Directory:
		return "Mount the directory on any storage node. If its path is another one there,\n" +
			"change the commands. Give the files to the user pmsapp of that machine:\n\n" +
			"    chown -R pmsapp: " + humanize.Word(a.Path) + "\n\n" +
			"exFAT, NTFS and CIFS have no owners. Mount them with -o uid=pmsapp instead."
	}
	text := "You also need an access key for the bucket. The provider can make a new one.\n" +
		"kopia takes it from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY."
	if r.CA != "" {
		text += "\nThe server has a CA of its own. CA stands for the file of its certificate."
	}
	return text
}

// addCommand returns the command that adds a repository to a new cluster, with the settings that it has here.
func addCommand(a address.Address, r catalog.Repository) string {
	text := "pmsapp repository add " + r.Name + " " + humanize.Word(r.Address)
	if a.Kind == address.Directory {
		text += " --node " + humanize.Word(r.Node)
	}
	if r.Fingerprint != "" {
		text += " --fingerprint " + humanize.Word(r.Fingerprint)
	}
	if r.CA != "" {
		text += " --ca CA"
	}
	if r.Removable {
		text += " --removable"
	}
	if r.LockDays > 0 {
		text += fmt.Sprintf(" --lock-days %d", r.LockDays)
	}
	if r.Limit > 0 {
		text += " --limit " + humanize.FlagSize(r.Limit)
	}
	if r.DownloadLimit > 0 {
		text += " --download-limit " + humanize.FlagSize(r.DownloadLimit)
	}
	if r.VerifyData != defaultVerifyData(a.Kind) {
		text += fmt.Sprintf(" --verify-data %d", r.VerifyData)
	}
	return text
}

// kopiaStorageArgs returns the arguments by which the kopia program finds a repository.
func kopiaStorageArgs(a address.Address, r catalog.Repository) string {
	switch a.Kind {
	case address.Directory:
		return "filesystem --path " + humanize.Word(a.Path)
	case address.SFTP:
		return fmt.Sprintf("sftp --host %s --port %d --username %s --path %s --keyfile KEY --known-hosts "+
			"known_hosts", humanize.Word(a.Host), cmp.Or(a.Port, 22), humanize.Word(a.User), humanize.Word(a.Path))
	}
	text := "s3 --endpoint " + humanize.Word(a.Endpoint()) + " --bucket " + a.Bucket
	if a.Prefix() != "" {
		text += " --prefix " + humanize.Word(a.Prefix())
	}
	if a.Region != "" {
		text += " --region " + a.Region
	}
	if a.NoTLS {
		text += " --disable-tls"
	}
	if r.CA != "" {
		text += " --root-ca-pem-path CA"
	}
	return text
}

// adviceAfterAdd says what to do after a repository was created, or was found and added.
func adviceAfterAdd(r catalog.Repository, created bool, f probeResult) []string {
	if f.warning != "" {
		return append([]string{f.warning}, adviceAfterAdd(r, created, probeResult{})...)
	}
	if !created {
		all := []string{fmt.Sprintf("pmsapp backup list --from %s shows its backups, and pmsapp backup restore --all "+
			"--from %[1]s --together restores the whole site.", r.Name)}
		if r.AsOf.IsZero() {
			all = append(all, "pmsapp repository take-over "+r.Name+" lets this cluster write there. "+
				"Leave that out for a trial.")
		}
		if r.AsOf.IsZero() && isBucket(r.RepositorySettings) && r.LockDays == 0 {
			all = append(all, "It will lock nothing there. If the bucket has object lock, use it: pmsapp repository "+
				"set "+r.Name+" --lock-days 30")
		}
		return all
	}
	protection := "Nothing is locked there, so whoever takes over the cluster can destroy these backups."
	if f.mayKeepVersions && strings.HasPrefix(r.Address, "s3") {
		protection += " Deletions free no space in a bucket with versions until you give it a lifecycle rule: expire " +
			"noncurrent versions after 1 day, and remove expired delete markers."
	}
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
