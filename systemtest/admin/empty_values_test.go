package admin

import (
	"net/http"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// completeWithoutKeys has the calls for which the body {} says all that they need. The path names what they are about,
// or they change nothing then.
const completeWithoutKeys = `/v1/leader/transfer /v1/tokens /v1/nodes/{name}/drain /v1/trash/{name}/restore
	/v1/volumes/{name}/scrub /v1/volumes/{name}/resync /v1/volumes/{name}/flatten /v1/volumes/{name}/force
	/v1/volumes/{name}/withdraw /v1/volumes/{name}/labels /v1/volumes/{name}/snapshots/{snapshot}
	/v1/volumes/{name}/snapshots/{snapshot}/restore /v1/volumes/{name}/snapshots/{snapshot}/export
	/v1/schedules/{name} /v1/access/{name} /v1/space /v1/resync /v1/rules /v1/nodes/{name}/maintenance
	/v1/repositories/{name} /v1/repositories/{name}/verify /v1/repositories/{name}/restore
	/v1/backups/{volume}/{backup}/restore /v1/backups/{volume}/{backup}/restore-files /v1/nodes/{name}/rejoin
	/v1/connectors/{name}/report /v1/standby/invite /v1/standby/settings /v1/virtual-address/reset
	/v1/cluster/force-volumes /v1/catalog/sheet /v1/volumes/{name}/take-kept-blocks`

// checkEmptyBodies sends an empty body, null and {} to all other calls that take a body. Each is refused. The cluster
// has the host h1, and the volume.
func checkEmptyBodies(r *rest, volume string) {
	r.t.Helper()
	r.must("POST", "/v1/shares", api.NewRequest(), `{"name":"files","size":4194304,"replicas":1}`, nil)
	r.must("POST", "/v1/snapshots", api.NewRequest(), `{"volumes":["files"],"name":"s"}`, nil)
	r.must("POST", "/v1/users", api.NewRequest(), `{"name":"anna","role":"admin","password":"a long password"}`, nil)
	names := strings.NewReplacer("volumes/{name}", "volumes/"+volume, "shares/{name}", "shares/files", "hosts/{name}",
		"hosts/h1", "nodes/{name}", "nodes/node2", "users/{name}", "users/anna", "{", "", "}", "")
	var described struct {
		Paths map[string]struct{ Post struct{ RequestBody any } }
	}
	r.must("GET", "/v1/openapi.json", "", "", &described)
	tried := 0
	for path, calls := range described.Paths {
		// Failed logins would make this address wait. A follower does not forward the standby's stream.
		if calls.Post.RequestBody == nil || slices.Contains(strings.Fields(completeWithoutKeys), path) ||
			strings.HasPrefix(path, "/v1/login") || path == "/v1/standby/changes" {
			continue
		}
		for _, body := range []string{"", "null", "{}"} {
			tried++
			status, output := r.call("POST", names.Replace(path), api.NewRequest(), body, nil)
			if status < http.StatusBadRequest || status >= http.StatusInternalServerError {
				r.t.Errorf("%s with %q: %d %s", path, body, status, output)
			}
		}
	}
	if tried < 90 {
		r.t.Errorf("only %d calls were tried", tried)
	}
	r.refuses(400, "pool is empty", "POST", "/v1/nodes/node2/drain", `{"pool":""}`)
	r.refuses(400, "path is empty", "POST", "/v1/volumes/files/snapshots/s/restore", `{"path":""}`)
	for _, body := range []string{"", "{}"} {
		r.must("POST", "/v1/volumes/files/snapshots/s/restore", api.NewRequest(), body, nil)
	}
	r.refuses(400, "nothing has the name", "DELETE", "/v1/volumes/files/snapshots/..", "")
	r.must("DELETE", "/v1/shares/files?purge=1", api.NewRequest(), "", nil)
}
