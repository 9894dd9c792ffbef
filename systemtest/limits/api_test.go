package limits

import (
	"net/http"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestAPITakesLargestBodies(t *testing.T) {
	s := newSite(t, testsite.Options{Nodes: 1, NFS: true}, usage{volumes: 1})
	client := s.Client()
	s.Succeeds(client.AddUser(s.Ctx, api.NewUser{Name: "anna", Role: "operator", Password: "a long and odd sentence"}))

	for _, call := range []struct {
		path, body string
		limit      int
	}{
		{"/v1/volumes", `{"name": "v", "size": 1048576, "replicas": 1}`, mib},
		{"/v1/login", `{"user": "anna", "password": "a long and odd sentence"}`, 8 * kib},
	} {
		body := strings.Repeat(" ", call.limit-len(call.body)) + call.body

		if got := s.post(call.path, " "+body); got != http.StatusBadRequest {
			t.Errorf("expected %s to refuse %d bytes, got the status %d", call.path, call.limit+1, got)
		}

		if got := s.post(call.path, body); got >= http.StatusMultipleChoices {
			t.Errorf("expected %s to take %d bytes, got the status %d", call.path, call.limit, got)
		}
	}

	s.Succeeds(client.CreateShare(s.Ctx, api.NewVolume{Name: "files", Size: gib, Replicas: 1}))

	upload, err := client.BeginUpload(s.Ctx, "files", api.NewUpload{Path: "image", Size: 2 * api.MaxUpload})
	s.Must(err)

	s.expectRefusal(client.WriteUpload(s.Ctx, "files", upload, 0, make([]byte, api.MaxUpload+1)), "at most")
	s.Must(client.WriteUpload(s.Ctx, "files", upload, 0, make([]byte, api.MaxUpload)))
}

// post sends a body of JSON to the first node, and returns the status of the answer.
func (s *site) post(path, body string) int {
	s.T.Helper()

	url := "https://" + s.Nodes[0].Config.Address.API + path

	request, err := http.NewRequestWithContext(s.Ctx, http.MethodPost, url, strings.NewReader(body))
	s.Must(err)

	request.Header.Set("Authorization", "Bearer "+s.Client().Token())
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Idempotency-Key", api.NewRequest())

	answer, err := s.Client().Transport().RoundTrip(request)
	s.Must(err)
	defer answer.Body.Close()

	return answer.StatusCode
}
