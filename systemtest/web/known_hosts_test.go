package web

import (
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

func TestKnownHostKeepsItsCHAPAndAddresses(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons and a browser")
	}

	c := program.Cluster(t, local.Config{Binary: program.Build(t), Nodes: 3, Witness: true})
	b := open(t)
	b.logIn(c, 0)
	b.call("POST", "/v1/hosts", `{"name":"esx1","iqns":["iqn.2026-11.test:esx1"],"chap_user":"esx1",
		"chap_secret":"first secret","addresses":["192.0.2.1"]}`)
	b.call("POST", "/v1/volumes", `{"name":"spare","size":16777216,"replicas":2}`)
	b.call("POST", "/v1/volumes", `{"name":"far","size":16777216,"replicas":2,
		"export":{"initiators":["iqn.2026-11.test:esx1"],"addresses":["192.0.2.9"]}}`)

	b.press("Volumes")
	b.press("Create a volume…")
	b.types("Name", "fresh")
	b.types("Size", "16M")
	b.types("Access", "some")
	b.ticks("esx1")
	b.look("known host")
	b.press("Create volume")
	b.sees("Host esx1, as LUN 1")

	b.press("Volumes")
	b.press("spare")
	b.press("Export…")
	b.ticks("esx1")
	b.press("Export")
	b.sees("Host esx1, as LUN 2")

	b.press("Volumes")
	b.press("far")
	b.press("Change access…")
	b.ticks("esx1")
	b.press("Change access")
	b.sees("An export does not check the CHAP secret of esx1")
	b.closes("Cancel")

	b.press("Hosts")
	b.sees("spare (LUN 2)")
	b.until("a row without the volume that refuses the host's address",
		`!document.querySelector('[data-key=hosts] a[href="#/volumes/far"]')`)
	b.press("Add a volume…")
	b.press("Add volume")
	b.sees("An export does not check the CHAP secret of esx1")
	b.look("no access")
	b.closes("Cancel")

	b.chooses("esx1", "Initiators and CHAP…")
	b.types("Initiators", "iqn.2026-11.test:reinstalled")
	b.types("CHAP secret", "second secret")
	b.look("change host")
	b.press("Change host")
	b.sees("iqn.2026-11.test:reinstalled", "spare (LUN 2)")

	b.changesRole(c)
	b.tunesTimeout()
}

func (b *browser) changesRole(c *local.Cluster) {
	b.t.Helper()
	b.call("POST", "/v1/users", `{"name":"anna","role":"read-only","password":"correct horse battery"}`)
	b.press("Settings")
	b.tab("Users")
	b.chooses("anna", "Change role…")
	b.types("Role", "operator")
	b.look("change role")
	b.closes("Change role")

	users, err := c.Client().Users(b.t.Context())
	if want := []api.User{{Name: "anna", Role: "operator"}}; err != nil || !slices.Equal(users, want) {
		b.t.Errorf("got %+v (%v), want %+v", users, err, want)
	}
}

func (b *browser) tunesTimeout() {
	b.t.Helper()
	b.tab("Failover")
	b.sees("Guests keep running if the leader fails")
	b.until("no alarm", `!document.querySelector('main :is(.error, .bad, .alerts)')`)
	b.look("failover")

	b.press("Change one timeout…")
	b.types("Timeout", "hosts.login_timeout")
	b.types("Value", "30s")
	b.press("Save")
	b.sees("until they run their set-up script again", "esx1")
	b.look("rerun script")
}
