// Package proxmox tests Proxmox's storage plugin with a cluster. It makes the calls that Proxmox makes, in the same
// order, and replaces Proxmox's own Perl modules with simple ones.
//
// Perl and QEMU's tools are real, and the leader dies before each step that changes something. TestFilesInDisks runs
// libguestfs. On a machine without a kernel in /boot it downloads Debian's, and does not install it.
package proxmox

import (
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/loop"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func needs(t testing.TB) {
	t.Helper()
	if err := exec.Command("perl", "-MJSON", "-MIO::Socket::SSL", "-e", "1").Run(); err != nil {
		t.Skip("modules of Perl are missing (Debian packages libjson-perl libio-socket-ssl-perl)")
	}
	for _, p := range []string{"qemu-io", "qemu-storage-daemon", "qemu-system-x86_64"} {
		if _, err := exec.LookPath(p); err != nil {
			t.Skipf("%s is missing (Debian packages qemu-utils qemu-block-extra qemu-system-x86)", p)
		}
	}
}

// TestLife takes a guest's disk from its creation to its deletion. Before each step that changes something, the leader
// is killed. The step must wait for the next leader, and must take effect exactly once.
func TestLife(t *testing.T) {
	t.Parallel()
	needs(t)
	c := testsite.New(t, testsite.Options{Nodes: 3})
	root := t.TempDir()
	h := newHost(t, c, root, "iqn.1993-08.org.debian:01:pve1")
	h.add(c)
	s := h.storage
	// fail waits until all nodes run and all replicas are in sync, and kills the leader.
	down := -1
	fail := func() {
		t.Helper()
		st := c.AwaitStatus("a leader, and all nodes", func(s api.Status) bool {
			alive := 0
			for _, n := range s.Nodes {
				if n.State == "alive" {
					alive++
				}
			}
			return s.Leader != "" && s.Bound && alive == 3 && testsite.AllInSync(s)
		})
		down = c.Index(st.Leader)
		c.Must(c.Kill(down))
	}
	back := func() {
		t.Helper()
		c.Must(c.Start(down))
	}
	step := func(method string, args ...any) string {
		t.Helper()
		fail()
		defer back()
		return h.do(method, args...)
	}

	h.do("cluster", map[string]string{"100": "web"}, map[string]any{})
	disk := step("alloc_image", pms, s, "100", "raw", nil, 65536)
	if disk != "vm-100-disk-0" {
		t.Fatal("the first disk is", disk)
	}
	h.install(disk)

	// A guest starts while a leader is elected, and writes while the next leader dies.
	fail()
	a := h.send(map[string]any{"method": "activate_volume", "args": []any{pms, s, disk}})
	if a.Error != "" { // a warning says that the portal answers, and the API not yet
		t.Fatal(a.Error)
	}
	g := h.boot(disk)
	g.writes()
	back()
	h.do("activate_volume", pms, s, disk)
	volumes, err := c.Client().Volumes(t.Context(), api.Page{Prefix: "pms-" + disk})
	if err != nil || len(volumes) != 1 || volumes[0].Labels["guest"] != "100 (web)" && !*real {
		t.Errorf("the volume does not tell whose it is: %+v %v", volumes, err)
	}
	if !*real {
		h.reportsNewName(c.Client(), disk)
	}
	fail()
	g.writes()
	back()
	g.check()

	h.write(disk, 1)
	step("volume_snapshot", s, pms, disk, "before_update")
	h.write(disk, 2)
	h.do("volume_snapshot", s, pms, disk, "Second")
	h.write(disk, 3)

	// The guest is migrated to another host while it runs, so both hosts have the disk open for a moment.
	other := newHost(t, c, root, "iqn.1993-08.org.debian:01:pve2")
	other.do("activate_volume", pms, s, disk)
	other.has(disk, 3)
	other.write(disk, 4)
	other.do("deactivate_volume", pms, s, disk)
	h.has(disk, 4)

	step("volume_snapshot_rollback", s, pms, disk, "before_update")
	h.has(disk, 1)
	h.do("volume_snapshot_rollback", s, pms, disk, "Second") // this newer snapshot still exists
	h.has(disk, 2)
	h.refused("has no snapshot 'third'", "volume_rollback_is_possible", s, pms, disk, "third", []string{})
	fail()
	h.do("volume_resize", s, pms, disk, 128<<20, 1)
	if !*real { // PVE::Cluster has no guests of the tests
		h.keepsIdleDisk(disk)
	}
	back()
	if size := h.do("volume_size_info", s, pms, disk, 5); size != "134217728" {
		t.Error("the size after a resize is", size)
	}
	step("volume_snapshot_delete", s, pms, disk, "before_update", 1)

	// A backup of a container reads a snapshot, which does not change.
	h.do("volume_snapshot", s, pms, disk, "vzdump")
	h.write(disk, 5)
	h.do("activate_volume", pms, s, disk, "vzdump")
	path := h.do("path", s, disk, pms, "vzdump")
	out, err := h.tool("qemu-io", "-r", "-f", "raw", "-c", "read -P 2 0 64k", path)
	if err != nil {
		t.Errorf("reading the snapshot: %v %s", err, out)
	}
	h.do("volume_snapshot_delete", s, pms, disk, "vzdump", 0)

	renamed := strings.TrimPrefix(step("rename_volume", s, pms, disk, "101", nil), pms+":")
	if renamed != "vm-101-disk-0" {
		t.Error("a disk that another guest gets is", renamed)
	}

	// The disk becomes a template's, with two linked clones. One of them becomes a template's disk, too.
	base := step("create_base", pms, s, renamed)
	clone := step("clone_image", s, pms, base, "102")
	if base != "base-101-disk-0" || clone != "base-101-disk-0/vm-102-disk-0" {
		t.Errorf("the template has the disk %s, and its clone %s", base, clone)
	}
	h.do("activate_volume", pms, s, clone)
	h.has(clone, 5)
	h.write(clone, 6)
	if h.qemu(base, "write -P 7 0 64k") == nil {
		t.Error("a host can write to a template's disk")
	}
	second := h.do("clone_image", s, pms, base, "103")
	h.has(second, 5)
	second = h.do("create_base", pms, s, second)
	if second != "base-101-disk-0/base-103-disk-0" {
		t.Error("the disk of a template that is a linked clone is", second)
	}
	third := h.do("clone_image", s, pms, clone, "104", h.snapshot(clone, "now"))
	h.write(clone, 8)
	var images []struct{ Volid, Parent string }
	if err := json.Unmarshal([]byte(h.do("list_images", pms, s, nil, nil, map[string]any{})), &images); err != nil {
		t.Fatal(err)
	}
	want := []struct{ Volid, Parent string }{{pms + ":" + base, ""}, {pms + ":" + second, "base-101-disk-0@__base__"},
		{pms + ":" + clone, "base-101-disk-0@__base__"}, {pms + ":vm-104-disk-0", "vm-102-disk-0@now"}}
	if !slices.Equal(images, want) {
		t.Errorf("the disks are %v, not %v", images, want)
	}

	// Proxmox itself refuses to delete a template's disk that has linked clones, and the storage can do it.
	if *real {
		h.refused("still in use by linked clones", "free_image", pms, s, base, 1, "raw")
	} else {
		step("free_image", pms, s, base, 1, "raw")
	}
	h.has(clone, 8)
	h.has(second, 5)
	h.do("free_image", pms, s, clone, 0, "raw")
	h.has(third, 6)
	h.do("free_image", pms, s, second, 1, "raw")
	h.do("free_image", pms, s, third, 0, "raw")
	if *real {
		step("free_image", pms, s, base, 1, "raw")
	}
	if left := h.do("list_images", pms, s, nil, nil, map[string]any{}); left != "[]" {
		t.Error("there is something left:", left)
	}
}

// TestPackage: the package has every file of the plugin.
func TestPackage(t *testing.T) {
	const dir = "../../plugin/proxmox/"
	list, err := os.ReadFile(dir + "nfpm.yaml")
	if err != nil {
		t.Fatal(err)
	}
	files := 0
	if err := fs.WalkDir(os.DirFS(dir+"lib"), ".", func(file string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		files++
		for _, part := range []string{"src: plugin/proxmox/lib/" + file, "dst: /usr/share/perl5/" + file} {
			if !strings.Contains(string(list), part) {
				t.Errorf("nfpm.yaml does not say %q", part)
			}
		}
		return nil
	}); err != nil || files < 4 {
		t.Error(files, err)
	}
}

// TestVersions: the plugin announces the version of the interface that its host has, if it knows that version.
func TestVersions(t *testing.T) {
	needs(t)
	for host, want := range map[string]string{"10": "11", "11": "11", "13": "13", "17": "17", "99": "17"} {
		cmd := exec.Command("perl", "-T", "-Ipve", "-I../../plugin/proxmox/lib", "-MPVE::Storage",
			"-MPVE::Storage::Custom::PmsAppPlugin", "-e", "print PVE::Storage::Custom::PmsAppPlugin->api()")
		cmd.Env = append(os.Environ(), "PVE_ROOT="+t.TempDir(), "PVE_APIVER="+host)
		if out, err := cmd.CombinedOutput(); err != nil || string(out) != want {
			t.Errorf("on a host with version %s, the plugin announces %s, not %s: %v", host, out, want, err)
		}
	}
}

func TestPluginLabelsProxmoxDialog(t *testing.T) {
	needs(t)

	const program = `my $plugin = 'PVE::Storage::Custom::PmsAppPlugin';
		print $plugin->plugindata->{meta}->{'display-name'};
		print " $_ has no title" for grep { !$plugin->properties->{$_}->{title} } keys %{ $plugin->properties };`

	cmd := exec.Command("perl", "-Ipve", "-I../../plugin/proxmox/lib", "-MPVE::Storage::Custom::PmsAppPlugin", "-e",
		program)
	cmd.Env = append(os.Environ(), "PVE_ROOT="+t.TempDir())

	out, err := cmd.CombinedOutput()
	if err != nil || string(out) != "pmsApp" {
		t.Errorf("expected the name pmsApp and a title for each property, got %q and the error %v", out, err)
	}
}

// TestStorage does what Proxmox and its admins do with the storage itself, including typical mistakes.
func TestStorage(t *testing.T) {
	t.Parallel()
	needs(t)
	dir, small := t.TempDir(), os.Getuid() == 0
	c := testsite.New(t, testsite.Options{Nodes: 3, Witness: true, Change: func(i int, cfg *config.Config) {
		if at := filepath.Join(dir, cfg.Name); small && i < 2 {
			cfg.Pools = []string{loop.New(t, at, at+".image", 192<<20).Path}
		}
	}})
	h := newHost(t, c, t.TempDir(), "iqn.1993-08.org.debian:01:pve1")
	s := h.storage
	h.refused("--pmsapp-token is missing", "on_add_hook", pms, s)
	h.refused("this is no token of pmsApp", "on_add_hook", pms, s, "pmsapp-token", "secret")
	reads, err := c.Client().AddToken(t.Context(), api.NewAccess{Name: "reads", Role: "read-only"})
	if err != nil {
		t.Fatal(err)
	}
	h.refused("may only read", "on_add_hook", pms, s, "pmsapp-token", reads.Token)
	h.refused("has no token", "status", pms, s, map[string]any{})
	h.add(c)

	space := h.list("status", pms, s, map[string]any{})
	if len(space) != 4 || string(space[3]) != "1" || string(space[0]) == "0" {
		t.Errorf("the storage's space is %s", space)
	}
	if id := h.do("get_identity", pms, s); len(id) != 32 {
		t.Errorf("the cluster's id is %q", id)
	}
	// An EFI disk has 528 KiB. Proxmox may also pass a fraction as the size.
	efi := h.do("alloc_image", pms, s, "100", "raw", nil, 528.5)
	if size := h.do("volume_size_info", s, pms, efi, 5); size != "541184" {
		t.Error("the EFI disk has", size, "bytes")
	}
	h.do("alloc_image", pms, s, "100", "raw", "vm-100-cloudinit", 4096)
	h.refused("vm-100-cloudinit", "alloc_image", pms, s, "100", "raw", "vm-100-cloudinit", 4096)
	h.refused("should begin with 'vm-100-'", "alloc_image", pms, s, "100", "raw", "vm-200-disk-0", 4096)
	h.refused("raw disks", "alloc_image", pms, s, "100", "qcow2", nil, 4096)
	h.refused("pmsApp:", "alloc_image", pms, s, "100", "raw", nil, 60<<30) // more than the free space
	var images []struct{ Volid string }
	err = json.Unmarshal([]byte(h.do("list_images", pms, s, "100", nil, map[string]any{})), &images)
	if err != nil || len(images) != 2 {
		t.Errorf("the guest has the disks %v %v", images, err)
	}
	const note = "Ärger mit \"Anführung\"\n<b>& Zeilen</b>"
	h.do("update_volume_attribute", s, pms, efi, "notes", note)
	h.do("update_volume_attribute", s, pms, efi, "protected", 1)
	if got := h.do("get_volume_attribute", s, pms, efi, "notes"); got != note {
		t.Errorf("the note is %q", got)
	}
	if h.do("get_volume_attribute", s, pms, efi, "protected") != "1" {
		t.Error("the disk is not protected")
	}

	if _, err := os.Stat("/dev/fuse"); err == nil && os.Getuid() == 0 {
		h.moves(c)
	} else {
		t.Log("without /dev/fuse disks are not moved")
	}

	h.container(c)

	// If somebody has deleted a disk in pmsApp, it can still be removed from its guest.
	if err := c.Client().EndVolume(t.Context(), "pms-vm-100-cloudinit", false); err != nil {
		t.Fatal(err)
	}
	h.refused("does not exist", "activate_volume", pms, s, "vm-100-cloudinit")
	a := h.send(map[string]any{"method": "free_image", "args": []any{pms, s, "vm-100-cloudinit", 0, "raw"}})
	if a.Error != "" || len(a.Warnings) != 1 {
		t.Errorf("a deleted disk: %s %q", a.Error, a.Warnings)
	}
	h.names(c)
	if !*real { // PVE::Cluster has no storages of the tests
		h.second(c)
	}
	h.deleted(c)
	if small {
		h.full(c)
	} else {
		t.Log("only root can make small pools, so none becomes full")
	}
	h.answers(c)
	h.classes(c)
	if !*real { // PVE::Cluster has neither the storages nor the hosts of the tests
		h.prefixes(c)
		h.leftovers(c)
	}
	h.revoked(c)
}
