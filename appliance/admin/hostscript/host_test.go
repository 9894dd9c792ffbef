package hostscript

import (
	"io/fs"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// These texts would run a command, or fall apart, if a script took them for code.
const (
	hostileUser   = "-a'b\"c $(touch x) `touch x` $env:x \\ * ’; é😀 #"
	hostileSecret = " -$(touch x)'\"`\\n* %s&"
	mutualSecret  = "another $secret"
)

const (
	target = "iqn.2026-11.app.pmsapp:vm1"
	scsiID = "33001020304050607"
	serial = "0001020304050607"

	initiator = "iqn.1991-05.com.microsoft:hv1"
)

// lun returns a LUN with one path, after some changes.
func lun(changes ...func(*LUN)) Storage {
	l := &LUN{Target: target, Number: 1, Portals: []netip.AddrPort{netip.MustParseAddrPort("192.0.2.10:3260")},
		Serial: serial, NAA: []byte{0x30, 1, 2, 3, 4, 5, 6, 7}, Block: 512,
		Initiators: []string{initiator}, SoleInitiator: initiator}
	for _, change := range changes {
		change(l)
	}
	return Storage{Name: "vm1", LUN: l, Hold: 30 * time.Second}
}

func twoPaths(l *LUN) {
	l.Portals = []netip.AddrPort{netip.MustParseAddrPort("192.0.2.1:3260"),
		netip.MustParseAddrPort("[2001:db8::2]:3260")}
}

func withCHAP(l *LUN) { l.CHAPUser, l.MutualUser = hostileUser, hostileUser+"2" }

func share() Storage {
	return Storage{Name: "images", Share: &Share{Path: "/images", RootWrites: true,
		Server: api.ShareServer{Host: "192.0.2.10", Port: 2049, Portmap: true}}}
}

func scriptFor(t *testing.T, kind string, s Storage) api.HostScript {
	t.Helper()
	all := All(s)
	return all[slices.IndexFunc(all, func(s api.HostScript) bool { return s.For == kind })]
}

func textOf(s api.HostScript) string { return strings.Join(s.Lines, "\n") + "\n" }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// program finds a program in PATH, or where .ci/deps puts those of conda-forge.
func program(t *testing.T, name string) string {
	t.Helper()
	cache, _ := os.UserCacheDir()
	for _, path := range []string{name, filepath.Join(cache, "pmsapp/conda/bin", name)} {
		if found, err := exec.LookPath(path); err == nil {
			return found
		}
	}
	t.Skipf("%s is missing: make deps", name)
	return ""
}

// host is a simulated host with a Unix shell. Its files are below root, and its commands are testdata/standin.sh.
type host struct {
	*testing.T
	kind, root string
	secrets    []string
}

const localSh = "#!/bin/sh ++group=host/vim/vmvisor/boot\n\n: the admin\\'s own line\n\nexit 0\n"

func newHost(t *testing.T, kind string) *host {
	h := &host{T: t, kind: kind, root: t.TempDir(),
		secrets: []string{"PMSAPP_CHAP_SECRET=" + hostileSecret, "PMSAPP_MUTUAL_SECRET=" + mutualSecret}}
	for name, text := range map[string]string{"etc/rc.local.d/local.sh": localSh, "etc/fstab": "/dev/a / ext4",
		"etc/iscsi/iscsid.conf": "node.session.timeo.replacement_timeout = 120\nother = 1\n", "proc/mounts": "",
		"etc/xensource-inventory": "INSTALLATION_UUID='this'\n", "etc/pve/storage.cfg": "dir: local\n\tpath /x\n",
		"state/services": "multipathd\n", "state/content": "", "bin/.keep": "", "sbin/.keep": "",
		"proc/uptime": "60.00 0.00\n"} {
		h.write(name, text)
	}
	must(t, os.Truncate(h.path("state/content"), 9<<20))
	standin, err := filepath.Abs("testdata/standin.sh")
	must(t, err)
	for name := range strings.FieldsSeq("esxcli vim-cmd esxcfg-nas ../sbin/auto-backup.sh xe iscsiadm multipath " +
		"multipathd udevadm systemctl mount pvesm virsh sleep") {
		must(t, os.Symlink(standin, h.path("bin/"+name)))
	}
	h.write("usr/lib/vmware/secureboot/bin/.keep", "")
	must(t, os.Symlink(standin, h.path("usr/lib/vmware/secureboot/bin/secureBoot.py")))
	const realTools = "sh stty awk sed grep sort cat mkdir chmod cmp timeout ln rm readlink cp sync mv"
	for name := range strings.FieldsSeq(realTools) {
		real := name
		if kind == "esxi" {
			real = "busybox"
		}
		must(t, os.Symlink(program(t, real), h.path("bin/"+name)))
	}
	if kind == "samba" {
		h.becomeDebianGuest()
	}
	return h
}

func (h *host) path(name string) string { return filepath.Join(h.root, name) }

func (h *host) write(name, text string) {
	must(h.T, os.MkdirAll(filepath.Dir(h.path(name)), 0o755))
	must(h.T, os.WriteFile(h.path(name), []byte(text), 0o644))
}

func (h *host) read(name string) string {
	text, _ := os.ReadFile(h.path(name))
	return string(text)
}

// absolutePath matches the first folder of each absolute path.
var absolutePath = regexp.MustCompile(
	`(?m)(?:^|[ =<>"'])(/(?:etc|usr|mnt|srv|var|s?bin|proc|sys|dev|vmfs|run|tmp|opt))/\w*`)

// setUp runs the host's script for a storage, with all its paths moved below the host's root.
func (h *host) setUp(s Storage, arguments ...string) (output string, err error) {
	h.write("script", absolutePath.ReplaceAllStringFunc(textOf(scriptFor(h.T, h.kind, s)), func(m string) string {
		before, path, _ := strings.Cut(m, "/")
		if slices.Contains([]string{"dev/null", "dev/zero", "dev/tty"}, path) {
			return m
		}
		return before + h.root + "/" + path
	}))
	return h.run("script", arguments...)
}

// run runs a file of the host, without a terminal, and waits for its background jobs.
func (h *host) run(file string, args ...string) (output string, err error) {
	h.write("calls", "")
	// The functions keep busybox from using its own commands.
	cmd := exec.CommandContext(h.Context(), h.path("bin/sh"), "-c",
		`sleep() { "$ROOT/bin/sleep" "$@"; }; logger() { echo "$*" >>"$ROOT/syslog"; }; trap wait EXIT; . "$0"`,
		h.path(file))
	cmd.Args = append(cmd.Args, args...)
	cmd.Dir, cmd.SysProcAttr = h.root, &syscall.SysProcAttr{Setsid: true}
	cmd.Env = append([]string{"PATH=" + h.path("bin"), "ROOT=" + h.root, "TARGET=" + target, "SCSI_ID=" + scsiID},
		h.secrets...)
	out, err := cmd.CombinedOutput()
	if unknown := h.read("unknown"); unknown != "" {
		h.Errorf("the host does not know these calls:\n%s", unknown)
	}
	return string(out), err
}

func (h *host) mustSetUp(s Storage) string {
	h.Helper()
	out, err := h.setUp(s)
	if err != nil || strings.Contains(out, "Warning") {
		h.Fatalf("%v: %s", err, out)
	}
	return out
}

// refuses checks that the script fails, and says why.
func (h *host) refuses(s Storage, why string) {
	h.Helper()
	if out, err := h.setUp(s); err == nil || !strings.Contains(out, why) {
		h.Errorf("want a failure with %q, got %v: %s", why, err, out)
	}
}

// called reports whether a call of the last run had these arguments in a row, each as one whole word.
func (h *host) called(words ...string) bool {
	return strings.Contains(strings.ReplaceAll("\n"+h.read("calls"), "\n", "\x1f"),
		"\x1f"+strings.Join(words, "\x1f")+"\x1f")
}

// files returns the host's files, without the log of calls and the LUN's bytes.
func (h *host) files() map[string]string {
	all := map[string]string{}
	must(h.T, fs.WalkDir(os.DirFS(h.root), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() && name != "calls" && name != "state/content" {
			all[name] = h.read(name)
		}
		return err
	}))
	return all
}
