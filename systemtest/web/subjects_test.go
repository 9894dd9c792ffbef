package web

import (
	"maps"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestPagesOfSubjects(t *testing.T) {
	t.Parallel()
	o := newOffice(t, testsite.Options{Nodes: 2, NFS: true, Change: func(_ int, c *config.Config) { steady(c) }}, 1)
	o.do("taking a laptop", chromedp.EmulateViewport(1366, 768))
	o.call("POST", "/v1/snapshots", `{volumes: ["vm1"], name: "one"}`)
	o.Must(o.disk.WriteAt(t.Context(), guestData()[1:1+3<<20], 0))
	o.call("POST", "/v1/shares", `{name: "files", size: 16 << 20, replicas: 1}`)
	o.call("POST", "/v1/volumes", `{name: "pms-vm-104-disk-0", size: 1 << 20, replicas: 1, labels: {guest: "104 (erp)"}}`)

	for _, part := range []struct {
		name string
		run  func(office)
	}{
		{"a new volume gets its sector size, and its actions need no scrolling", office.createsVolume},
		{"a menu works by keys", office.usesMenuByKeys},
		{"a change of labels keeps the others", office.editsLabels},
		{"a dialog that was closed too early comes back with its result", office.closesTooEarly},
		{"tabs and old links have addresses", office.followsAddresses},
		{"the search finds each kind", office.searchesEachKind},
		{"each place of the search exists", office.searchesEachPlace},
		{"a node shows its usage", office.looksAtNodes},
		{"used is one figure", office.comparesUsed},
		{"replicas are raised under a limit", office.raisesReplicas},
	} {
		t.Run(part.name, func(t *testing.T) {
			own := office{&browser{t: t, ctx: o.ctx}, o.For(t), o.disk}
			own.escapes()
			part.run(own)
		})
	}
}

func (o office) volume(name string) api.Volume {
	v, err := o.Client().Volume(o.t.Context(), name)
	o.Must(err)

	return v
}

func (o office) createsVolume() {
	o.press("Volumes")
	o.press("Create a volume…")
	o.types("Name", "large-sectors")
	o.types("Size", "8M")
	o.types("Sector size", "4096")
	o.closes("Create volume")
	o.sees("4096 bytes", "No host can use this volume yet.")

	o.opensMenu("large-sectors")
	for _, text := range []string{"Resize…", "Snapshot…", "Export…", "Back up…", "Delete…"} {
		o.until(text+" on the first screen",
			`scrollY === 0 && `+controlWithText+`.getBoundingClientRect().bottom <= innerHeight`, text)
	}
}

func (o office) usesMenuByKeys() {
	o.goesTo("#/volumes")
	o.opensMenu("vm1")
	o.opensMenu("vm1")
	o.until("no menu after a second click", `!document.querySelector('.menu')`)

	o.pressesEnter()
	o.keys(kb.ArrowDown)
	o.redrawn()
	o.pressesEnter()
	o.sees("Resize vm1")
	o.escapes()
	o.until("the focus on the menu's button", `document.activeElement.ariaLabel === 'More actions for vm1'`)
}

func (o office) editsLabels() {
	o.call("POST", "/v1/volumes/vm1/labels", `{labels: {old: "1"}}`)
	o.goesTo("#/volumes/vm1")
	o.chooses("vm1", "Labels…")
	o.call("POST", "/v1/volumes/vm1/labels", `{labels: {old: "1", "a=b": " two\nlines"}}`)
	o.types("Name", "owner")
	o.types("Text", markup)
	o.ticks("old=1")
	o.closes("Save")
	o.sees("owner=" + markup)

	want := map[string]string{"owner": markup, "a=b": " two\nlines"}
	if got := o.volume("vm1").Labels; !maps.Equal(got, want) {
		o.t.Errorf("expected the labels %q, got %q", want, got)
	}
}

func (o office) closesTooEarly() {
	o.goesTo("#/settings?tab=users")

	// The second token is refused, because the first one has its name.
	for _, result := range []string{".line", ".error, [aria-invalid]"} {
		o.press("Add an API token…")
		o.types("Name", "late")
		o.until("holding changes back", `(real => !!(window.fetch = (path, how) => how?.method !== 'POST' ? real(path, how)
			: new Promise(done => window.release = () => (window.fetch = real, done(real(path, how))))))(fetch)`)
		o.press("Add token")
		o.escapes()
		o.until("sending the change", `(release(), true)`)
		o.until("the result", `!!document.querySelector('dialog[open]').querySelector(%q)`, result)
		o.escapes()
	}
}

func (o office) followsAddresses() {
	o.goesTo("#/volumes/vm1")
	o.tab("Snapshots")
	o.reload()
	o.sees("until it is deleted")
	o.press("Resize…")
	o.until("going back", `(history.back(), true)`)
	o.sees("Exported to")
	o.until("no dialog after Back", `!document.querySelector('dialog')`)

	for address, text := range map[string]string{"#/volumes/vm1?sort=name&tab=gone": "Exported to",
		"#/volumes/files": "No client can mount", "#/shares/files/files": "This folder is empty.",
		"#/nodes/gone": "There is no node with this name.", "#/volumes/guest:104/pms-": "Proxmox guest 104."} {
		o.goesTo(address)
		o.sees(text)
	}
}

// searches types a query, and waits for the first result.
func (o office) searches(query, first string) {
	o.t.Helper()
	o.do("pressing Ctrl+K", chromedp.KeyEvent("k", chromedp.KeyModifiers(chromedp.ModifierCtrl)))
	o.fills(`document.querySelector('.search input')`, query)
	o.until("the result "+first, `document.querySelector('[aria-selected=true] bdi').innerText === %q`, first)
}

func (o office) searchesEachKind() {
	for _, c := range [][3]string{{"VM1", "vm1", "Exported to"}, {"erp", "erp", "Proxmox guest 104."},
		{"104", "erp", "Proxmox guest 104."}, {"files", "files", "NFS share"}, {"node2", "node2", "Storage node"},
		{"resize vm1", "Resize…", "Resize vm1"}, {"rename", "Rename…", "New name"},
		{"snapshot erp", "Snapshot all disks…", "Snapshot of guest 104"},
		{"replace disk", "Replace a disk", "Choose the"}, {"disk failed", "Replace a disk", "Choose the"},
		{"a drive has died", "Replace a disk", "Choose the"}, {"node failed", "Replace a node", "Choose the"},
		{"pool is full", "Free up space in a pool", "Choose the"},
		{"noop", "Failover", "Timeouts of single hosts"}, {"login timeout", "Failover", "Timeouts of single hosts"},
		{"chap", "Hosts", "Add a host"}, {"copy vm1", "Copy…", "vm1"}, {"roll back vm1", "Roll back…", "Snapshots"},
		{"grow vm1", "Resize…", "Resize vm1"},
		{"rebalance", "Rebalance…", "Nothing to move"}} {
		o.searches(c[0], c[1])
		o.pressesEnter()
		o.sees(c[2])
		o.escapes()
	}

	if n := o.volume("pms-vm-104-disk-0").SnapshotCount; n != 0 {
		o.t.Errorf("expected Enter only to open the dialog for a snapshot, but the disk has %d snapshots", n)
	}

	o.clicks("pressing the search", `document.querySelector('.search-button')`)
	o.fills(`document.querySelector('.search input')`, "delete pms-vm-104-disk-0")
	o.until("no deletion of a guest's disk", `!document.querySelector('[aria-label=Actions]')`)
	o.escapes()

	o.searches("split brain", "A split brain")
	o.until("catching the new tab", `!!(window.open = href => window.opened = href)`)
	o.clicks("choosing the section", `document.querySelector('[role=option]')`)
	o.until("the section", `window.opened === '/manual/RECOVERY.html#a-split-brain'`)
}

func (o office) searchesEachPlace() {
	const places = `import('/search_places.js').then(m => m.places.flatMap(p => `

	for _, address := range o.list(places + `p.href))`) {
		if strings.Contains(address, "?tab=") {
			o.goesTo(address)
			o.until("the tab of "+address, `document.querySelector('.tabs [aria-current]').hash === %q`, address)
		}
	}

	for _, action := range o.list(places + `Object.keys(p.buttons ?? {})))`) {
		o.searches(action, action+"…")
		o.clicks("choosing "+action, `document.querySelector('[aria-selected=true]')`)
		o.until("the dialog of "+action, `!!document.querySelector('dialog[open] form')`)
		o.escapes()
	}
}

func (o office) looksAtNodes() {
	for _, n := range o.Nodes {
		o.press("Nodes and pools")
		o.press(n.Name)
		o.sees("pmsApp has ", n.Config.Pools[0], "Version", "Links")
		o.until("some used memory", `document.querySelector('progress[aria-label=Memory]').value > 0`)
		o.tab("Network")
		o.sees("Interfaces", n.Config.Address.API)
	}
}

// comparesUsed reads the chart at its cursor, too, which shows a recorded point.
func (o office) comparesUsed() {
	const legend = `document.querySelector('[data-key=Space] figcaption b').innerText`
	const top = `[...document.querySelectorAll('.stats dt')].find(e => e.innerText === 'Used').nextSibling.innerText`

	o.waitLimit = 3 * wait
	o.goesTo("#/volumes/vm1?tab=performance")
	o.sees("MiB for snapshots")
	o.until("the same figure in the legend", legend+` === `+top)
	o.until("the same figure in a point with snapshots", `(plot => {
		plot.blur()
		plot.focus()
		for (const key of ['End', 'ArrowLeft', 'ArrowLeft']) plot.dispatchEvent(new KeyboardEvent('keydown', {key}))
		return /Snapshots\s*[\d.]+ MiB/.test(plot.querySelector('.tip').innerText) && `+legend+` === `+top+`
	})(document.querySelector('[data-key=Space] .plot'))`)
}

func (o office) raisesReplicas() {
	o.press("Events")
	o.press("Limit resyncs…")
	o.types("MiB per second", "50")
	o.closes("Save")
	o.sees("The speed limit is 50 MiB per second.")

	o.press("Volumes")
	o.press("Raise replicas…")
	o.sees("3 planned")
	o.look("raising replicas")
	o.press("Add replicas")
	o.sees("3 done")
	o.closes("Close")
	o.offersTimes("Raise replicas…", 0)

	for _, name := range []string{"vm1", "files", "pms-vm-104-disk-0"} {
		if got := o.volume(name).Replicas; len(got) != 2 {
			o.t.Errorf("expected two replicas of %s, got %+v", name, got)
		}
	}
}
