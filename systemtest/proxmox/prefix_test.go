package proxmox

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"

	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

var prescribed = regexp.MustCompile(`pmsapp token add (\S+) --role plugin --prefix (\S+)`)

// obeys runs the command that an error prescribes, and returns the token.
func (h *host) obeys(c *testsite.Site, a answer) string {
	h.t.Helper()
	words := prescribed.FindStringSubmatch(a.Error)
	if words == nil {
		h.t.Fatalf("%q has no command", a.Error)
	}
	return token(h.t, c, words[1], words[2])
}

// prefixes adds storages with awkward names beside others, each with the token that the plugin asks for.
func (h *host) prefixes(c *testsite.Site) {
	t, s := h.t, h.storage
	t.Helper()
	var examples []struct {
		Storage, Prefix string
		Taken           []string
	}
	if b, err := os.ReadFile("testdata/prefixes.json"); err != nil || json.Unmarshal(b, &examples) != nil {
		t.Fatal("reading the examples:", err)
	}
	add := func(args ...any) answer { return h.send(map[string]any{"method": "on_add_hook", "args": args}) }
	defer h.do("cluster", map[string]any{}, map[string]any{})
	for _, x := range examples {
		others := map[string]any{}
		for i, prefix := range x.Taken {
			others[fmt.Sprint("other", i)] = s
			h.put(fmt.Sprint("etc/pve/priv/storage/other", i, ".pmsapp"), offToken+"\n"+prefix+"\n")
		}
		h.do("cluster", map[string]any{}, others)
		if words := prescribed.FindStringSubmatch(add(x.Storage, s).Error); words == nil || words[2] != x.Prefix {
			t.Errorf("storage %s beside %q is to get %q, not %s", x.Storage, x.Taken, words, x.Prefix)
		}
	}

	// The storage pms has disks. The admin tries the usual token first, if the cluster makes it.
	h.do("cluster", map[string]any{}, map[string]any{pms: s})
	before := h.do("list_images", pms, s, "990")
	for storage, usual := range map[string]bool{"pms-3": false, "PMS": true, "pms-vm-990": false,
		examples[len(examples)-1].Storage: false} {
		a := add(storage, s)
		if usual {
			a = add(storage, s, "pmsapp-token", token(t, c, storage+"-first", storage+"-"))
		}
		a = add(storage, s, "pmsapp-token", h.obeys(c, a))
		if a.Error != "" || len(a.Warnings) > 0 {
			t.Fatalf("adding %s: %s %q", storage, a.Error, a.Warnings)
		}
		ram := h.do("alloc_image", storage, s, "990", "raw", "vm-990-state-"+longestSnapshot, 1024)
		if disks := h.do("list_images", pms, s, "990"); disks != before {
			t.Errorf("storage pms shows a disk of %s: %s", storage, disks)
		}
		h.do("free_image", storage, s, ram, 0, "raw")
		h.do("on_delete_hook", storage, s)
	}
}

// longestSnapshot has the 40 characters that Proxmox allows.
const longestSnapshot = "a_Name-of-a-snapshot-with-all-40-letters"
