package image

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/logs"
)

// machine is a virtual machine that QEMU emulates. Its network has only a loopback interface, to which its ports are
// forwarded, so it cannot reach anything else.
type machine struct {
	*testing.T
	pid     int    // a process in that network
	console string // the file with the output of its serial port
	monitor string // the socket of QEMU's monitor
	ended   chan error
}

// bootTime is how long a machine may take until it is ready. On a slow and busy computer it needs eight minutes.
const bootTime = 20 * time.Minute

// firmware is a UEFI firmware with Secure Boot. It starts only what is signed with a key that Microsoft's keys trust.
const firmware = "/usr/share/OVMF/OVMF_CODE_4M.ms.fd"

// hardware describes a machine. The zero value has a BIOS and VirtIO devices, and cloud-init's disk is a CD on SCSI, as
// on Proxmox.
type hardware struct {
	isUEFI bool // it has UEFI with Secure Boot
	isPC   bool // its disks are on AHCI, cloud-init's is on USB, and its network card is an e1000e
}

// devices returns QEMU's arguments for the drives system, pool and seed, and for the network lan.
func (h hardware) devices(hasSeed bool) []string {
	all := []string{"virtio-blk-pci,drive=system,bootindex=1", "virtio-blk-pci,drive=pool,serial=pool1",
		"virtio-net-pci,netdev=lan,romfile=", "virtio-scsi-pci", "scsi-cd,drive=seed"}
	if h.isPC {
		all = []string{"ahci,id=sata", "ide-hd,bus=sata.0,drive=system,bootindex=1",
			"ide-hd,bus=sata.1,drive=pool,serial=pool1", "e1000e,netdev=lan,romfile=", "qemu-xhci",
			"usb-storage,drive=seed"}
	}
	if !hasSeed {
		all = all[:len(all)-1]
	}

	var args []string
	for _, device := range all {
		args = append(args, "-device", device)
	}
	return args
}

// makeSeed returns the image of a USB stick or of a CD with cloud-init's files.
func (h hardware) makeSeed(t *testing.T, settings map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	seed := filepath.Join(dir, "seed")

	var files []string
	for name, text := range settings {
		file := filepath.Join(dir, name)
		files = append(files, file)

		err := os.WriteFile(file, []byte(text), 0o600)
		if err != nil {
			t.Fatal(err)
		}
	}

	if !h.isPC {
		run(t, "genisoimage", append([]string{"-o", seed, "-V", "CIDATA", "-J", "-r"}, files...)...)
		return seed
	}

	run(t, "truncate", "--size", "128M", seed)
	run(t, "mformat", "-i", seed, "-F", "-v", "CIDATA", "::")
	for _, file := range files {
		run(t, "mcopy", "-i", seed, file, "::")
	}

	return seed
}

// start starts a machine with an empty disk from an image, which does not change. settings are the files that
// cloud-init finds, by name; if there are none, it finds no data source.
func start(t *testing.T, image string, settings map[string]string, h hardware) *machine {
	t.Helper()
	dir := t.TempDir()
	m := &machine{T: t, console: filepath.Join(dir, "console"), monitor: filepath.Join(dir, "monitor"),
		ended: make(chan error, 1)}
	image, err := filepath.Abs(image)
	if err != nil {
		t.Fatal(err)
	}
	system, pool := filepath.Join(dir, "system"), filepath.Join(dir, "pool")
	run(t, "qemu-img", "create", "-q", "-f", "qcow2", "-F", "qcow2", "-b", image, system)
	run(t, "truncate", "--size", "1G", pool)

	args := []string{"-accel", "tcg", "-m", "1024", "-nodefaults",
		"-display", "none", "-device", "virtio-rng-pci",
		"-serial", "file:" + m.console, "-qmp", "unix:" + m.monitor + ",server=on,wait=off",
		"-drive", "if=none,id=system,cache=unsafe,file=" + system,
		"-drive", "if=none,id=pool,format=raw,file=" + pool,
		"-netdev", "user,id=lan,restrict=on,hostfwd=tcp:127.0.0.1:3260-:3260,hostfwd=tcp:127.0.0.1:7443-:7443"}
	args = append(args, h.devices(settings != nil)...)
	if h.isUEFI {
		variables := filepath.Join(dir, "variables")
		run(t, "cp", "/usr/share/OVMF/OVMF_VARS_4M.ms.fd", variables)
		args = append(args, "-machine", "q35,smm=on", "-global", "driver=cfi.pflash01,property=secure,value=on",
			"-drive", "if=pflash,unit=0,format=raw,readonly=on,file="+firmware,
			"-drive", "if=pflash,unit=1,format=raw,file="+variables)
	}
	if settings != nil {
		args = append(args, "-drive", "if=none,id=seed,format=raw,readonly=on,file="+h.makeSeed(t, settings))
	}
	cmd := exec.Command("unshare", append([]string{"--net", "sh", "-c", `ip link set lo up && exec "$0" "$@"`,
		"qemu-system-x86_64"}, args...)...)
	logs.KeepFile(t, "console", m.console)
	p := child.Start(t, cmd)
	p.ExpectExit() // The machine may be told to power off. Whoever waits for it looks at m.ended.
	m.pid = p.PID()
	over := make(chan struct{})
	go func() {
		defer close(over)
		if err := p.Wait(); err != nil {
			m.ended <- fmt.Errorf("%w: %s", err, p.Output())
			return
		}
		m.ended <- nil
	}()
	t.Cleanup(func() {
		p.Kill()
		<-over
		if t.Failed() {
			t.Logf("the console's end:\n%s", m.consoleTail(60))
		}
	})
	return m
}

// consoleTail returns the last lines of the console.
func (m *machine) consoleTail(lines int) string {
	text, err := os.ReadFile(m.console)
	if err != nil {
		return err.Error()
	}
	all := strings.Split(strings.ReplaceAll(string(text), "\r", ""), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

// waitForConsole waits until the console's output matches the expression, and returns what its group has matched.
func (m *machine) waitForConsole(expression string) (found string) {
	m.Helper()
	re := regexp.MustCompile(expression)
	if err := local.Wait(m.Context(), fmt.Sprintf("the console to say %q", expression), bootTime,
		func(context.Context) (bool, error) {
			if output := re.FindStringSubmatch(m.consoleTail(1 << 20)); output != nil {
				found = output[1]
				return true, nil
			}
			select {
			case err := <-m.ended:
				m.ended <- err
				m.Fatal("the machine has ended: ", err)
			default:
			}
			return false, nil
		}); err != nil {
		m.Fatal(err)
	}
	return found
}

// host runs a program in the machine's network, where the machine's ports are at 127.0.0.1.
func (m *machine) host(name string, args ...string) string {
	m.Helper()
	return run(m.T, "nsenter", m.inNetwork(name, args...)...)
}

func (m *machine) inNetwork(name string, args ...string) []string {
	return append([]string{"--target", fmt.Sprint(m.pid), "--net", name}, args...)
}

// useLUN runs commands of qemu-io on the LUN vm1. Like a host it repeats a login that fails, because an emulated
// machine may miss the time limit of one.
func (m *machine) useLUN(commands ...string) {
	m.Helper()
	args := []string{"-f", "raw", "iscsi://127.0.0.1/iqn.2026-11.app.pmsapp:vm1/1"}
	for _, command := range commands {
		args = append(args, "-c", command)
	}

	var out []byte
	err := local.Wait(m.Context(), "a login", bootTime, func(ctx context.Context) (bool, error) {
		out, _ = exec.CommandContext(ctx, "nsenter", m.inNetwork("qemu-io", args...)...).CombinedOutput()
		return !strings.Contains(string(out), "can't open"), errors.New(string(out))
	})

	// qemu-io prints a rate for each command, also after a mismatch.
	if err != nil || strings.Contains(string(out), "failed") || strings.Count(string(out), "ops/sec") != len(commands) {
		m.Fatalf("expected %q to succeed, got %v: %s", commands, err, out)
	}
}

// askMonitor types a command at QEMU's monitor.
func (m *machine) askMonitor(line string) {
	m.Helper()
	conn, err := net.Dial("unix", m.monitor)
	if err != nil {
		m.Fatal(err)
	}
	defer conn.Close()
	answers := bufio.NewScanner(conn)
	answers.Scan() // skip the greeting
	for _, command := range []map[string]any{{"execute": "qmp_capabilities"},
		{"execute": "human-monitor-command", "arguments": map[string]string{"command-line": line}}} {
		if err := json.NewEncoder(conn).Encode(command); err != nil {
			m.Fatal(err)
		}
		for answers.Scan() && !strings.Contains(answers.Text(), `"return"`) {
		}
	}
}

// reboot presses the keys at which the machine shuts down in order, and starts again.
func (m *machine) reboot() {
	m.Helper()
	m.askMonitor("sendkey ctrl-alt-delete")
}

// powerOff presses the power button, as hypervisors do to shut a guest down, and waits until the machine is off.
func (m *machine) powerOff() {
	m.Helper()
	m.askMonitor("system_powerdown")
	select {
	case err := <-m.ended:
		m.ended <- err
		if err != nil {
			m.Fatal(err)
		}
	case <-time.After(bootTime):
		m.Fatal("it does not shut down")
	}
}

func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v: %s", name, strings.Join(args, " "), err, out)
	}
	return string(out)
}
