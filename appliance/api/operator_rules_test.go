package api

import (
	"crypto/sha256"
	"net/http"
	"strings"
	"testing"
)

// TestDeletingForGood tries each way to delete data without the trash. If the rules forbid it, an operator and a
// plugin are refused, and an admin is not.
func TestDeletingForGood(t *testing.T) {
	token := sha256.Sum256([]byte("init"))
	for _, c := range []struct {
		path    string
		forGood bool
	}{
		{"/v1/volumes/csi-1", false},
		{"/v1/volumes/csi-1?unexport=1", false},
		{"/v1/volumes/csi-1?purge=1", true},
		{"/v1/volumes/csi-1?unexport=1&purge=true", true}, // any value of purge counts as true
		{"/v1/shares/csi-1", false},
		{"/v1/shares/csi-1?purge=1", true},
		{"/v1/trash/csi-1", true},
	} {
		for _, rule := range []string{ByAdmins, ByOperators} {
			for who, bound := range map[string]bool{"operator": true, "plugin": true, "admin": false} {
				f := &fake{leading: true, volumes: map[string]NewVolume{"csi-1": {}},
					tokens: callers(), rules: Rules{DeleteForGood: rule}}
				s := newServer(f, func() [32]byte { return token })
				r, err := http.NewRequest(http.MethodDelete, "https://node"+c.path, http.NoBody)
				if err != nil {
					t.Fatal(err)
				}
				r.Header.Set("Idempotency-Key", strings.Repeat("x", 16))
				r.Header.Set("Authorization", "Bearer "+who)
				w := &recorder{header: http.Header{}}
				s.ServeHTTP(w, r)
				refused := c.forGood && bound && rule == ByAdmins
				if (w.status == http.StatusForbidden) != refused {
					t.Errorf("%s by %s, for %s: %d %s", c.path, who, rule, w.status, &w.body)
				}
				if refused && !strings.Contains(w.body.String(), "only admins may") {
					t.Errorf("%s: the refusal does not say who may: %s", c.path, &w.body)
				}
			}
		}
	}
}

// TestRecordedBefore: a call that may leave the cluster without a quorum is recorded in the event log before it is
// carried out.
func TestRecordedBefore(t *testing.T) {
	w := newWorld(t)
	c := w.client(t, w.as.URL)
	if err := c.ShutdownCluster(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := c.RemoveNode(t.Context(), "n9"); err == nil {
		t.Fatal("there is no such node")
	}
	want := []string{"the admin token at once shut the cluster down (POST /v1/cluster/shutdown)",
		"the admin token at once removed the node n9 (DELETE /v1/nodes/n9)",
		"the admin token removed the node n9 (DELETE /v1/nodes/n9): this failed: no node \"n9\" " +
			"(pmsapp node list)"}
	if strings.Join(w.a.did, "\n") != strings.Join(want, "\n") {
		t.Errorf("%q", w.a.did)
	}
}
