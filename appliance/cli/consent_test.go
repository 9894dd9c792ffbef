package cli

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// serveAPI starts a server that answers by h like the API of a cluster. It returns the flags that make commands use
// this server, and the admin token.
func serveAPI(t *testing.T, h http.Handler) (flags []string, token string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	own := &x509.Certificate{SerialNumber: big.NewInt(1), IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	der, err := x509.CreateCertificate(rand.Reader, own, own, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	ca, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewUnstartedServer(h)
	s.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der, der}, PrivateKey: key}}}
	s.StartTLS()
	t.Cleanup(s.Close)
	token = api.MakeToken(ca)
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte(token), 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{"--api", strings.TrimPrefix(s.URL, "https://"), "--token-file", file}, token
}

// office answers like the cluster of a small office. The host pve1 is connected to vm1, and there is a share, images.
// office records the calls that would change something.
type office struct {
	refuse string // the cluster says that nothing can be removed now, and gives this reason; empty: all can

	mu      sync.Mutex
	changed []string
}

func (o *office) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	in := func(nodes ...string) (all []api.Replica) {
		for _, n := range nodes {
			all = append(all, api.Replica{Node: n, Pool: "/p", State: "in sync"})
		}
		return all
	}
	lun := api.LUN{Volume: "vm1", Target: "iqn.2026-11.app.pmsapp:vm1", Number: 1, Paths: "nodes", CHAPUser: "u",
		Initiators: []string{"iqn.2026-01.test:pve1", "iqn.2026-01.test:pve2"}}
	s := api.Status{Answered: "a", Leader: "a", Epoch: 1, Nodes: []api.Node{{Name: "a", Role: "storage", State: "alive",
		Voter: true}, {Name: "b", Role: "storage", State: "alive", Voter: true,
		Pools: []api.Pool{{Path: "/p", Size: 1 << 30, Free: 89 << 20}}}, {Name: "w", Role: "witness",
		State: "alive", Voter: true}}, Volumes: []api.Volume{
		{Name: "images", Share: true, Served: true, Replicas: in("a", "b")},
		{Name: "idle", Served: true, Replicas: in("a", "b"), LUN: &api.LUN{Target: "iqn.2026-11.app.pmsapp:idle"}},
		{Name: "plain", Served: true, Replicas: in("a")},
		{Name: "mapped", Served: true, Replicas: in("a"), Maps: []api.Map{{Host: "pve1", Target: lun.Target}}},
		{Name: "vm1", Size: 1 << 30, Served: true, Replicas: in("a", "b"), LUN: &lun}}}
	answer := any(map[string]bool{"done": true})
	switch {
	case r.Method != http.MethodGet:
		o.mu.Lock()
		o.changed = append(o.changed, r.Method+" "+r.URL.Path)
		o.mu.Unlock()
		switch r.URL.Path {
		case "/v1/luns":
			answer = lun
		case "/v1/snapshots":
			answer = []api.Snapshot{{Volume: "vm1", Name: "s"}}
		case "/v1/nodes/a/remove-pool":
			answer = api.Emptying{Left: 2}
		}
	case o.refuse != "" && strings.HasSuffix(r.URL.Path, "/removal"):
		w.WriteHeader(http.StatusConflict)
		answer = map[string]any{"error": map[string]string{"code": "conflict", "message": o.refuse}}
	case o.refuse != "" && r.URL.Path == "/v1/cluster/upgrade":
		answer = api.Upgrade{Waits: []string{o.refuse}}
	case r.URL.Path == "/v1/status":
		answer = s
	case r.URL.Path == "/v1/sessions":
		answer = api.Sessions{Sessions: []api.Session{{Node: "a", Initiator: "iqn.2026-01.test:pve1", Host: "pve1",
			Target: lun.Target}}}
	case r.URL.Path == "/v1/volumes/images/snapshots":
		answer = []api.Snapshot{{Name: "monday"}, {Name: "tuesday"}}
	case r.URL.Path == "/v1/volumes/plain/snapshots":
		answer = []api.Snapshot{{Name: "gold", Readers: []api.Reader{{Volume: "web1"}}}}
	case strings.HasSuffix(r.URL.Path, "/snapshots/s"):
		answer = api.Snapshot{Volume: "vm1", Name: "s", By: "person", Time: time.Now().Add(-75 * time.Hour),
			Note: "before the upgrade", Export: &api.SnapshotLUN{Volume: "vm1", Snapshot: "s", Target: lun.Target}}
	case strings.HasSuffix(r.URL.Path, "/snapshots/gold"):
		answer = api.Snapshot{Volume: "vm1", Name: "gold", By: "person", Time: time.Now().Add(-75 * time.Hour),
			Readers: []api.Reader{{Volume: "web1"}, {Volume: "web2", Deleted: true}}}
	case strings.HasSuffix(r.URL.Path, "/snapshots/hourly"):
		answer = api.Snapshot{Volume: "vm1", Name: "hourly", By: "schedule"}
	case r.URL.Path == "/v1/trash":
		answer = []api.Trashed{{Name: "old"}, {Name: "gold", Readers: []api.Reader{{Volume: "web1"}}}}
	case strings.HasPrefix(r.URL.Path, "/v1/shares/"):
		answer = api.Share{Volume: s.Volumes[0], Rules: []api.ShareRule{{Client: "192.0.2.0/24",
			Squash: "none"}}}
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(answer)
}

func (o *office) took() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.changed)
}

// TestCommandsAsk: at a terminal, a command that destroys something says what, and does nothing unless the answer is
// yes. With --yes, and in a script, it does not ask; but what nobody can undo needs --yes in a script,
// too.
func TestCommandsAsk(t *testing.T) {
	halfYear := time.Now().AddDate(0, 6, 0).Format(time.DateOnly)
	for name, x := range map[string]struct {
		command string
		shows   []string // empty: nobody is affected, so the command does not ask
	}{
		"a purge of an idle": {"volume delete idle --purge", []string{"Purging idle destroys its data."}},
		"a source's purge": {"volume delete plain --purge", []string{"Purging plain destroys its data and its " +
			"1 snapshot.", "Its clone web1 keeps working."}},
		"one in the trash": {"volume purge old", []string{"Purging old destroys its data."}},
		"a source in the trash": {"volume purge gold", []string{"Purging gold destroys its data. " +
			"Its clone web1 keeps working."}},
		"a share's purge": {"share delete images --purge", []string{"Purging images destroys its files and its " +
			"2 snapshots."}},
		"a person's snapshot": {"snapshot delete vm1 s", []string{"A person has made snapshot s of vm1, 3 days ago.",
			"before the upgrade", "Nobody can bring it back", "Delete it?"}},
		"a snapshot with clones": {"snapshot delete vm1 gold", []string{"Its clones keep working: web1, web2 (in the " +
			"trash).", "is freed when the last of them", "Delete it?"}},
		"a schedule's snapshot": {"snapshot delete vm1 hourly", nil},
		"the upgrade":           {"cluster upgrade finish", []string{"No node can be downgraded"}},
		"a snapshot's lock":     {"snapshot create vm1 --lock-until 2190-01-01", []string{"cannot be lifted", "it?"}},
		"a lock elsewhere":      {"snapshot create plain --lock-until " + halfYear, nil},
		"a snapshot's longer":   {"snapshot set vm1 s --lock-until 2190-01-01", []string{"cannot be lifted"}},
	} {
		if testing.Short() && !strings.HasPrefix(x.command, "volume ") { // The race detector needs a few commands only.
			continue
		}
		t.Run(name, func(t *testing.T) {
			o := &office{}
			flags, _ := serveAPI(t, o)
			run := func(in *os.File, more ...string) int {
				s := Streams{In: strings.NewReader(""), Out: &strings.Builder{}, Err: &strings.Builder{}}
				if in != nil {
					s.In, s.Err = in, in
				}
				return Run(t.Context(), slices.Concat(strings.Fields(x.command), flags, more), s)
			}
			if len(x.shows) == 0 {
				c := newConsole(t)
				if status := run(c.tty); status != done || len(o.took()) == 0 {
					t.Errorf("status %d, %q", status, o.took())
				}
				return
			}
			for _, answer := range []string{"", "no", "y"} {
				c, end := newConsole(t), make(chan int, 1)
				go func() {
					end <- run(c.tty)
					fmt.Fprintln(c.tty, "It has ended, with or without [y/N] ")
				}()
				c.awaits(t, "[y/N] ")
				seen := strings.Join(strings.Fields(c.seen.String()), " ")
				for _, text := range x.shows {
					if !strings.Contains(seen, text) {
						t.Errorf("it does not say %q: %s", text, seen)
					}
				}
				fmt.Fprintln(c, answer)
				if status := <-end; (status == done) != (answer == "y") || (len(o.took()) > 0) != (answer == "y") {
					t.Errorf("%q: status %d, %q", answer, status, o.took())
				}
			}
			before := len(o.took())
			if status := run(nil, "--yes"); status != done || len(o.took()) == before {
				t.Errorf("--yes: status %d", status)
			}
			final := strings.Contains(x.command, "purge") || strings.Contains(x.command, "--lock-until 2190")
			before = len(o.took())
			if status := run(nil); (status != done) != final || (len(o.took()) == before) != final {
				t.Errorf("a script: status %d", status)
			}
		})
	}
}

// TestAddInitiator: --add-initiator admits one more host, and leaves the rest of the export as it is.
func TestAddInitiator(t *testing.T) {
	v := api.Volume{Name: "v", LUN: &api.LUN{Initiators: []string{"iqn.2026-01.test:a"}, CHAPUser: "u", Paths: "nodes"}}
	l, err := withInitiators(v, []string{"IQN.2026-01.test:a", "iqn.2026-01.test:b"}, api.NewLUN{})
	if err != nil || !l.Change || l.CHAPUser != "u" || l.Paths != "nodes" ||
		!slices.Equal(l.Initiators, []string{"iqn.2026-01.test:a", "iqn.2026-01.test:b"}) {
		t.Errorf("%+v, %v", l, err)
	}
	v.LUN.Initiators = nil
	if _, err := withInitiators(v, []string{"x"}, api.NewLUN{}); !errors.Is(err, api.ErrConflict) {
		t.Error(err) // an export to any host must not become one to this host alone
	}
	v.LUN = nil
	if _, err := withInitiators(v, []string{"x"}, api.NewLUN{}); !errors.Is(err, api.ErrNotFound) {
		t.Error(err)
	}
	if status, printed := call(t, "lun", "export", "v", "--add-initiator", "x", "--change"); status != misuse {
		t.Error(status, printed)
	}
}

// TestInterruptedQuestion: an interrupt ends a question at once, without the Enter key, and does not count as an
// answer. The error says that nothing was done.
func TestInterruptedQuestion(t *testing.T) {
	for question, ask := range map[string]func(e *env, c *console) error{
		"Sure?": func(e *env, c *console) error {
			_, err := e.askYesNo(c.tty, "Sure?")
			return err
		},
		"Type the name of the volume": func(e *env, _ *console) error { return e.confirmByName("vm1") },
	} {
		c := newConsole(t)
		ctx, interrupt := context.WithCancel(t.Context())
		end := make(chan error, 1)
		go func() { end <- ask(&env{In: c.tty, Err: c.tty, ctx: ctx}, c) }()
		c.awaits(t, question)
		interrupt()
		if err := <-end; !errors.Is(err, context.Canceled) || err.Error() != "interrupted: nothing was done" {
			t.Errorf("%s: %v", question, err)
		}
	}
}

// TestUnknownName: a command that destroys data does not ask about a name that does not exist.
func TestUnknownName(t *testing.T) {
	for _, command := range []string{"volume purge nosuch", "volume delete nosuch --purge"} {
		o, c := &office{}, newConsole(t)
		flags, _ := serveAPI(t, o)
		status := Run(t.Context(), append(strings.Fields(command), flags...),
			Streams{In: c.tty, Out: c.tty, Err: c.tty})
		if status != failed || len(o.took()) > 0 {
			t.Errorf("%s: status %d, %q", command, status, o.took())
		}
		c.awaits(t, `there is no volume "nosuch"`)
		if strings.Contains(c.seen.String(), "[y/N]") {
			t.Errorf("%s asks: %s", command, &c.seen)
		}
	}
}

// TestNothingMissing: who gives up missing replicas of a volume that has them all learns that none are missing.
func TestNothingMissing(t *testing.T) {
	var out strings.Builder
	flags, _ := serveAPI(t, &office{})
	status := Run(t.Context(), append([]string{"volume", "replica", "remove", "vm1", "--missing"}, flags...),
		Streams{In: strings.NewReader(""), Out: &out, Err: &out})
	if status != done || !strings.HasPrefix(out.String(), "Nothing is missing: vm1 has all") {
		t.Errorf("status %d: %s", status, &out)
	}
}

// TestInterruptedRemoval: a person who removes a pool learns at once that an interrupt does not stop the removal, and
// afterwards how to cancel it.
func TestInterruptedRemoval(t *testing.T) {
	c := newConsole(t)
	flags, _ := serveAPI(t, &office{})
	ctx, interrupt := context.WithCancel(t.Context())
	end := make(chan int, 1)
	go func() {
		end <- Run(ctx, append([]string{"pool", "remove", "a", "/p"}, flags...), Streams{In: c.tty, Out: c.tty,
			Err: c.tty})
	}()
	c.awaits(t, "If you end it with Ctrl-C, replicas go on moving away from /p on a.")
	c.awaits(t, "2 replicas are left")
	c.seen.Reset()
	interrupt()
	if status := <-end; status != failed {
		t.Error(status)
	}
	c.awaits(t, "pmsapp pool evacuate a /p --cancel")
}

// TestPoolUse: before a disk is formatted, the user learns which node uses it, and which volumes have data on it.
func TestPoolUse(t *testing.T) {
	a, b := catalog.Place{Node: ids.Node{1}, Pool: ids.Pool{1}}, catalog.Place{Node: ids.Node{2}, Pool: ids.Pool{2}}
	st := catalog.Empty()
	st.Nodes = map[ids.Node]catalog.Node{
		a.Node: {ID: a.Node, Name: "a", Pools: []catalog.Pool{{ID: a.Pool, Path: "/p"}}},
		b.Node: {ID: b.Node, Name: "b", Pools: []catalog.Pool{{ID: b.Pool, Path: "/p"}}}}
	st.Volumes = map[ids.Volume]catalog.Volume{
		{1}: {ID: ids.Volume{1}, Name: "x", Replicas: []catalog.Place{a, b}, InSync: []catalog.Place{a, b}},
		{2}: {ID: ids.Volume{2}, Name: "y", Replicas: []catalog.Place{a, b}, InSync: []catalog.Place{a}}}
	found := func(cluster byte, p ids.Pool) replica.PathInfo {
		return replica.PathInfo{Cluster: ids.Cluster{cluster}, Pool: p}
	}
	in := func(node, state string) api.Replica { return api.Replica{Node: node, Pool: "/p", State: state} }
	s := api.Status{Cluster: ids.Cluster{7}.String(), Leader: "b", Nodes: []api.Node{
		{Name: "a", Pools: []api.Pool{{ID: a.Pool.String(), Node: "a", Path: "/p"}}},
		{Name: "b", Pools: []api.Pool{{ID: b.Pool.String(), Node: "b", Path: "/p"}}}},
		Volumes: []api.Volume{{Name: "x", Replicas: []api.Replica{in("a", "in sync"), in("b", "in sync")}},
			{Name: "y", Replicas: []api.Replica{in("a", "in sync"), in("b", "stale")}}}}
	const ofA = "/dev/x is a pool of a, with copies of x and y. No other copy of y is known to be in sync"
	const ofB = "/dev/x is a pool of b, with copies of x and y."
	byCatalog := func(p ids.Pool) string { use, _ := useByCatalog(st, p); return use.describe("/dev/x") }
	byStatus := func(p ids.Pool) string { use, _ := useByStatus(s, found(7, p)); return use.describe("/dev/x") }
	for name, got := range map[string]string{"catalog": byCatalog(a.Pool), "status": byStatus(a.Pool)} {
		if !strings.HasPrefix(got, ofA) {
			t.Errorf("%s: %s", name, got)
		}
	}
	for name, got := range map[string]string{"catalog": byCatalog(b.Pool), "status": byStatus(b.Pool)} {
		if got != ofB {
			t.Errorf("%s: %s", name, got)
		}
	}
	if got := byStatus(ids.Pool{3}); got != "/dev/x was a pool, and its cluster does without it." {
		t.Error(got)
	}
	if _, known := useByCatalog(st, ids.Pool{3}); known {
		t.Error("a node that is stopped knows a pool that it has never heard of")
	}
	if _, known := useByStatus(s, found(8, ids.Pool{3})); known {
		t.Error("a cluster knows how another cluster uses its pool")
	}
	s.Nodes[0].State = "not joined"
	if _, known := useByStatus(s, found(7, ids.Pool{3})); known {
		t.Error("a cluster that was restored knows that it does without a pool that is newer than the backup")
	}
}

// TestPaused: after a pause of all resyncs, the user learns which volumes lack a copy meanwhile.
func TestPaused(t *testing.T) {
	s := api.Status{Volumes: []api.Volume{{Name: "x", Replicas: []api.Replica{{State: "in sync"}, {State: "resync"}}},
		{Name: "y", Replicas: []api.Replica{{State: "in sync"}}}}}
	if got := degradedVolumes(s); !slices.Equal(got, []string{"x"}) {
		t.Error(got)
	}
}

// TestUnseenQuestion: a script that was started by hand, and captures what commands print, is not asked anything.
func TestUnseenQuestion(t *testing.T) {
	e := &env{globals: &globals{}, In: newConsole(t).tty, Err: &strings.Builder{},
		ctx: t.Context()}
	if err := e.confirm("Sure?", func() (string, error) { return "It hurts.", nil }); err != nil {
		t.Error(err)
	}
}
