package proxmox

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// scripted is an answer that the plugin gets in place of the cluster's.
type scripted struct {
	Status  int    `json:"status"`
	Content string `json:"content"`
}

func refusal(status int, reason, message string) scripted {
	return scripted{status, fmt.Sprintf(`{"error":{"reason":%q,"message":%q}}`, reason, message)}
}

// answered makes a call whose first requests to a path get these answers. Later ones reach the cluster.
func (h *host) answered(request string, answers []scripted, method string, args ...any) answer {
	h.t.Helper()
	return h.send(map[string]any{"method": method, "args": args, "virtual": 1,
		"answers": map[string]any{request: answers}})
}

// inTrash tells whether a deleted disk can be restored.
func (h *host) inTrash(c *testsite.Site, disk string) bool {
	h.t.Helper()
	all, err := c.Client().Trash(h.t.Context())
	if err != nil {
		h.t.Fatal(err)
	}
	return slices.ContainsFunc(all, func(v api.Trashed) bool { return v.Name == volumeOf(disk) && !v.Purged })
}

// answers gives the plugin answers that a cluster gives only for a moment.
func (h *host) answers(c *testsite.Site) {
	t, s := h.t, h.storage
	t.Helper()
	const fleece = "vm-400-fleece-0"
	h.do("alloc_image", pms, s, "400", "raw", fleece, 528.5)
	if got := h.do("volume_size_info", s, pms, fleece); got != "541184" {
		t.Errorf("the disk has %s bytes, want 541184", got)
	}
	h.do("free_image", pms, s, fleece, 0, "raw")
	if h.inTrash(c, fleece) {
		t.Error("want that a scratch disk does not go to the trash")
	}

	disk := h.do("alloc_image", pms, s, "400", "raw", nil, 4096)
	// A leader appears between the refusal of a call and the look at the portal. The pause uses up the call's time.
	if a := h.send(map[string]any{"method": "activate_volume", "args": []any{pms, s, disk}, "virtual": 100,
		"answers": map[string]any{"GET /v1/volumes/" + volumeOf(disk): []scripted{refusal(503, "", "no leader")}},
	}); a.Error != "" || len(a.Warnings) > 0 {
		t.Errorf("the activation does not ask the new leader: %s %q", a.Error, a.Warnings)
	}
	const sentence = "the volume is not served"
	a := h.answered("POST /v1/snapshots", []scripted{refusal(409, "another", sentence)}, "volume_snapshot", s, pms,
		disk, "first")
	if !strings.Contains(a.Error, sentence) {
		t.Errorf("the sentence counts more than the reason: %q", a.Error)
	}
	a = h.answered("POST /v1/snapshots", []scripted{refusal(409, api.ReasonNotServed, "wait")}, "volume_snapshot",
		s, pms, disk, "first")
	if a.Error != "" {
		t.Fatal("the call was not repeated until the volume was served:", a.Error)
	}

	// A rollback outlasts a leader, and takes longer than any other method may.
	if err := h.qemu(disk, "write -P 1 0 4M"); err != nil {
		t.Fatal(err)
	}
	var slow []scripted
	for percent := range 100 {
		slow = append(slow, scripted{200, fmt.Sprintf(`{"served":true,"holding":"it goes back: %d %%"}`, percent)})
	}
	for range 50 {
		slow = append(slow, refusal(503, "", "no node leads"))
	}
	a = h.answered("GET /v1/volumes/"+volumeOf(disk), slow, "volume_snapshot_rollback", s, pms, disk, "first")
	if a.Error != "" || a.Seconds < 60 || !strings.Contains(a.Log, pms+":"+disk+": it goes back: 0 %\n") ||
		!strings.Contains(a.Log, "no node leads") {
		t.Errorf("a long rollback: %q after %.0f s, with the log\n%s", a.Error, a.Seconds, a.Log)
	}
	if v, err := c.Client().Volume(t.Context(), volumeOf(disk)); err != nil || v.Holding != "" {
		t.Errorf("the rollback has ended, and I/O waits: %s %v", v.Holding, err)
	}
	h.has(disk, 0)
	h.do("free_image", pms, s, disk, 0, "raw")
}
