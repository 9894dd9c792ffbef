package proxmox

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// container does with a container's disk what Proxmox does: the disk becomes a device of the host while the container
// runs. iscsiadm, the sessions and the devices are simulated.
func (h *host) container(c *testsite.Site) {
	t, s := h.t, h.storage
	t.Helper()
	exists := func(file string) bool {
		_, err := os.Stat(filepath.Join(h.root, file))
		return err == nil
	}
	// serial says which serial number the device will have that a login makes.
	serial := func(target, id string) {
		t.Helper()
		dir := filepath.Join(h.root, "serials")
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, target), []byte(id), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const session = "sys/class/iscsi_session/session1"
	device := filepath.Join(h.root, "dev/sdpms")

	disk := h.do("alloc_image", pms, s, "200", "raw", nil, 4096)
	volumes, err := c.Client().Volumes(t.Context(), api.Page{Prefix: "pms-" + disk})
	if err != nil || len(volumes) != 1 {
		t.Fatal(volumes, err)
	}
	v := volumes[0]
	serial(targets.TargetName(v.Name), v.ID)
	h.do("deactivate_volume", pms, s, disk) // of a disk without a device, as those of all other guests
	for range 2 {                           // the second time, the host is logged in
		h.do("activate_volume", pms, s, disk)
		if at := h.do("map_volume", pms, s, disk, nil, map[string]any{}); at != device {
			t.Errorf("the container's disk is %s, not %s", at, device)
		}
	}
	timeout, err := os.ReadFile(filepath.Join(h.root, "sys/block/sdpms/device/timeout"))
	if err != nil || string(timeout) != "86400\n" || !exists("etc/iscsi/nodes/"+targets.TargetName(v.Name)+"/patient") {
		t.Errorf("the container would not wait for its disk, whose timeout is %q (%v)", timeout, err)
	}
	if !exists(session + "/rescanned") {
		t.Error("the host would not notice that another one has made the disk larger")
	}
	h.drop(session + "/rescanned")
	h.do("volume_resize", s, pms, disk, 8<<20, 0)
	if !exists(session + "/rescanned") {
		t.Error("the host does not know the disk's new size")
	}
	// The host has a session from before another disk got this name. It must not get the old disk's device.
	old := filepath.Join(h.root, session, "device/target1:0:0/1:0:0:1/block/sdpms/device/vpd_pg80")
	if err := os.WriteFile(old, []byte("\x00\x80\x00 00000000000000000000000000000000"), 0o600); err != nil {
		t.Fatal(err)
	}
	h.do("map_volume", pms, s, disk)
	if exists(session + "/rescanned") {
		t.Error("the host has not logged in again, and has the device of a deleted disk")
	}
	h.do("deactivate_volume", pms, s, disk)
	if exists(session) || exists("etc/iscsi/nodes/"+targets.TargetName(v.Name)) {
		t.Error("the host is still logged in to the disk of a container that has stopped")
	}

	h.getsTunedTimers(c, disk)

	// A backup reads a snapshot.
	h.do("volume_snapshot", s, pms, disk, "vzdump")
	h.do("activate_volume", pms, s, disk, "vzdump")
	snapshot, err := c.Client().Snapshot(t.Context(), v.Name, "vzdump")
	if err != nil || snapshot.Export == nil {
		t.Fatal(snapshot, err)
	}
	serial(snapshot.Export.Target, snapshot.ID)
	if at := h.do("map_volume", pms, s, disk, "vzdump"); at != device {
		t.Errorf("the snapshot is %s, not %s", at, device)
	}
	h.do("volume_snapshot_delete", s, pms, disk, "vzdump", 0)
	if exists(session) {
		t.Error("the host is still logged in to a snapshot that was deleted")
	}
	h.do("map_volume", pms, s, disk)
	h.do("free_image", pms, s, disk, 0, "raw")
	if exists(session) {
		t.Error("the host is still logged in to a disk that was deleted")
	}
}

// getsTunedTimers: a container's disk gets the tuned timers at its next start, and its host is offered no script.
func (h *host) getsTunedTimers(c *testsite.Site, disk string) {
	t := h.t
	t.Helper()

	tuned, err := c.Client().SetTunables(t.Context(), api.SetTunables{Set: map[string]string{"login_timeout": "37s",
		"noop_interval": "23s", "noop_timeout": "27s", "recovery_timeout": "9s"}})
	testsite.Must(t, err)

	if len(tuned.RerunScript) > 0 || len(tuned.AtNextStart) == 0 {
		t.Errorf("expected the host to need only a new start, got %q and the scripts %q", tuned.AtNextStart,
			tuned.RerunScript)
	}

	scripts, err := c.Client().HostScripts(t.Context(), "pms-"+disk, api.HostScriptQuery{})
	if err != nil || !strings.Contains(scripts[0].Unusable, "plugin") {
		t.Errorf("expected the scripts to be refused, got %+v and the error %v", scripts, err)
	}

	h.do("map_volume", pms, h.storage, disk)

	const want = "login_timeout 37\nnoop_out_interval 23\nnoop_out_timeout 27\n"
	got, err := os.ReadFile(filepath.Join(h.root, "etc/iscsi/nodes", targets.TargetName("pms-"+disk), "timers"))
	if string(got) != want {
		t.Errorf("expected the timers %q before the login, got %q and the error %v", want, got, err)
	}

	h.do("unmap_volume", pms, h.storage, disk)
	c.Succeeds(c.Client().SetTunables(t.Context(), api.SetTunables{Reset: []string{"all"}}))
}
