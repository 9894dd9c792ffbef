package setup

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/access/admintoken"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/hosts/vip"
	"github.com/pmsapp/pmsapp/appliance/setup/bootstrap"
	"github.com/pmsapp/pmsapp/appliance/setup/check"
	"github.com/pmsapp/pmsapp/appliance/setup/lvm"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// bench is a set-up server for a machine without disks. The configuration names two files as its disks: data, which
// has some, and blank.
type bench struct {
	*testing.T
	*server
	state, data, blank string
}

func newBench(t *testing.T) *bench {
	dir := t.TempDir()
	b := &bench{T: t, state: filepath.Join(dir, "state"), data: filepath.Join(dir, "data"),
		blank: filepath.Join(dir, "blank")}
	for path, text := range map[string]string{b.data: "photos", b.blank: ""} {
		err := os.WriteFile(path, []byte(text), 0o600)
		if err == nil {
			err = os.Truncate(path, 16<<20)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	file := filepath.Join(dir, "pmsapp.toml")
	text := fmt.Sprintf("name = 'node1'\nstate = %q\npools = [%q, %q]\n[address]\ncluster = '127.0.0.1:0'\n"+
		"portal = '127.0.0.1:0'\napi = '127.0.0.1:0'\n", b.state, b.data, b.blank)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	b.server = &server{file: file, claim: newClaimCode(), done: make(chan struct{}),
		host: lvm.Machine{Root: dir, Run: noPrograms}}
	return b
}

// ask makes a call, and returns the status and the text of the answer.
func (b *bench) ask(method, path, code string, body any) (int, string) {
	b.Helper()
	text, err := json.Marshal(body)
	if err != nil {
		b.Fatal(err)
	}
	r := httptest.NewRequest(method, path, strings.NewReader(string(text)))
	if code != "" {
		r.Header.Set("Authorization", "Bearer "+code)
	}
	w := httptest.NewRecorder()
	b.handler().ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

// node reports whether the machine has become a node.
func (b *bench) node() bool {
	b.Helper()
	_, _, err := cluster.PeekIdentity(b.state)
	if err != nil && !errors.Is(err, cluster.ErrNoCluster) {
		b.Fatal(err)
	}
	return err == nil
}

// holds returns the first bytes of the disk that has data.
func (b *bench) holds() string {
	b.Helper()
	text, err := os.ReadFile(b.data)
	if err != nil {
		b.Fatal(err)
	}
	return string(text[:6])
}

// accept lets a plan go on although the state directory may be in memory, as the directories of tests often are.
var accept = []string{"state"}

// TestStrangers: without the claim code, a caller learns nothing and changes nothing.
func TestStrangers(t *testing.T) {
	b := newBench(t)
	plan := Plan{Pools: []string{b.blank}, Accept: accept}
	for _, path := range []string{"/v1/login", "/v1/setup", "/v1/setup/check", "/v1/status", "/"} {
		for _, method := range []string{"GET", "POST"} {
			for _, code := range []string{"", "AAAA-AAAA-AAAA-AAAA"} {
				got, given := b.ask(method, path, code, plan)
				if got != http.StatusUnauthorized && got != http.StatusTooManyRequests ||
					strings.Contains(given, "node1") {
					t.Errorf("%s %s %q: %d %s", method, path, code, got, given)
				}
			}
		}
	}
	if b.node() {
		t.Error("a stranger has taken the machine")
	}
	cert, _, err := selfSignedCertificate()
	if err != nil {
		t.Fatal(err)
	}
	shown, err := x509.ParseCertificate(cert.Certificate[0])
	if err != nil || len(shown.IPAddresses)+len(shown.DNSNames) > 0 {
		t.Error("the certificate tells where else the machine is: ", err)
	}
}

// TestMakesNode: a disk is erased only if the plan says so, and a set-up that fails on the way does not leave half a
// node.
func TestMakesNode(t *testing.T) {
	b := newBench(t)
	plan := Plan{Pools: []string{b.data}, Accept: accept}
	refused := func(what, why string) {
		t.Helper()
		got, given := b.ask("POST", "/v1/setup", b.claim.code, plan)
		if got == http.StatusOK || !strings.Contains(given, why) || b.node() {
			t.Errorf("%s: %d %s", what, got, given)
		}
	}
	if got, given := b.ask("POST", "/v1/setup/check", b.claim.code, plan); got != http.StatusOK ||
		!strings.Contains(given, "has data") {
		t.Error(got, given)
	}
	refused("a disk with data", "has data")
	if got, given := b.ask("POST", "/v1/setup/check", b.claim.code, Plan{Pools: []string{}}); got != http.StatusOK ||
		!strings.Contains(given, "choose a disk") {
		t.Error("no disk is chosen:", got, given)
	}
	plan.Wipe, plan.Join = plan.Pools, "no-token"
	refused("a wrong token", "the token")
	plan.Join = ""
	if err := os.Mkdir(b.file+".new", 0o700); err != nil { // this is in the way of the temporary file
		t.Fatal(err)
	}
	refused("a configuration that cannot be written", "pmsapp.toml")
	if err := os.Remove(b.file + ".new"); err != nil {
		t.Fatal(err)
	}
	b.enable = func(context.Context) error { return errors.New("no service manager") }
	refused("no service", "no service manager")
	if b.holds() != "photos" {
		t.Fatal("its data is gone, and the machine is no node")
	}
	b.enable = nil // now the same call succeeds
	got, given := b.ask("POST", "/v1/setup", b.claim.code, plan)
	var made Made
	if err := json.Unmarshal([]byte(given), &made); err != nil || got != http.StatusOK || !b.node() ||
		made.Token == "" {
		t.Fatal(got, given, err)
	}
	cfg, _, err := loadConfig(b.file)
	if err != nil || len(cfg.Pools) != 1 || cfg.Pools[0] != b.data {
		t.Error(err, cfg.Pools)
	}
	shown, err := tls.LoadX509KeyPair(filepath.Join(b.state, cluster.WebFile), filepath.Join(b.state, cluster.WebFile))
	if err != nil || made.Fingerprint != fingerprint(shown.Certificate[0]) {
		t.Errorf("browsers will be shown another certificate than %q: %v", made.Fingerprint, err)
	}
	select {
	case <-b.done:
	default:
		t.Error("the set-up goes on")
	}
	if got, given := b.ask("POST", "/v1/setup", b.claim.code, plan); got != http.StatusConflict {
		t.Error("a second time:", got, given)
	}
	if err := Run(t.Context(), Options{File: b.file}); err != nil { // it returns at once, and does not listen
		t.Error("a start on a node:", err)
	}
}

// TestNewDirectory: if the path of a pool does not exist, and the set-up would make it on the system disk, the check
// warns. It may be a typing error. The set-up goes on all the same.
func TestNewDirectory(t *testing.T) {
	b := newBench(t)
	dir := t.TempDir()
	f, _ := replica.Inspect(dir)
	isDoubtful := f.Warning != "" // unless temporary files have a disk of their own
	plan := Plan{Pools: []string{filepath.Join(dir, "pol1")}, Accept: accept}
	if got, given := b.ask("POST", "/v1/setup/check", b.claim.code, plan); got != http.StatusOK ||
		strings.Contains(given, `"severity":"warning","about":"new-directory"`) != isDoubtful {
		t.Errorf("%d, doubtful %v: %s", got, isDoubtful, given)
	}
	if got, given := b.ask("POST", "/v1/setup", b.claim.code, plan); got != http.StatusOK || !b.node() {
		t.Error(got, given)
	}
}

// TestNodeFingerprint: the fingerprint that people are told to compare is that of the certificate which browsers get.
func TestNodeFingerprint(t *testing.T) {
	cert, want, err := selfSignedCertificate()
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewUnstartedServer(http.NotFoundHandler())
	s.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
	s.StartTLS()
	defer s.Close()
	if got, err := NodeFingerprint(t.Context(), s.Listener.Addr().String()); got != want || err != nil {
		t.Errorf("%s, not %s: %v", got, want, err)
	}
}

// TestVirtualTaken: a new cluster cannot have a virtual address that another machine uses. For a machine that joins a
// cluster this is not checked, because the cluster itself uses the address.
func TestVirtualTaken(t *testing.T) {
	b := newBench(t)
	text, err := os.ReadFile(b.file)
	if err != nil {
		t.Fatal(err)
	}
	text = append(text, "[virtual]\nportal = '192.0.2.9:3260'\ninterface = 'lo'\n"...)
	if err := os.WriteFile(b.file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	b.probeVirtual = func(_ context.Context, c config.Config) error {
		return fmt.Errorf("%w: %s", vip.ErrTaken, c.Virtual.Portal)
	}
	plan := Plan{Pools: []string{b.blank}, Accept: accept}
	if got, given := b.ask("POST", "/v1/setup", b.claim.code, plan); got != http.StatusConflict || b.node() ||
		!strings.Contains(given, "virtual.portal: 192.0.2.9 is in use") {
		t.Error(got, given)
	}
	plan.Join = "T"
	if got, given := b.ask("POST", "/v1/setup/check", b.claim.code, plan); got != http.StatusOK ||
		strings.Contains(given, "is in use") {
		t.Error(got, given)
	}
}

// TestNodeMeanwhile: if `pmsapp init` makes the machine a node while the page is open, the node keeps its identity
// and its disks. The set-up ends, because the node needs its port.
func TestNodeMeanwhile(t *testing.T) {
	b := newBench(t)
	b.endIfNode()
	cfg, _, err := loadConfig(b.file)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := bootstrap.Init(t.Context(), cfg, nil); err != nil {
		t.Fatal(err)
	}
	identity := filepath.Join(b.state, "identity")
	had, err := os.ReadFile(identity)
	if err != nil {
		t.Fatal(err)
	}
	plan := Plan{Pools: []string{b.data}, Wipe: []string{b.data}, Accept: accept}
	if got, given := b.ask("POST", "/v1/setup", b.claim.code, plan); got != http.StatusConflict ||
		!strings.Contains(given, "is a node") {
		t.Error(got, given)
	}
	// As if the node had been made while the set-up was joining a cluster.
	b.staged = stagedIdentity{Token: "T", name: cfg.Name}
	plan.Join = "T"
	if _, err := b.prepare(t.Context(), plan, cfg); !errors.Is(err, api.ErrConflict) {
		t.Error(err)
	}
	if now, err := os.ReadFile(identity); err != nil || string(now) != string(had) {
		t.Error("it has another identity", err)
	}
	if text, err := os.ReadFile(b.data); err != nil || string(text[:6]) != "photos" {
		t.Error("its disk was wiped", err)
	}
	b.endIfNode()
	b.endIfNode()
	select {
	case <-b.done:
	default:
		t.Error("the set-up keeps the node's port")
	}
	if err := os.MkdirAll(filepath.Join(b.state, stagingDir, "made-by-another-attempt"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := Run(t.Context(), Options{File: b.file, Start: func(context.Context) error {
		t.Error("it starts a node that it has not made")
		return nil
	}}); err != nil {
		t.Error(err)
	}
}

// TestLostAnswer: if the answer with the admin token gets lost, the machine is no node yet and has all its data, so
// the user can begin again. A page that shows the token of an earlier attempt cannot start a node with another one.
func TestLostAnswer(t *testing.T) {
	b := newBench(t)
	prepare := func() (made Made) {
		t.Helper()
		got, given := b.ask("POST", "/v1/setup", b.claim.code,
			Plan{Pools: []string{b.data}, Wipe: []string{b.data}, Accept: accept, Hold: true})
		if err := json.Unmarshal([]byte(given), &made); err != nil || got != http.StatusOK || made.Token == "" ||
			b.node() {
			t.Fatal(got, given, err)
		}
		return made
	}
	if got, given := b.ask("POST", "/v1/setup/start", b.claim.code, Start{}); got != http.StatusConflict {
		t.Error("nothing is prepared:", got, given)
	}
	gone := prepare()
	if err := os.RemoveAll(filepath.Join(b.state, stagingDir)); err != nil {
		t.Fatal(err)
	}
	if got, given := b.ask("POST", "/v1/setup/start", b.claim.code, Start{gone.Cluster}); got == http.StatusOK ||
		b.node() || b.holds() != "photos" {
		t.Error("data was given up for no node:", got, given)
	}
	lost, made := prepare(), prepare()
	try := filepath.Join(b.state, stagingDir, "try", "full") // this makes writing fail, as on a broken disk
	if err := os.MkdirAll(try, 0o700); err != nil {
		t.Fatal(err)
	}
	b.enable = func(context.Context) error {
		t.Error("the service of a machine that is no node is to start with it")
		return nil
	}
	if got, given := b.ask("POST", "/v1/setup/start", b.claim.code, Start{made.Cluster}); got == http.StatusOK ||
		b.node() || b.holds() != "photos" {
		t.Error("nothing can be written:", got, given)
	}
	b.enable = nil
	if err := os.RemoveAll(filepath.Dir(try)); err != nil { // what was prepared can still be used
		t.Fatal(err)
	}
	if got, given := b.ask("POST", "/v1/setup/start", b.claim.code, Start{lost.Cluster}); got != http.StatusConflict ||
		b.node() || b.holds() != "photos" {
		t.Error("a token that is not the node's:", got, given)
	}
	if got, given := b.ask("POST", "/v1/setup/start", b.claim.code, Start{made.Cluster}); got != http.StatusOK ||
		!b.node() || b.holds() == "photos" {
		t.Fatal(got, given)
	}
	token, err := os.ReadFile(filepath.Join(b.state, admintoken.FileName))
	if err != nil || strings.TrimSpace(string(token)) != made.Token {
		t.Error("another token than was told", err)
	}
}

// TestStartsLater: if a set-up ends after it has made the node, and before it has started it, the next attempt starts
// the node, and does so once.
func TestStartsLater(t *testing.T) {
	b := newBench(t)
	plan := Plan{Pools: []string{b.blank}, Accept: accept}
	if got, given := b.ask("POST", "/v1/setup", b.claim.code, plan); !b.node() {
		t.Fatal(got, given)
	}
	var trouble error
	started := 0
	o := Options{File: b.file, Start: func(context.Context) error {
		started++
		return trouble
	}}
	trouble = errors.New("no service manager")
	if err := Run(t.Context(), o); !errors.Is(err, trouble) {
		t.Error(err)
	}
	trouble = nil
	for range 2 {
		if err := Run(t.Context(), o); err != nil {
			t.Error(err)
		}
	}
	if started != 2 {
		t.Errorf("it was started %d times", started)
	}
}

// TestKeepsPool: a machine whose system was lost keeps its replicas when it joins its cluster again. A pool of
// another cluster can only be used if its data is given up.
func TestKeepsPool(t *testing.T) {
	b := newBench(t)
	its := ids.NewCluster()
	store, err := replica.OpenStore(replica.Config{Dir: t.TempDir(), Cluster: its, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, path := range []string{b.blank, dir} {
		if _, err := store.AddPool(path, true); err != nil {
			t.Fatal(err)
		}
	}
	plan := Plan{Pools: []string{b.blank, dir}, Accept: accept}
	refused := func(why string) {
		t.Helper()
		if got, given := b.ask("POST", "/v1/setup", b.claim.code, plan); got != http.StatusConflict || b.node() ||
			!strings.Contains(given, why) {
			t.Error(got, given)
		}
	}
	for _, path := range plan.Pools { // another node has the pools open
		for _, token := range []string{"", "T"} {
			plan := Plan{Pools: []string{path}, Join: token, Accept: accept}
			got, given := b.ask("POST", "/v1/setup", b.claim.code, plan)
			if got != http.StatusConflict || !strings.Contains(given, "in use by another process") {
				t.Errorf("%s, token %q: %d %s", path, token, got, given)
			}
		}
	}
	store.Close()
	refused("have this machine join that cluster")
	plan.Join, plan.Virtual = "T", new(string) // no node is there to answer which virtual address the cluster has
	b.staged = stagedIdentity{Token: "T", name: "node1",
		made: bootstrap.Made{Cluster: ids.NewCluster().String()}}
	refused("is a pool of cluster " + its.String())

	b.staged.made.Cluster = its.String()
	if err := os.MkdirAll(filepath.Join(b.state, stagingDir), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(b.state, stagingDir, "identity"), []byte("its"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, given := b.ask("POST", "/v1/setup", b.claim.code, plan); got != http.StatusOK {
		t.Error(got, given)
	}
	for _, path := range plan.Pools {
		if clusterOf(path) != its.String() {
			t.Errorf("%s has lost its replicas", path)
		}
	}
}

// TestUnit: the unit starts the set-up only where there is no node, or one that was never started, and systemd
// accepts it.
func TestUnit(t *testing.T) {
	b, err := os.ReadFile("../../packaging/systemd/pmsapp-setup.service")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(b), "\nConditionPathExists=|!/var/lib/pmsapp/identity\n"+
		"ConditionPathExists=|/var/lib/pmsapp/"+stagingDir+"\n") {
		t.Error("it does not start where it is needed, or on a node")
	}
	analyze, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Skip("no systemd-analyze here")
	}
	copied := filepath.Join(t.TempDir(), "pmsapp-setup.service") // a copy that names a program which exists here
	text := strings.ReplaceAll(string(b), "/usr/local/bin/pmsapp", "/bin/true")
	if err := os.WriteFile(copied, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), analyze, "verify", copied).CombinedOutput(); err != nil ||
		len(out) > 0 {
		t.Errorf("%v: %s", err, out)
	}
}

// TestManual: the documents have each call of the set-up, and each key of its bodies and answers.
func TestManual(t *testing.T) {
	manual := ""

	for _, page := range []string{"REST.md", "dev/CLIENTS.md"} {
		text, err := os.ReadFile("../../docs/" + page)
		if err != nil {
			t.Fatal(err)
		}

		_, section, _ := strings.Cut(string(text), "\n## Set-up\n")
		manual += section
	}

	want := []string{"`GET /v1/setup`", "`POST /v1/setup`", "`POST /v1/setup/start`", "`POST /v1/setup/check`"}
	for _, v := range []any{Plan{}, Start{}, Machine{}, Address{}, Place{}, Made{}, check.Finding{}} {
		for field := range reflect.TypeOf(v).Fields() {
			if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); name != "" {
				want = append(want, `"`+name+`"`)
			}
		}
	}
	for _, w := range want {
		if !strings.Contains(manual, w) {
			t.Errorf("it lacks %s", w)
		}
	}
}
