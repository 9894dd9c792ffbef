package web

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/web"
)

// leader gives the page's calls the answers that a test sets.
type leader struct {
	mu        sync.Mutex
	responses map[string]string // the answer to each call, by path
	lost      string            // paths that end with this are not served; empty if all are

	requests map[string]string // by path, and by method and path: the body of the last request
}

// silence as an answer means that the connection is closed without one.
const silence = "no answer"

// lastRequest returns the body of the last request to a path.
func (l *leader) lastRequest(path string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.requests[path]
}

// setResponse sets the answer to a call and returns the former one.
func (l *leader) setResponse(path, answer string) (before string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before, l.responses[path] = l.responses[path], answer
	return before
}

// forgets removes a call, as if the leader did not know it.
func (l *leader) forgets(path string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.responses, path)
}

func (l *leader) loses(path string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lost = path
}

func (l *leader) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	body, _ := io.ReadAll(r.Body)
	l.requests[r.URL.Path], l.requests[r.Method+" "+r.URL.Path] = string(body), string(body)
	answer, ok := l.responses[r.URL.Path]
	if answer == silence {
		panic(http.ErrAbortHandler) // this closes the connection
	}
	if !ok {
		api.Refuse(w, api.Errorf(api.ErrNotFound, "", "there is no call %s %s", r.Method, r.URL.Path))
		return
	}
	w.WriteHeader(http.StatusOK)
	io.WriteString(w, answer)
}

const (
	sampleEvents = `[{"index":1,"time":"2026-11-01T10:00:00Z","kind":"resync-ended","volume":"vm1",
		"text":"after vm10"}]`
	// atOnce has events that one command has added to the catalog.
	atOnce = `[{"index":7,"time":"2026-11-01T10:00:00Z","kind":"node-fenced","text":"left out"},
		{"index":7,"time":"2026-11-01T10:00:00Z","kind":"disk-error","node":"n1","text":"the disk is slow"},
		{"index":7,"time":"2026-11-01T10:00:01Z","kind":"members-removed","volume":"vm1","text":"it left"},
		{"index":7,"time":"2026-11-01T10:00:02Z","kind":"members-removed","volume":"vm2","text":"it left"}]`
	sampleVolume = `{"id":"v1","name":"vm1","size":67108864,"state":"serving","durability":"disk","served":true,
		"last_served_epoch":1,"dirty_regions":0,"replicas":[
		{"node":"n1","pool":"/srv/a","state":"in sync","resync_done":0,"resync_total":0,"resync_eta_seconds":-1},
		{"node":"n2","pool":"/srv/a","state":"in sync","resync_done":0,"resync_total":0,"resync_eta_seconds":-1}],
		"lun":{"volume":"vm1","target":"iqn.2026-11.app.pmsapp:vm1","number":1,"initiators":["iqn.2026-11.test:h"],
		"paths":"virtual","portals":["127.0.0.1:3260"]}}`
	sampleStatus = `{"cluster":"c","answered_by":"n1","leader":"n1","epoch":1,"index":5,"virtual_bound":true,
		"warnings":["two nodes vote"],"nodes":[{"id":"1","name":"n1","role":"storage","state":"alive","voter":true,
		"leader":true,"address":"127.0.0.1:1","portal":"127.0.0.1:2","api":"127.0.0.1:3","version":"0.1","replicas":1,
		"pools":[{"id":"p1","node":"n1","path":"/srv/a","size":1000,"free":500,"state":"ok","promised":10}]}],
		"volumes":[` + sampleVolume + `]}`
)

// withProblem returns sampleStatus with one problem, whose cause is an alert in JSON.
func withProblem(alert, text, todo string) string {
	problem := fmt.Sprintf(`{"level":"warning","text":%q,"todo":%q,"cause":%s,"alerts":[0]}`, text, todo, alert)

	return strings.Replace(sampleStatus, `"nodes":`, `"alerts":[`+alert+`],"problems":[`+problem+`],"nodes":`, 1)
}

func TestPageShowsOnlyWhatTheLeaderAnswers(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a browser")
	}
	l := &leader{requests: map[string]string{}, responses: map[string]string{
		"/v1/login":  `{"name":"the admin token","role":"admin"}`,
		"/v1/status": sampleStatus, "/v1/volumes/vm1": sampleVolume, "/v1/events": sampleEvents, "/v1/trash": "[]",
		"/v1/hosts": "[]", "/v1/shares": "[]", "/v1/volumes/vm1/snapshots": "[]"}}
	page, err := web.New(l)
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		l.mu.Lock()
		lost := l.lost != "" && strings.HasSuffix(r.URL.Path, l.lost)
		l.mu.Unlock()
		if lost {
			http.Error(w, "starting", http.StatusServiceUnavailable)
			return
		}
		page.ServeHTTP(w, r)
	}))
	t.Cleanup(s.Close)
	tab := open(t)
	part := func(name string, f func(b *browser)) {
		t.Run(name, func(t *testing.T) { f(&browser{t: t, ctx: tab.ctx}) })
	}

	part("half a page", func(b *browser) {
		l.loses("/main.js")
		defer l.loses("")
		b.do("opening the page", chromedp.Navigate(s.URL))
		b.sees("Reload")
		l.loses("/hosts.js")
		b.leaves(func() { b.press("Reload") })
		b.sees("This node does not know yet whether the data is safe.")
		b.press("Hosts")
		b.sees("The page was not loaded completely.")
		l.loses("")
		b.leaves(func() { b.press("Reload") })
		b.sees("Add a host")
	})

	part("views", func(b *browser) {
		b.do("opening the page", chromedp.Navigate(s.URL))
		b.sees("This node does not know yet whether the data is safe.", "vm1: after vm10")
		l.setResponse("/v1/events", atOnce)
		const both = `['n1: the disk is slow', 'vm2: it left (and 1 similar event)'].every(
			text => document.body.innerText.includes(text))`
		for _, times := range []string{"once", "twice", "again"} { // updates do not change the events
			l.setResponse("/v1/status", withProblem(`{"kind":"x","text":"x"}`, "Said "+times+".", ""))
			b.until("each event, and alike ones once",
				`document.body.innerText.includes(%q) && `+both, "Said "+times+".")
		}
		for _, view := range []string{"Volumes", "Shares", "Hosts", "Events", "Protection", "Settings",
			"Nodes and pools"} {
			b.press(view)
			b.until("opening "+view, `document.querySelector('main h1')?.innerText === %q`, view)
		}
		b.tab("Downloads")
		b.sees("catalog backup. It has the settings of the cluster, but not the data of volumes")
		b.tab("Summary")
		l.setResponse("/v1/status", strings.Replace(sampleStatus, `"version":"0.1"`, `"version":"0.2"`, 1))
		b.sees("0.2") // the page has asked for the status again
	})

	part("no answers", func(b *browser) {
		b.do("opening the hosts", chromedp.Navigate(s.URL+"/#/hosts"))
		b.press("Add a host…")
		b.types("Name", "esx1")
		l.setResponse("/v1/hosts", silence)
		b.redrawn()
		b.until("what was typed stays", `document.querySelector('form [name=name]')?.value === 'esx1'`)
		l.setResponse("/v1/hosts", "[]")
		status := l.setResponse("/v1/status", silence)
		b.sees("This node has not answered for ", "The same page on other nodes: n1.")
		b.until("a way to another node", `!!document.querySelector('main a[href="https://127.0.0.1:3/#/hosts"]')`)
		l.setResponse("/v1/status", status)
		b.until("an answer", `!document.body.innerText.includes('has not answered')`)
	})

	part("another name", func(b *browser) {
		b.do("opening the volume", chromedp.Navigate(s.URL+"/#/volumes/vm1"))
		l.setResponse("/v1/volumes/vm1/rename", strings.ReplaceAll(sampleVolume, "vm1", "vm2"))
		b.chooses("vm1", "Rename…")
		b.sees("Hosts do not find it by its old name")
		b.types("New name", "vm2")
		b.submit()
		b.sees("vm1 is now vm2", "Log in to the new name on iqn.2026-11.test:h:", "iqn.2026-11.app.pmsapp:vm2")
		b.closes("Close")
	})

	part("technical events", func(b *browser) {
		l.setResponse("/v1/events", `[{"index":1,"time":"2026-11-01T10:00:00Z","kind":"node-fenced","technical":true,
				"level":"warning","text":"n1 obeys"},{"index":2,"time":"2026-11-01T10:00:01Z","kind":"command",
					"text":"anna cloned a to b",
				"arguments":{"by":"user anna","did":"cloned a to b","call":"POST /v1/clones"}}]`)
		b.do("opening the events", chromedp.Navigate(s.URL+"/#/events"))
		b.until("no technical event", `document.body.innerText.includes('anna cloned') &&
			!document.body.innerText.includes('n1 obeys')`)
		b.do("asking for them", chromedp.Click("#technical"))
		b.sees("n1 obeys")
		b.press("Problems")
		b.until("only problems", `document.body.innerText.includes('n1 obeys') &&
			!document.body.innerText.includes('anna cloned')`)
	})

	part("tasks", func(b *browser) {
		l.setResponse("/v1/tasks", `[{"id":"b","kind":"backup","title":"backup of vm1 to usb","volume":"vm1","job":"7",
			"cancellable":true,"state":"running","done":1073741824,"total":4294967296,"eta_seconds":90},
			{"id":"c","kind":"backup-check","title":"check of nas","state":"waiting","retrying":true,"why":"<b>off"},
			{"id":"d","kind":"of-a-later-release","title":"work on node1","state":"running"}]`)
		b.do("opening the tasks", chromedp.Navigate(s.URL+"/#/tasks"))
		b.sees("Backup of vm1 to usb", "Cancel the backup", "retrying", "<b>off", "Work on node1")
		b.look("all tasks")
		l.setResponse("/v1/tasks", "[]")
	})

	part("joined events", func(b *browser) {
		var all []string
		for i := range 15 {
			all = append(all, fmt.Sprintf(`{"index":%d,"time":"2026-11-01T10:00:00Z","kind":"members-removed",
				"volume":"vm%d","text":"it left"}`, i+1, i))
		}
		l.setResponse("/v1/events", "["+strings.Join(all, ",")+"]")
		b.do("opening the events", chromedp.Navigate(s.URL+"/#/events"))
		b.sees("it left (and 14 similar events)")
		b.fills(`document.querySelector('main input[type=search]')`, "vm7")
		b.until("that one", `document.querySelectorAll('main tbody tr').length === 1 &&
			document.querySelector('main tbody').innerText.includes('vm7')`)
	})

	part("who is connected", func(b *browser) {
		b.do("opening the volume", chromedp.Navigate(s.URL+"/#/volumes/vm1"))
		b.sees("Which hosts are connected is not known.")
		newer := strings.TrimSuffix(sampleVolume, "}")
		l.setResponse("/v1/volumes/vm1", newer+`,"sessions":[],"silent_nodes":["n2"]}`)
		b.sees("n2 did not answer, so which hosts are connected there is not known.")
		l.setResponse("/v1/volumes/vm1", newer+`,"sessions":[],"away_nodes":["n2"]}`)
		b.sees("No host is connected.", "(n2 is offline.)")
	})

	part("a secret stays", func(b *browser) {
		l.setResponse("/v1/status", strings.Replace(sampleStatus, `"number":1,`, `"number":1,"chap_user":"esx",`, 1))
		l.setResponse("/v1/luns", "{}")
		b.do("opening the volume", chromedp.Navigate(s.URL+"/#/volumes/vm1"))
		b.sees("CHAP user: esx.")
		b.press("Change access…")
		b.until("an export with CHAP", `document.querySelector('dialog [name=chap_user]')?.value === 'esx'`)
		b.press("Change access")
		b.until("the dialog to end", `!document.querySelector('dialog')`)
		if asked := l.lastRequest("/v1/luns"); !strings.Contains(asked, `"chap_user":"esx","chap_secret":""`) {
			b.t.Error(asked)
		}
	})

	part("one replica", func(b *browser) {
		from, to := strings.Index(sampleStatus, `{"node":"n2"`), strings.Index(sampleStatus, `"lun":{`)
		back := strings.TrimRight(sampleStatus[:from], ",\n\t") + `],"holding":"it goes back",` + sampleStatus[to:]
		l.setResponse("/v1/status", back)
		b.do("opening the volume", chromedp.Navigate(s.URL+"/#/volumes/vm1"))
		b.sees("I/O is paused: it goes back")
		if strings.Contains(b.text(), "hosts wait until") {
			b.t.Error("its node seems to be away: ", b.text())
		}
		l.setResponse("/v1/status", strings.Replace(back, `"state":"alive"`, `"state":"dead"`, 1))
		b.sees("Only n1 has this volume's data, so hosts wait until n1 is back.")
	})

	part("a replica moves", func(b *browser) {
		three := strings.Replace(sampleStatus, `"replicas":[`, `"replicas":[{"node":"n3","pool":"/srv/a","state":"resync",
			"resync_done":1,"resync_total":2,"resync_eta_seconds":60},`, 1)
		l.setResponse("/v1/status", three)
		b.do("opening the volume", chromedp.Navigate(s.URL+"/#/volumes/vm1"))
		b.offersTimes("Remove…", 3)
		l.setResponse("/v1/status", strings.Replace(three, `{"node":"n1",`, `{"leaves":"moving","node":"n1",`, 1))
		b.sees("moving")
		b.offersTimes("Remove…", 0)
	})

	part("a client has died", func(b *browser) {
		l.setResponse("/v1/shares/files", `{"id":"s1","name":"files","size":1000,"used":1,"files":1,"served":true,"rules":[],
			"servers":[],"replicas":[{"node":"n1","pool":"/srv/a","state":"in sync"}]}`)
		l.setResponse("/v1/shares/files/locks", `[{"client":"192.0.2.7","name":"pve1","file":"/vm1.qcow2","offset":100},
			{"client":"192.0.2.7","name":"pve1","file":"/vm1.qcow2","offset":200},
			{"client":"192.0.2.7","name":"pve2","file":"/vm2.qcow2","offset":100}]`)
		l.setResponse("/v1/shares/files/unlock", "[]")
		b.do("opening the share", chromedp.Navigate(s.URL+"/#/shares/files"))
		b.sees("Locked files", "pve1 (192.0.2.7)", "/vm1.qcow2", "pve2 (192.0.2.7)")
		b.press("Unlock…")
		b.sees("Unlock the files of pve1 (192.0.2.7)")
		l.setResponse("/v1/shares/files/locks", "[]")
		b.press("Unlock")
		b.until("the locks to go", `!document.body.innerText.includes('Locked files')`)
		if asked := l.lastRequest("/v1/shares/files/unlock"); asked != `{"clients":["pve1"]}` {
			b.t.Error("another host has the same address: ", asked)
		}
	})

	part("a shutdown without an answer", func(b *browser) {
		l.setResponse("/v1/cluster/shutdown", silence)
		b.do("opening the nodes", chromedp.Navigate(s.URL+"/#/nodes"))
		b.press("Shut down cluster…")
		b.press("Shut down")
		b.sees("the cluster may be shut down or not.")
		if strings.Contains(b.text(), "Done.") {
			b.t.Error("it seems to be done: ", b.text())
		}
		b.closes("Cancel")
	})

	part("disks", func(b *browser) {
		l.setResponse("/v1/disks", `{"silent":["n2"],"disks":[
			{"node":"n1","name":"sdb","model":"<b>HD</b>","serial":"Z1","size":4000000000000,"use":"pool",
			"pools":["/srv/a"],"health":"failing","faults":["it cannot read 8 of its sectors"],"celsius":41,"errors":8},
			{"node":"n1","name":"sdc","path":"/dev/sdc","size":4096,"use":"free","health":"ok","wear_percent":0}]}`)
		b.do("opening the disks", chromedp.Navigate(s.URL+"/#/nodes"))
		b.sees("<b>HD</b>", "It cannot read 8 of its sectors.", "/dev/sdc", "The disks of n2 are currently unknown")
		b.look("disks")
	})

	part("a new disk is picked", func(b *browser) {
		b.do("opening the guide", chromedp.Navigate(s.URL+"/#/repairs/add-disk?node=n1"))
		b.press("As a command")
		b.sees("pmsapp pool add /dev/sdc --node n1") // it is the only blank disk
		b.types("Class", "hdd")
		l.setResponse("/v1/disks", `{"silent":[],"disks":[]}`) // the disk is pulled out
		b.sees("n1 sees no blank disk.")
		b.press("Add pool")
		b.sees("Choose one of these.")
	})

	part("a pool is replaced", func(b *browser) {
		const call = "/v1/nodes/n1/replace-pool"
		l.setResponse("/v1/status", sampleStatus)
		l.setResponse(call, `{"done":false,"left":2}`)
		l.setResponse(replaceDiskPath, diskRepair("p1", 1))
		b.do("opening the pools", chromedp.Navigate(s.URL+"/#/nodes"))
		b.press("Replace…")
		b.types("Disk or directory", "/srv/b")
		b.submit()
		b.sees("The cluster could not begin yet.")
		if body := l.lastRequest(call); body != `{"pool":"/srv/a","by":"/srv/b","finish":true}` {
			b.t.Errorf("expected that the leader is asked to finish, got %s", body)
		}
		l.setResponse(replaceDiskPath, diskRepair("p1", 2))
		b.sees("Waiting: n2 is slow.")
		l.setResponse(replaceDiskPath, diskRepair("p1", 3))
		b.sees("The disk is replaced.")
	})

	part("a pool is emptied", func(b *browser) {
		b.do("opening the pools", chromedp.Navigate(s.URL+"/#/nodes"))
		draining := strings.Replace(sampleStatus, `"promised":10`, `"promised":10,"draining":true`, 1)
		l.setResponse("/v1/status", draining)
		b.sees("evacuating: 1 replica left")
		b.offersTimes("Remove…", 0)
		if text := b.text(); strings.Contains(text, "empty") || strings.Contains(text, "Remove") {
			b.t.Error("the disk seems to be free: ", text)
		}
		l.setResponse("/v1/trash",
			`[{"id":"t1","name":"old","size":4096,"seconds_left":60,"replicas":[{"node":"n1","pool":"/srv/a"}]}]`)
		moved := strings.Replace(draining, `{"node":"n1","pool":"/srv/a"`, `{"node":"n3","pool":"/srv/a"`, 1)
		l.setResponse("/v1/status", moved)
		b.sees("empty except for the trash: old")
		l.setResponse("/v1/trash", "[]")
		l.setResponse("/v1/status", strings.Replace(moved, `"draining":true`, `"draining":true,"unknown_replicas":1`, 1))
		b.sees("empty except for 1 replica that the catalog does not know")
		b.offersTimes("Remove…", 0)
		if strings.Contains(b.text(), "Remove") {
			b.t.Error("a volume's last replica seems to be nothing: ", b.text())
		}
		l.setResponse("/v1/status", moved)
		b.press("Remove…")
		b.sees("you can take its disk out.")
		call := "/v1/nodes/n1/remove-pool"
		l.setResponse(call, `{"done":false,"left":2}`)
		b.press("Remove")
		b.sees("The pool is not removed yet: 2 replicas left.")
		l.forgets(call)
		b.press("Remove")
		b.sees("here is no call POST " + call) // the pool is still there
		l.setResponse("/v1/status", strings.Replace(moved, `"id":"p1"`, `"id":"p2"`, 1))
		b.press("Remove")
		b.until("the dialog to end", `!document.querySelector('dialog')`)
	})
}
