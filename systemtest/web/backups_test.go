package web

import (
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/backupservers"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// jobTimeout is how long a job may take. Jobs have a low priority, so they are slow beside other tests.
const jobTimeout = 3 * time.Minute

// TestSiteLoss has an admin set up backups to a USB disk, and use them. Then the cluster is lost, and a new one gets
// all back with nothing but the disk and the recovery sheet.
func TestSiteLoss(t *testing.T) {
	t.Parallel()
	usb := t.TempDir()
	o := newOffice(t, testsite.Options{Binary: program.BuildForBackups(t), Nodes: 1}, 1)
	o.waitLimit = jobTimeout
	passphrase := o.addRepository(usb)

	o.call("POST", "/v1/volumes/vm1/settings", `{"use":"shared","server":"node1"}`)
	o.press("Backups")
	o.press("Back up now…")
	o.types("Name of the backup", "first")
	o.submit()
	o.sees("The backup is complete.")
	o.press("Show the backups in usb")
	o.sees("Last complete run", "vm1")
	o.look("repository")
	o.press("Check…")
	o.press("Check")
	o.sees("The check has found no errors.")
	o.press("Backups")
	o.look("backups")

	o.press("Restore…")
	o.picks("vm1")
	o.isAt("Choose the backup")
	o.clicks("picking the backup", `document.querySelector('.picks a')`)
	o.isAt("Name the new volume")
	o.press("Restore")
	o.sees("vm1-restored is restored.", "pmsapp volume set vm1-restored --use shared")
	o.look("restored beside the old one")
	o.call("POST", "/v1/luns", `{"volume":"vm1-restored","everybody":true}`)
	restored := host(t, o.Cluster, "vm1-restored")
	o.reads(restored)
	restored.Close()
	o.disk.Close()
	o.Must(o.Kill(0))

	o.Cluster = program.Cluster(t, local.Config{Binary: program.BuildForBackups(t), Nodes: 1})
	o.logIn(o.Cluster, 0)
	o.press("First steps")
	o.press("Restore from a backup…")
	o.picks("A directory of a node")
	o.types("Name", "usb")
	o.types("Directory", usb)
	o.types("Passphrase", "not the passphrase")
	o.submit()
	o.until("a refusal at the field", `!!document.querySelector('[name=passphrase][aria-invalid]')`)
	o.types("Passphrase", passphrase)
	o.keepsSecret(passphrase)
	o.submit()
	o.sees("Another cluster has made these backups.")
	o.ticks("The former cluster is off for good")
	o.press("Go on")
	o.sees("The run is of", "will be restored", "nightly", "use of vm1")
	o.look("preview of a restore")
	o.press("Restore everything")
	o.until("the restore to begin", `location.hash.includes('run=')`)
	o.reload()
	o.sees("1 volume restored.")
	o.keepsSecret(passphrase)
	o.look("restored")
	o.reads(host(t, o.Cluster, "vm1"))

	o.press("Take over…")
	o.closes("Take over")
	o.deleteBackup()
}

// TestRepositoryKinds adds a repository in a bucket with object lock, and one behind SFTP.
func TestRepositoryKinds(t *testing.T) {
	t.Parallel()
	o := newOffice(t, testsite.Options{Binary: program.BuildForBackups(t), Nodes: 1}, 1)
	o.waitLimit = jobTimeout
	s3, sftp := backupservers.S3(t), backupservers.SFTP(t)
	o.press("Backups")
	o.press("Add a repository…")
	o.picks("An S3 bucket")
	o.types("Address", s3.Bucket(t, "office", true))
	o.types("Access key ID", s3.AccessKey)
	o.types("Secret access key", s3.SecretKey)
	o.keepsSecret(s3.SecretKey)
	o.look("a bucket")
	o.submit()
	o.isAt("Print the recovery sheet")
	o.keepsSecret(s3.SecretKey)

	o.press("Backups")
	o.sees("30 days")
	o.press("Add a repository…")
	o.picks("An SFTP server")
	o.types("Address", sftp.Address)
	o.submit()
	o.sees(sftp.Fingerprint)
	sftp.Allow(t, o.list(`[document.querySelector('.guide .line code').textContent]`)[0])
	o.ticks("The fingerprints are the same")
	o.types("Name", "nas")
	o.look("an SFTP server")
	o.submit()
	o.isAt("Print the recovery sheet")

	o.press("Overview")
	o.press("Print and confirm the sheet…")
	o.isAt("Print the recovery sheet")

	// The second repository joins the schedule of the first one, and the guide ends with a run of that schedule.
	for _, x := range [][2]string{{"offsite", "Create schedule"}, {"nas", "Add to the schedule"}} {
		sheet, err := o.Client().RecoverySheet(t.Context(), x[0])
		o.Must(err)
		_, err = o.Client().ConfirmSheet(t.Context(), x[0], sheet.Passphrase)
		o.Must(err)
		o.until("opening the guide", `!!(location.hash = %q)`, "#/repairs/add-repository?repository="+x[0])
		o.press(x[1])
		o.sees("By the schedule nightly")
	}
	o.press("Run now…")
	o.closes("Back up")
	o.press("Protection")
	o.until("two good destinations", `document.querySelectorAll('.destination .good').length === 2`)
	o.sees("A schedule sends backups to a repository.")
	o.look("two destinations")
}

// addRepository follows the guide for a new repository in a directory, and returns the passphrase of its sheet.
func (o office) addRepository(dir string) string {
	o.press("Backups")
	o.press("Add a repository…")
	o.picks("A directory of a node")
	o.types("Name", "usb")
	o.types("Directory", dir)
	o.submit()
	o.isAt("Print the recovery sheet")
	sheet, err := o.Client().RecoverySheet(o.t.Context(), "usb")
	o.Must(err)
	o.sees(sheet.Passphrase)
	o.look("recovery sheet")
	o.press("I have the sheet")
	o.types("Passphrase", sheet.Passphrase)
	o.keepsSecret(sheet.Passphrase)
	o.submit()
	o.sees("What will be kept", "backups:")
	o.look("schedule for backups")
	o.press("Create schedule")
	o.sees("The backups are set up.")
	return sheet.Passphrase
}

// keepsSecret checks that a secret is neither in the address, nor in the browser's storage, nor in a text of the page,
// such as "As a command".
func (b *browser) keepsSecret(secret string) {
	b.t.Helper()
	for _, text := range b.list(`[decodeURIComponent(location.href), JSON.stringify([{...sessionStorage}, {...localStorage},
		history.state]), document.body.textContent]`) {
		if strings.Contains(text, secret) {
			b.t.Error("the secret is in ", text)
		}
	}
}

// deleteBackup makes a second backup and deletes it, changes a setting, and removes the repository.
func (o office) deleteBackup() {
	o.press("Backups")
	o.press("Back up now…")
	o.types("Name of the backup", "second")
	o.submit()
	o.press("Show the backups in usb")
	o.press("vm1")
	o.sees("first", "second")
	o.look("backups of a volume")
	o.chooses("first", "Delete…")
	o.types("Type vm1 to confirm", "vm1")
	o.closes("Delete backup")
	o.until("a list without it", `document.querySelectorAll('tbody tr').length === 1`)

	o.press("usb")
	o.tab("Details")
	o.chooses("usb", "Change the settings…")
	o.types("Speed limit", "5M")
	o.submit()
	o.sees("5 MiB per second")
	o.call("DELETE", "/v1/schedules/nightly", `undefined`)
	o.chooses("usb", "Remove…")
	o.types("Type usb to confirm", "usb")
	o.submit()
	o.sees("A repository keeps backups outside")
}
