package web

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/web"
	"github.com/pmsapp/pmsapp/internal/await"
)

// TestSwitchingOn: the page switches on NFS and a direct cable, and says why a node does not listen.
func TestSwitchingOn(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a browser")
	}
	const second = `"nodes":[{"id":"2","name":"n2","role":"storage","state":"alive","voter":true,"pools":[]},`
	l := &leader{responses: map[string]string{"/v1/login": `{"name":"the admin token","role":"admin"}`,
		"/v1/status": strings.Replace(sampleStatus, `"nodes":[`, second, 1), "/v1/shares": "[]",
		"/v1/nfs": `{"port":2049,"nodes":[{"name":"n1","fault":"the port is in use"}]}`,
		"/v1/cables": `[{"subnet":"10.10.12.0/24","ends":[{"node":"n1","address":"10.10.12.1/24"},
			{"node":"n2","address":"10.10.12.2/24"}]}]`}, requests: map[string]string{}}
	page, err := web.New(l)
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewTLSServer(page)
	t.Cleanup(s.Close)
	sent := func(path, body string) {
		t.Helper()
		if !await.Within(t.Context(), local.Timeout, func() bool { return l.lastRequest("POST "+path) == body }) {
			t.Fatalf("%s has got %q", path, l.lastRequest("POST "+path))
		}
	}
	b := open(t)
	b.do("opening the shares", chromedp.Navigate(s.URL+"/#/shares"))
	b.sees("NFS is off", "n1: the port is in use")
	b.press("Switch NFS on…")
	b.types("Port", "2050")
	b.look("nfs-on")
	b.press("Switch NFS on")
	sent("/v1/nfs", `{"on":true,"port":2050}`)

	b.press("Nodes and pools")
	b.tab("Network")
	b.sees("n1 (10.10.12.1) and n2 (10.10.12.2)")
	b.look("cables")
	b.press("Use it…")
	b.closes("Use it")
	sent("/v1/cables", `{"subnet":"10.10.12.0/24","used":true}`)
}
