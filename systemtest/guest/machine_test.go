package guest

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/logs"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/uml"
)

// machine is a guest.
type machine struct {
	t        *testing.T
	name     string
	address  string
	shared   string // the directory that the guest sees as /host
	console  string // the file with its console output
	ended    <-chan struct{}
	mayEnd   func() // says that the test is about to end the guest
	cutPower func()
}

// newMachine boots a guest and waits until it accepts commands. n numbers the guests, from 1.
func newMachine(t *testing.T, img image, n int) *machine {
	t.Helper()
	m := startMachine(t, img, n)
	m.answers()
	return m
}

// twoMachines boots two guests at the same time.
func twoMachines(t *testing.T, img image) (a, b *machine) {
	t.Helper()
	a, b = startMachine(t, img, 1), startMachine(t, img, 2)
	a.answers()
	b.answers()
	return a, b
}

// startMachine starts a guest, which is ended with the test. The files in disks become /dev/ubdb, /dev/ubdc and so on.
func startMachine(t *testing.T, img image, n int, disks ...string) *machine {
	t.Helper()
	m := prepareMachine(t, n, []byte(uml.Init))
	m.powerOn(img, n, disks...)
	return m
}

// prepareMachine makes a guest that is off. init is its first process.
func prepareMachine(t *testing.T, n int, init []byte) *machine {
	t.Helper()
	dir := t.TempDir()
	m := &machine{t: t, name: fmt.Sprintf("guest%d", n), address: fmt.Sprintf("10.77.0.%d", 100+n),
		shared: filepath.Join(dir, "host"), console: filepath.Join(dir, "console")}
	if err := os.Mkdir(m.shared, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(m.shared, "init"), init, 0o755); err != nil {
		t.Fatal(err)
	}
	sh(t, "cp '%s' '%s/inside'", program.BuildInside(t), m.shared)
	tap := fmt.Sprintf("t%d", n)
	sh(t, "ip tuntap add %[1]s mode tap vnet_hdr\nip link set %[1]s master br0 up", tap)
	return m
}

// powerOn starts the guest's kernel. The guest keeps what it has written to its disks before.
func (m *machine) powerOn(img image, n int, disks ...string) {
	t, dir, tap := m.t, filepath.Dir(m.console), fmt.Sprintf("t%d", n)
	t.Helper()
	console, err := os.Create(m.console)
	if err != nil {
		t.Fatal(err)
	}
	defer console.Close()

	guest := uml.Guest{Kernel: img.kernel, Root: img.root, Name: m.name, Address: m.address,
		Number: n, Memory: "768M", Dir: dir, Shared: m.shared, Tap: tap, Disks: disks}
	if !img.unbound {
		guest.Processor = processor(t, n)
	}

	cmd := guest.Command()
	cmd.Stdout, cmd.Stderr = console, console
	process := child.Start(t, cmd)
	go uml.KeepTimerRunning(cmd.Process, process.Done())
	m.ended, m.mayEnd, m.cutPower = process.Done(), process.ExpectExit, process.Kill
	t.Cleanup(func() {
		if t.Failed() && m.ended == process.Done() {
			m.report()
		}
	})
}

// processor returns the processor to which a guest is bound. The guests of a test get different processors, and so do
// tests that run side by side.
func processor(t *testing.T, n int) string {
	t.Helper()
	first, _ := strconv.Atoi(os.Getenv(laneVar)) // A test without a lane begins with the first processor.
	return uml.Processor(t, first+n)
}

// laneVar is the environment variable that tells a test its lane.
const laneVar = "GUEST_LANE"

// lanes has, as keys, the lanes of the tests that are running.
var lanes sync.Map

// takeLane returns the lowest number that no other running test has.
func takeLane(t *testing.T) int {
	for lane := 0; ; lane++ {
		if _, isTaken := lanes.LoadOrStore(lane, nil); !isTaken {
			t.Cleanup(func() { lanes.Delete(lane) })
			return lane
		}
	}
}

// answers waits until the guest accepts commands.
func (m *machine) answers() {
	m.t.Helper()
	if err := local.Wait(m.t.Context(), m.name+" to answer", 5*local.Timeout, func(ctx context.Context) (bool, error) {
		select {
		case <-m.ended:
			m.t.Fatalf("expected %s to answer, but its kernel has ended", m.name)
		default:
		}
		_, err := m.try(ctx, "true", io.Discard)
		return err == nil, err
	}); err != nil {
		m.t.Fatal(err)
	}
}

// report logs the messages of the guest's kernel.
func (m *machine) report() {
	b, err := os.ReadFile(m.console)
	if err != nil {
		m.t.Log(err)
	}
	m.t.Logf("%s, console:\n%s", m.name, tail(string(b), 20))
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	var log strings.Builder
	m.try(ctx, "dmesg | tail -n 60", &log)
	m.t.Logf("%s, kernel:\n%s", m.name, log.String())

	var journal strings.Builder
	m.try(ctx, "dmesg; journalctl --no-pager", &journal) // Only nodes have a journal.
	logs.Keep(m.t, m.name+"-journal", func() ([]byte, error) { return []byte(journal.String()), nil })
}

// try runs a shell command in the guest and writes its output to out. It returns an error if the command fails.
func (m *machine) try(ctx context.Context, text string, out io.Writer) (code int, err error) {
	return uml.Run(ctx, m.address, text, out)
}

// run runs a command and returns its output. It fails the test if the command fails or takes longer than limit.
func (m *machine) run(limit time.Duration, format string, args ...any) string {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), limit)
	defer cancel()
	var out strings.Builder
	if _, err := m.try(ctx, fmt.Sprintf(format, args...), &out); err != nil {
		m.t.Fatalf("%s: %v: %s", m.name, err, tail(out.String(), 60))
	}
	return out.String()
}

// load is a program of the directory inside that runs until it is told to stop.
type load struct {
	m    *machine
	what string
	done chan struct{}
	code int
	err  error

	mu     sync.Mutex
	text   strings.Builder
	events []event
	counts map[string]int64
}

// event is a line that a load prints: when an operation was completed, and for how many seconds none was before.
type event struct {
	At    time.Time
	Stood float64
}

// start starts a load. Its name must be unique on the machine.
func (m *machine) start(name, format string, args ...any) *load {
	l := &load{m: m, what: name, done: make(chan struct{})}
	r, w := io.Pipe()
	go func() {
		defer close(l.done)
		l.follow(r)
	}()
	go func() {
		l.code, l.err = m.try(m.t.Context(), fmt.Sprintf("echo $$ >/run/%s.pid; exec /host/inside %s", name,
			fmt.Sprintf(format, args...)), w)
		w.Close()
	}()
	return l
}

// fio makes fio write a file with direct I/O and verify all of it, twice. The rate is so low that this takes
// longer than some failovers. The channel gets the result.
func (m *machine) fio(dir string) <-chan error {
	ended := make(chan error, 1)
	go func() {
		var out strings.Builder
		_, err := m.try(m.t.Context(),
			fmt.Sprintf(
				`fio --name=verified --directory=%s --size=16m --loops=2 --rw=randwrite --bsrange=4k-64k --direct=1 --ioengine=psync \
	--rate=1m --verify=crc32c --verify_fatal=1 --clocksource=cpu 2>&1`, dir), &out)
		if err != nil {
			err = fmt.Errorf("%w: %s", err, tail(out.String(), 20))
		}
		ended <- err
	}()
	return ended
}

// follow reads what the load prints.
func (l *load) follow(r io.Reader) {
	for lines := bufio.NewScanner(r); lines.Scan(); {
		var e struct {
			event
			Done map[string]int64
		}
		l.mu.Lock()
		switch err := json.Unmarshal(lines.Bytes(), &e); {
		case err != nil:
			fmt.Fprintln(&l.text, lines.Text())
		case e.Done != nil:
			l.counts = e.Done
		default:
			l.events = append(l.events, e.event)
		}
		l.mu.Unlock()
	}
}

// alive fails the test if the load has ended. It does so only because of an error.
func (l *load) alive() {
	l.m.t.Helper()
	select {
	case <-l.done:
		l.m.t.Fatalf("%s, %s ended: %v: %s", l.m.name, l.what, l.err, l.text.String())
	default:
	}
}

// stop ends the load, which then checks everything that it has written, and returns its counts.
func (l *load) stop() map[string]int64 {
	l.m.t.Helper()
	l.alive()
	l.m.run(time.Minute, "kill $(cat /run/%s.pid)", l.what)
	select {
	case <-l.done:
	case <-time.After(2 * time.Minute):
		l.m.t.Fatalf("%s, %s does not end", l.m.name, l.what)
	}
	if l.err != nil || l.counts == nil {
		l.m.t.Fatalf("%s, %s: %v: %s", l.m.name, l.what, l.err, l.text.String())
	}
	return l.counts
}

// longest returns the load's longest I/O pause among those that ended after since.
func (l *load) longest(since time.Time) (longest time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.events {
		if e.At.After(since) {
			longest = max(longest, time.Duration(e.Stood*float64(time.Second)))
		}
	}
	return longest
}

// last returns the time of the last operation that the load has reported.
func (l *load) last() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.events) == 0 {
		return time.Time{}
	}
	return l.events[len(l.events)-1].At
}

// wait waits until a command succeeds in the guest.
func (m *machine) wait(what string, limit time.Duration, text string) {
	m.t.Helper()
	var out strings.Builder
	if err := local.Wait(m.t.Context(), what, limit, func(ctx context.Context) (bool, error) {
		out.Reset()
		code, err := m.try(ctx, text, &out)
		if code > 0 {
			return false, nil
		}
		return err == nil, err
	}); err != nil {
		m.t.Fatalf("%s: %v: %s", m.name, err, out.String())
	}
}

// diskOf waits for the only disk of a target with which the guest has a session, and returns the device.
func (m *machine) diskOf(target string) string {
	find := fmt.Sprintf(`s=$(dirname $(grep -lx %s /sys/class/iscsi_session/session*/targetname)) &&
d=$(ls $s/device/target*/*/block) && test -b /dev/$d && echo /dev/$d`, target)
	m.wait("the disk of "+target, time.Minute, find)
	return strings.TrimSpace(m.run(time.Minute, "%s", find))
}

// settleTime is how long it can take until a load notices the death of a leader.
const settleTime = 5 * time.Second

// waitForProgress waits until every load has completed an operation at least settleTime after the leader's death.
func waitForProgress(t *testing.T, loads []*load, since time.Time) {
	t.Helper()
	for _, l := range loads {
		if err := local.Wait(t.Context(), l.m.name+", "+l.what+" to go on", 2*time.Minute,
			func(context.Context) (bool, error) {
				l.alive()
				return l.last().Sub(since) > settleTime, nil
			}); err != nil {
			t.Fatal(err)
		}
	}
}

// ioPause returns the longest I/O pause of all loads among those that ended after since.
func ioPause(loads []*load, since time.Time) (longest time.Duration) {
	for _, l := range loads {
		longest = max(longest, l.longest(since))
	}
	return longest
}

func summary(stalls []time.Duration) string {
	s := slices.Sorted(slices.Values(stalls))
	return fmt.Sprintf("%d leaders died; the hosts stood still for %v (median) and %v (at most)", len(s),
		((s[(len(s)-1)/2] + s[len(s)/2]) / 2).Round(10*time.Millisecond), s[len(s)-1].Round(10*time.Millisecond))
}
