package appliance_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/extensions"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/appliance/setup/bootstrap"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/porttest"
)

// usualBytesPerVolume is what a call may allocate for each volume of the site, unless it is in costlyCalls.
const usualBytesPerVolume = 3000

// costlyCalls has the bytes per volume of the calls that describe or judge all volumes, or copy the catalog's map.
// Each limit is about half above what the call needs.
var costlyCalls = map[string]uint64{
	"GET /metrics":                       37_000,
	"GET /v1/catalog":                    43_000,
	"GET /v1/history":                    22_000,
	"GET /v1/site":                       15_000,
	"GET /v1/status":                     25_000,
	"GET /v1/tunables/forecast":          8_000,
	"GET /v1/volumes":                    11_000,
	"GET /v1/volumes/vm0/history":        15_000,
	"GET /v1/volumes/vm0/host-scripts":   5_500,
	"POST /v1/rehearsal?site_file_run=1": 4_500,
	"POST /v1/volumes/vm0/settings":      12_500,
}

func TestCallsAllocateLittleForEachVolume(t *testing.T) {
	if testing.Short() {
		t.Skip("it creates 1,000 volumes")
	}

	const few, many = 10, 1000

	n := serveNode(t)
	n.createVolumes(0, few)
	small := n.measureCalls()
	n.createVolumes(few, many)

	for call, large := range n.measureCalls() {
		limit, isCostly := costlyCalls[call]
		if !isCostly {
			limit = usualBytesPerVolume
		}

		if got := (large - min(large, small[call])) / (many - few); got > limit {
			t.Errorf("%s: expected at most %d bytes for each volume, got %d", call, limit, got)
		}
	}
}

// ownNode is a node that runs in the test's process, so that its allocations can be counted.
type ownNode struct {
	t              *testing.T
	address, token string
	pool           string
	client         *http.Client
}

func serveNode(t *testing.T) *ownNode {
	dir := t.TempDir()
	file, port := filepath.Join(dir, "pmsapp.toml"), func() string { return porttest.Reserve(t, "127.0.0.1") }
	text := fmt.Appendf(nil, "name = 'node1'\nstate = '%s/state'\npools = ['%s/pool']\n[address]\n"+
		"cluster = '%s'\napi = '%s'\nportal = '%s'\n", dir, dir, port(), port(), port())

	err := errors.Join(os.Mkdir(dir+"/state", 0o700), os.Mkdir(dir+"/pool", 0o700), os.WriteFile(file, text, 0o600))
	if err != nil {
		t.Fatal(err)
	}

	cfg, err := config.Load(file)
	if err != nil {
		t.Fatal(err)
	}

	if _, err := bootstrap.Init(t.Context(), cfg, nil); err != nil {
		t.Fatal(err)
	}

	token, err := os.ReadFile(dir + "/state/admin.token")
	if err != nil {
		t.Fatal(err)
	}

	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		check := func(context.Context) warning.Findings { return warning.Findings{} }
		if err := appliance.Serve(t.Context(), file, io.Discard, check, extensions.All); err != nil {
			t.Error(err)
		}
	})

	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	t.Cleanup(transport.CloseIdleConnections)

	return &ownNode{t, cfg.Address.API, strings.TrimSpace(string(token)), dir + "/pool",
		&http.Client{Transport: transport}}
}

// send makes a call such as "GET /v1/status", and returns its status. That is 0 if the node has not answered.
func (n *ownNode) send(call, body string) int {
	status, _ := n.exchange(call, body)

	return status
}

// exchange is like send, and also returns the answer to a call with a body.
func (n *ownNode) exchange(call, body string) (status int, answer []byte) {
	method, path, _ := strings.Cut(call, " ")

	request, err := http.NewRequest(method, "https://"+n.address+path, strings.NewReader(body))
	if err != nil {
		n.t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+n.token)
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Idempotency-Key", api.NewRequest())

	response, err := n.client.Do(request)
	if err != nil {
		return 0, nil
	}
	defer response.Body.Close()

	if body == "" { // A long list must not count as the node's allocations.
		_, _ = io.Copy(io.Discard, response.Body)
	} else {
		answer, _ = io.ReadAll(response.Body)
	}

	return response.StatusCode, answer
}

// createVolumes repeats each call for a while, because the node may still be starting.
func (n *ownNode) createVolumes(first, end int) {
	for i := first; i < end; i++ {
		body := fmt.Sprintf(`{"name": "vm%d", "size": 8388608, "replicas": 1,
			"export": {"paths": "nodes", "initiators": ["iqn.2020-01.org.example:host"], "addresses": ["192.0.2.1"]}}`, i)

		status := 0
		isMade := func() bool { status = n.send("POST /v1/volumes", body); return status/100 == 2 }
		if !await.Within(n.t.Context(), time.Minute, isMade) {
			n.t.Fatalf("expected the volume vm%d to be created, got the status %d", i, status)
		}
	}
}

// measureCalls returns how many bytes each call allocates. It makes all calls that read the site or one volume, a
// change, and its rehearsal as a step of a site's file.
func (n *ownNode) measureCalls() map[string]uint64 {
	declared, err := os.ReadFile("api/testdata/calls.txt")
	if err != nil {
		n.t.Fatal(err)
	}

	bodies := map[string]string{
		"POST /v1/volumes/vm0/settings": `{"note": "new"}`,
		"POST /v1/rehearsal?site_file_run=1": `{"method": "POST", "path": "/v1/volumes/vm0/settings",
			"body": {"note": "rehearsed"}}`,
	}

	// These examine the machine, or take seconds on purpose.
	leftOut := []string{"/v1/disks", "/v1/luns/verify", "/v1/support", "/v1/volumes/vm0/trace", "/v1/load",
		"/v1/load/shares"}

	for line := range strings.Lines(string(declared)) {
		words := strings.Fields(strings.Replace(line, "/v1/volumes/{name}", "/v1/volumes/vm0", 1))
		if words[0] == http.MethodGet && !strings.Contains(words[1], "{") && !slices.Contains(leftOut, words[1]) {
			bodies["GET "+words[1]] = ""
		}
	}

	allocated := map[string]uint64{}
	for call, body := range bodies {
		allocated[call] = math.MaxUint64

		for range 5 { // The least result has the least of the node's background work.
			var before, after runtime.MemStats

			runtime.ReadMemStats(&before)
			status := n.send(call, body)
			runtime.ReadMemStats(&after)

			if body != "" && status != http.StatusOK {
				n.t.Fatalf("%s: expected the status 200, got %d", call, status)
			}

			allocated[call] = min(allocated[call], after.TotalAlloc-before.TotalAlloc)
		}
	}

	return allocated
}
