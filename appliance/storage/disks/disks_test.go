package disks

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// machine makes the files of a machine with a system disk, a pool, a worn and a free disk, and a LUN.
func machine(t *testing.T) Config {
	report := func(disk, outcome, fields string) string {
		return fmt.Sprintf(`{"disk":%q,"outcome":%q,"time":%q,"output":{"json_format_version":[1,0],%s}}`, disk,
			outcome, time.Now().Format(time.RFC3339), fields)
	}
	const passed = `"smart_status":{"passed":true}`
	const worn = passed + `,"scsi_percentage_used_endurance_indicator":90`
	files := map[string]string{
		"proc/self/mountinfo": "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n", "sys/block/sda/sda1/partition": "1",
		"sys/block/sda/sda1/dev": "8:1", "dev/sda": "", "dev/sdb": "", "sys/block/sdc/sdc1/partition": "1",
		"sys/block/sde/device/vendor": "PMSAPP",
		"run/pmsapp-disks/sda.json":   report("S-sda", "answered", passed),
		"run/pmsapp-disks/sdb.json":   report("S-sdb", "silent", `"smart_status":{"passed":false}`),
		"run/pmsapp-disks/sdc.json":   report("S-sdc", "asleep", worn),
		"run/pmsapp-disks/sdd.json":   report("a former disk", "answered", passed),
	}
	for _, name := range []string{"sda", "sdb", "sdc", "sdd", "sde", "loop0"} {
		files["sys/block/"+name+"/size"], files["sys/block/"+name+"/serial"] = "2048", "S-"+name
	}
	root := t.TempDir()
	for name, text := range files {
		path := filepath.Join(root, name)
		if os.MkdirAll(filepath.Dir(path), 0o700) != nil || os.WriteFile(path, []byte(text), 0o600) != nil {
			t.Fatal("cannot write", path)
		}
	}
	return Config{Name: "n2", Root: root, Log: slog.New(slog.DiscardHandler),
		State: func() string { return "/dev/sda" },
		Pools: func() []string { return []string{"/dev/sdb"} }}
}

func TestSurvey(t *testing.T) {
	all, err := machine(t).survey()
	want := []string{
		"sda S-sda used [] true mounted at /: ok, ",
		"sdb S-sdb pool [/dev/sdb] false : failing, it does not answer",
		"sdc S-sdc data [] false a partition: unknown: worn, it sleeps",
		"sdd S-sdd free [] false : unknown, it was not examined",
	}
	if err != nil || len(all) != len(want) {
		t.Fatal(all, err)
	}
	for i, d := range all {
		got := fmt.Sprintf("%s %s %s %v %v %s: %s, %s", d.Name, d.Serial, d.Use, d.Pools, d.State, d.Holds, d.Health,
			d.Note)
		if !strings.HasPrefix(got, want[i]) || d.Size != 1<<20 {
			t.Errorf("%q, want %q", got, want[i])
		}
	}
}

// nodes is a cluster in which n1 answers, n3 hangs, and n4 is dead. n2 asks.
type nodes struct{ calls.Cluster }

func (nodes) Self() ids.Node { return ids.Node{2} }

func (nodes) State() *catalog.State {
	st := &catalog.State{Nodes: map[ids.Node]catalog.Node{}}
	for i := range byte(4) {
		st.Nodes[ids.Node{i + 1}] = catalog.Node{ID: ids.Node{i + 1}, Name: fmt.Sprint("n", i+1)}
	}
	return st
}

func (nodes) Liveness() map[ids.Node]cluster.Liveness {
	return map[ids.Node]cluster.Liveness{{1}: cluster.Alive, {3}: cluster.Alive}
}

func (nodes) Call(ctx context.Context, to ids.Node, _ string, _, out any) error {
	if to == (ids.Node{1}) {
		return json.Unmarshal([]byte(`[{"node":"n1","name":"sdz"}]`), out)
	}
	<-ctx.Done()
	return ctx.Err()
}

// TestNothingWaits: neither a node nor a file system that hangs holds the list up, and surveys do not pile up.
func TestNothingWaits(t *testing.T) {
	cfg := machine(t)
	synctest.Test(t, func(t *testing.T) {
		answers, surveys := make(chan struct{}), 0
		cfg.Cluster, cfg.Pools = nodes{}, func() []string { surveys++; <-answers; return nil }
		l, began := New(cfg), time.Now()
		all, err := l.Disks(t.Context())
		if err != nil || len(all.Disks) != 1 || !slices.Equal(all.Silent, []string{"n2", "n3", "n4"}) ||
			time.Since(began) != callTimeout || l.Cached() != nil || !l.IsNew() {
			t.Fatal(all, err, time.Since(began))
		}
		time.Sleep(time.Hour)
		l.Cached()
		if synctest.Wait(); surveys != 1 || l.IsNew() {
			t.Errorf("%d surveys have begun", surveys)
		}
		close(answers)
		all, _ = l.Disks(t.Context())
		if len(all.Disks) != 5 || !slices.IsSortedFunc(all.Disks, func(a, b api.NodeDisk) int {
			return strings.Compare(a.Node+a.Name, b.Node+b.Name)
		}) {
			t.Error(all)
		}
	})
}

// TestUnwatched: a place below which no disk is known is named, unless its node has not answered at all.
func TestUnwatched(t *testing.T) {
	st := nodes{}.State()
	for id, n := range st.Nodes {
		n.Pools = []catalog.Pool{{Path: "/a"}, {Path: "/b"}}
		st.Nodes[id] = n
	}
	got := unwatchedPlaces(st, api.Disks{Silent: []string{"n3", "n4"}, Disks: []api.NodeDisk{
		{Node: "n1", State: true, Pools: []string{"/a"}}, {Node: "n2", Pools: []string{"/a", "/b"}}}})
	if want := []api.UnwatchedPlace{{Node: "n1", Pool: "/b"}, {Node: "n2"}}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}
