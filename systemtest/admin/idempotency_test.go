package admin

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestIdempotencyKeys: a call that is repeated because its answer was lost gets the first answer again. This is also so
// if the object that it named is gone by then, or if there is a new one with the same name. A different call with the
// same Idempotency-Key is refused.
func TestIdempotencyKeys(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}
	c := testsite.New(t, testsite.Options{Nodes: 3, Witness: true})
	r := newREST(t, c, 0)
	r.web = &http.Client{Transport: acceptingHarms{r.web.Transport}}
	used := func(method, path, key, body string) {
		t.Helper()
		if status, output := r.call(method, path, key, body, nil); status != 409 ||
			!strings.Contains(output, "Idempotency-Key") {
			t.Errorf("%s %s %s under the key of another call: %d %s", method, path, body, status, output)
		}
	}
	const a, b = `{"name":"a","size":67108864,"replicas":2}`, `{"name":"b","size":67108864,"replicas":2}`
	made := api.NewRequest()
	r.must("POST", "/v1/volumes", made, a, nil)
	r.must("POST", "/v1/volumes", api.NewRequest(), b, nil)
	used("POST", "/v1/volumes", made, `{"name":"a","size":134217728,"replicas":2}`)
	used("POST", "/v1/shares", made, a)

	hosts, luns, gone := api.NewRequest(), api.NewRequest(), api.NewRequest()
	r.must("POST", "/v1/hosts", hosts, `{"name":"h1","iqns":["iqn.2026-11.example:h1"],"addresses":["192.0.2.1"]}`, nil)
	r.must("POST", "/v1/hosts", hosts, `{"iqns":["iqn.2026-11.example:h1"],"addresses":["192.0.2.1"],"name":"h1"}`, nil)
	used("POST", "/v1/hosts", hosts, `{"name":"h2","iqns":["iqn.2026-11.example:h2"],"addresses":["192.0.2.1"]}`)
	used("DELETE", "/v1/hosts/h1", hosts, "")
	r.must("POST", "/v1/luns", luns, `{"volume":"a","addresses":["127.0.0.0/8"]}`, nil)
	used("POST", "/v1/luns", luns, `{"volume":"b","addresses":["127.0.0.0/8"]}`)
	used("DELETE", "/v1/luns/a", luns, "")
	r.must("POST", "/v1/luns", api.NewRequest(), `{"volume":"b","addresses":["127.0.0.0/8"]}`, nil)
	r.must("DELETE", "/v1/luns/a", gone, "", nil)
	r.must("DELETE", "/v1/luns/a", gone, "", nil)
	used("DELETE", "/v1/luns/b", gone, "")

	// If there is a new replica on the same node, a repeated removal must not remove it.
	from, snapshot := c.Nodes[1].Config.Name, api.NewRequest()
	gone = api.NewRequest()
	remove := func() { r.must("DELETE", "/v1/volumes/a/replicas/"+from, gone, "", nil) }
	remove()
	replicas := func(n int) {
		t.Helper()
		c.AwaitStatus("the replicas", func(s api.Status) bool {
			for _, v := range s.Volumes {
				if v.Name == "a" {
					return len(v.Replicas) == n && len(v.Gone) == 0 &&
						!slices.ContainsFunc(v.Replicas, func(p api.Replica) bool { return p.State != "in sync" })
				}
			}
			return false
		})
	}
	replicas(1)
	remove()
	r.must("POST", "/v1/volumes/a/replicas", api.NewRequest(), `{"node":"`+from+`"}`, nil)
	replicas(2)
	remove()
	var v api.Volume
	if r.must("GET", "/v1/volumes/a", "", "", &v); len(v.Replicas) != 2 {
		t.Errorf("a repeated removal has taken away what came later: %+v", v.Replicas)
	}

	r.must("POST", "/v1/snapshots", snapshot, `{"volumes":["a"],"name":"s"}`, nil)
	used("POST", "/v1/snapshots", snapshot, `{"volumes":["b"],"name":"s"}`)

	gone = api.NewRequest()
	witness := c.Nodes[2].Config.Name
	c.Must(c.Terminate(2, local.Timeout))
	r.must("DELETE", "/v1/nodes/"+witness, gone, "", nil)
	r.must("DELETE", "/v1/nodes/"+witness, gone, "", nil)
	if status, output := r.call("DELETE", "/v1/nodes/"+witness, api.NewRequest(), "", nil); status != 404 {
		t.Errorf("a node that is gone is removed: %d %s", status, output)
	}
}
