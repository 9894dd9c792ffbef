package proxmox

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
)

const frozenDiskSize = 8 << 20

// freezeSteps are the steps of a freeze on its host, as freeze.pl names them.
var freezeSteps = []string{"begin", "freeze", "snapshot", "thaw", "remove", "confirm"}

// freezeRun is a run of the schedule that has the number of its only guest as its name.
type freezeRun struct {
	site
	id, ticket string
	cancel     context.CancelFunc
	ended      chan error
	made       *[]api.Snapshot // may be read after ended
}

// addGuest makes a guest with empty disks, and a schedule that freezes it. file is the path of its configuration.
func (s site) addGuest(id, file, config, backupTo string, disks int) (names []string) {
	s.t.Helper()
	for range disks {
		names = append(names, s.do("alloc_image", pms, s.storage, id, "raw", nil, frozenDiskSize>>10))
		s.do("activate_volume", pms, s.storage, names[len(names)-1])
	}
	s.put(file, config)
	notNow := time.Now().UTC().Add(12 * time.Hour).Format("15:04")
	s.Succeeds(s.Client().CreateSchedule(s.t.Context(), api.NewSchedule{Name: id, Freeze: true, BackupTo: backupTo,
		Volumes: []string{"pms-vm-" + id + "-*"},
		Seconds: new(uint64(86400)), At: &notNow, KeepLast: new(uint64(100))}))
	return names
}

// beginRun returns when a run waits for the freeze of a guest.
func (s site) beginRun(id string) freezeRun {
	s.t.Helper()
	ctx, cancel := context.WithCancel(s.t.Context())
	r := freezeRun{site: s, id: id, cancel: cancel, ended: make(chan error, 1), made: new([]api.Snapshot)}
	go func() {
		var err error
		*r.made, err = s.Client().RunSchedule(ctx, id)
		r.ended <- err
	}()
	s.Must(local.Wait(ctx, "a due freeze", local.Timeout, func(ctx context.Context) (bool, error) {
		due, err := s.Client().DueFreezes(ctx, "pms-")
		if i := slices.IndexFunc(due, func(f api.DueFreeze) bool { return f.ID == id }); i >= 0 {
			r.ticket = due[i].Ticket
		}
		return r.ticket != "", err
	}))
	return r
}

// freeze runs the service as systemd does, and returns its log. If it stops before a step, the function meanwhile is
// called, and returns an order for freeze.pl, or "kill".
func (r freezeRun) freeze(step string, meanwhile func() string) (log string) {
	r.t.Helper()
	cmd := r.perl("freeze.pl due")
	cmd.Env, cmd.Stderr = append(cmd.Env, "STOP_BEFORE="+step), os.Stderr
	in, err := cmd.StdinPipe()
	r.Must(err)
	out, written, err := os.Pipe()
	r.Must(err)
	defer out.Close()
	cmd.Stdout = written
	p, hasStopped := child.Start(r.t, cmd), false
	p.ExpectExit()
	r.Must(written.Close())
	for lines := bufio.NewScanner(out); lines.Scan(); log += lines.Text() + "\n" {
		if lines.Text() != "stopped" {
			continue
		}
		hasStopped = true
		if order := meanwhile(); order == "kill" {
			p.Kill()
		} else {
			fmt.Fprintln(in, order)
		}
	}
	if <-p.Done(); step != "" && !hasStopped {
		r.t.Fatalf("the service has not come to %s:\n%s", step, log)
	}
	return log
}

// thawAll runs what systemd runs after the service, until the guest has no record any more.
func (r freezeRun) thawAll() {
	r.t.Helper()
	for _, line := range []string{"thaw-all", "thaw " + r.id} {
		if _, err := os.Stat(filepath.Join(r.root, "run/pmsapp-proxmox/frozen", r.id)); os.IsNotExist(err) {
			return
		}
		if out, err := r.perl("freeze.pl " + line).CombinedOutput(); err != nil {
			r.t.Fatalf("%s: %v\n%s", line, err, out)
		}
	}
}

// abandon spares the run its wait for a host that has fallen silent.
func (r freezeRun) abandon() {
	r.t.Helper()
	r.Must(r.Client().FreezeGuest(r.t.Context(), r.id,
		api.FreezeStep{Prefix: "pms-", Ticket: r.ticket, Step: api.FreezeFail}))
}

// gives waits for the run, whose snapshots must be of one instant, have this consistency, and give a hint.
func (r freezeRun) gives(consistency, hint string) []api.Snapshot {
	r.t.Helper()
	r.Must(<-r.ended)
	r.cancel()
	made := *r.made
	if len(made) == 0 || !strings.Contains(made[0].Hint, hint) || slices.ContainsFunc(made, func(x api.Snapshot) bool {
		return x.Consistency != consistency || x.Group != made[0].Group || x.Schedule != r.id
	}) {
		r.t.Fatalf("the run is to be %s, with the hint %q: %+v", consistency, hint, made)
	}
	return made
}

// interruptEachStep kills the service before each step, and lets pmsApp fall silent before each call. The latter is
// what a host sees of a dead node, a dead leader and a broken network. The function isThawed fails the test unless the
// guest can write.
func (s site) interruptEachStep(id string, isThawed func()) {
	s.t.Helper()
	for order, steps := range map[string][]string{"kill": freezeSteps, "cut": {"begin", "snapshot", "confirm"}} {
		for _, step := range steps {
			s.t.Logf("guest %s: %s before %s", id, order, step)
			r := s.beginRun(id)
			r.freeze(step, func() string { return order })
			r.thawAll()
			isThawed()
			r.abandon()
			r.gives(api.CrashConsistent, "was not frozen")
		}
	}
}
