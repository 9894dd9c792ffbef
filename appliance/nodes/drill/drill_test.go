package drill

import (
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// TestMain also runs the process that TestStop stops.
func TestMain(m *testing.M) {
	if os.Getenv("PMSAPP_DRILL_STOP") == "" {
		os.Exit(m.Run())
	}
	began := time.Now()
	var longest atomic.Int64 // the longest time in which no goroutine ran
	var rounds atomic.Int64
	go func() {
		for last := began; ; time.Sleep(time.Millisecond) {
			now := time.Now()
			longest.Store(max(longest.Load(), int64(now.Sub(last))))
			last = now
			rounds.Add(1)
		}
	}()
	done := make(chan error)
	go func() { done <- Stop(700 * time.Millisecond) }() // on another thread than the first one
	if err := <-done; err != nil {
		os.Stdout.WriteString(err.Error())
		os.Exit(1)
	}
	for seen := rounds.Load(); rounds.Load() < seen+2; { // until the other goroutine has noticed the pause
		runtime.Gosched()
	}
	os.Stdout.WriteString(time.Duration(longest.Load()).String())
	os.Exit(0)
}

// TestStop: a process that stops itself goes on by itself, and not too early.
func TestStop(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env = append(os.Environ(), "PMSAPP_DRILL_STOP=1")
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if d, err := time.ParseDuration(string(out)); err != nil || d < 600*time.Millisecond || d > time.Minute {
		t.Errorf("it hung for %s: %v", out, err)
	}
}

// healthy returns the status of a cluster in which any node may fail.
func healthy() api.Status {
	node := func(name, role string) api.Node { return api.Node{Name: name, Role: role, State: "alive", Voter: true} }
	return api.Status{Leader: "a", Nodes: []api.Node{node("a", "storage"), node("b", "storage"), node("w", "witness")},
		Volumes: []api.Volume{{Name: "v", Served: true, Wanted: 2, Replicas: []api.Replica{
			{Node: "a", State: "in sync"}, {Node: "b", State: "in sync"}}}}}
}

func TestRefusals(t *testing.T) {
	for _, kind := range []string{Process, Hang, HandOver} {
		if r := Refusals(kind, healthy(), true); len(r) > 0 {
			t.Errorf("%s: %q", kind, r)
		}
	}
	for name, c := range map[string]struct {
		kind   string
		change func(*api.Status)
		alone  bool
		want   string
	}{
		"a node is away": {Hang, func(s *api.Status) { s.Nodes[2].State = "dead" }, false, "w does not answer"},
		"two voters":     {Hang, func(s *api.Status) { s.Nodes = s.Nodes[:2] }, false, "would be no quorum"},
		"no heir": {HandOver, func(s *api.Status) { s.Nodes[1].Role = "witness" }, false,
			"no other storage node"},
		"no leader": {Hang, func(s *api.Status) { s.Leader = "" }, false, "no node leads"},
		"a resync": {Hang, func(s *api.Status) { s.Volumes[0].Replicas[1].State = "resync" }, false,
			"has 1 of 2"},
		"a replica is missing": {Hang, func(s *api.Status) { s.Volumes[0].Wanted = 3 }, false, "has 2 of 3"},
		"not served":           {HandOver, func(s *api.Status) { s.Volumes[0].Served = false }, false, "is not served"},
		"the only replica": {Hang, func(s *api.Status) {
			s.Volumes[0].Wanted, s.Volumes[0].Replicas = 1, s.Volumes[0].Replicas[:1]
		}, false, "its only replica on a"},
		"nobody starts it again": {Process, func(*api.Status) {}, true, "no service manager"},
	} {
		s := healthy()
		c.change(&s)
		if r := Refusals(c.kind, s, !c.alone); len(r) == 0 || !strings.Contains(strings.Join(r, "\n"), c.want) {
			t.Errorf("%s: %q", name, r)
		}
	}
	if why, hint := Known(Link); why == "" || !strings.Contains(hint, "--by-hand") {
		t.Error(why, hint)
	}
}

// TestMadeAt: a drill deletes for good what an earlier drill has left behind, and nothing else.
func TestMadeAt(t *testing.T) {
	lun := &api.LUN{Initiators: []string{initiatorName + "abc"}}
	for _, v := range []api.Volume{
		{Name: "pmsapp-drill-1797000000-lun", Size: size, LUN: lun},
		{Name: "pmsapp-drill-1797000000-lun", Size: size}, // its export was never made, or was already removed
		{Name: "pmsapp-drill-1797000000-share", Size: size, Share: true},
	} {
		if at, ok := madeAt(v); !ok || at.Unix() != 1797000000 {
			t.Errorf("%+v is left: %v", v, at)
		}
	}
	for _, v := range []api.Volume{
		{Name: "pmsapp-drill-2026", Size: size},
		{Name: "pmsapp-drill-2026-lun", Size: size},
		{Name: "pmsapp-drill-1797000000-results", Size: size},
		{Name: "pmsapp-drill-1797000000-lun", Size: 2 * size},
		{Name: "pmsapp-drill-1797000000-lun", Size: size, Share: true},
		{Name: "pmsapp-drill-1797000000-lun", Size: size, Maps: []api.Map{{Host: "esx1"}}},
		{Name: "pmsapp-drill-1797000000-lun", Size: size, LUN: &api.LUN{}},
		{Name: "pmsapp-drill-1797000000-lun", Size: size, LUN: &api.LUN{Initiators: []string{"iqn.a"}}},
	} {
		if _, ok := madeAt(v); ok {
			t.Errorf("%+v would be deleted", v)
		}
	}
}
