package web

import (
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestChangesShowWithoutPolling stops the page's regular requests, so only the change itself can update a list. The
// page is that of the witness, which never leads.
func TestChangesShowWithoutPolling(t *testing.T) {
	t.Parallel()

	o := newOffice(t, testsite.Options{Nodes: 3, Witness: true, NFS: true}, 2)
	o.Insist("share create isos --size 64M")
	o.Insist("snapshot create vm1 --name monday")
	o.Insist("snapshot create vm1 --name tuesday")
	o.until("the end of polling", `(real => window.setTimeout = (f, ms) => ms === 3000 ? 0 : real(f, ms))(setTimeout)
		&& true`)

	o.goesTo("#/shares/isos/files")
	o.press("Create a folder…")
	o.types("Name", "scans")
	o.closes("Create")
	o.sees("scans")

	o.press("Rename…")
	o.types("New name", "letters")
	o.closes("Rename")
	o.sees("letters")

	o.chooses("letters", "Delete…")
	o.closes("Delete")
	o.sees("This folder is empty")

	o.press("Upload a file…")
	transfers{crowd: crowd{o.browser, o.Site}, uploads: t.TempDir()}.choose("#upload-file-file", "a.iso", []byte("a"))
	o.closes("Upload")
	o.sees("a.iso")

	o.goesTo("#/snapshots")
	o.sees("monday")
	o.clicks("selecting all snapshots", `document.querySelector('thead [type=checkbox]')`)
	o.press("Delete…")
	o.types("Type delete 2 to confirm", "delete 2")
	o.press("Delete")
	o.closes("Close")
	o.sees("There are no snapshots.")
}
