package proxmox

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

const web = `#the shop
agent: 1
boot: order=scsi0;net0
cipassword: swordfish
ide2: local:iso/here.iso,media=cdrom
memory: %d
name: web
net0: virtio=BC:24:11:00:00:01,bridge=vmbr0
onboot: 1
parent: monday
scsi0: pmsapp-test:vm-100-disk-0,size=256M
startup: order=2
vmgenid: 11111111-1111-1111-1111-111111111111

[monday]
memory: 16
`

// forged has each kind of setting by which a virtual machine reaches its host, or another guest.
const forged = `args: -REACH
cicustom: user=local:snippets/REACH
future0: REACH
hookscript: local:snippets/REACH
hostpci0: mapping=REACH
ide0: /REACH,media=cdrom
ide1: local:iso/../../REACH,media=cdrom
net0: virtio=BC:24:11:00:00:02,bridge=vmbr7
onboot: 1
scsi0: pmsapp-test:base-900-disk-0/vm-101-disk-0,format=qcow2,import-from=/REACH, file=/REACH
scsi1: /dev/REACH
scsi2: local-lvm:vm-555-REACH
scsi3: local:iso/here.iso,media=cdrom,volume=/REACH
scsi4: pmsapp-test:vm-100-disk-0,serial=REACH
serial0: socket
serial0: /dev/REACH
usb0: host=REACH
vmstate: /REACH
`

// TestWholeGuests: after a fire, a new host gets its guests back from the backups.
func TestWholeGuests(t *testing.T) {
	t.Parallel()
	needs(t)
	place := lostSite(t)
	for name, test := range map[string]func(site){"restore": restores, "live": startsLive, "proof": proves,
		"disaster": afterDisaster, "repeat": repeats, "replace": replaces, "replace under HA": reportsOutcomeOfHA} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, testsite.New(t, testsite.Options{Nodes: 1}))
			s.Succeeds(s.Client().AddRepository(t.Context(), place))
			s.Run("repository set --former-cluster-off", place.Name)
			test(s)
		})
	}
}

// lostSite returns a repository with the runs "first" and "second" of a site that is gone.
func lostSite(t *testing.T) api.NewRepository {
	s := newSite(t, testsite.New(t, testsite.Options{Nodes: 1}))
	s.install(s.do("alloc_image", pms, s.storage, "100", "raw", nil, 256<<10))
	s.Must(s.qemu("vm-100-disk-0", "write -P 7 254M 2M"))
	for _, id := range []string{"200", "400", "400", "500", "500", "900"} {
		s.write(s.do("alloc_image", pms, s.storage, id, "raw", nil, 1024), 2)
	}
	s.do("clone_image", s.storage, pms, s.do("create_base", pms, s.storage, "vm-900-disk-0"), "101")
	s.put(configOf("101"), forged)
	s.put(configOf("300"), "scsi0: local-lvm:vm-300-disk-0\n")
	s.put(configOf("400"), "agent: 1\r\nefidisk0: pmsapp-test:vm-400-disk-0\n"+
		"sata0: pmsapp-test:vm-400-disk-1,cache=unsafe,discard=on\nstartup: up=1,order=1\n")
	// The notes of this guest begin like the file of a copy for a proof.
	s.put(configOf("500"), "#pmsApp tries whether this copy starts from a backup, and then removes it.\n"+
		"scsi0: pmsapp-test:vm-500-disk-0\nunused0: pmsapp-test:vm-500-disk-1\n")
	s.put("etc/pve/ha/resources.cfg", "vm: 400\n\tmax_restart 2\n\nvm: 500\n\tstate stopped\n")
	s.put(configOf("900"), "scsi0: pmsapp-test:base-900-disk-0\ntemplate: 1\n")
	s.put("etc/pve/lxc/200.conf", "mp0: local-lvm:vm-200-disk-0,mp=/cache\nonboot: 1\n"+
		"rootfs: pmsapp-test:vm-200-disk-0\nlxc.hook.pre-start: /REACH\n")
	s.put("etc/pve/firewall/100.fw", "[RULES]\nGROUP shops # für alle\n")
	place := api.NewRepository{Name: "nas", Address: filepath.Join(t.TempDir(), "backups"), Node: "node1"}
	added, err := s.Client().AddRepository(t.Context(), place)
	s.Must(err)
	for i, run := range []string{"first", "second"} {
		s.put(configOf("100"), fmt.Sprintf(web, 32<<i))
		s.reports(6, fmt.Sprint("memory: ", 32<<i))
		s.backUp("nas", run, 3*local.Timeout)
	}
	s.keepsSecrets()
	s.reportsAtStart()
	s.Must(s.Kill(0))
	place.Passphrase = added.Sheet.Passphrase
	return place
}

// reportsAtStart: the start of a guest reports its configuration, even if pvestatd does not. A mount point needs a
// backup only with backup=1.
func (s site) reportsAtStart() {
	disk := s.do("alloc_image", pms, s.storage, "600", "raw", nil, 1024)
	s.put("etc/pve/lxc/600.conf", "mp0: lvm:vm-600-disk-0\nmp1: lvm:vm-600-disk-1,backup=1\nrootfs: "+pms+":"+disk+"\n")
	want := []api.GuestDisk{{Key: "mp0", Optional: true}, {Key: "mp1"}, {Key: "rootfs", Volume: "pms-" + disk}}
	s.Await("the configuration", func(ctx context.Context) (bool, error) {
		s.do("activate_volume", pms, s.storage, disk)
		all, err := s.Client().Guests(ctx, "pms-")
		return slices.ContainsFunc(all, func(g api.Guest) bool { return slices.Equal(g.Disks, want) }), err
	})
}

// keepsSecrets: the status has no configuration, and another prefix gets neither guests nor bytes.
func (s site) keepsSecrets() {
	ctx, c := s.t.Context(), s.Client()
	status, err := c.Status(ctx, false)
	s.Must(err)
	b, _ := json.Marshal(status)
	s.contains("the status", string(b), "guest_state", "!swordfish")
	run, err := c.GuestRun(ctx, api.GuestRunQuery{Prefix: "x-"})
	if err != nil || len(run.Guests)+len(run.Backups) > 0 {
		s.t.Errorf("another storage sees %+v: %v", run, err)
	}
	run, err = c.GuestRun(ctx, api.GuestRunQuery{Prefix: "pms-"})
	s.Must(err)
	q := api.GuestPartQuery{Prefix: "pms-", Repository: "nas", Backup: run.Backups["pms-vm-100-disk-0"].ID, Length: 512}
	s.Succeeds(c.GuestPart(ctx, q))
	q.Prefix = "x-"
	if _, err := c.GuestPart(ctx, q); !errors.Is(err, api.ErrNotFound) {
		s.t.Errorf("another storage reads the backup: %v", err)
	}
}

func restores(s site) {
	s.guests(0, "list", "Run second", "web", "scsi1 scsi2", "!300")
	s.guests(2, "restore --all --as 5", "not the number")
	s.guests(0, "restore --all --dry-run", "lacks the bridge vmbr7", "lacks 'shops'", "backup: args: -REACH",
		"ha-manager add 400")
	if files, _ := filepath.Glob(filepath.Join(s.root, configOf("*"))); len(files)+len(s.volumes()) > 0 {
		s.t.Fatal("the dry run has changed something")
	}

	if out, err := s.perl("forge.pl").CombinedOutput(); err != nil {
		s.t.Errorf("forged configurations: %v\n%s", err, out)
	}

	s.killed("restore 100", "replace")
	s.fileHas(configOf("100"), "lock: create")
	s.Succeeds(s.Client().RestoreSite(s.t.Context(), "nas", api.RestoreSite{}))
	s.guests(1, "restore --all --start", "Guest 100 runs", "Guest 101: it is not started", "privileged container")
	s.fileHas("calls", "qm start 100", "qm start 400", "!start 101", "!start 500", "!start 900")
	s.fileHas(configOf("400"), "![pmsapp]", "!ha:")
	s.fileHas(configOf("100"), "#the shop\n", "memory: 64\n", "swordfish", "here.iso", "order=scsi0;net0\n",
		"scsi0: pmsapp-test:vm-100-disk-0,size=256M\n", "vmgenid", "!1111-1111", "!monday", "!lock")
	s.fileHas("etc/pve/firewall/100.fw", "für alle")
	s.fileHas(configOf("101"), "scsi0: pmsapp-test:vm-101-disk-0\n", "!REACH")
	s.contains("the storage", s.do("list_images", pms, s.storage), `"pmsapp-test:vm-101-disk-0"`)
	s.stop("100")
	s.guests(0, "restore --all --start --trust", "Guest 100 exists", "Guest 200 runs", "Guest 100 is off",
		"Guest 101 is off", "!Guest 100 runs", "!Guest 400 is off")
	s.fileHas("etc/pve/lxc/200.conf", "lxc.hook.pre-start: /REACH")
	for _, disk := range []string{"vm-101-disk-0", "vm-200-disk-0", "base-900-disk-0"} {
		s.do("activate_volume", pms, s.storage, disk)
		s.has(disk, 2)
	}

	s.guests(1, "restore 100 --as 200", "there is a guest 200")
	s.guests(0, "restore 100 --run first --as 110")
	s.fileHas(configOf("110"), "memory: 32\n", "vm-110-disk-0", "link_down=1", "!onboot")
	s.guests(0, "restore 400 --as 410 --live", "disk-0 from its backup", "disk-1: the guest uses the restored disk")
	s.has("vm-410-disk-1", 2)
	s.fileHas("started", "vm-410-disk-1"+overlay+",cache=directsync,discard=on,")
	s.fileHas(configOf("410"), "vm-410-disk-1,cache=unsafe,discard=on\n")
	s.drop(configOf("100"))
	s.guests(1, "restore 100 --run first", "not from this run")
	s.guests(0, "restore 100 --run first --keep-disks", "is there already")
}

func proves(s site) {
	s.guests(0, "restore 100 900")
	s.reports(2, "")
	before := s.volumes()
	result := func(want string, hasSucceeded bool) {
		s.t.Helper()
		v, err := s.Client().Volume(s.t.Context(), "pms-vm-100-disk-0")
		if err != nil || v.Guest.Proof != want || v.Guest.Succeeded.IsZero() == hasSucceeded {
			s.t.Errorf("the result is %+v, not %s: %v", v.Guest, want, err)
		}
		s.contains("the reason that readers see", v.Guest.Why, "!swordfish")
		files, _ := filepath.Glob(filepath.Join(s.root, configOf("*")))
		if now := s.volumes(); len(files) != 2 || !slices.Equal(now, before) {
			s.t.Errorf("a copy is left: %q %q", files, now)
		}
	}
	s.killed("prove 100", "replace")
	s.guests(0, "prove --due", "!Guest")
	result("", false)

	s.guests(0, "prove --all --timeout 0", "may not be installed", "900: not known: it has no guest agent")
	result("unknown", false)
	s.fileHas("started", "name: proof-of-400", "efidisk0", "!vm-400-")
	s.put("agent", "")
	s.storage["pmsapp-replicas"] = 2 // as if one of two nodes were off
	s.guests(0, "prove 100", "its copy has started")
	s.storage["pmsapp-replicas"] = 1
	s.fileHas("started", "name: proof-of-100", ".writes.qcow2", "!net0", "!onboot", "!vm-100-")
	result("started", true)
	s.drop("agent")
	s.guests(1, "prove 100 --timeout 0", "did not answer")
	result("failed", true)
	s.put("broken", "")
	s.guests(1, "prove 100", "swordfish", "task log")
	result("failed", true)
	s.drop("broken")
	// What the host or the cluster hinders says nothing about the backup, and does not end a warning.
	s.put("bin/qemu-img", "#!/bin/sh\nexit 1\n")
	s.Must(os.Chmod(filepath.Join(s.root, "bin/qemu-img"), 0o700))
	s.guests(0, "prove 100", "not known")
	result("failed", true)
	s.drop("bin/qemu-img")

	s.put("agent", "")
	s.storage["pmsapp-prove"] = 1
	s.Succeeds(s.Client().AddRepository(s.t.Context(),
		api.NewRepository{Name: "disk", Address: filepath.Join(s.t.TempDir(), "backups"), Node: "node1"}))
	s.backUp("disk", "third", 3*local.Timeout)
	s.guests(0, "prove --due", "100: its copy has started", "!Guest 900")
	s.guests(0, "prove --due", "!Guest")
	result("started", true)
	s.fileHas("calls", "!start 100", "!stop 100")
}
