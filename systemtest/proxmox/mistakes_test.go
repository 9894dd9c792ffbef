package proxmox

import (
	"context"
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// token makes a token for a storage.
func token(t testing.TB, c *testsite.Site, name, prefix string) string {
	t.Helper()
	made, err := c.Client().AddToken(t.Context(), api.NewAccess{Name: name, Role: "plugin", Prefix: prefix})
	if err != nil {
		t.Fatal(err)
	}
	return made.Token
}

// warned calls a method that must succeed with a warning that contains part.
func (h *host) warned(part, method string, args ...any) {
	h.t.Helper()
	a := h.send(map[string]any{"method": method, "args": args})
	if a.Error != "" || !strings.Contains(strings.Join(a.Warnings, ""), part) {
		h.t.Errorf("%s %v: %q, and the warnings %q do not say %q", method, args, a.Error, a.Warnings, part)
	}
}

// names uses the names that Proxmox allows: storages with _ and . and capitals, and snapshots that differ only in
// capitals, or end with a hyphen. A snapshot with RAM has a disk of that name, too.
func (h *host) names(c *testsite.Site) {
	t, s := h.t, h.storage
	t.Helper()
	const lab = "Lab_1.b"
	h.refused("pmsapp token add Lab-1-b --role plugin --prefix Lab_1.b- makes one", "on_add_hook", lab, s)
	made := token(t, c, "Lab-1-b", lab+"-")
	h.do("on_add_hook", lab, s, "pmsapp-token", made[:60]+"\r\n> "+made[60:]) // A mail program has wrapped it.
	if disk := h.do("alloc_image", lab, s, "100", "raw", nil, 4096); disk != "vm-100-disk-0" {
		t.Error("the first disk of another storage is", disk)
	}
	h.do("free_image", lab, s, "vm-100-disk-0", 0, "raw")
	h.do("on_delete_hook", lab, s)

	disk := h.do("alloc_image", pms, s, "500", "raw", nil, 4096)
	for i, name := range []string{"Before", "before", "before-", longestSnapshot} {
		h.write(disk, 10+i)
		h.snapshot(disk, name)
		ram := h.do("alloc_image", pms, s, "500", "raw", "vm-500-state-"+name, 4096)
		h.do("activate_volume", pms, s, ram)
		h.write(ram, 20+i)
		defer func() {
			h.do("volume_snapshot_rollback", s, pms, disk, name)
			h.has(disk, 10+i)
			h.has(ram, 20+i)
			h.do("free_image", pms, s, ram, 0, "raw")
		}()
	}
	h.refused("vm-500-state-Before", "alloc_image", pms, s, "500", "raw", "vm-500-state-Before", 4096)
	h.refused("with letters, digits, and - _ .", "alloc_image", pms, s, "500", "raw", "vm-500-a+b", 4096)
}

// second adds another storage of the same cluster. It must not have the disks of the first one.
func (h *host) second(c *testsite.Site) {
	t, s := h.t, h.storage
	t.Helper()
	elsewhere := map[string]any{"type": "pmsapp", "server": "localhost", "port": s["port"], "portal": s["portal"]}
	h.do("cluster", map[string]any{}, map[string]any{pms: s})
	defer h.do("cluster", map[string]any{}, map[string]any{})
	// The cluster itself refuses a prefix that overlaps another one without being equal to it.
	h.refused("storage '"+pms+"' has the same volumes", "on_add_hook", "other", elsewhere, "pmsapp-token",
		token(t, c, "same", "pms-"))
	h.do("on_add_hook", "other", elsewhere, "pmsapp-token", token(t, c, "other", "other-"))
	if disks := h.do("list_images", "other", elsewhere, nil, nil, map[string]any{}); disks != "[]" {
		t.Error("another storage has the disks", disks)
	}
	h.do("on_delete_hook", "other", elsewhere)
}

// deleted deletes snapshots in pmsApp that Proxmox knows.
func (h *host) deleted(c *testsite.Site) {
	t, s := h.t, h.storage
	t.Helper()
	remove := func(disk, snapshot string) {
		t.Helper()
		if err := c.Client().DeleteSnapshot(t.Context(), "pms-"+disk, snapshot); err != nil {
			t.Fatal(err)
		}
	}
	disk := h.do("alloc_image", pms, s, "600", "raw", nil, 4096)
	h.write(disk, 1)
	h.snapshot(disk, "gone")
	h.write(disk, 2)
	remove(disk, "gone")
	h.refused("has no snapshot 'gone'", "volume_rollback_is_possible", s, pms, disk, "gone", []string{})
	h.refused("has no snapshot 'gone'", "clone_image", s, pms, disk, "601", "gone")
	h.warned("snapshot 'gone' of '"+disk+"' did not exist any more", "volume_snapshot_delete", s, pms, disk, "gone", 0)
	h.has(disk, 2)

	// A template's own snapshot is made again for the next clone.
	base := h.do("create_base", pms, s, disk)
	first := h.do("clone_image", s, pms, base, "602")
	remove(base, "__base__")
	second := h.do("clone_image", s, pms, base, "603")
	for _, clone := range []string{first, second} {
		h.has(clone, 2)
		h.do("free_image", pms, s, clone, 0, "raw")
	}
	h.do("free_image", pms, s, base, 1, "raw")
}

// full makes a full clone for which the pools have too little space. The task must say so, and the disk that is copied
// must stay as it is.
func (h *host) full(c *testsite.Site) {
	t, s := h.t, h.storage
	t.Helper()
	const kib = 100 << 10
	disk := h.do("alloc_image", pms, s, "700", "raw", nil, kib)
	if err := h.qemu(disk, "write -P 7 0 100M", "flush"); err != nil {
		t.Fatal(err)
	}
	copied := h.do("alloc_image", pms, s, "701", "raw", nil, kib)
	out, err := h.tool("qemu-img", "convert", "-n", "-O", "raw", h.image(disk), h.image(copied))
	if err == nil || !strings.Contains(string(out), "No space left on device") {
		t.Errorf("a clone that does not fit: %v %s", err, out)
	}
	if err := local.Wait(t.Context(), "the storage to be full", local.Timeout, func(context.Context) (bool, error) {
		return string(h.list("status", pms, s, map[string]any{})[1]) == "0", nil
	}); err != nil {
		t.Error(err)
	}
	h.warned("pmsapp volume purge pms-"+copied, "free_image", pms, s, copied, 0, "raw")
	h.has(disk, 7)
	if err := c.Client().PurgeVolume(t.Context(), "pms-"+copied, false); err != nil {
		t.Fatal(err)
	}
	h.write(disk, 8)

	if err := c.Client().EndVolume(t.Context(), "pms-"+disk, true); err != nil {
		t.Fatal(err)
	}
	if err := local.Wait(t.Context(), "free space", local.Timeout, func(context.Context) (bool, error) {
		space, err := c.Client().Capacity(t.Context(), 2)
		return err == nil && space.Free > 64<<20, nil
	}); err != nil {
		t.Fatal(err)
	}
}

// revoked revokes the storage's token. Guests still start, and the disks are there again with a new token.
func (h *host) revoked(c *testsite.Site) {
	t, s := h.t, h.storage
	t.Helper()
	disk := h.do("alloc_image", pms, s, "800", "raw", nil, 4096)
	h.write(disk, 1)
	if err := c.Client().RemoveToken(t.Context(), "pms"); err != nil {
		t.Fatal(err)
	}
	const shows = "this token has expired or was revoked"
	h.refused(shows, "alloc_image", pms, s, "100", "raw", nil, 4096)
	h.refused(shows, "free_image", pms, s, disk, 0, "raw")
	h.refused(shows, "status", pms, s, map[string]any{})
	h.warned(shows, "activate_volume", pms, s, disk)
	h.has(disk, 1)
	// The start of a guest asks for the size of its cloud-init disk, and that of a container maps its disk.
	if size := h.do("volume_size_info", s, pms, disk, 10); size != "4194304" {
		t.Error("without a token the size is", size)
	}
	h.refused(shows, "volume_size_info", s, pms, "vm-800-cloudinit", 10)
	h.put("serials/"+targets.TargetName(volumeOf(disk)), "0123")
	if device := h.do("map_volume", pms, s, disk); device != filepath.Join(h.root, "dev/sdpms") {
		t.Error("without a token the device is", device)
	}
	h.do("deactivate_volume", pms, s, disk)

	change := func(token string) []any {
		return []any{pms, s, map[string]any{}, []string{}, map[string]any{"pmsapp-token": token}}
	}
	h.refused("--role plugin --prefix pms-\n", "on_update_hook_full", change(token(t, c, "wrong", "wrong-"))...)
	wrong := h.send(map[string]any{"method": "on_update_hook_full", "args": change(token(t, c, "pms", "third-pms-"))})
	h.do("on_update_hook_full", change(h.obeys(c, wrong))...)
	h.do("activate_volume", pms, s, disk)
	h.has(disk, 1)
	// The storage follows a new virtual address, but only if its cluster answers there.
	moved := func(server string) []any {
		return []any{pms, s, map[string]any{"server": server}, []string{}, map[string]any{}}
	}
	h.refused("no answer from https://127.0.0.2", "on_update_hook_full", moved("127.0.0.2")...)
	h.do("on_update_hook_full", moved("localhost")...)
	// Somebody removes the storage, and adds it again.
	h.do("on_delete_hook", pms, s)
	h.warned("disks already", "on_add_hook", pms, s, "pmsapp-token", token(t, c, "again", "pms-"))
	var images []struct{ Volid string }
	err := json.Unmarshal([]byte(h.do("list_images", pms, s, "800", nil, map[string]any{})), &images)
	if err != nil || len(images) != 1 {
		t.Errorf("the disks are %v %v", images, err)
	}
}
