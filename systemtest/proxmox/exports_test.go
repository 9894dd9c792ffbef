package proxmox

import (
	"fmt"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// manyExports activates a snapshot while the cluster has as many exports of snapshots as it allows. The oldest export
// that the plugin has left is removed to free a slot, and those of an admin stay.
func (h *host) manyExports(c *testsite.Site) {
	t, s, client := h.t, h.storage, c.Client()
	t.Helper()
	disk := h.do("alloc_image", pms, s, "220", "raw", nil, 1024)
	for _, name := range []string{h.snapshot(disk, "again"), h.snapshot(disk, "left"), "again"} {
		h.do("activate_volume", pms, s, disk, name)
	}
	var others []string
	for i := range 8 {
		others = append(others, fmt.Sprint("other", i))
		c.Succeeds(client.CreateVolume(t.Context(), api.NewVolume{Name: others[i], Size: 1 << 20, Replicas: 1,
			Export: &api.NewExport{Everybody: true}}))
	}
	for i := range catalog.MaxSnapshotExports - 2 {
		name := fmt.Sprint("s", i/len(others))
		if i%len(others) == 0 {
			c.Succeeds(client.CreateSnapshots(t.Context(), api.NewSnapshot{Volumes: others, Name: name}))
		}
		c.Succeeds(client.ExportSnapshot(t.Context(), others[i%len(others)], name, api.NewSnapshotLUN{}))
	}
	h.do("activate_volume", pms, s, disk, h.snapshot(disk, "new"))
	for name, want := range map[string]bool{"again": true, "left": false, "new": true} {
		if x, err := client.Snapshot(t.Context(), volumeOf(disk), name); err != nil || (x.Export != nil) != want {
			t.Errorf("snapshot %s has the export %+v: %v", name, x.Export, err)
		}
	}
}
