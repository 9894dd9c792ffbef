package hostscript

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// variants returns the storages for which the scripts take different ways.
func variants() map[string]Storage {
	hostileName := lun()
	hostileName.Name = "7 '$(touch x)\n*"
	return map[string]Storage{"one path": lun(), "two paths": lun(twoPaths), "CHAP": lun(withCHAP, twoPaths),
		"redirect": lun(twoPaths, func(l *LUN) { l.Redirect = true }), "share": share(), "hostile name": hostileName,
		"snapshot": lun(func(l *LUN) { l.Snapshot, l.ReadOnly = true, true })}
}

// eachShellScript calls f for each kind of host with a shell, and each variant that it can use.
func eachShellScript(f func(kind, variant string, s Storage)) {
	for variant, s := range variants() {
		for _, script := range All(s) {
			if strings.HasSuffix(script.File, ".sh") {
				f(script.For, variant, s)
			}
		}
	}
}

// Only the header differs between the variants of a LUN, so one with hostile values stands for all of them.
func TestShellcheck(t *testing.T) {
	h := newHost(t, "linux")
	var files []string
	seen := map[string]bool{}
	eachShellScript(func(kind, variant string, s Storage) {
		if variant == "CHAP" || variant == "share" || variant == "two paths" && kind == "proxmox" {
			seen[kind] = true
			files = append(files, kind+" "+variant)
			h.write(files[len(files)-1], textOf(scriptFor(t, kind, s)))
		}
	})
	// These findings are about the hostile name: its $ is not expanded, and it has a typographic quote.
	cmd := exec.Command(program(t, "shellcheck"), append([]string{"--shell=sh", "--exclude=SC2016,SC1112"},
		files...)...)
	cmd.Dir = h.root
	if out, err := cmd.CombinedOutput(); err != nil || len(seen) != 6 {
		t.Errorf("%d kinds, %v:\n%s", len(seen), err, out)
	}
}

func TestSecondRunChangesNothing(t *testing.T) {
	eachShellScript(func(kind, variant string, s Storage) {
		t.Run(kind+" "+variant, func(t *testing.T) {
			h := newHost(t, kind)
			out := h.mustSetUp(s)
			first := h.files()
			if s.LUN != nil && s.LUN.CHAPUser != "" {
				checkCHAP(h)
			}
			out += h.mustSetUp(s)
			if diff := cmp.Diff(first, h.files()); diff != "" {
				t.Error(diff)
			}
			first["the output"] = out
			for name, text := range first {
				if name == "x" || strings.Contains(text, hostileSecret) || strings.Contains(text, mutualSecret) {
					t.Errorf("%s has a secret, or was made by a name", name)
				}
			}
		})
	})
}

// checkCHAP checks that the host's commands got the names and the secrets unchanged.
func checkCHAP(h *host) {
	want := [][]string{{"node.session.auth.username", "-v", hostileUser}, {"node.session.auth.password", "-v",
		hostileSecret},
		{"node.session.auth.username_in", "-v", hostileUser + "2"}, {"node.session.auth.password_in", "-v",
			mutualSecret}}
	switch h.kind {
	case "esxi":
		want = [][]string{{"--direction=uni", "--level=required", "--authname=" + hostileUser, "--secret=" +
			hostileSecret},
			{"--direction=mutual", "--level=required", "--authname=" + hostileUser + "2", "--secret=" + mutualSecret}}
	case "xcp-ng":
		want = append(want, []string{"name-label=vm1", "type=lvmoiscsi", "device-config:target=192.0.2.1,2001:db8::2",
			"device-config:port=3260", "device-config:targetIQN=" + target, "device-config:SCSIid=" + scsiID,
			"device-config:chapuser=" + hostileUser, "device-config:chappassword=" + hostileSecret,
			"device-config:incoming_chapuser=" + hostileUser + "2", "device-config:incoming_chappassword=" +
				mutualSecret})
	}
	for _, words := range want {
		if !h.called(words...) {
			h.Errorf("no call has %q", words)
		}
	}
}

func TestMissingSecret(t *testing.T) {
	for _, kind := range []string{"esxi", "xcp-ng", "linux"} {
		h := newHost(t, kind)
		h.secrets = nil
		h.refuses(lun(withCHAP), "set PMSAPP_CHAP_SECRET")
	}
}

func TestTimers(t *testing.T) {
	for _, c := range []struct {
		kind  string
		s     Storage
		call  string
		files map[string]string
	}{
		{"esxi", lun(), "--key=RecoveryTimeout --value=10", nil},
		{"xcp-ng", share(), "other-config:nfs-timeout=200 other-config:nfs-retrans=30", nil},
		{"xcp-ng", share(), "pbd-plug uuid=pbd1", nil},
		{"xcp-ng", lun(), "multipathd reconfigure", map[string]string{
			"etc/iscsi/iscsid.conf":            "other = 1\nnode.session.timeo.replacement_timeout = -1\n",
			"etc/udev/rules.d/60-pmsapp.rules": `ATTR{timeout}="86400"`,
			"etc/multipath/conf.d/pmsapp.conf": "no_path_retry queue"}},
		{"linux", lun(), "node.session.timeo.replacement_timeout -v -1", map[string]string{
			"etc/systemd/system/open-iscsi.service.d/10-pmsapp.conf": "TimeoutStartSec=900"}},
		{"linux", lun(twoPaths), "node.conn[0].timeo.noop_out_timeout -v 2", nil},
		{"linux", lun(twoPaths), "node.session.timeo.replacement_timeout -v 2", nil},
		{"linux", share(), "-o vers=3 192.0.2.10:/images", map[string]string{"etc/fstab": "ext4\n192.0.2.10:/images "}},
	} {
		h := newHost(t, c.kind)
		h.mustSetUp(c.s)
		if !h.called(strings.Fields(c.call)...) {
			t.Errorf("%s: no call has %s", c.kind, c.call)
		}
		for name, text := range c.files {
			if !strings.Contains(h.read(name), text) {
				t.Errorf("%s: %s lacks %q: %s", c.kind, name, text, h.read(name))
			}
		}
	}
}

func TestXCPngWipesNothing(t *testing.T) {
	for why, prepare := range map[string]func(h *host){
		"has an SR":     func(h *host) { h.write("state/foreign-sr", "") },
		"contains data": func(h *host) { h.write("state/content", string(make([]byte, 1<<20))+"VMFS") },
		"not be read":   func(h *host) { must(t, os.Remove(h.path("state/content"))) },
		"not be read,":  func(h *host) { h.write("state/dead", "192.0.2.1:3260\n[2001:db8::2]:3260\n") },
		"multipathing":  func(h *host) { h.write("state/services", "") },
	} {
		h := newHost(t, "xcp-ng")
		prepare(h)
		h.refuses(lun(twoPaths), why)
		if h.called("sr-create") || h.read("state/sessions") != "" {
			t.Errorf("%s: an SR was created, or a session was left", why)
		}
	}
	h := newHost(t, "xcp-ng")
	h.write("state/member", "")
	if h.mustSetUp(lun()); h.called("sr-create") {
		t.Error("a member of the pool has created the SR")
	}
	h = newHost(t, "xcp-ng")
	h.write("state/sessions", "192.0.2.1:3260\n")
	h.write("state/records", "192.0.2.1:3260\n")
	if h.mustSetUp(lun(twoPaths)); h.read("state/sessions") != "192.0.2.1:3260\n" {
		t.Error("the session of another SR was ended")
	}
}

func TestNamesOfOthersStay(t *testing.T) {
	h := newHost(t, "proxmox")
	for _, other := range []string{"server 192.0.2.10\n\texport /other", "server 192.0.2.99\n\texport /images"} {
		h.write("etc/pve/storage.cfg", "nfs: images\n\t"+other+"\n")
		h.refuses(share(), "another storage")
	}
	h = newHost(t, "linux")
	h.write("proc/mounts", "/dev/sdb "+h.path("mnt/images")+" ext4\n")
	h.refuses(share(), "has /dev/sdb at")
	h = newHost(t, "libvirt")
	h.write("state/pool", "<host name='192.0.2.99'/>")
	h.refuses(share(), "another pool")
	h = newHost(t, "esxi")
	const cutOff = "# BEGIN pmsapp\n: the admin's own line\nexit 0\n"
	h.write("etc/rc.local.d/local.sh", cutOff)
	if h.refuses(share(), "# END pmsapp"); h.read("etc/rc.local.d/local.sh") != cutOff {
		t.Error("local.sh was changed")
	}
}

func TestLinuxWithADeadNode(t *testing.T) {
	h := newHost(t, "linux")
	h.write("state/dead", "192.0.2.1:3260\n")
	if out, err := h.setUp(lun(twoPaths)); err != nil || !strings.Contains(out, "the login at 192.0.2.1:3260 failed") {
		t.Error(err, out)
	}
	h = newHost(t, "linux")
	h.write("state/dead", "192.0.2.10:3260\n")
	h.refuses(lun(), "did not appear")
}

// After a power cut the storage comes late. The appliance starts before it, the marked guest after it, and no other.
func TestBoot(t *testing.T) {
	files := map[string]string{"esxi": "etc/rc.local.d/local.sh", "xcp-ng": "usr/local/sbin/pmsapp-start-guests"}
	for kind, file := range files {
		for _, s := range []Storage{lun(), share()} {
			h := newHost(t, kind)
			h.mustSetUp(s)
			h.write("state/vmfs", "")
			h.write("state/plugged", "")
			h.write("state/late", "3")
			out, err := h.run(file)
			before, _, waited := strings.Cut(h.read("calls"), "sleep")
			if err != nil || !waited || h.read("state/running") != "1\n2\n" || h.read("state/late") != "" ||
				!strings.Contains(before, "power.on") && !strings.Contains(before, "vm-start") {
				t.Errorf("%s, %s: %v %s\n%s", kind, s.Name, err, out, h.read("calls"))
			}
		}
	}
}

// The service enables the host that HA keeps disabled, and repeats a start of the appliance that has failed.
func TestXCPngBootWithHA(t *testing.T) {
	h := newHost(t, "xcp-ng")
	h.mustSetUp(share())
	for name, text := range map[string]string{"plugged": "", "disabled": "", "busy": "", "late": "10"} {
		h.write("state/"+name, text)
	}
	if out, err := h.run("usr/local/sbin/pmsapp-start-guests"); err != nil || h.read("state/running") != "1\n2\n" {
		t.Error(err, out, h.read("calls"))
	}
}

func TestXCPngHostThatAnAdminKeepsDisabledIsNotEnabled(t *testing.T) {
	h := newHost(t, "xcp-ng")
	h.mustSetUp(share())
	h.write("var/lib/xcp/local.db", `<config><row key="host_auto_enable" value="false"/></config>`)

	const adminEnablesLater = "[ -e late ] || rm -f disabled"
	state := map[string]string{"plugged": "", "disabled": "", "late": "10", "meanwhile": adminEnablesLater}
	for name, text := range state {
		h.write("state/"+name, text)
	}

	out, err := h.run("usr/local/sbin/pmsapp-start-guests")
	if err != nil || h.called("host-enable") {
		t.Errorf("the service should wait for the admin, but has ended with %v: %s\n%s", err, out, h.read("calls"))
	}
}

func TestESXiStartScript(t *testing.T) {
	h := newHost(t, "esxi")
	h.mustSetUp(lun())
	h.mustSetUp(share())
	both := h.read("etc/rc.local.d/local.sh")
	h.mustSetUp(lun())
	if both != h.read("etc/rc.local.d/local.sh") || strings.Count(both, "\npmsapp_boot ") != 2 ||
		!strings.HasPrefix(both, strings.TrimSuffix(localSh, "exit 0\n")) || !strings.HasSuffix(both, "\nexit 0\n") {
		t.Error(h.read("etc/rc.local.d/local.sh"))
	}
	h.write("state/vmfs", "")
	h.write("state/maintenance", "")
	if out, err := h.run("etc/rc.local.d/local.sh"); err != nil || h.read("state/running") != "" {
		t.Errorf("a host in maintenance mode has started %q: %v %s", h.read("state/running"), err, out)
	}
}
