package daemons

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// adminSite is a cluster of three nodes, whose admin reads the warnings and follows their advice.
type adminSite struct {
	*local.Cluster
	t *testing.T
}

func newAdminSite(t *testing.T) adminSite {
	return adminSite{program.Cluster(t, local.Config{Nodes: 3, NFS: true, Thrifty: true}), t}
}

func (s adminSite) await(what string, holds func(api.Status) bool) api.Status {
	s.t.Helper()

	status, err := s.WaitStatus(s.t.Context(), what, local.Timeout, func(status api.Status) bool {
		return status.Leader != "" && status.Answered == status.Leader && holds(status)
	})
	if err != nil {
		s.t.Fatalf("%v; the warnings are %q", err, status.Warnings)
	}

	return status
}

func alertOf(status api.Status, kind string) (api.Alert, bool) {
	i := slices.IndexFunc(status.Alerts, func(a api.Alert) bool { return a.Kind == kind })
	if i < 0 {
		return api.Alert{}, false
	}

	return status.Alerts[i], true
}

// awaitWarning waits for a warning of a kind whose text has all these parts.
func (s adminSite) awaitWarning(kind string, parts ...string) (a api.Alert) {
	s.t.Helper()

	s.await(fmt.Sprintf("the warning %s with %q", kind, parts), func(status api.Status) (stands bool) {
		a, stands = alertOf(status, kind)
		return stands && !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(a.Text, part) })
	})

	return a
}

func (s adminSite) awaitEndOf(kind string) {
	s.t.Helper()

	s.await("the end of the warning "+kind, func(status api.Status) bool {
		_, stands := alertOf(status, kind)
		return !stands
	})
}

// run runs a command as a warning prints it, on the first node, and returns its output.
func (s adminSite) run(command string) string {
	s.t.Helper()

	var out []byte
	args := append(strings.Fields(strings.TrimPrefix(command, "pmsapp ")), "--config", s.Nodes[0].File)

	must(s.t, local.Wait(s.t.Context(), command, local.Timeout, func(ctx context.Context) (_ bool, err error) {
		out, err = exec.CommandContext(ctx, program.Build(s.t), args...).CombinedOutput()
		if err != nil {
			return false, fmt.Errorf("%w: %s", err, out)
		}

		return true, nil
	}))

	return string(out)
}

// restartAll kills all nodes, and starts them again. It first waits until the leader has recorded what it knows.
func (s adminSite) restartAll() {
	s.t.Helper()

	s.await("a leader whose loops have recorded their findings", func(api.Status) bool { return s.hasRecorded() })

	for i := range s.Nodes {
		must(s.t, s.Kill(i))
	}
	for i := range s.Nodes {
		must(s.t, s.Start(i))
	}
}

// hasRecorded tells whether the followers, which know only the catalog, report the leader's losses and repairs.
func (s adminSite) hasRecorded() bool {
	token, err := api.ReadToken(s.TokenFile())
	must(s.t, err)

	seen := map[string]bool{}
	for _, n := range s.Nodes {
		client, err := api.NewClient([]string{n.Config.Address.API}, token)
		must(s.t, err)

		status, err := client.Status(s.t.Context(), true)
		if err != nil {
			return false
		}

		var facts []any
		for _, a := range status.Alerts {
			if slices.Contains([]string{"data-unreadable", "disk-failing"}, a.Kind) {
				facts = append(facts, a.Text)
			}
		}
		for _, n := range status.Nodes {
			for _, p := range n.Pools {
				facts = append(facts, p.RepairedBytes)
			}
		}
		seen[fmt.Sprint(facts)] = true
	}

	return len(seen) == 1
}

// awaitMetric waits until the leader exports a line that begins like this.
func (s adminSite) awaitMetric(line string) {
	s.t.Helper()

	token, err := api.ReadToken(s.TokenFile())
	must(s.t, err)

	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	defer client.CloseIdleConnections()

	s.await("the metric "+line, func(status api.Status) bool {
		address := s.Nodes[s.Index(status.Leader)].Config.Address.API
		request, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, "https://"+address+"/metrics", nil)
		must(s.t, err)
		request.Header.Set("Authorization", "Bearer "+token)

		response, err := client.Do(request)
		if err != nil {
			return false
		}
		defer response.Body.Close()

		page, err := io.ReadAll(response.Body)

		return err == nil && strings.Contains(string(page), "\n"+line)
	})
}

// scrub scrubs the only volume, and returns the report.
func (s adminSite) scrub(name string) api.ScrubReport {
	s.t.Helper()

	var begun api.Scrubbing
	must(s.t, program.RetryOnConflict(s.t.Context(), func(ctx context.Context) (err error) {
		begun, err = s.Client().Scrub(ctx, name, api.NewScrub{Rate: 10000})
		return err
	}))

	status := s.await("the end of the scrub", func(status api.Status) bool {
		scrub := status.Volumes[0].Scrub
		return scrub != nil && scrub.Last != nil && scrub.Last.Request == begun.Request
	})

	return *status.Volumes[0].Scrub.Last
}

// dataFile returns the file with the data of the only replica on a node.
func (s adminSite) dataFile(node int) string {
	s.t.Helper()

	files, err := filepath.Glob(filepath.Join(s.Nodes[node].Config.Pools[0], "replicas", "*", "data"))
	if err != nil || len(files) != 1 {
		s.t.Fatalf("got the data files %q and the error %v, want one file", files, err)
	}

	return files[0]
}

// rot changes n bytes at off in the replicas of some nodes, as failing disks would.
func (s adminSite) rot(off int64, n int, nodes ...int) {
	s.t.Helper()

	for _, node := range nodes {
		f, err := os.OpenFile(s.dataFile(node), os.O_WRONLY, 0)
		must(s.t, err)

		_, err = f.WriteAt(bytes.Repeat([]byte("rot!"), n/4), off)
		must(s.t, errors.Join(err, f.Sync(), f.Close()))
	}
}
