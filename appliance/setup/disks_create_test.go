package setup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/setup/lvm"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// noPrograms is lvm.Machine.Run for a machine without LVM and ZFS.
func noPrograms(context.Context, string, ...string) ([]byte, error) { return nil, exec.ErrNotFound }

// oneDisk is a Proxmox host with one disk, whose volume group has 16 GiB free. Its new volumes have old data.
type oneDisk struct {
	root   string
	volume string   // the name of the logical volume that was made
	size   int64    // its bytes
	made   []string // the calls of lvcreate
	refuse error    // what lvcreate fails with
	cut    error    // what lvcreate fails with after it has made the volume
}

func newOneDisk(t *testing.T) *oneDisk {
	return &oneDisk{root: machine(t, map[string]string{"sys/block/sda/size": "0", "dev/sda": "", proxmoxProgram: "",
		"proc/meminfo": "MemTotal:       67108864 kB\n"})}
}

func (d *oneDisk) device() string { return filepath.Join(d.root, "dev/pve", d.volume) }

func (d *oneDisk) run(_ context.Context, program string, args ...string) ([]byte, error) {
	switch program {
	case "pvs":
		return fmt.Appendf(nil, `{"report":[{"pv":[{"pv_name":"/dev/sda","vg_name":"pve","vg_uuid":"a",`+
			`"vg_attr":"wz--n-","vg_free":"%d"}]}]}`, 16<<30-d.size), nil
	case "lvs":
		return fmt.Appendf(nil, `{"report":[{"lv":[{"vg_name":"pve","lv_name":%q,"lv_size":"%d"}]}]}`,
			d.volume, d.size), nil
	case "lvcreate":
		return nil, d.create(args)
	case "lvrename":
		former := d.device()
		d.volume = args[2]

		return nil, os.Rename(former, d.device())
	case "lvremove":
		d.volume, d.size = "", 0

		return nil, os.Remove(filepath.Join(d.root, "dev", args[1]))
	}

	return nil, exec.ErrNotFound
}

func (d *oneDisk) create(args []string) error {
	if d.refuse != nil {
		return d.refuse
	}
	if d.volume != "" {
		return errors.New("insufficient free space")
	}

	d.made = append(d.made, strings.Join(args, " "))
	d.volume = args[4]
	_, err := fmt.Sscanf(args[6], "%db", &d.size)

	return errors.Join(err, os.MkdirAll(filepath.Dir(d.device()), 0o755),
		os.WriteFile(d.device(), []byte("old"), 0o600), os.Truncate(d.device(), 16<<20), d.cut)
}

func TestLogicalVolumeIsMadeAgainAfterAnInterruptionBeforeItsErasure(t *testing.T) {
	d := newOneDisk(t)
	host := lvm.Machine{Root: d.root, Run: d.run}

	for _, d.cut = range []error{errors.New("the power is cut"), nil} {
		m, err := describeMachine(t.Context(), config.Default(), host)
		if err != nil || len(m.Places) != 0 || len(m.Spaces) != 1 || m.Spaces[0].Free != 16<<30 {
			t.Fatalf("expected a space of 16 GiB, and no place with data, got %+v: %v", m, err)
		}

		node := preparedNode{create: []newDevice{{m.Spaces[0], m.Spaces[0].Suggested}}}
		if err := node.makeDevices(t.Context(), host); !errors.Is(err, d.cut) {
			t.Fatalf("expected the error %v, got %v", d.cut, err)
		}
	}

	m, err := describeMachine(t.Context(), config.Default(), host)
	if err != nil || len(m.Places) != 1 || m.Places[0].State != Free {
		t.Errorf("expected one free place, got %+v: %v", m.Places, err)
	}
}

// TestOnProxmox sets up a Proxmox host with one disk. Nothing is made before the last step, which can be repeated.
func TestOnProxmox(t *testing.T) {
	const path = "/dev/pve/pmsapp"
	b := newBench(t)
	d := newOneDisk(t)
	b.host = lvm.Machine{Root: d.root, Run: d.run}
	call := func(method, path string, body, answer any) {
		t.Helper()
		status, given := b.ask(method, path, b.claim.code, body)
		if status != http.StatusOK || json.Unmarshal([]byte(given), answer) != nil {
			t.Fatal(path, status, given)
		}
	}
	for want, p := range map[string]Plan{
		"from 1 to 16":         {Pools: []string{path}, Create: map[string]int64{path: 17 << 30}},
		"whole number of GiB":  {Pools: []string{path}, Create: map[string]int64{path: 0}},
		"not to be a pool":     {Pools: []string{b.blank}, Create: map[string]int64{path: 1 << 30}},
		"/dev/pve/root cannot": {Pools: []string{"/dev/pve/root"}, Create: map[string]int64{"/dev/pve/root": 1 << 30}},
		"is not there":         {Pools: []string{path}},
	} {
		p.Accept = accept
		if status, given := b.ask("POST", "/v1/setup", b.claim.code, p); status != http.StatusConflict ||
			!strings.Contains(given, want) {
			t.Errorf("%s: %d %s", want, status, given)
		}
	}

	var made Made
	var m Machine
	call("POST", "/v1/setup", Plan{Pools: []string{path}, Create: map[string]int64{path: 8 << 30}, Accept: accept,
		Hold: true}, &made)
	call("GET", "/v1/setup", nil, &m)
	if len(d.made) > 0 || len(m.Spaces) != 1 || len(m.Places) != 0 || !m.Proxmox {
		t.Fatalf("before the last step: made %q, offered %+v", d.made, m)
	}
	d.refuse = errors.New("insufficient free space")
	if status, given := b.ask("POST", "/v1/setup/start", b.claim.code, Start{made.Cluster}); status == http.StatusOK ||
		b.node() {
		t.Fatal("the machine is a node without its pool:", given)
	}
	d.refuse = nil
	call("POST", "/v1/setup/start", Start{made.Cluster}, &made)
	if _, err := replica.Inspect(filepath.Join(d.root, path)); err != nil || !b.node() ||
		fmt.Sprint(d.made) != "[--yes --addtag pmsapp --name pmsapp.new --size 8589934592b pve]" {
		t.Errorf("made %q, which has: %v", d.made, err)
	}
	if c, err := config.Load(b.file); err != nil || c.ReadCache != 1 || fmt.Sprint(c.Pools) != "["+path+"]" {
		t.Errorf("the file has the pools %q, and a read cache of %d: %v", c.Pools, c.ReadCache, err)
	}
	// After a new installation of the host, the volume is offered as a disk is.
	m, err := describeMachine(t.Context(), config.Default(), b.host)
	if err != nil || len(m.Spaces) != 0 || len(m.Places) != 1 || m.Places[0].Path != path {
		t.Errorf("%+v: %v", m, err)
	}
}

func TestReadCache(t *testing.T) {
	for _, c := range []struct {
		program         string
		gib, file, want int
	}{
		{"usr/bin/true", 64, 10, 10}, {proxmoxProgram, 8, 10, 3}, {proxmoxProgram, 48, 10, 2},
		{"usr/sbin/libvirtd", 512, 10, 1}, {proxmoxProgram, 64, 20, 20}, {proxmoxProgram, 64, 0, 0},
	} {
		root := machine(t, map[string]string{c.program: "",
			"proc/meminfo": fmt.Sprintf("MemTotal: %d kB\n", c.gib<<20)})
		if got := readCache(config.Config{ReadCache: c.file}, root); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}

func TestProxmoxCommand(t *testing.T) {
	root, c := machine(t, map[string]string{proxmoxProgram: ""}), config.Default()
	if got := ProxmoxCommand(c, root); got != "" {
		t.Error("without a virtual address:", got)
	}
	c.Virtual.Portal, c.Address.API = "192.0.2.10:3261", "0.0.0.0:7444"
	if got := ProxmoxCommand(c, root); !strings.HasPrefix(got,
		"pvesm add pmsapp pms --server 192.0.2.10 --portal 192.0.2.10:3261 --port 7444 ") {
		t.Error(got)
	}
	if got := ProxmoxCommand(c, t.TempDir()); got != "" {
		t.Error("without Proxmox:", got)
	}
}

// TestDisksOfOthers: blank disks that are a LUN of pmsApp, or that a guest was given, are not offered.
func TestDisksOfOthers(t *testing.T) {
	all, err := listPlaces(config.Config{}, machine(t, map[string]string{
		"sys/block/sda/size": "32768\n", "dev/sda xxxxxxxxxxxxxxxx": "", "sys/block/sda/device/vendor": "PMSAPP  \n",
		"sys/block/sdb/size": "32768\n", "dev/sdb xxxxxxxxxxxxxxxx": "",
		"etc/pve/qemu-server/100.conf": "sata0: /dev/sdb\n",
	}))
	if err != nil || len(all) != 2 || all[0].State != Used || all[1].State != Used {
		t.Error(all, err)
	}
}
