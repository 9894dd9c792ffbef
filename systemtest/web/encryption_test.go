package web

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/pmsapp/pmsapp/appliance/web"
)

// TestEncryptDisks follows the guide that converts a cluster. The leader is a stand-in, because a real one needs
// dm-crypt; package guest tests the same calls.
func TestEncryptDisks(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a browser")
	}
	const call = "/v1/encryption/disks"
	l := &leader{requests: map[string]string{}, responses: map[string]string{
		"/v1/login": `{"name":"the admin token","role":"admin"}`, "/v1/events": "[]", "/v1/trash": "[]",
		"/v1/status": strings.Replace(sampleStatus, `"promised":10}`,
			`"promised":10},{"id":"p2","node":"n1","path":"/srv/b","size":1000,"free":500,"state":"ok"}`, 1),
		"/v1/encryption": `{"traffic":"on","nodes":[]}`, call: `{"key_id":"K1"}`,
		"/v1/encryption/sheet": `{"id":"K1","lines":["Recovery key: AAAAA-BBBBB"]}`,
		"/v1/disks": `{"silent":[],"disks":[
			{"node":"n1","name":"sdb","path":"/dev/sdb","size":4000000000000,"use":"data","health":"ok"},
			{"node":"n1","name":"sdc","path":"/dev/sdc","model":"HD 4000","serial":"Z1","size":4000000000000,
			"use":"free","health":"ok"},
			{"node":"n1","name":"sdd","path":"/dev/sdd","size":4000000000000,"use":"free","health":"ok"}]}`}}
	page, err := web.New(l)
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewTLSServer(page)
	t.Cleanup(s.Close)
	b := open(t)
	disks := func(node, more string) {
		l.setResponse("/v1/encryption", `{"traffic":"on","nodes":[],"disks":{"key_id":"K1","start":"It needs the sheet.",
			"nodes":[{"name":"n1","state":true,"need":1,"bound":true`+node+`}],`+more+`}}`)
	}

	b.do("opening the guide", chromedp.Navigate(s.URL+"/#/repairs/encrypt-disks"))
	b.sees("A node that starts alone needs the recovery sheet.", "the data is lost")
	b.press("Show the sheet")
	b.press("I have the sheet")
	b.until("the blank disks", `document.querySelectorAll('.now select option').length === 6`)
	b.types("New disk for /srv/a on n1", "/dev/sdc")
	b.types("Recovery key", "AAAAA-BBBBB")
	b.press("As a command")
	b.sees("pmsapp encryption on --replace")
	b.look("encryption key")
	b.press("Encrypt")
	b.until("the answer", `location.hash.includes('id=K1')`)
	if body := l.lastRequest(call); body != `{"key":"AAAAA-BBBBB","id":"K1",`+
		`"replace":[{"node":"n1","pool":"/srv/a","by":"/dev/sdc"}]}` {
		t.Error(body)
	}

	disks(`,"plain_pools":["/srv/a","/srv/b"]`, `"waits":"/srv/a of n1 moves to /dev/sdc","done":1048576,
		"total":4194304,"plain_volumes":["vm1"],
		"spares":[{"node":"n1","pool":"/srv/a","by":"/dev/sdc","state":"moving"}]`)
	b.sees("/srv/a of n1 moves to /dev/sdc", "Unencrypted pools still have replicas of vm1.")
	b.until("the one disk that is left", `document.querySelectorAll('.now select option').length === 2`)
	b.look("encryption pools")
	b.press("Move the pools")
	b.sees("Pick a disk for at least one pool.")
	b.types("New disk for /srv/b on n1", "/dev/sdd")
	b.press("Move the pools")
	b.sees("Done.")
	if body := l.lastRequest(call); body != `{"replace":[{"node":"n1","pool":"/srv/b","by":"/dev/sdd"}]}` {
		t.Error(body)
	}

	disks(`,"plain_pools":["/srv/b"]`, `"waits":"it is another disk",
		"spares":[{"node":"n1","pool":"/srv/b","by":"/dev/sdd","state":"waiting","why":"it is another disk"}]`)
	b.sees("It is another disk", "New disk for /srv/b on n1")

	disks("", `"left":["Overwrite the old pools.","Run pmsapp cluster rekey."]`)
	b.sees("This is left for you to do:", "Overwrite the old pools.")
	b.look("encryption end")
	b.do("opening the nodes", chromedp.Navigate(s.URL+"/#/nodes"))
	b.tab("Encryption")
	b.sees("All disks are encrypted.")
	b.press("Shut down cluster…")
	b.sees("Disk encryption is on. It needs the sheet.")
	b.look("encryption shutdown")
}
