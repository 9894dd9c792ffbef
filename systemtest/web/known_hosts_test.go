package web

import (
	"net"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/replication/initiator"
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
	b.sees("Host esx1, as LUN 1, with CHAP")

	b.press("Volumes")
	b.press("spare")
	b.press("Export…")
	b.ticks("esx1")
	b.press("Export")
	b.sees("Host esx1, as LUN 2")

	b.press("Hosts")
	b.sees("spare (LUN 2)")
	b.until("a row without the volume that ignores the host's rules",
		`!document.querySelector('[data-key=hosts] a[href="#/volumes/far"]')`)
	b.addsHostAtItsRecentAddress(c)

	b.press("Volumes")
	b.press("far")
	b.press("Change access…")
	b.sees("One of these initiators belongs to a known host")
	b.look("known initiator")
	b.ticks("esx1")
	b.closes("Change access")
	b.sees("Host esx1, as LUN 1, with CHAP")

	b.press("Make read-only…")
	b.closes("Make read-only")
	b.sees("with CHAP, read-only")
	b.press("Add a host…")
	b.closes("Add host")
	b.sees("Host esx2, as LUN 1.")
	b.look("hosts of an export")

	b.press("Hosts")
	b.sees("far (LUN 1, read-only)")
	b.look("hosts with their volumes")

	b.chooses("esx1", "Initiators and CHAP…")
	b.types("Initiators", "iqn.2026-11.test:reinstalled")
	b.types("CHAP secret", "second secret")
	b.look("change host")
	b.press("Change host")
	b.sees("iqn.2026-11.test:reinstalled", "spare (LUN 2)")

	b.changesRole(c)
	b.tunesTimeout()
}

func (b *browser) addsHostAtItsRecentAddress(c *local.Cluster) {
	b.t.Helper()

	const name = "iqn.2026-11.test:esx2"
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 22)}}
	_, err := initiator.Dial(b.t.Context(), initiator.Config{Portal: c.Virtual, Initiator: name,
		Target: targets.TargetName("far"), Dial: dialer.DialContext})
	if err == nil {
		b.t.Fatal("expected the login of an unknown host to be refused")
	}

	b.press("Add a host…")
	b.types("Name", "esx2")
	b.types("Initiators", name)
	b.sees("Use 127.0.0.22")
	b.look("proposed address")
	b.press("Use 127.0.0.22")
	b.closes("Add host")
	b.sees("127.0.0.22")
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
