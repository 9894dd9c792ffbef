package admin

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// rest calls the API of a node like a program that uses only HTTP.
type rest struct {
	t           *testing.T
	base, token string
	web         *http.Client
}

func newREST(t *testing.T, c *testsite.Site, node int) *rest {
	t.Helper()
	token, err := os.ReadFile(c.TokenFile())
	if err != nil {
		t.Fatal(err)
	}
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	t.Cleanup(web.CloseIdleConnections)
	return &rest{t, "https://" + c.Nodes[node].Config.Address.API, strings.TrimSpace(string(token)), web}
}

// call makes a call with an Idempotency-Key, and decodes the answer into out unless that is nil. It returns the
// status, and the body of the answer if the call failed.
func (r *rest) call(method, path, key, body string, out any) (int, string) {
	r.t.Helper()
	q, err := http.NewRequestWithContext(context.Background(), method, r.base+path, strings.NewReader(body))
	if err != nil {
		r.t.Fatal(err)
	}
	q.Header.Set("Authorization", "Bearer "+r.token)
	q.Header.Set("Idempotency-Key", key)
	a, err := r.web.Do(q)
	if err != nil {
		r.t.Fatal(err)
	}
	defer a.Body.Close()
	b, err := io.ReadAll(a.Body)
	if err != nil {
		r.t.Fatal(err)
	}
	if a.StatusCode != http.StatusOK {
		return a.StatusCode, string(b)
	}
	if out != nil {
		if err := json.NewDecoder(bytes.NewReader(b)).Decode(out); err != nil {
			r.t.Fatalf("%s %s: %v: %.200s", method, path, err, b)
		}
	}
	return a.StatusCode, ""
}

// must makes a call that must succeed.
func (r *rest) must(method, path, key, body string, out any) {
	r.t.Helper()
	if status, output := r.call(method, path, key, body, out); status != http.StatusOK {
		r.t.Fatalf("%s %s: %d %s", method, path, status, output)
	}
}

// refuses makes a call that must fail with this status and these words.
func (r *rest) refuses(status int, words, method, path, body string) {
	r.t.Helper()
	if got, output := r.call(method, path, api.NewRequest(), body, nil); got != status || !strings.Contains(output,
		words) {
		r.t.Errorf("%s %s: %d %s, want %d and %q", method, path, got, output, status, words)
	}
}

// TestREST does what a plugin of a hypervisor does. One call makes a volume that a host can use, one call deletes it,
// and lists can be filtered. A repeated call with the same key has no second effect.
func TestREST(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}
	c := testsite.New(t, testsite.Options{Nodes: 3, Witness: true})
	r, other := newREST(t, c, 0), newREST(t, c, 1)
	r.must("POST", "/v1/hosts", api.NewRequest(), `{"name":"h1","iqns":["iqn.2026-11.example:h1"],"addresses":["192.0.2.1"]}`, nil)

	body := `{"name":"vm-101-disk-0","size":67108864,"replicas":2,"note":"a\nb","labels":{"guest":"101"},
		"export":{"initiators":["iqn.2026-11.example:h1"],"addresses":["192.0.2.1"]}}`
	key := api.NewRequest()
	var v, again api.Volume
	r.must("POST", "/v1/volumes", key, body, &v)
	other.must("POST", "/v1/volumes", key, body, &again)
	if v.LUN == nil || v.LUN.Initiators[0] != "iqn.2026-11.example:h1" || v.Note != "a\nb" ||
		v.Labels["guest"] != "101" || len(v.Replicas) != 2 || again.ID != v.ID {
		t.Errorf("%+v, repeated %+v", v, again)
	}
	const second = `{"name":"vm-102-disk-0","size":67108864,"replicas":2,"hosts":["h1"]}`
	key = api.NewRequest()
	r.must("POST", "/v1/volumes", key, `{"name":"plain","size":67108864,"replicas":1}`, nil)
	if status, output := r.call("POST", "/v1/volumes", key, second, nil); status != 409 {
		t.Errorf("the key of one volume makes another: %d %s", status, output)
	}
	maps := func(name string) int {
		var v api.Volume
		r.must("GET", "/v1/volumes/"+name, "", "", &v)
		return len(v.Maps)
	}
	if maps("plain") > 0 {
		t.Error("a host that was to have one volume has got another")
	}
	r.must("DELETE", "/v1/volumes/plain?unexport=1&purge=1", api.NewRequest(), "", nil)
	r.must("POST", "/v1/volumes", api.NewRequest(), second, &v)
	if len(v.Maps) != 1 || v.Maps[0].LUN != 1 {
		t.Errorf("%+v", v.Maps)
	}

	checkVirtual(t, c, r.token)
	checkEmptyBodies(other, "vm-102-disk-0")

	// An impossible request is refused before a volume is made.
	r.refuses(404, `there is no host`, "POST", "/v1/volumes",
		`{"name":"vm-103-disk-0","size":67108864,"replicas":2,"hosts":["h1","h2"]}`)
	r.refuses(400, "not an iSCSI name", "POST", "/v1/volumes",
		`{"name":"vm-103-disk-0","size":67108864,"replicas":2,"export":{"initiators":["h1"]}}`)
	r.refuses(400, "a volume is exported by itself, or a LUN of hosts", "POST", "/v1/volumes",
		`{"name":"vm-103-disk-0","size":67108864,"replicas":2,"export":{},"hosts":["h1"]}`)
	r.refuses(400, "bytes of text are allowed", "POST", "/v1/volumes", fmt.Sprintf(
		`{"name":"vm-103-disk-0","size":67108864,"replicas":2,"note":%q}`, strings.Repeat("n", 2000)))
	r.refuses(404, "vm-103-disk-0", "GET", "/v1/volumes/vm-103-disk-0", "")

	names := func(query string) (out []string) {
		var list []api.Volume
		other.must("GET", "/v1/volumes"+query, "", "", &list)
		for _, v := range list {
			out = append(out, v.Name)
		}
		return out
	}
	for query, want := range map[string][]string{"": {"vm-101-disk-0", "vm-102-disk-0"},
		"?prefix=vm-102-": {"vm-102-disk-0"}, "?prefix=x": nil, "?limit=1": {"vm-101-disk-0"},
		"?limit=1&after=vm-101-disk-0": {"vm-102-disk-0"}} {
		if got := names(query); !slices.Equal(got, want) {
			t.Errorf("volumes%s: %q, want %q", query, got, want)
		}
	}
	r.refuses(400, `limit: \"x\" is not a number`, "GET", "/v1/volumes?limit=x", "")

	// One call unexports and deletes a volume. If it is repeated, it does not touch a newer volume of the same name.
	r.refuses(409, "is exported: hosts may be using it", "DELETE", "/v1/volumes/vm-101-disk-0", "")
	// A refused deletion must not disconnect any host.
	r.must("POST", "/v1/snapshots", api.NewRequest(), fmt.Sprintf(`{"volumes":["vm-102-disk-0"],"name":"s",
		"locked_until":%q}`, time.Now().Add(time.Hour).Format(time.RFC3339)), nil)
	r.refuses(409, "snapshot", "DELETE", "/v1/volumes/vm-102-disk-0?unexport=1&purge=1", "")
	if maps("vm-102-disk-0") != 1 {
		t.Error("a deletion that was refused has taken the volume from its host")
	}
	for _, name := range []string{"vm-101-disk-0", "vm-102-disk-0"} {
		end := api.NewRequest()
		r.must("DELETE", "/v1/volumes/"+name+"?unexport=1", end, "", nil)
		other.must("DELETE", "/v1/volumes/"+name+"?unexport=1", end, "", nil)
		r.must("POST", "/v1/volumes", api.NewRequest(), `{"name":"`+name+`","size":67108864,"replicas":1}`, nil)
		r.must("DELETE", "/v1/volumes/"+name+"?unexport=1", end, "", nil)
		if got := names("?prefix=" + name); !slices.Equal(got, []string{name}) {
			t.Errorf("a repeated deletion has ended another volume: %q", got)
		}
		end = api.NewRequest()
		r.must("DELETE", "/v1/volumes/"+name+"?purge=1", end, "", nil)
		r.must("DELETE", "/v1/volumes/"+name+"?purge=1", end, "", nil)
	}
	var trash []api.Trashed
	r.must("GET", "/v1/trash?prefix=vm-101-", "", "", &trash)
	if len(trash) != 1 {
		t.Errorf("%+v", trash)
	}
	r.refuses(404, "there is no volume", "DELETE", "/v1/volumes/vm-101-disk-0", "")
}

// checkVirtual checks that a program that trusts the cluster's CA accepts the certificate at the virtual address.
func checkVirtual(t *testing.T, c *testsite.Site, token string) {
	t.Helper()
	host, _, err := net.SplitHostPort(c.Virtual)
	if err != nil {
		t.Fatal(err)
	}
	s := c.AwaitStatus("a leader", func(s api.Status) bool { return s.Leader != "" })
	_, port, err := net.SplitHostPort(c.Nodes[c.Index(s.Leader)].Config.Address.API)
	if err != nil {
		t.Fatal(err)
	}
	at := net.JoinHostPort(host, port)
	first, err := tls.Dial("tcp", at, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	shown := first.ConnectionState().PeerCertificates
	first.Close()
	ca := shown[len(shown)-1]
	sum := sha256.Sum256(ca.Raw)
	if !strings.HasSuffix(token, "."+base64.RawURLEncoding.EncodeToString(sum[:])) {
		t.Fatal("the chain does not end with the CA of the token")
	}
	roots := x509.NewCertPool()
	roots.AddCert(ca)
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	defer web.CloseIdleConnections()
	r := &rest{t, "https://" + at, token, web}
	var got api.Status
	if r.must("GET", "/v1/status", "", "", &got); got.Leader != s.Leader {
		t.Errorf("at the virtual address: %+v", got)
	}
}
