package web

import (
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/setup"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// machine returns a machine that belongs to no cluster. It has a blank disk, whose name is markup, and a disk with
// data. Both are files that are removed after the test.
func machine(t *testing.T) *local.Node {
	t.Helper()
	dir := t.TempDir()
	blank, data := filepath.Join(dir, markup), filepath.Join(dir, "photos")
	for path, text := range map[string]string{blank: "", data: "holidays"} {
		err := os.WriteFile(path, []byte(text), 0o600)
		if err == nil {
			err = os.Truncate(path, 2<<30)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	c, err := local.New(local.Config{Dir: dir, Nodes: 1, Log: slog.New(slog.DiscardHandler),
		Change: func(_ int, c *config.Config) { c.Pools, c.Virtual.Portal = []string{blank, data}, "" }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c.Nodes[0]
}

// setUp starts the program "pmsapp setup" on a machine and returns the claim code.
func setUp(t *testing.T, program string, n *local.Node) string {
	t.Helper()
	log, err := os.Create(n.Log)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { log.Close() })
	cmd := exec.CommandContext(t.Context(), program, "setup", "--config", n.File)
	cmd.Stderr, cmd.WaitDelay = log, wait
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	p := child.Start(t, cmd)
	t.Cleanup(func() {
		<-p.Done() // the program ends because the test's context has ended
		if t.Failed() {
			t.Log(n.Tail(40))
		}
	})
	code := regexp.MustCompile(`Claim code: (\S+)`)
	for end := time.Now().Add(wait); time.Now().Before(end); {
		text, err := os.ReadFile(n.Log)
		if err != nil {
			t.Fatal(err)
		}
		if m := code.FindSubmatch(text); m != nil {
			return string(m[1])
		}
		select {
		case <-t.Context().Done():
		case <-time.After(50 * time.Millisecond):
		}
	}
	t.Fatal("the set-up does not tell its claim code")
	return ""
}

// onOneDisk shows the form as a Proxmox host with free space in LVM gets it, and then the real one again. This machine
// has no such space, so it must refuse what the form sends.
func (b *browser) onOneDisk() {
	b.t.Helper()
	b.do("showing the form of a host with one disk", chromedp.Evaluate[chromedp.Void](`(async () => {
		const m = await (await fetch('/v1/setup')).json(), GiB = 2 ** 30
		const spaces = [
			{path: '/dev/none/pmsapp', name: 'pve', kind: 'volume-group', free: 16 * GiB, suggested: 14 * GiB},
			{path: '/dev/none/pmsapp-data', name: 'pve/data', kind: 'thin-pool', free: 800 * GiB, suggested: 800 * GiB,
				unused: 400 * GiB}]
		const {plan} = await import('/setupform.js')
		const directory = {path: '/srv/pmsapp', name: '/srv/pmsapp', kind: 'directory', free: 80 * GiB,
			suggested: 80 * GiB}
		document.getElementById('main').replaceChildren(
			plan({...m, places: [], spaces, directory, proxmox: true, read_cache: 2}))
	})()`, chromedp.EvalAwaitPromise))
	b.ticks("A new directory")
	b.until("the directory without a size", `document.querySelector('.cli code').textContent.includes(%q)`,
		`"pools":["/srv/pmsapp"],"wipe":[]}`)
	b.types("Limit in GiB (optional)", "60")
	b.until("the directory in the call", `document.querySelector('.cli code').textContent.includes(%q)`,
		`"pools":["/srv/pmsapp"],"wipe":[],"sizes":{"/srv/pmsapp":64424509440}`)
	b.look("setup directory")
	b.ticks("A new directory")
	b.ticks("A new thin volume in pve/data")
	b.until("the size in the call", `document.querySelector('.cli code').textContent.includes(%q)`,
		`"create":{"/dev/none/pmsapp-data":858993459200}`)
	b.press("Set up this node")
	b.sees("gains the space of each guest", "400 GiB free", "/dev/none/pmsapp-data cannot be made")
	b.look("setup one disk")
	b.do("reloading", chromedp.Reload())
	b.sees("Set up this machine", "has data")
}

// TestSetUp goes all the way from a machine without a cluster to the command for Proxmox. The first attempt makes
// typical mistakes, and the browser is closed before the admin token was saved. The second one has no mistakes. After
// that a witness joins.
func TestSetUp(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons and a browser")
	}
	bin, n := program.Build(t), machine(t)
	code := setUp(t, bin, n)
	b := open(t)
	b.do("opening the page", chromedp.Navigate("https://"+n.Config.Address.API))
	b.sees("Claim code")
	b.look("claim")
	b.types("Claim code", "AAAA-AAAA-AAAA-AAAA")
	b.press("Continue")
	b.sees("This is not the claim code.")
	b.types("Claim code", code)
	b.press("Continue")
	b.sees("Set up this machine", "blank", "has data", markup)
	b.look("setup")
	b.onOneDisk()
	b.onSeveralDisks()
	b.wrongSetUp(n.Config.Pools[1])
	b.ticks("photos")
	b.ticks("Create a new cluster")
	b.until("answering as a Proxmox host does", `(real => window.fetch = async (path, options) => {
		const r = await real(path, options)
		return path !== '/v1/setup' || !r.ok ? r : Response.json({...await r.json(), proxmox: 'pvesm add pmsapp pms'})
	})(fetch) && true`)
	b.press("Set up this node")
	b.goesOn("first is ready")
	b.sees("paste this line on one host", "pvesm add pmsapp pms")
	b.until("markup that stays text", `!document.querySelector('.typed')`)
	b.sees("This node runs only in the terminal", "systemctl enable --now pmsapp")
	b.look("setup done")
	b.do("closing the browser", chromedp.Evaluate[chromedp.Void](`fetch('/session', {method: 'DELETE'})`,
		chromedp.EvalAwaitPromise), chromedp.Navigate("about:blank"))

	began := time.Now()
	b.do("opening it again", chromedp.Navigate("https://"+n.Config.Address.API))
	b.types("Claim code", code)
	b.press("Continue")
	b.until("the name that was chosen", `document.getElementById('name')?.value === 'first'`)
	b.press("Set up this node")
	b.goesOn("first is ready")
	b.opens(n, "I have saved the token: start the node")
	b.sees("Welcome to pmsApp", "4 steps are left", "Set the virtual address…", "Restore from a backup…",
		"Protection: 1 of 6", "A schedule makes snapshots of all volumes.")
	b.look("first steps")
	b.press("Create a volume…")
	b.until("typing what the first volume is", `(() => {
		const f = document.querySelector('form[data-keep=create]')
		for (const [name, value] of Object.entries({name: 'vm1', size: '64M', access: 'some', initiators: %q})) {
			f.elements[name].value = value
			f.elements[name].dispatchEvent(new Event('input', {bubbles: true}))
		}
		return true
	})()`, "iqn.1993-08.org.debian:01:pve1")
	b.press("Create volume")
	b.sees("Exported to iqn.1993-08.org.debian:01:pve1.")
	b.press("Set up a host…")
	b.sees("NAME='vm1'") // the kinds of hosts come with the scripts
	b.types("Kind of host", "proxmox")
	b.sees("pvesm add iscsi")
	b.closes("Close")
	t.Logf("from a machine that is no node to the line for Proxmox: %.1f s, and the time to type a claim code, "+
		"a name, a size and an initiator", time.Since(began).Seconds())
	b.look("first volume")

	b.press("Settings")
	b.press("First steps")
	b.sees("Storage for your hosts")
	b.press("Add a user…")
	b.types("Password", "correct horse battery")
	b.types("Name", "anna")
	b.press("Add user")
	b.sees("1 user")
	b.press("Add a witness…")
	b.press("Create join token")
	b.sees("pmsapp join --witness ")
	// The page must keep showing the token, because it cannot be requested again.
	b.redrawn()
	lines := b.list(`[...document.querySelectorAll('main .line code')].map(e => e.textContent)`)
	join := strings.TrimSuffix(lines[1], "-") + lines[0] // somebody may send the whole command
	if !strings.HasPrefix(lines[0], "pmsapp-join.") || strings.Contains(lines[0], " ") {
		t.Fatalf("expected the token alone, as pmsapp join takes it, got %.20q", lines[0])
	}

	w := machine(t)
	code = setUp(t, bin, w)
	b.do("opening the page of the witness", chromedp.Navigate("https://"+w.Config.Address.API))
	b.types("Claim code", code)
	b.press("Continue")
	b.ticks("Join an existing cluster")
	b.types("Join token", join)
	b.until("the witness' tick", `document.getElementById('witness').checked`)
	b.types("Join token", "another")
	b.until("it goes with the command", `!document.getElementById('witness').checked`)
	b.types("Join token", join)
	b.types("Node name", "first")
	b.press("Set up this node")
	b.goesOn("Is this first, reinstalled?")
	b.ticks("Is this first, reinstalled?")
	b.press("Set up this node")
	b.goesOn("first is a storage node")
	b.look("setup reinstalled")
	b.types("Join token", lines[0])
	b.ticks("This machine is a witness")
	b.types("Node name", "third")
	b.look("setup witness")
	b.press("Set up this node")
	b.goesOn("third has joined the cluster")
	b.opens(w, "Open the web interface of the node")
	b.types("User", "anna")
	b.types("Password or token", "correct horse battery")
	b.press("Log in")
	b.sees("Welcome to pmsApp", "The cluster has 2 nodes.")
	b.look("first steps after a join")
	b.press("Nodes and pools")
	b.sees("first", "third", "witness")
}

// opens presses the last button of the set-up and waits for the page of the node. On a busy machine the browser may
// try to load that page before the node serves it; then opens loads it again. The node's certificate must have the
// fingerprint that the set-up has shown.
func (b *browser) opens(n *local.Node, button string) {
	b.t.Helper()
	lines := strings.Join(b.list(`[...document.querySelectorAll('main .line code')].map(e => e.textContent)`), "\n")
	defer func() {
		b.t.Helper()
		shown, err := setup.NodeFingerprint(b.t.Context(), n.Config.Address.API)
		if err != nil || !strings.Contains(lines, shown) {
			b.t.Errorf("the set-up does not tell the fingerprint %s: %v", shown, err)
		}
	}()
	b.leaves(func() { b.press(button) })
	for end := time.Now().Add(wait); time.Now().Before(end); {
		if b.list(`[location.protocol]`)[0] == "https:" {
			return
		}
		_ = chromedp.Do(b.ctx, chromedp.Navigate("https://"+n.Config.Address.API+"/#/start"))
	}
}

// wrongSetUp types invalid input into each field of the set-up's form. data is the disk with data, which must not be
// changed.
func (b *browser) wrongSetUp(data string) {
	b.t.Helper()
	fields := strings.Join(b.list(`[...document.querySelectorAll('form input, form textarea')]
		.filter(e => !['checkbox', 'radio'].includes(e.type)).map(e => e.id)`), " ")
	if !regexp.MustCompile(`^token name virtual place-\d+-name directory$`).MatchString(fields) {
		b.t.Errorf("the set-up has these fields: %s; type what is wrong into each", fields)
	}
	b.types("Node name", "node 1")
	b.types("Virtual address (optional)", "here")
	b.types("Directory instead of a disk (optional)", "srv")
	b.press("Set up this node")
	for field, text := range map[string]string{"name": `"node 1" is not 1 to 63 letters`,
		"pools": `"srv" is no whole path`, "virtual": `"here" is no IPv4 address: write it as`} {
		b.until("what is wrong with "+field, `document.getElementById(%q).textContent.includes(%q)`, field+"-wrong", text)
	}
	b.types("Node name", "first")
	b.types("Virtual address (optional)", "")
	b.types("Directory instead of a disk (optional)", "")
	b.ticks("Join an existing cluster")
	b.press("Set up this node")
	b.sees("This field is required.")
	b.types("Join token", "pmsapp join yesterdays")
	b.ticks("photos")
	b.press("Set up this node")
	b.sees("Type photos, or untick the disk.")
	b.look("setup wrong")
	b.types("All data on this disk will be deleted. Type photos to confirm", "photos")
	b.press("Set up this node")
	b.goesOn("The token: ")
	if text := begins(b.t, data); text != "holidays" {
		b.t.Fatalf("its data is gone though the machine has not become a node: %q", text)
	}
}

// begins returns the first 8 bytes of a disk. Reading all of it would take gigabytes of memory.
func begins(t *testing.T, disk string) string {
	t.Helper()
	f, err := os.Open(disk)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	text := make([]byte, 8)
	if _, err := f.ReadAt(text, 0); err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// goesOn confirms the warnings about the test's machine, if there are any, until the page shows this text.
func (b *browser) goesOn(text string) {
	b.t.Helper()
	b.pressesUntil("Continue anyway", fmt.Sprintf(`document.body.innerText.includes(%q)`, text))
}
