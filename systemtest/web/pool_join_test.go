package web

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/pmsapp/pmsapp/appliance/web"
)

// TestJoinDisksErasesOnlyTickedDisks has a stand-in for the leader, because a real one needs LVM. Package guest tests
// the same calls.
func TestJoinDisksErasesOnlyTickedDisks(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a browser")
	}

	const path = "/dev/mapper/pmsapp_00000a-joined"
	statusWithPool := func(state string) string {
		return strings.Replace(sampleStatus, `"promised":10}`, `"promised":10},{"id":"p2","node":"n1","path":"`+path+
			`","title":"pool pmsapp_00000a","joined":true,"size":1000,"free":500,"state":"`+state+`"}`, 1)
	}
	l := &leader{requests: map[string]string{}, responses: map[string]string{
		"/v1/login": `{"name":"the admin token","role":"admin"}`, "/v1/events": "[]", "/v1/trash": "[]",
		"/v1/status": statusWithPool("its disk is gone"), "/v1/nodes/n1/remove-pool": `{"done":true}`,
		"/v1/pools/join": `{"id":"p2"}`, "/v1/pools/extend": `{"id":"p2"}`, replaceDiskPath: diskRepair("p2", 1),
		"/v1/volumes": `{"name":"vm1","lun":{},"remark":"vm1 is larger than any pool of n1."}`,
		"/v1/disks": `{"silent":[],"disks":[
			{"node":"n1","name":"sda","path":"/dev/sda","size":4000000000000,"use":"used","health":"ok"},
			{"node":"n1","name":"sdb","path":"/dev/sdb","size":4000000000000,"use":"data","holds":"LVM2_member"},
			{"node":"n1","name":"sdc","path":"/dev/sdc","size":4000000000000,"use":"free","model":"<b>HD</b>"},
			{"node":"n1","name":"sdd","path":"/dev/sdd","size":4000000000000,"use":"free","health":"ok"},
			{"node":"n1","name":"sde","path":"/dev/sde","size":4000000000000,"use":"free","health":"failing"}]}`}}

	page, err := web.New(l)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewTLSServer(page)
	t.Cleanup(server.Close)
	b := open(t)

	b.do("opening the guide", chromedp.Navigate(server.URL+"/#/repairs/replace-disk?node=n1&pool="+path))
	b.press("Remove the pool…")
	b.closes("Remove")

	b.press("Join disks…")
	b.sees("One failed disk then costs this node's whole pool", "<b>HD</b>")
	b.until("three disks without ticks", `document.querySelectorAll('dialog .ticks input:not(:checked)').length === 3`)
	b.ticks("sdb")
	b.ticks("sdc")
	b.types("Type n1 to confirm", "n1")
	b.look("join disks")
	l.setResponse("/v1/status", statusWithPool("ok"))
	b.closes("Erase and join")
	b.sees("n1 has the new")

	b.do("opening the guide", chromedp.Navigate(server.URL+"/#/repairs/add-disk?node=n1"))
	b.press("Extend pool pmsapp_00000a…")
	b.ticks("sdd")
	b.types("Type n1 to confirm", "n1")
	b.closes("Erase and extend")

	b.press("Volumes")
	b.press("Create a volume…")
	b.types("Name", "vm1")
	b.types("Size", "9T")
	b.types("Access", "none")
	b.press("Create volume")
	b.sees("vm1 is larger than any pool of n1.")

	for call, want := range map[string]string{
		"/v1/nodes/n1/remove-pool": `{"pool":"` + path + `","finish":true}`,
		"/v1/pools/join":           `{"node":"n1","disks":["/dev/sdb","/dev/sdc"]}`,
		"/v1/pools/extend":         `{"node":"n1","pool":"` + path + `","disks":["/dev/sdd"]}`,
	} {
		if got := l.lastRequest(call); got != want {
			t.Errorf("%s got %s, want %s", call, got, want)
		}
	}
}

// onSeveralDisks shows the set-up form of a machine with three blank disks, and then the real one again.
func (b *browser) onSeveralDisks() {
	b.t.Helper()
	b.do("showing the form of a host with three disks", chromedp.Evaluate[chromedp.Void](`(async () => {
		const m = await (await fetch('/v1/setup')).json()
		const places = ['sdb', 'sdc', 'sdd'].map(name => ({name, path: '/dev/none/' + name, size: 4e12, state: 'free'}))
		const {plan} = await import('/setupform.js')
		document.getElementById('main').replaceChildren(plan({...m, places}))
	})()`, chromedp.EvalAwaitPromise))

	const callHas = `document.querySelector('.cli code').textContent.includes(%q)`
	b.ticks("sdb")
	b.ticks("sdd")
	b.sees("It erases sdb and sdd. One failed disk then costs this node's whole pool")
	b.until("single disks by default", "!"+callHas, "one_pool")

	b.ticks("Join these disks into one pool")
	b.until("the disks in the call", callHas, `"one_pool":["/dev/none/sdb","/dev/none/sdd"]`)
	b.look("setup several disks")

	b.do("reloading", chromedp.Reload())
	b.sees("Set up this machine", "has data")
}
