package web

import (
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// The unit tests have the cases. This test shows that they hold with a browser's history, and with a real session.
func TestOpenPageFollowsTheHistoryAndTheRole(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a daemon and a browser")
	}

	s := testsite.New(t, testsite.Options{Nodes: 1})
	s.Succeeds(s.Client().AddUser(s.Ctx, api.NewUser{Name: "anna", Role: "admin", Password: usersPassword}))
	s.CreateVolume(api.NewVolume{Name: "vm1", Size: 16 << 20, Replicas: 1})

	b := openCalm(t)
	b.do("opening the page", chromedp.Navigate("https://"+s.Nodes[0].Config.Address.API))
	b.logsInAs("anna")

	b.goesTo("#/repairs/move-replica?volume=vm1&from=node1")
	b.press("Add a disk…")
	b.until("the link back", `document.querySelector('.back').textContent === 'Move a volume'`)
	b.savePicture("link back", chromedp.FullScreenshot(100))

	b.goesTo("#/volumes/vm1")
	b.press("Resize…")
	b.types("New size", "60T")
	b.submit()
	b.sees("In the web interface: ")
	b.savePicture("links in a refusal", chromedp.FullScreenshot(100))
	b.escapes()

	b.press("Snapshot…")
	b.types("Lock", "7")
	b.press("Create snapshot")
	b.sees("A lock cannot be made shorter.")
	b.savePicture("lock of a new snapshot", chromedp.FullScreenshot(100))
	b.press("Create snapshot")
	b.sees("locked until")

	b.chooses("vm1", "Scrub…")
	b.do("going back", chromedp.Evaluate[chromedp.Void](`history.back()`))
	b.until("the end of the dialog", `!document.querySelector('dialog')`)

	s.Run("user set anna --role read-only --yes")
	b.until("the new role", `document.querySelector('.who').textContent === 'anna read-only'`)
	b.offersTimes("Resize…", 0)
}
