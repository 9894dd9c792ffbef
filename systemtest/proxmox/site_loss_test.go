package proxmox

import (
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestSiteLoss: the cluster and the hosts are lost. After a new cluster has restored the site from a backup, the
// storage of a new host has the disks of a guest, of a template and of its linked clone, and all can be used under
// their old names.
func TestSiteLoss(t *testing.T) {
	t.Parallel()
	needs(t)
	ctx := t.Context()
	old := testsite.New(t, testsite.Options{Binary: program.BuildForBackups(t), Nodes: 1})
	h := newHost(t, old, t.TempDir(), "iqn.1993-08.org.debian:01:pve1")
	h.storage["pmsapp-replicas"] = 1
	h.do("on_add_hook", pms, h.storage, "pmsapp-token", token(t, old, "pms", "pms-"))
	h.do("cluster", map[string]string{"100": "web", "900": "debian"}, map[string]any{})
	var disks []string
	for i, guest := range []string{"100", "900"} {
		disks = append(disks, h.do("alloc_image", pms, h.storage, guest, "raw", nil, 8192))
		h.do("activate_volume", pms, h.storage, disks[i])
		h.write(disks[i], i+1)
	}
	disks[1] = h.do("create_base", pms, h.storage, disks[1])
	before := volids(h.do("list_images", pms, h.storage))
	linked := h.do("clone_image", h.storage, pms, disks[1], "101")

	place := api.NewRepository{Name: "usb", Address: filepath.Join(t.TempDir(), "backups"), Node: "node1"}
	added, err := old.Client().AddRepository(ctx, place)
	old.Must(err)
	volumes, err := old.Client().Volumes(ctx, api.Page{})
	old.Must(err)
	var names []string
	for _, v := range volumes {
		names = append(names, v.Name)
	}
	old.Succeeds(old.Client().CreateBackup(ctx, api.NewBackup{Volumes: names}))
	old.Within(3*local.Timeout).AwaitStatus("a complete run", func(s api.Status) bool {
		return s.Backups != nil && !s.Backups.Repositories[0].LastRun.IsZero()
	})
	old.Must(old.Kill(0))

	c := testsite.New(t, testsite.Options{Binary: program.BuildForBackups(t), Nodes: 1})
	place.Passphrase = added.Sheet.Passphrase
	c.Succeeds(c.Client().AddRepository(ctx, place))
	c.Succeeds(c.Client().RestoreSite(ctx, "usb", api.RestoreSite{RestoreMode: api.RestoreReal}))
	c.Within(3*local.Timeout).AwaitStatus("the volumes", func(s api.Status) bool {
		return len(s.Volumes) == len(names) && len(s.Backups.Jobs) == 0
	})
	h = newHost(t, c, t.TempDir(), "iqn.1993-08.org.debian:01:new")
	h.storage["pmsapp-replicas"] = 1
	if a := h.send(map[string]any{"method": "on_add_hook", "args": []any{pms, h.storage, "pmsapp-token",
		token(t, c, "pms", "pms-")}}); a.Error != "" { // It warns that the storage has disks already.
		t.Fatal(a.Error)
	}
	now := volids(h.do("list_images", pms, h.storage))
	if len(now) != 3 || !slices.Contains(now, before[0]) || !slices.Contains(now, before[1]) {
		t.Errorf("the storage has %q, and had %q and %s", now, before, linked)
	}
	for i, disk := range disks {
		h.do("activate_volume", pms, h.storage, disk)
		h.has(disk, i+1)
	}
	h.write(disks[0], 3)
	for _, clone := range []string{linked, h.do("clone_image", h.storage, pms, disks[1], "102")} {
		h.do("activate_volume", pms, h.storage, clone)
		h.has(clone, 2)
	}
}

// volids returns the names of the disks in what list_images has returned.
func volids(list string) []string {
	return regexp.MustCompile(pms+`:[^"]+`).FindAllString(list, -1)
}
