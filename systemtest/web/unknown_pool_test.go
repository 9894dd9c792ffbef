package web

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/pmsapp/pmsapp/appliance/web"
)

// An admin who reads that a disk does not work may pull it out, although it has the only replica.
func TestDiskOfASlowNodeIsNotCalledFailed(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a browser")
	}

	l, address := serveDiskGuide(t)
	onlyOnN1 := strings.ReplaceAll(sampleStatus, `"node":"n2"`, `"node":"n1"`)
	report := func(state string, isJoined bool) {
		fields := fmt.Sprintf(`"state":%q,"joined":%t`, state, isJoined)
		l.setResponse("/v1/status", strings.Replace(onlyOnN1, `"state":"ok"`, fields, 1))
	}

	b := open(t)

	report("absent", true)
	b.do("opening the guide", chromedp.Navigate(address))
	b.sees("Remove the pool…")

	report("unknown", true)
	b.sees("Unless one new disk holds all its data")

	inactive := `"state":"absent","joined":true,"findings":[{"kind":"inactive"}]`
	l.setResponse("/v1/status", strings.Replace(onlyOnN1, `"state":"ok"`, inactive, 1))
	b.until("no offer for an inactive pool", `!document.body.innerText.includes(%q)`, "This pool has several disks")
}

const replaceDiskPath = "/v1/repairs/replace-disk"

// diskRepair is the replacement of the pool with an id, at the step with the index next. The result has the index 3.
func diskRepair(id string, next int) string {
	return fmt.Sprintf(`{"choices":{"id":%q},"next":%d,"done":%t,"steps":[{"title":"Choose","done":true},
		{"title":"Pick","form":"replace-disk","done":%t},
		{"title":"Copy","warnings":["Waiting: n2 is slow."],"done":%[3]t},
		{"title":"Result","text":["The disk is replaced."]}]}`, id, next, next > 2, next > 1)
}

// serveDiskGuide returns a stand-in for the leader, and the address of the guide that replaces the disk of n1.
func serveDiskGuide(t *testing.T) (*leader, string) {
	t.Helper()

	l := &leader{requests: map[string]string{}, responses: map[string]string{
		"/v1/login": `{"name":"the admin token","role":"admin"}`, "/v1/events": "[]", "/v1/trash": "[]",
		"/v1/status": sampleStatus, "/v1/disks": `{"silent":[],"disks":[]}`,
		replaceDiskPath: diskRepair("p1", 1)}}

	page, err := web.New(l)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewTLSServer(page)
	t.Cleanup(server.Close)

	return l, server.URL + "/#/repairs/replace-disk?node=n1&pool=/srv/a"
}
