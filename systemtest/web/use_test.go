package web

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// logIn opens the page of a node and logs in with the admin token.
func (b *browser) logIn(c *local.Cluster, node int) {
	b.t.Helper()
	token, err := os.ReadFile(c.TokenFile())
	if err != nil {
		b.t.Fatal(err)
	}
	b.do("opening the page", chromedp.Navigate("https://"+c.Nodes[node].Config.Address.API))
	b.types("Password or token", strings.TrimSpace(string(token)))
	b.press("Log in")
	b.sees("Overview")
}

// call makes an API call from the page, and fails the test if the call is refused.
func (b *browser) call(method, path, body string) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, wait)
	defer cancel()
	output, err := chromedp.Run(ctx, chromedp.Evaluate[string](`import('/api.js').then(m => m.change('`+method+`', '`+path+
		`', `+body+`)).then(() => '', e => e.message + ' ' + e.hint)`, chromedp.EvalAwaitPromise))
	if err != nil || output != "" {
		b.t.Fatalf("%s %s: %v %s", method, path, err, output)
	}
}

// host returns the disk of a volume, opened as a host does it.
func host(t *testing.T, c *local.Cluster, volume string) *initiator.Disk {
	t.Helper()
	d, err := initiator.OpenDisk(t.Context(), initiator.DiskConfig{Portals: []string{c.Virtual},
		Initiator: "iqn.2026-11.test:host", Target: targets.TargetName(volume), LUN: targets.DefaultLUN,
		Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.Close)
	return d
}

// TestUse covers three mishaps: an upgrade in a guest has to be undone, a node was offline while a host wrote, and a
// session ends while the user types.
func TestUse(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons and a browser")
	}
	c := program.Cluster(t, local.Config{Binary: program.Build(t), Nodes: 3, Witness: true})
	status, err := c.Client().Status(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}
	leader := c.Index(status.Leader)
	b := open(t)
	b.logIn(c, leader)
	b.call("POST", "/v1/volumes", `{"name":"vm1","size":67108864,"replicas":2}`)
	b.call("POST", "/v1/luns", `{"volume":"vm1","initiators":["iqn.2026-11.test:host"]}`)
	disk := host(t, c, "vm1")
	good, bad := bytes.Repeat([]byte("good"), 1<<18), bytes.Repeat([]byte("bad!"), 1<<18) // 1 MiB each
	write := func(what []byte, at int64) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), wait)
		defer cancel()
		if err := disk.WriteAt(ctx, what, at); err != nil {
			t.Fatal(err)
		}
	}

	// The volume gets a snapshot and is later rolled back to it.
	write(good, 0)
	b.press("Volumes")
	b.press("vm1")
	b.press("Snapshot…")
	b.types("Name", "before-upgrade")
	b.press("Create snapshot")
	b.sees("until it is deleted")
	write(bad, 0)
	b.press("Roll back…")
	b.sees("Roll back vm1 to before-upgrade", "1 MiB changed since then.", "is saved as another snapshot first",
		"first unmount the disk", "multipath -f", "iqn.2026-11.test:host")
	b.look("back")
	b.types("Type vm1 to confirm", "vm1")
	b.press("Roll back")
	b.until("a refusal while a host has it open", `!!document.querySelector('dialog[open] .error')`)
	b.look("back refused")
	disk.Close()
	b.pressesUntil("Roll back", `!document.querySelector('dialog')`)
	b.until("the snapshot of what it was", `document.querySelectorAll('table [data-head="Available on"]').length === 2`)
	disk = host(t, c, "vm1")
	got := make([]byte, len(good))
	ctx, cancel := context.WithTimeout(t.Context(), wait)
	defer cancel()
	if err := disk.ReadAt(ctx, got, 0); err != nil || !bytes.Equal(got, good) {
		t.Fatal("the volume is not what it was", err)
	}

	// A node is offline while the host writes. Afterwards it gets what it has missed.
	away := 1 - leader
	if err := c.Kill(away); err != nil {
		t.Fatal(err)
	}
	for i := range 24 {
		write(bad, int64(i)<<20)
	}
	b.press("Overview")
	b.sees("dies now, everything stops until it is back.")
	b.pictureOffline(status.Leader, c.Nodes[away].Name)
	b.call("POST", "/v1/resync", `{"limit":1048576}`)
	if err := c.Start(away); err != nil {
		t.Fatal(err)
	}
	b.sees("Running resyncs")
	b.pictureResync(status.Leader, c.Nodes[away].Name)
	b.until("bytes left, and the time", `(() => {
		const cell = head => document.querySelector('td[data-head="' + head + '"]')?.innerText
		return /^[0-9.]+ MiB$/.test(cell('Data left')) && /^[0-9]+ (s|min)$/.test(cell('Time left'))
	})()`)
	b.look("resync")
	b.call("POST", "/v1/resync", `{"limit":0}`)
	b.sees("All data is on 2 nodes. If any one dies now, nothing stops.")
	if _, err := c.WaitStatus(t.Context(), "the same of the cluster", wait, func(s api.Status) bool {
		return len(s.Volumes) == 1 && len(s.Volumes[0].Replicas) == 2 && s.Volumes[0].Replicas[0].State == "in sync" &&
			s.Volumes[0].Replicas[1].State == "in sync"
	}); err != nil {
		t.Error(err)
	}

	b.trace("vm1", disk)
	b.servingNode(c, disk)
	b.homeAddresses(c)
	b.schedules()

	// The session ends on the node while the user types. The browser still has its cookie.
	const password = "correct horse battery"
	b.call("POST", "/v1/users", `{"name":"anna","role":"admin","password":"`+password+`"}`)
	b.press("Log out")
	as := func() {
		t.Helper()
		b.types("User", "anna")
		b.types("Password or token", password)
		b.press("Log in")
	}
	as()
	b.press("Hosts")
	b.press("Add a host…")
	b.types("Name", "esx1")
	b.types("Initiators", "iqn.1998-01.com.vmware:esx1")
	b.do("ending the session", chromedp.Evaluate[chromedp.Void](`fetch('/v1/login', {method: 'DELETE',
		headers: {'Idempotency-Key': 'the end of a session'}}).then(r => { if (!r.ok) throw r.status })`,
		chromedp.EvalAwaitPromise))
	b.press("Add host")
	b.sees("Your session has expired, or was ended.")
	b.until("watching for a close", `(document.addEventListener('close', () => window.hasClosed = true, true), true)`)
	b.keys(strings.Repeat(kb.Escape, 3)) // A browser lets the page cancel only the first.
	b.until("that no dialog was closed, even for a moment", `!window.hasClosed`)
	as()
	b.until("the question to go", `!document.querySelector('dialog.over')`)
	b.press("Add host")
	b.until("the new host", `[...document.querySelectorAll('main tbody th')].some(e => e.innerText === 'esx1')`)

	b.secondFactor(password)
	b.logsInAlone(c, leader)
}
