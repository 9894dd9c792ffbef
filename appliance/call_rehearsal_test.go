package appliance_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// These handlers run in a rehearsal only because each asks requests.Proposer.Judge before its first effect. Nothing
// else makes their verdicts say that they are not judged.
func TestCallsWithAPlanStopAtTheJudge(t *testing.T) {
	n := serveNode(t)
	n.createVolumes(0, 1)

	if status := n.send("POST /v1/snapshots", `{"volumes": ["vm0"], "name": "old"}`); status != http.StatusOK {
		t.Fatalf("expected a snapshot, got the status %d", status)
	}

	pool := fmt.Sprintf(`{"pool": %q}`, n.pool)

	for _, c := range [][2]string{
		{"POST /v1/cluster/shutdown", `{}`},
		{"POST /v1/cluster/upgrade/apply", `{}`},
		{"POST /v1/drill", `{"kind": "process", "leader": "node1"}`},
		{"POST /v1/encryption/disks", `{}`},
		{"POST /v1/leader/transfer", `{}`},
		{"POST /v1/nodes/node1/maintenance", `{}`},
		{"POST /v1/nodes/node1/drain", `{}`},
		{"POST /v1/nodes/node1/remove-pool", pool},
		{"POST /v1/nodes/node1/replace-pool", pool},
		{"DELETE /v1/users/anna/second-factor", `{}`},
		{"DELETE /v1/volumes/vm0", `{}`},
		{"DELETE /v1/volumes/vm0?unexport=1", `{}`},
		{"DELETE /v1/volumes/vm0/replicas/node1", `{}`},
		{"POST /v1/volumes/vm0/replicas", `{"instead": "node1"}`},
		{"POST /v1/volumes/vm0/replicas", fmt.Sprintf(`{"instead": "node1", "pool": %q}`, n.pool)},
		{"POST /v1/volumes/vm0/force", `{"replica": "node1", "confirm": "vm0"}`},
		{"POST /v1/volumes/vm0/withdraw", `{"confirm": "vm0"}`},
		{"POST /v1/volumes/vm0/rename", `{"name": "other"}`},
		{"POST /v1/volumes/vm0/take-kept-blocks", `{}`},
		{"POST /v1/imports/vm0/finish", `{"writer": "w"}`},
		{"POST /v1/snapshots", `{"volumes": ["vm0"]}`},
		{"POST /v1/volumes/vm0/snapshots/old", `{"name": "older"}`},
		{"POST /v1/volumes/vm0/snapshots/old/restore", `{}`},
	} {
		method, path, _ := strings.Cut(c[0], " ")
		status, answer := n.exchange("POST /v1/rehearsal",
			fmt.Sprintf(`{"method": %q, "path": %q, "body": %s}`, method, path, c[1]))

		var verdict api.Verdict
		if err := json.Unmarshal(answer, &verdict); err != nil || status != http.StatusOK || verdict.Judged {
			t.Errorf("expected the rehearsal of %s to end at the judge, got %d %s", c, status, answer)
		}
	}

	if status := n.send("GET /v1/volumes/vm0/snapshots/old", ""); status != http.StatusOK {
		t.Errorf("expected the volume and its snapshot to be left, got the status %d", status)
	}
}
