package web

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// site is a cluster of one node, with a browser in which its admin is logged in.
type site struct {
	*browser
	*testsite.Site
}

func newSite(t *testing.T, name string) site {
	s := site{open(t), testsite.New(t, testsite.Options{Nodes: 1, Change: func(_ int, c *config.Config) { steady(c) }})}
	s.logIn(s.Cluster, 0)
	s.call("POST", "/v1/cluster/name", fmt.Sprintf(`{"name":%q}`, name))
	return s
}

// TestStandbySite pairs two sites, fails over to a point with encrypted data and then to the clean one, fails back and
// makes a planned move, all in their web interfaces. The name of the first primary has markup, which the other site
// must show as text.
func TestStandbySite(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons and a browser")
	}
	office, home := newSite(t, markup), newSite(t, "home")
	office.call("POST", "/v1/volumes", `{"name":"erp","size":67108864,"replicas":1}`)
	office.call("POST", "/v1/luns", `{"volume":"erp","initiators":["iqn.2026-11.test:host"]}`)
	clean := make([]byte, 8<<20) // this takes two minutes at the lowest speed limit
	rand.NewChaCha8([32]byte{}).Read(clean)
	office.writes(clean)

	pairSites(office, home)
	home.usesRecoveryPoint()

	encrypted := bytes.Repeat([]byte("pay!"), len(clean)/4)
	office.writes(encrypted)
	home.copiesNow(office)

	home.failsOver()
	home.has(encrypted)
	home.goesToAnotherPoint()
	home.has(clean)
	home.call("POST", "/v1/luns", `{"volume":"erp","initiators":["iqn.2026-11.test:new"],"change":true}`)
	failBack(home, office)
	moveSites(home, office)
	office.call("POST", "/v1/luns", `{"volume":"erp","initiators":["iqn.2026-11.test:host"],"change":true}`)
	office.has(clean)
	home.readOnlyUser()
}

// writes overwrites the beginning of the volume erp.
func (s site) writes(data []byte) {
	disk := host(s.t, s.Cluster, "erp")
	defer disk.Close()

	s.Must(disk.WriteAt(s.t.Context(), data, 0))
}

// has checks the beginning of the volume erp, and waits until the site has noticed the logout.
func (s site) has(want []byte) {
	s.t.Helper()

	disk, got := host(s.t, s.Cluster, "erp"), make([]byte, len(want))
	s.Must(disk.ReadAt(s.t.Context(), got, 0))
	disk.Close()

	if !bytes.Equal(got, want) {
		s.t.Fatalf("erp begins with %x, want the data that begins with %x", got[:8], want[:8])
	}

	s.Must(local.Wait(s.t.Context(), "the logout", local.Timeout, func(ctx context.Context) (bool, error) {
		all, err := s.Client().Sessions(ctx)
		return err == nil && len(all.Sessions) == 0, err
	}))
}

// copiesNow gets a second recovery point. A new invitation is the quickest way to that.
func (s site) copiesNow(primary site) {
	invitation, err := primary.Client().InviteStandby(s.t.Context(), api.NewInvitation{Replace: true})
	s.Must(err)

	_, err = s.Client().PairStandby(s.t.Context(), api.PairStandby{Token: invitation.Token})
	s.Must(err)

	s.Must(local.Wait(s.t.Context(), "a second recovery point", local.Timeout, func(ctx context.Context) (bool, error) {
		pair, err := s.Client().Standby(ctx)
		return len(pair.Points) > 1, err
	}))
}

// visits opens a view, and waits until it shows all the words.
func (s site) visits(address string, words ...string) {
	s.t.Helper()
	s.until("opening "+address, `(document.title = '', location.hash = %q, true)`, address)
	s.redrawn()
	s.sees(words...)
	s.until("text that stays text", `!document.querySelector('.typed')`)
}

// follows opens a guide from the view of the pair.
func (s site) follows(guide string) {
	s.t.Helper()
	s.visits("#/standby")
	s.picks(guide)
}

// offers fails unless the actions of the view are exactly these. It ignores the change of the class, which depends on
// the machine's disks.
func (s site) offers(want ...string) {
	s.t.Helper()
	got := slices.DeleteFunc(s.actions(), func(text string) bool { return text == "Change the class…" })
	if fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) {
		s.t.Errorf("the page offers %q, and not %q", got, want)
	}
}

// invites makes an invitation in the open guide, and enters it into the open guide of the other site.
func (s site) invites(other site) {
	s.t.Helper()
	s.press("Make the invitation")
	s.sees("It is shown only now")
	token := s.list(`[document.querySelector('.guide .line code').textContent]`)[0]
	s.until("a URL without the secret", `!location.href.includes('pmsapp-standby')`)
	other.types("Invitation", token)
}

func pairSites(office, home site) {
	office.visits("#/repairs", "Force quorum")
	office.until("no trace of a standby", `!/standby/i.test(document.body.innerText)`)
	for s, guide := range map[site]string{office: "Invite a standby", home: "Use an invitation"} {
		s.press("Protection")
		s.press("Set up a standby…")
		s.sees("This site is not paired.")
		s.follows(guide)
	}
	office.invites(home)
	office.look("standby-invitation")
	home.types("Speed limit for each second", "64K")
	home.press("Continue")
	home.sees(markup, "1 volume", "at 64 KiB/s", "No volume of this site is overwritten.")
	home.look("standby-preview")
	home.press("Pair the sites")
	office.sees("home is the standby.", "home shows its progress")
	home.visits("#/", "This site is the standby of "+markup, "First copy:", " left")
	home.until("a bar", `document.querySelector('[data-key=standby] progress').value < 1`)
	home.turn("standby-first-copy", func(string) {})

	home.visits("#/standby", "64 KiB/s")
	home.press("Speed limit, addresses and retention…")
	home.types("Speed limit for each second", "")
	home.press("Save")
	office.sees("The sites are paired.")
	for _, s := range []site{office, home} {
		s.visits("#/protection", "The standby has a recovery point")
		s.visits("#/")
		s.until("the recovery point", `!!document.querySelector('[data-key=standby] time')`)
	}
}

// usesRecoveryPoint looks at the points and at the standby volume, and makes a test clone.
func (s site) usesRecoveryPoint() {
	s.visits("#/standby", "whole", "point-")
	s.look("standby")
	number := "Type a number"
	f := forms{browser: s.browser, met: map[string]bool{}, tries: map[string][]try{
		"point-clone": {{fieldTexts{"name": "ERP"}, fieldTexts{"name": "A failover needs this name"}}},
		"standby-settings": {{fieldTexts{"limit": "4K"}, fieldTexts{"limit": "at least 64 KiB"}},
			{fieldTexts{"addresses": markup, "reserve_percent": "x",
				"keep_last": "x", "keep_hourly": "x", "keep_daily": "x",
				"keep_weekly": "x", "keep_monthly": "x", "keep_yearly": "x", "keep_deleted_days": "x"},
				fieldTexts{"addresses": "no address with a port", "reserve_percent": number,
					"keep_last": number, "keep_hourly": number,
					"keep_daily": number, "keep_weekly": number, "keep_monthly": number, "keep_yearly": number,
					"keep_deleted_days": number}}}}}
	s.visits("#/")
	f.view("#/standby")
	s.press("Test clone…")
	s.closes("Create clone")
	s.sees("Clone of")

	s.press("Volumes")
	s.sees("copy from the primary site")
	s.clicks("selecting the copy", `document.querySelector('[aria-label="Select erp"]')`)
	s.sees("1 selected")
	s.goesTo("#/volumes?find=standby")
	s.offers("Upload a disk image…", "Create a volume…", "Scrub…", "Scrub…", "Select none")
	s.press("erp")
	s.sees("This is a copy from the primary site")
	s.offers("Scrub…", "Move…")
	s.tab("Snapshots")
	s.sees("with its recovery point")
	s.offers("Scrub…", "Clone…")
	s.turn("standby-volume", func(string) {})
}

// failsOver promotes the standby by force while the primary still serves.
func (s site) failsOver() {
	s.follows("Failover")
	s.clicks("choosing the point", `document.querySelector('.guide .picks a')`)
	s.sees("All that was written at "+markup+" after", "would lose nothing", "iqn.2026-11.test:host")
	s.press("Fail over")
	s.sees("Make sure of this first.", "This field is required.")
	s.look("standby-failover")
	s.ticks("The guests at")
	s.types("Type failover to confirm", "failover")
	s.press("Fail over")
	s.sees("This site was promoted with the recovery point point-")
	s.visits("#/volumes/erp", "Snapshot…")
	s.visits("#/", "two primaries")
}

// goesToAnotherPoint rolls the promoted site back to its oldest recovery point, as after ransomware.
func (s site) goesToAnotherPoint() {
	s.follows("Failover")
	s.clicks("choosing the point", `[...document.querySelectorAll('.guide .picks a')].pop()`)
	s.sees("These volumes are in service, and are suspended first: erp.")
	s.ticks("The guests at")
	s.ticks("The guests that last ran at this site are off")
	s.types("Type failover to confirm", "failover")
	s.look("standby-rollback")
	s.press("Fail over")
	s.sees("This site was promoted with the recovery point point-")
	s.visits("#/standby", "what this site had before it went to another point")
	s.visits("#/", "two primaries")
}

// failBack follows the remedy of the warning at both sites, which makes the former primary the standby.
func failBack(promoted, former site) {
	former.visits("#/", "two primaries", "Hosts can write at this site and at home.")
	promoted.press("Failback…")
	former.press("Failback…")
	promoted.invites(former)
	former.press("Continue")
	former.sees("These volumes of this site are overwritten, and hosts lose them: erp.")
	former.turn("standby-overwrite", func(string) {})
	former.types("Type overwrite to confirm", "overwrite")
	former.press("Overwrite and pair")
	former.sees("The sites are paired again.")
	promoted.sees("The sites are paired again.")
	former.visits("#/standby", "what this site had before the failback")
}

// moveSites makes a planned move, which is cancelled once.
func moveSites(from, to site) {
	to.follows("Planned move")
	to.sees("home is not demoted yet.")
	from.press("Planned move…")
	from.press("Demote this site")
	from.press("Cancel the move…")
	from.closes("Cancel the move")
	from.press("Demote this site")
	from.sees("Waiting for " + markup)
	to.press("Check again")
	to.ticks("The guests that last ran at this site are off")
	to.sees("With wider access: iqn.2026-11.test:new")
	to.ticks("Also apply the wider access")
	to.turn("standby-move", func(string) {})
	to.press("Promote this site")
	to.sees("This site is the primary now, and home is its standby.")
	from.sees("This site is the standby of " + markup + " now.")
}

// readOnlyUser checks that such a user sees the points, and is offered no change.
func (s site) readOnlyUser() {
	const password = "correct horse battery"
	s.call("POST", "/v1/users", fmt.Sprintf(`{"name":"rita","role":"read-only","password":%q}`, password))
	s.press("Log out")
	s.types("User", "rita")
	s.types("Password or token", password)
	s.press("Log in")
	s.until("who is logged in", `document.querySelector('.who')?.textContent === 'rita read-only'`)
	s.visits("#/standby", "Recovery points", "whole")
	s.offers()
	s.visits("#/repairs/standby-failover", "These steps need the role admin.")
	s.offers()
}
