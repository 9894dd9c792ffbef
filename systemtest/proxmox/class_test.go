package proxmox

import (
	"maps"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// classes lets the storage name a class: first one that no pool has, and then one that all have.
func (h *host) classes(c *testsite.Site) {
	t, s := h.t, maps.Clone(h.storage)
	t.Helper()
	s["pmsapp-class"] = "fast"
	update := []any{pms, h.storage, map[string]string{"pmsapp-class": "fast"}, []string{}, map[string]string{}}
	h.refused("pmsapp pool list shows the classes", "on_update_hook_full", update...)
	h.refused("no pool has the class fast", "alloc_image", pms, s, "450", "raw", nil, 4096)
	if space := h.list("status", pms, s); string(space[0]) != "0" {
		t.Errorf("a class without pools has %s", space)
	}

	st, err := c.Client().Status(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range st.Nodes {
		for _, p := range n.Pools {
			to := api.PoolClass{Pool: p.ID, Class: "fast"}
			if _, err := c.Client().SetPoolClass(t.Context(), n.Name, to); err != nil {
				t.Fatal(err)
			}
		}
	}
	h.do("on_update_hook_full", update...)
	if space := h.list("status", pms, s); string(space[1]) == "0" {
		t.Errorf("the class has %s", space)
	}
	plain := h.do("alloc_image", pms, h.storage, "450", "raw", nil, 4096)
	h.do("volume_snapshot", s, pms, plain, "first")
	for _, disk := range []string{h.do("alloc_image", pms, s, "450", "raw", nil, 4096),
		h.do("clone_image", s, pms, plain, "451", "first")} {
		if v, err := c.Client().Volume(t.Context(), volumeOf(disk)); v.Class != "fast" {
			t.Errorf("%s has the class %q: %v", disk, v.Class, err)
		}
		h.do("free_image", pms, s, disk, 0, "raw")
	}

	h.do("free_image", pms, s, plain, 0, "raw")
}
