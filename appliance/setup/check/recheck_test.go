package check

import (
	"context"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/appliance/hosts/vip"
	"github.com/pmsapp/pmsapp/nfs"
)

// TestRulesReachTheStatus: each rule names its warning, or says why it has none. The repeated ones report in the
// status what the check reports.
func TestRulesReachTheStatus(t *testing.T) {
	for i, r := range rules() {
		if (r.status == "") == (r.silent == "") {
			t.Errorf("rule %d needs either a warning of the status, or the reason why it has none", i)
		}
	}
	f := sound()
	f.Sockets = []Socket{{Key: "address.cluster", Err: syscall.EADDRNOTAVAIL}}
	f.Rpcbind, f.Pools[0].Guest, f.Host = nfs.ErrOtherServer, "100", []Finding{{Text: "LVM"}}
	f.Firewall = []Finding{newFinding(Warning, "host", "type", "closed").withCommand("pvesh")}
	want, got := Judge(f), applyRepeatedRules(f)
	if len(want) != 5 || len(got.Machine) != 4 || len(got.Firewall) != 1 || got.Firewall[0].Todo != "type" {
		t.Fatalf("the check has %v, and the status %v", want, got)
	}
	for i, x := range append(got.Machine, got.Firewall...) {
		if x.Summary != want[i].Text {
			t.Errorf("%q, want %q", x.Summary, want[i].Text)
		}
	}
}

// withoutRoot is a Proxmox host as the user pmsapp sees it.
type withoutRoot struct{ files fstest.MapFS }

func (w withoutRoot) Open(name string) (fs.File, error) {
	if strings.HasPrefix(name, "etc/pve") {
		return nil, fs.ErrPermission
	}
	return w.files.Open(name)
}

// TestSavedFindings: a node takes the timer's findings while they are fresh. After that it warns that it cannot read
// the firewall.
func TestSavedFindings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "pmsapp.toml")
		if err := os.WriteFile(file, []byte("[backup]\nurl = secret"), 0o600); err != nil {
			t.Fatal(err)
		}
		root := withoutRoot{fstest.MapFS{findingsFile[1:]: {ModTime: time.Now(),
			Data: []byte(`{"file":"` + file + `","firewall":[{"says":"closed"}]}`)}}}
		check := forNode(root, file)
		if got := check(t.Context()); len(got.Firewall) != 1 || len(got.Machine) != 0 {
			t.Error("fresh:", got)
		}
		if got := forNode(root, file+"2")(t.Context()); len(got.Firewall) != 0 || len(got.Machine) != 1 {
			t.Error("another node:", got)
		}
		time.Sleep(findingsMaxAge)
		if got := check(t.Context()); len(got.Firewall) != 0 || len(got.Machine) != 2 ||
			strings.Contains(got.Machine[0].Summary, "secret") || !strings.Contains(got.Machine[1].Command, "timer") {
			t.Error("old:", got)
		}
	})
}

func TestOnlyASoundMachineIsCheckedLessOften(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var present warning.Findings
		check := pausingWhileSound(func(context.Context) warning.Findings { return present })

		expect := func(when string, want int) {
			t.Helper()

			if got := check(t.Context()).Machine; len(got) != want {
				t.Errorf("%s: expected %d findings, got %v", when, want, got)
			}
		}

		expect("at the start", 0)

		present.Machine = []warning.Finding{{About: "file"}}
		expect("just after a check without findings", 0)

		time.Sleep(soundFor)
		expect("after the pause", 1)

		present.Machine = nil
		expect("just after the repair", 0)
	})
}

func TestProxmoxSettings(t *testing.T) {
	root := fstest.MapFS{
		"etc/pve/datacenter.cfg": {Data: []byte("migration: network=192.0.2.11/24,type=secure\n" +
			"replication: secure,network=10.0.0.0/8\n")},
		"proc/self/mountinfo": {Data: []byte("" +
			"1 1 0:1 / /mnt/pve/iso rw - nfs pms:/iso rw,local_lock=none,addr=192.0.2.10\n" +
			"1 1 0:1 / /mnt/pve/b rw - nfs pms:/b rw,nolock,local_lock=all,addr=192.0.2.10\n" +
			"1 1 0:1 / /mnt/pve/c rw - nfs nas:/c rw,local_lock=none,addr=192.0.2.100\n")}}
	exposed := []vip.Address{{Prefix: netip.MustParsePrefix("192.0.2.10/32"), Interface: "vmbr0"}}
	if got := checkMigrationNetwork(root, exposed); len(got) != 1 || checkMigrationNetwork(root, nil) != nil ||
		!strings.HasSuffix(got[0].Text, "vmbr0 has a floating address in the migration network 192.0.2.11/24") {
		t.Error(got)
	}
	if got := lockingMounts(root, sound().Config); len(got) != 1 || !strings.Contains(got[0].Do, "pvesm set iso ") {
		t.Error(got)
	}
}
