package web

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// TestPage covers an admin's first day: logging in, making a volume for a host, typing invalid input, and using the
// page while a node fails.
func TestPage(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons and a browser")
	}
	// This makes the nodes believe that a service manager restarts them, so that they accept a drill in which a node
	// fails.
	managed := program.Script(t, "unset SYSTEMD_EXEC_PID; export INVOCATION_ID=test; exec "+program.Build(t)+` "$@"`)
	var isDrilling atomic.Bool // the drill kills one node
	c := program.Cluster(t, local.Config{Binary: managed, Nodes: 3, Witness: true,
		Ended: func(n *local.Node, how *os.ProcessState) {
			if !isDrilling.Swap(false) {
				t.Error(child.UnexpectedExit(n.Name, how.String(), n.Tail(10)))
			}
		}})
	token, err := os.ReadFile(c.TokenFile())
	if err != nil {
		t.Fatal(err)
	}
	b := open(t)
	b.do("opening the page", chromedp.Navigate("https://"+c.Nodes[1].Config.Address.API))
	b.sees("Password or token")
	b.look("login")
	b.types("Password or token", "wrong")
	b.press("Log in")
	b.sees("The admin token is missing or not")
	b.types("Password or token", strings.TrimSpace(string(token)))
	b.press("Log in")
	b.sees("There is no data yet.")
	b.look("empty")
	b.press("First steps")
	b.sees("Add a user", "Create a volume")
	b.look("first steps")
	b.formsFollow()

	b.press("Volumes")
	b.press("Create a volume…")
	b.types("Name", "<b>x</b>")
	b.types("Size", "100")
	b.press("Create volume")
	b.sees("Only letters (A to Z), digits", "Type a number with a unit")
	b.look("form")
	b.types("Name", "datastore1")
	b.types("Size", "64M")
	b.types("Access", "some")
	b.press("Create volume")
	b.sees("Name at least one host.") // an empty list must not mean that every host may connect
	b.types("Initiators", "## Keep it, or iscsid fails.\nInitiatorName=iqn.1998-01.com.vmware:esx1\n")
	b.press("Create volume")
	b.sees("Exported to iqn.1998-01.com.vmware:esx1.", "2 in sync")
	b.hostScripts(c)
	host, err := initiator.OpenDisk(t.Context(), initiator.DiskConfig{Portals: []string{c.Virtual},
		Initiator: "iqn.1998-01.com.vmware:esx1", Target: targets.TargetName("datastore1"), LUN: targets.DefaultLUN,
		Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(host.Close)
	if err := host.WriteAt(t.Context(), make([]byte, 4096), 0); err != nil {
		t.Fatal(err)
	}
	b.until("the host in the table", `[...document.querySelectorAll('tbody th')].some(e =>
		e.innerText === 'iqn.1998-01.com.vmware:esx1')`)
	b.look("volume")
	b.press("Stop exporting…")
	b.meetsHarm("Stop exporting", "iqn.1998-01.com.vmware:esx1 uses datastore1")
	b.look("who is connected")
	b.declinesHarm()
	b.closes("Cancel")
	b.press("Hosts")
	b.sees("Other connected initiators", "datastore1")
	host.Close()
	b.press("Volumes")
	b.press("datastore1")
	b.sees("No host is connected.")
	b.press("Change access…")
	b.types("Initiators", "iqn.1998-01.com.vmware:esx1 iqn.1998-01.com.vmware:esx2")
	b.press("Change access")
	b.sees("Exported to iqn.1998-01.com.vmware:esx1 and iqn.1998-01.com.vmware:esx2.")
	b.chooses("datastore1", "Note…")
	b.types("Note", "<img src=x onerror=alert(1)> & more")
	b.press("Save")
	b.sees("<img src=x onerror=alert(1)> & more")

	b.press("Snapshot…")
	b.types("Name", "before")
	b.press("Create snapshot")
	b.sees("until it is deleted")
	b.chooses("before", "Export…")
	b.press("Export")
	b.sees("before is exported", "Kind of host")
	b.closes("Cancel")
	b.chooses("before", "Show export…")
	b.sees("before is exported", "Kind of host")
	b.look("reading a snapshot")
	b.closes("Stop export")
	b.offersTimes("Show export…", 0)
	b.press("Overview")
	b.sees("All data is on 2 nodes. If any one dies now, nothing stops.")
	b.look("overview")

	for _, view := range []string{"Volumes", "Shares", "Hosts", "Nodes and pools", "Events", "Settings"} {
		b.press(view)
		b.until("opening "+view, `document.title.startsWith(%q) && !document.body.innerText.includes('Loading')`, view)
		b.look(view)
		if view == "Hosts" {
			b.press("Connect a Proxmox cluster…")
			b.types("Storage name", "pve")
			b.press("Create the command")
			b.sees("pvesm add pmsapp pve --server "+strings.Split(c.Virtual, ":")[0], "--pmsapp-token pmsapp-token.")
			b.look("connecting Proxmox")
			b.closes("Close")
		}
		if view == "Nodes and pools" {
			b.tab("Downloads")
			b.until("files to keep", `document.querySelectorAll('main a[download]').length === 2`)
			b.do("getting them",
				chromedp.Evaluate[chromedp.Void](`Promise.all([...document.querySelectorAll('main a[download]')]
				.map(a => fetch(a.href).then(r => { if (!r.ok) throw a.href })))`, chromedp.EvalAwaitPromise))
		}
	}
	b.tab("Users")
	b.press("Add an API token…")
	b.types("Name", "prometheus")
	b.press("Add token")
	b.sees("Copy the token now.")
	b.closes("Close")
	b.press("Add an API token…")
	b.until("a dialog without the token", `!document.querySelector('dialog').innerText.includes('pmsapp-token.')`)
	b.closes("Cancel")

	// The session ends while the user types. The input must stay.
	b.press("Volumes")
	b.press("Create a volume…")
	b.types("Name", "second")
	b.types("Size", "64M")
	b.types("Replicas", "1")
	b.do("ending the session", chromedp.Evaluate[chromedp.Void](`fetch('/session', {method: 'DELETE'})`,
		chromedp.EvalAwaitPromise))
	b.press("Create volume")
	b.sees("Your session has expired, or was ended.")
	b.types("Password or token", strings.TrimSpace(string(token)))
	b.press("Log in")
	b.until("the question to go", `!document.querySelector('dialog.over')`)
	b.press("Create volume")
	b.sees("second one replica only", "when its disk fails, the data is lost")
	b.look("one replica")
	b.press("Add a replica…")
	b.press("Add replica")
	b.sees("second 2 in sync")
	b.poolsKnown(c)
	b.hasWrites("datastore1")

	// The leader fails. The next leader carries out a request that is made in the meantime.
	leader := elsewhere(t, c)
	if err := c.Kill(leader); err != nil {
		t.Fatal(err)
	}
	b.press("Resize…")
	b.types("New size", "128M")
	b.submit()
	b.sees("128 MiB", "degraded: 1 of 2 in sync")
	b.press("Overview")
	b.sees("dies now, everything stops until it is back.")
	b.look("a node is away")
	b.hasWrites("datastore1")
	if err := c.Start(leader); err != nil {
		t.Fatal(err)
	}
	b.sees("All data is on 2 nodes. If any one dies now, nothing stops.")
	b.history(c, "datastore1")

	// A button starts a drill that makes the leader fail.
	b.press("Settings")
	b.tab("Failover")
	isDrilling.Store(true)
	b.failLeader(c)
	b.look("drill")
	b.press("Start the test")
	b.sees(" is the new leader. It served all volumes after ")
	b.press("Events")
	b.press("Audit log")
	b.sees("the admin token", "resized ")
	b.look("tasks")
	b.press("Pause resyncs…")
	b.press("Pause resyncs")
	b.sees("Resyncs and scrubs are paused.")
	b.press("Resume…")
	b.press("Resume")
	b.sees("Pause resyncs…")

	// A warning has a button for its remedy.
	b.call("POST", "/v1/resync", `{"limit":104857600}`)
	b.press("Overview")
	b.sees("Resyncs and scrubs are limited to 100 MiB")
	b.look("warning")
	b.press("Remove the limit…")
	b.press("As a command")
	b.sees("pmsapp resync limit 0")
	b.press("Remove the limit")
	b.until("the warning to end", `!document.body.innerText.includes('are limited to')`)

	// A volume is moved to the trash, restored, and then deleted for good.
	if _, err := c.Client().Export(t.Context(), api.NewLUN{Volume: "second",
		Initiators: []string{"iqn.1998-01.com.vmware:esx2"}}); err != nil {
		t.Fatal(err)
	}
	b.press("Volumes")
	b.press("second")
	b.sees("Exported to iqn.1998-01.com.vmware:esx2.")
	remove := func() {
		b.sees("iSCSI volume")
		b.chooses("second", "Delete…")
		b.types("Type second to confirm", "second")
		b.press("Delete volume")
		b.sees("Trash (1 volume)")
	}
	remove()
	b.look("trash")
	b.press("Restore…")
	b.press("Restore")
	b.sees("second is back", "pmsapp lun export second --initiator iqn.1998-01.com.vmware:esx2")
	b.closes("Close")
	b.press("second")
	remove()
	b.chooses("second", "Purge…")
	b.types("Type second to confirm", "second")
	b.press("Purge")
	b.until("an empty trash", `!document.body.innerText.includes('Trash (')`)

	b.roles()
}

// poolsKnown checks that each node records how full its pools are, and reports how much space snapshots take.
func (b *browser) poolsKnown(c *local.Cluster) {
	b.t.Helper()
	// A node that has just started has not looked at its pools yet.
	if err := local.Wait(b.t.Context(), "the figures of the pools", wait, func(ctx context.Context) (bool, error) {
		s, err := c.Client().Status(ctx, false)
		for _, n := range s.Nodes {
			for _, p := range n.Pools {
				if _, err := os.Stat(filepath.Join(c.Nodes[c.Index(n.Name)].Config.State, "growth")); err != nil ||
					p.Snapshots == nil || p.DaysLeft != nil {
					return false, fmt.Errorf("pool %s: %+v, %v", p.Path, p, err)
				}
			}
		}
		return err == nil, err
	}); err != nil {
		b.t.Error(err)
	}
}

// failLeader presses the button that makes the leader fail. The leader must not be the node whose page is open. On a
// busy machine the leadership may change by itself, so the button is looked for again.
func (b *browser) failLeader(c *local.Cluster) {
	b.t.Helper()
	for end := time.Now().Add(wait); ; <-time.After(100 * time.Millisecond) {
		text := "Test failover of " + c.Nodes[elsewhere(b.t, c)].Name + "…"
		if err := Click(b.ctx, fmt.Sprintf(controlWithText, text)); err == nil {
			return
		}
		if time.Now().After(end) {
			b.t.Fatalf("there is no button %q; the page shows: %s", text, b.text())
		}
	}
}

// elsewhere makes sure that the node whose page is open does not lead, and returns the leader.
func elsewhere(t *testing.T, c *local.Cluster) int {
	t.Helper()
	status, err := c.Client().Status(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}
	if leader := c.Index(status.Leader); leader != 1 {
		return leader
	}
	if err := c.Client().Transfer(t.Context(), c.Nodes[0].Name); err != nil {
		t.Fatal(err)
	}
	return 0
}
