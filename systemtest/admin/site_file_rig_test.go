package admin

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/cli/sitefile"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// fileSite is a site with a folder for its file, and a server that takes notifications and heartbeats.
type fileSite struct {
	*testsite.Site
	folder, server string
}

func newFileSite(t *testing.T, nodes int) fileSite {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(server.Close)

	s := fileSite{testsite.New(t, testsite.Options{Nodes: nodes}), t.TempDir(), server.URL}
	s.AwaitHealthy()

	s.save("password", "correct horse battery 9\n")
	s.save("chap", "the first secret\n")
	s.save("other", "the second secret\n")
	s.save("url", server.URL+"/first\n")

	return s
}

// expand fills in $DIR and $URL.
func (s fileSite) expand(text string) string {
	return strings.NewReplacer("$DIR", s.folder, "$URL", s.server).Replace(text)
}

func (s fileSite) save(name, text string) string {
	s.T.Helper()

	file := filepath.Join(s.folder, name)
	s.Must(os.MkdirAll(filepath.Dir(file), 0o700))
	s.Must(os.WriteFile(file, []byte(s.expand(text)), 0o600))

	return file
}

// site runs pmsapp site diff or apply with a file. It accepts only the harms that the flags name.
func (s fileSite) site(command, text string, flags ...string) (plan sitefile.Plan, status int) {
	s.T.Helper()

	cmd := s.Command(s.Ctx, "site "+command+" --json", append(flags, s.save("site.yaml", text))...)
	cmd.Env = append(cmd.Environ(), "PMSAPP_ACCEPT=")

	var complaints bytes.Buffer
	cmd.Stderr = &complaints

	out, _ := cmd.Output() // The caller gets the status.
	if err := json.NewDecoder(bytes.NewReader(out)).Decode(&plan); err != nil || plan.Steps == nil {
		s.T.Fatalf("expected a plan from site %s, got %s%s for\n%s", command, out, &complaints, text)
	}

	return plan, cmd.ProcessState.ExitCode()
}

// expect is like site, and checks the exit status and that the plan has some words.
func (s fileSite) expect(status int, words, command, text string, flags ...string) {
	s.T.Helper()

	plan, got := s.site(command, text, flags...)
	if printed := describePlan(plan); got != status || !strings.Contains(printed, words) {
		s.T.Fatalf("expected site %s %v to end with %d and to say %q, got %d and %s", command, flags, status, words,
			got, printed)
	}
}

// describePlan returns the JSON of a plan without its unchanged steps.
func describePlan(plan sitefile.Plan) string {
	steps := plan.Steps

	plan.Steps = nil
	for _, step := range steps {
		if step.Result != sitefile.Unchanged {
			plan.Steps = append(plan.Steps, step)
		}
	}

	printed, _ := json.Marshal(plan) // It was decoded from JSON.

	return string(printed)
}

// wholeSite has an object of each kind that a cluster on the loopback interface can have.
const wholeSite = `format: 1
repositories: {nas: {address: $DIR/nas, node: node1}}
address_groups: {lab: {pc1: {addresses: 192.0.2.7}, pc2: {addresses: 192.0.2.8}}}
hosts:
  esx1: {iqns: "iqn.2026-11.test:esx1", addresses: 127.0.0.21}
  esx2: {iqns: "iqn.2026-11.test:esx2", addresses: 127.0.0.22, chap_user: esx2, chap_secret_file: chap}
host_timeouts: {esx1: {hosts.noop_interval: 7s}}
volumes:
  mapped: {size: 16M, replicas: 1, use: shared, maps: {esx1: }}
  named: {size: 16M, replicas: 1, export: {hosts: [esx1, esx2]}}
  own: {size: 16M, replicas: 1, export: {initiators: "iqn.2026-11.test:pc", addresses: 127.0.0.30}}
shares: {docs: {size: 16M, replicas: 1, owner: "1000:100", mode: "775", rules: {192.0.2.0/24: }}}
schedules: {nightly: {volumes: "*", every: 1d, keep_daily: 7}}
receivers: {chat: {form: slack, url: "$URL"}}
heartbeat: {url_file: url}
users: {anna: {role: admin, password_file: password}, bob: {role: operator, password_file: password}}
`

func newWholeSite(t *testing.T, nodes int) fileSite {
	s := newFileSite(t, nodes)
	s.Must(os.Mkdir(filepath.Join(s.folder, "nas"), 0o700))
	s.expect(0, "created", "apply", wholeSite, "--yes")

	s.save("secrets/host-esx2.chap_secret", "the first secret\n")
	s.save("secrets/heartbeat.url", "$URL/first\n")
	s.save("secrets/user-anna.password", "correct horse battery 9\n")
	s.save("secrets/user-bob.password", "correct horse battery 9\n")

	return s
}
