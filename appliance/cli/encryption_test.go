package cli

import (
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/nodes/maintenance"
	"github.com/pmsapp/pmsapp/appliance/storage/diskencryption"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

// canned answers calls by their methods and paths. Of several answers each is given once, and the last one stays.
type canned struct {
	mu      sync.Mutex
	answers map[string][]any
	bodies  map[string]string
}

func (c *canned) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	call, answer := r.Method+" "+r.URL.Path, any(map[string]bool{"done": true})
	body, _ := io.ReadAll(r.Body)
	c.bodies[call] = strings.TrimSpace(string(body))
	if all := c.answers[call]; len(all) > 0 {
		answer, c.answers[call] = all[0], all[min(1, len(all)-1):]
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(answer)
}

// run returns all that a command prints in a script, and the bodies of its calls.
func (c *canned) run(t *testing.T, command string) (status int, output string) {
	c.bodies = map[string]string{}
	flags, _ := serveAPI(t, c)
	var out strings.Builder
	status = Run(t.Context(), append(strings.Fields(command), flags...), Streams{In: strings.NewReader(""), Out: &out,
		Err: &out})
	return status, out.String()
}

// encryptedPair answers with what the real rules say of two nodes that unlock each other.
func encryptedPair() *canned {
	z := newFrozen()
	z.f.Nodes = z.f.Nodes[:2]
	z.freeze()
	st, second := z.f.State, ids.Node{2}
	st.DiskEncryption = catalog.DiskEncryption{Key: "key", NodeStatus: map[ids.Node]catalog.NodeEncryption{}}
	s := api.Status{Answered: "node1", Leader: "node1"}
	for id, n := range st.Nodes {
		st.DiskEncryption.NodeStatus[id] = catalog.NodeEncryption{StateEncrypted: true,
			Server: catalog.ServerKey{ID: n.Name}}
		s.Nodes = append(s.Nodes, api.Node{Name: n.Name, State: api.NodeAlive, Voter: true})
	}
	gone := z.f.WithoutNode(second)
	effect := api.Effect{Text: gone.Text, Locks: gone.Locks, Readiness: &api.Readiness{Ready: true}}
	for _, o := range health.Readiness(z.f, ids.Node{}, health.Restart).Cautions {
		effect.Readiness.Cautions = append(effect.Readiness.Cautions, api.Obstacle{Kind: string(o.Kind), Text: o.Text})
	}
	st.Maintenance = second
	printed := maintenance.Show(z.f, func(ids.Node) bool { return true })
	s.Maintenance = &api.Maintenance{Node: "node2", Locks: printed.Locks}
	alone := api.DiskEncryption{Start: diskencryption.ColdStartRequirements(1, "")}
	return &canned{answers: map[string][]any{"GET /v1/status": {s}, "GET /v1/what-if": {effect},
		"GET /v1/encryption":        {api.Encryption{Disks: &api.DiskEncryption{KeyServer: "x", Start: alone.Start}}},
		"POST /v1/encryption/disks": {alone},
		"GET /v1/tasks":             {[]api.Task{}},
		"POST /v1/cluster/alone":    {api.Alone{Node: "node1", Without: "node2", NeedsSheet: true}}}}
}

// TestSheetWarning goes through all commands about nodes, the cluster and the encryption. Each of them says that a
// start of a machine will need the recovery sheet, or cannot bring that about.
func TestSheetWarning(t *testing.T) {
	foretell := []string{"node maintenance node2", "node remove node2", "node replace node2 node1", "cluster shutdown",
		"cluster wait", "cluster force-quorum", "cluster force-quorum --new-cluster", "cluster force-quorum --yes",
		"encryption on --no-key-server"}
	harmless := map[string][]string{
		"it changes nothing": {"node list", "node cable list", "node linger", "cluster certificate",
			"encryption status"},
		"it has nothing to do with unlocking": {"node drain", "node set", "cluster space", "cluster protection",
			"cluster name", "cluster upgrade finish", "encryption traffic", "encryption guest-compression"},
		"the state stays unlocked while only the service restarts": {"node restart", "cluster upgrade check"},
		"former bindings work until the new ones do": {"node token", "node cable add", "node cable remove",
			"node rejoin", "cluster rekey", "encryption sheet"},
		"the nodes are unlocked, and bind to the new addresses": {"cluster rediscover"},
		"it reboots no node that would stay locked":             {"cluster upgrade apply"},
	}
	var known, all []string
	for _, commands := range harmless {
		known = append(known, commands...)
	}
	for _, command := range foretell {
		if _, output := encryptedPair().run(t, command); !strings.Contains(output, "needs the recovery sheet") {
			t.Errorf("%s says: %s", command, output)
		}
		known = append(known, strings.Join(strings.Fields(command)[:2], " "))
	}
	app, err := Model()
	if err != nil {
		t.Fatal(err)
	}
	for _, command := range app.Leaves(true) {
		words := strings.Fields(command.FullPath())[1:]
		if slices.Contains([]string{"node", "cluster", "encryption"}, words[0]) {
			all = append(all, strings.Join(words, " "))
		}
	}
	slices.Sort(known)
	slices.Sort(all)
	if d := cmp.Diff(slices.Compact(known), all); d != "" {
		t.Errorf("say here whether a new command can make a start need the sheet:\n%s", d)
	}
}

// TestEncryptionOnWarnsFirst: before anything begins, the command says what it protects, and what can be lost.
func TestEncryptionOnWarnsFirst(t *testing.T) {
	c := &canned{answers: map[string][]any{"GET /v1/status": {api.Status{Nodes: make([]api.Node, 3)}},
		"POST /v1/encryption/sheet": {diskencryption.Sheet(recoverykey.New(), []string{"a"}, nil)}}}
	status, output := c.run(t, "encryption on --replace a:/dev/disk/by-path/pci-0:1=/dev/x=y")
	for _, text := range []string{"protects disks that are stolen", "starts alone needs the recovery sheet",
		"without the sheet, the data are lost", "until 2 of the 3 machines are on", "nothing was changed yet"} {
		if !strings.Contains(output, text) {
			t.Errorf("it does not say %q: %s", text, output)
		}
	}
	const want = `{"new":true,"replace":[{"node":"a","pool":"/dev/disk/by-path/pci-0:1","by":"/dev/x=y"}]}`
	if _, hasBegun := c.bodies["POST /v1/encryption/disks"]; hasBegun || status == done ||
		c.bodies["POST /v1/encryption/sheet"] != want {
		t.Errorf("status %d, after the calls %q", status, c.bodies)
	}
}

// TestEncryptionOnReplaces: the command waits only for spare disks, and ends with what is left for the admin.
func TestEncryptionOnReplaces(t *testing.T) {
	at := func(state string, left ...string) any {
		return api.Encryption{Disks: &api.DiskEncryption{Spares: []api.SpareStatus{{State: state}}, Left: left}}
	}
	for flags, want := range map[string]struct {
		status      int
		body, shows string
	}{
		"":                           {done, `{}`, "shows what is left"},
		"--replace a:/b=/c":          {done, `{"replace":[{"node":"a","pool":"/b","by":"/c"}]}`, "1. Overwrite"},
		"--replace a:/b=/c --detach": {done, `{"replace":[{"node":"a","pool":"/b","by":"/c"}]}`, "The pools move"},
		"--detach":                   {2, "", "--detach needs --replace"},
		"--replace /b=/c":            {2, "", "is not like node1:/dev/sdb=/dev/sdc"},
		"--replace a:/b":             {2, "", "is not like"},
		"--replace a:/b=sdc":         {2, "", "is not like"},
	} {
		c := &canned{answers: map[string][]any{"POST /v1/encryption/disks": {api.DiskEncryption{}},
			"GET /v1/encryption": {at(api.SpareWaiting), at(api.SpareMoving), at(api.SpareDone, "Overwrite")}}}
		status, output := c.run(t, "encryption on "+flags)
		if body := c.bodies["POST /v1/encryption/disks"]; status != want.status || body != want.body ||
			!strings.Contains(output, want.shows) {
			t.Errorf("%q: status %d, body %s: %s", flags, status, body, output)
		}
	}
}

// TestReplacementIsCancelled: a script must not take a pool for replaced only because its order is gone.
func TestReplacementIsCancelled(t *testing.T) {
	ordered := api.DiskEncryption{Spares: []api.SpareStatus{{Node: "a", Pool: "/b", By: "/c",
		State: api.SpareWaiting}}}
	plain := api.DiskEncryption{Nodes: []api.NodeLocks{{Name: "a", PlainPools: []string{"/b"}}}}
	c := &canned{answers: map[string][]any{"POST /v1/encryption/disks": {ordered},
		"GET /v1/encryption": {api.Encryption{Disks: &plain}}}}
	if status, output := c.run(t, "encryption on --replace a:/b=/c"); status != 1 ||
		!strings.Contains(output, "still unencrypted") {
		t.Errorf("status %d: %s", status, output)
	}
}

// TestRestoreOntoUnencryptedDisks: the warning comes before the question, and a script is not stopped.
func TestRestoreOntoUnencryptedDisks(t *testing.T) {
	plan := api.SiteRestore{Plain: "The disks are plain.",
		Steps: []api.SiteStep{{Kind: "volume", State: api.StepPlanned}}}
	c := &canned{answers: map[string][]any{"POST /v1/repositories/nas/restore": {plan, api.SiteRestore{}}}}
	if status, output := c.run(t, "backup restore --all --from nas --yes"); status != done ||
		!strings.Contains(output, "Warning: The disks are plain.") {
		t.Errorf("status %d: %s", status, output)
	}
}
