package container

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/lan"
	"github.com/pmsapp/pmsapp/systemtest/rig/logs"
)

// bootTime is how long a machine may take to start. It takes ten seconds if the processors are idle.
const bootTime = 4 * time.Minute

// Config describes a machine to make.
type Config struct {
	Name string // at most 15 letters, digits and hyphens, and unique in the test
	// Trees are the root trees that make up the machine's system disk as delivered. Files of an earlier tree hide
	// those of later ones. The trees are not written to.
	Trees []string
	// Bind has files, directories and devices of this machine that the test's machine sees, by their path there.
	Bind map[string]string
}

// Machine is a computer with a system disk and a network card, eth0. Its methods fail the test T. Only one goroutine
// at a time may use them.
type Machine struct {
	*testing.T
	Config
	Root string // where its disk is mounted on this machine
	dir  string
	mac  string
	*power
}

// power is the state that a machine shares with the copies that In returns.
type power struct {
	run *running // nil if the machine is off
}

// running is the state of a machine that is on.
type running struct {
	cmd    *exec.Cmd
	init   string // the process ID of its first process
	ended  chan struct{}
	output strings.Builder // what it has printed; like err, it may be read only after ended is closed
	err    error
}

// New makes a machine. It is off, and is removed when the test ends.
func New(t *testing.T, c Config) *Machine {
	t.Helper()
	m := create(t, c)
	m.mount()
	return m
}

// Copy makes a machine with a copy of this machine's disk and with its own network card. This machine must be off.
func (m *Machine) Copy(name string, bind map[string]string) *Machine {
	m.Helper()
	if m.run != nil {
		m.Fatal("the disk of a machine that runs is not copied")
	}
	other := create(m.T, Config{Name: name, Trees: m.Trees, Bind: bind})
	Run(m.T, "cp", "-a", filepath.Join(m.dir, written), other.dir)
	other.mount()
	return other
}

// In returns the same machine for a subtest.
func (m *Machine) In(t *testing.T) *Machine {
	part := *m
	part.T = t
	return &part
}

func create(t *testing.T, c Config) *Machine {
	t.Helper()
	others, err := filepath.Glob("/run/machines/*")
	m := &Machine{T: t, Config: c, power: &power{}, dir: filepath.Join("/run/machines", c.Name),
		mac: fmt.Sprintf("02:00:00:00:00:%02x", len(others)+1)}
	m.Root = filepath.Join(m.dir, root)
	if err = errors.Join(err, os.MkdirAll(m.dir, 0o755)); err != nil {
		t.Fatal(err)
	}
	return m
}

// mount mounts the machine's disk until the test ends.
func (m *Machine) mount() {
	m.Helper()
	mount(m.T, m.dir, m.Trees)
	m.Cleanup(func() {
		if m.run != nil {
			m.CutPower()
		}
		if err := syscall.Unmount(m.Root, 0); err != nil {
			m.Logf("unmounting %s: %v", m.Root, err)
		}
	})
	logs.Keep(m.T, m.Name, m.journal)
}

// journal returns the machine's journal. Of a machine that is off, only the part on its disk is left.
func (m *Machine) journal() ([]byte, error) {
	if m.run == nil || m.run.init == "" || m.IsHalted() {
		return exec.Command("journalctl", "--no-pager", "--root", m.Root).CombinedOutput()
	}

	out, err := m.Try("journalctl --no-pager")
	return []byte(out), err
}

// Boot turns the machine on.
func (m *Machine) Boot() {
	m.Helper()
	Run(m.T, "ip", "netns", "add", m.Name)
	lan.Plug(m.T, lan.Card{Machine: m.Name, Name: "eth0", MAC: m.mac, IsDown: true}, "lan", m.Name)
	args := []string{"--quiet", "--register=no", "--keep-unit", "--console=pipe", "--capability=CAP_NET_ADMIN",
		"--network-namespace-path=/run/netns/" + m.Name, "--directory=" + m.Root, "--machine=" + m.Name}
	for at, what := range m.Bind {
		args = append(args, "--bind="+what+":"+at)
	}
	group := m.group()
	if err := os.Mkdir(group, 0o755); err != nil {
		m.Fatal(err)
	}
	g, err := os.Open(group)
	if err != nil {
		m.Fatal(err)
	}
	defer g.Close()
	r := &running{cmd: exec.Command("systemd-nspawn", append(args, "--boot")...), ended: make(chan struct{})}
	r.cmd.SysProcAttr = &syscall.SysProcAttr{UseCgroupFD: true, CgroupFD: int(g.Fd())}
	r.cmd.Stdout, r.cmd.Stderr = &r.output, &r.output
	if err := r.cmd.Start(); err != nil {
		m.Fatal(err)
	}
	go func() { defer close(r.ended); r.err = r.cmd.Wait() }()
	m.run = r
}

func (m *Machine) group() string { return filepath.Join(groups, m.Name) }

// WaitReady waits until the machine has finished booting.
func (m *Machine) WaitReady() {
	m.Helper()
	r := m.run
	if err := local.Wait(m.Context(), m.Name+" to start", bootTime, func(context.Context) (bool, error) {
		select {
		case <-r.ended:
			m.Fatalf("%s does not run: %v: %s", m.Name, r.err, r.output.String())
		default:
		}
		if r.init = initOf(fmt.Sprint(r.cmd.Process.Pid)); r.init == "" {
			return false, nil
		}
		out, _ := m.Try("systemctl is-system-running --wait")
		return strings.HasPrefix(out, "running") || strings.HasPrefix(out, "degraded"), errors.New(out)
	}); err != nil {
		jobs, _ := m.Try("systemctl list-jobs; systemctl --failed")
		m.Fatal(err, jobs)
	}
}

// CutPower cuts the machine's power: all its processes end at once and without notice. What they had written stays on
// its disk.
func (m *Machine) CutPower() {
	m.Helper()
	// This does not use the test's context, which has ended already when the test cleans up.
	if out, err := exec.Command("ip", "link", "delete", m.Name).CombinedOutput(); err != nil {
		m.Errorf("%v: %s", err, out)
	}
	if err := os.WriteFile(filepath.Join(m.group(), "cgroup.kill"), []byte("1"), 0); err != nil {
		m.Errorf("ending %s: %v", m.Name, err)
		m.run.cmd.Process.Kill()
	}
	<-m.run.ended
	m.run = nil
	// The group can be removed only when all its processes have ended. If it stayed, it would kill every process that
	// is put into it later.
	if err := local.Wait(context.Background(), "the processes of "+m.Name+" to end", bootTime,
		func(context.Context) (bool, error) {
			err := removeGroup(m.group())
			return err == nil, err
		}); err != nil {
		m.Error(err)
	}
	if out, err := exec.Command("ip", "netns", "delete", m.Name).CombinedOutput(); err != nil {
		m.Errorf("%v: %s", err, out)
	}
}

// IsHalted tells whether a machine that is on has shut down, or wants to be rebooted. Then call WaitHalted and Boot.
func (m *Machine) IsHalted() bool {
	select {
	case <-m.run.ended:
		return true
	default:
		return false
	}
}

// WaitHalted waits until a machine that shuts down has ended.
func (m *Machine) WaitHalted() {
	m.Helper()
	select {
	case <-m.run.ended:
	case <-time.After(bootTime):
		m.Error(m.Name, "has not shut down")
	}
	m.CutPower()
}

// initOf returns the first process below pid that runs systemd itself.
func initOf(pid string) string {
	b, _ := os.ReadFile("/proc/" + pid + "/task/" + pid + "/children")
	for child := range strings.FieldsSeq(string(b)) {
		if name, _ := os.ReadFile("/proc/" + child + "/comm"); strings.TrimSpace(string(name)) == "systemd" {
			return child
		}
		if found := initOf(child); found != "" {
			return found
		}
	}
	return ""
}

// Try runs a script as root in the machine, and returns its output.
func (m *Machine) Try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, "nsenter", "--target", m.run.init, "--all", "env", "-i",
		"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "LC_ALL=C.UTF-8",
		"DEBIAN_FRONTEND=noninteractive", "sh", "-ec", script).CombinedOutput()
	return strings.ReplaceAll(string(out), "\r", ""), err // apt runs its scripts in a terminal
}

// Run runs a script like Try, and fails the test if the script fails.
func (m *Machine) Run(script string) string {
	m.Helper()
	out, err := m.Try(script)
	if err != nil {
		log, _ := m.Try("journalctl --no-pager --lines=40 --unit=pmsapp 2>&1")
		m.Fatalf("%s: %s: %v: %s\n%s", m.Name, script, err, out, log)
	}
	return out
}

// Expect runs a script and compares its output with want. The exit status does not matter.
func (m *Machine) Expect(what, script, want string) {
	m.Helper()
	if out, _ := m.Try(script); out != want {
		m.Errorf("%s: %s: %s: %q instead of %q", m.Name, what, script, out, want)
	}
}
