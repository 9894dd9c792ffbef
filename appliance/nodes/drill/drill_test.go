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

// TestKnown: a drill that cuts a link has to be done by hand.
func TestKnown(t *testing.T) {
	if why, hint := Known(Link); why == "" || !strings.Contains(hint, "--by-hand") {
		t.Error(why, hint)
	}
}

// TestManaged: if somebody has typed pmsapp serve into a shell, no service manager starts it again, even if the shell
// itself runs in a service.
func TestManaged(t *testing.T) {
	for _, c := range []struct {
		invocation, started string
		want                bool
	}{{"", "", false}, {"a", "", true}, {"a", "7", true}, {"a", "8", false}} {
		env := map[string]string{"INVOCATION_ID": c.invocation, "SYSTEMD_EXEC_PID": c.started}
		if IsManaged(func(k string) string { return env[k] }, 7) != c.want {
			t.Errorf("%+v", c)
		}
	}
}
