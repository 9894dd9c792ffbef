package proxmox

import (
	"encoding/json"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// waiting is a call that needs the cluster, with its deadline in seconds in a task, and outside of tasks.
type waiting struct {
	task, page float64
	args       []any
}

// byThemselves are the functions of the plugin's class that never call the cluster.
var byThemselves = []string{"api", "type", "plugindata", "properties", "options", "parse_volname", "check_connection",
	"activate_storage", "deactivate_storage", "on_delete_hook", "volume_has_feature", "volume_qemu_snapshot_method",
	"volume_snapshot_needs_fsfreeze", "volume_export_formats", "volume_import_formats", "install",
	"find_free_diskname", "cluster_lock_storage", "can", "isa", "import"}

const offToken = "pmsapp-token.c2VjcmV0.Y2E"

func waitingCalls(s map[string]any) map[string]waiting {
	const disk = "vm-100-disk-0"
	question := func(args ...any) waiting { return waiting{50, 4, args} }
	change := func(args ...any) waiting { return waiting{50, 20, args} }
	transfer := func(args ...any) waiting { return waiting{50, 50, args} }
	return map[string]waiting{
		"status":                      {0, 0, []any{pms, s}}, // one attempt
		"get_identity":                question(pms, s),
		"list_images":                 question(pms, s),
		"volume_size_info":            question(s, pms, disk),
		"get_volume_attribute":        question(s, pms, disk, "notes"),
		"path":                        question(s, disk, pms, "first"),
		"qemu_blockdev_options":       question(s, pms, disk, "10.1", map[string]any{"snapshot-name": "first"}),
		"volume_snapshot_info":        question(s, pms, disk),
		"volume_rollback_is_possible": question(s, pms, disk, "first"),
		"on_add_hook":                 change("new", s, "pmsapp-token", offToken),
		"on_update_hook":              change(pms, s, "pmsapp-token", offToken),
		"on_update_hook_full": change(pms, s, map[string]any{}, []string{},
			map[string]any{"pmsapp-token": offToken}),
		"alloc_image":              change(pms, s, "100", "raw", nil, 4096),
		"clone_image":              change(s, pms, "base-100-disk-0", "101"),
		"free_image":               change(pms, s, disk),
		"volume_resize":            change(s, pms, disk, 1<<30),
		"rename_volume":            change(s, pms, disk, "101"),
		"create_base":              change(pms, s, disk),
		"update_volume_attribute":  change(s, pms, disk, "protected", 1),
		"activate_volume":          change(pms, s, disk),
		"deactivate_volume":        change(pms, s, disk, "first"),
		"map_volume":               change(pms, s, disk),
		"unmap_volume":             change(pms, s, disk, "first"),
		"volume_snapshot":          change(s, pms, disk, "first"),
		"volume_snapshot_delete":   change(s, pms, disk, "first"),
		"volume_snapshot_rollback": transfer(s, pms, disk, "first"),
		"volume_export":            transfer(s, pms, disk, "raw+size"),
		"volume_import":            transfer(s, pms, disk, "raw+size"),
	}
}

// try makes a call of waitingCalls with further fields.
func (h *host) try(method string, call map[string]any) answer {
	h.t.Helper()
	call["method"], call["args"] = method, waitingCalls(h.storage)[method].args
	if mode, ok := map[string]string{"volume_export": ">", "volume_import": "<"}[method]; ok {
		h.put("stream", "\x00\x00\x10\x00\x00\x00\x00\x00")
		call["file"], call["mode"] = filepath.Join(h.root, "stream"), mode
	}
	return h.send(call)
}

// silent starts a server that takes connections and never answers. It calls taken for each, and returns its port.
func silent(t *testing.T, taken func()) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			taken()
			go func() {
				_, _ = io.Copy(io.Discard, c)
				_ = c.Close()
			}()
		}
	}()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	return port
}

// TestClusterOff calls every method while pmsApp is off. Each one keeps its deadline, and can be interrupted.
func TestClusterOff(t *testing.T) {
	t.Parallel()
	needs(t)
	if *real {
		t.Skip("it needs the clock and the files of the stand-in")
	}
	h := newHost(t, withoutNodes(t, "127.0.0.1:1"), t.TempDir(), "iqn.1993-08.org.debian:01:pve1")
	h.put("etc/pve/priv/storage/"+pms+".pmsapp", offToken+"\npms-\n")
	h.storage["port"] = "1"
	calls := waitingCalls(h.storage)
	var methods []string
	if err := json.Unmarshal([]byte(h.do("methods")), &methods); err != nil || len(methods) < len(calls) {
		t.Fatal(methods, err)
	}
	for _, method := range methods {
		if _, ok := calls[method]; !ok && !slices.Contains(byThemselves, method) {
			t.Errorf("this test does not know the deadline of %s", method)
		}
	}

	const slack = 3 // Attempts take real time, and the machine may be busy.
	for method, c := range calls {
		for task, want := range map[bool]float64{true: c.task, false: c.page} {
			a := h.try(method, map[string]any{"task": task, "virtual": 15})
			if !strings.Contains(a.Error, "no answer from") || a.Seconds < want-1 || a.Seconds > want+slack {
				t.Errorf("%s (in a task: %v) ends after %.1f s, not %.0f s: %s", method, task, a.Seconds, want, a.Error)
			}
		}
	}
	if a := h.try("list_images", map[string]any{"alarm": 0.05}); a.Error != "the alarm has rung\n" {
		t.Errorf("an alarm between two attempts: %q", a.Error)
	}

	var stops atomic.Bool
	h.storage["port"] = silent(t, func() {
		if stops.CompareAndSwap(true, false) {
			_ = syscall.Kill(h.pid, syscall.SIGTERM)
		}
	})
	for method := range calls {
		stops.Store(true)
		if a := h.try(method, map[string]any{}); a.Error != "received interrupt\n" || a.Seconds > slack {
			t.Errorf("%s ends %.1f s after Stop: %q", method, a.Seconds, a.Error)
		}
	}
	for method := range calls {
		if method == "volume_import" { // It waits under a lock of its own, which suspends other alarms.
			continue
		}
		if a := h.try(method, map[string]any{"alarm": 0.02}); a.Error != "the alarm has rung\n" || a.Seconds > slack {
			t.Errorf("%s ends %.1f s after an alarm: %q", method, a.Seconds, a.Error)
		}
	}
	a := h.send(map[string]any{"method": "volume_size_info", "args": []any{h.storage, pms, "vm-100-disk-0", 0.3}})
	if !strings.Contains(a.Error, "no answer from") || a.Seconds > slack {
		t.Errorf("the limit that Proxmox passes was not kept: %.1f s, %q", a.Seconds, a.Error)
	}

	// The alarm also ends a command that hangs.
	h.put("sys/class/iscsi_session/session1/targetname", "iqn.2026-11.app.pmsapp:pms-vm-100-disk-0\n")
	h.drop("bin/iscsiadm")
	if err := program.Write(filepath.Join(h.root, "bin/iscsiadm"), []byte("#!/bin/sh\nexec sleep 30\n"),
		0o755); err != nil {
		t.Fatal(err)
	}
	if a := h.try("free_image", map[string]any{"alarm": 0.1}); a.Error != "the alarm has rung\n" || a.Seconds > slack {
		t.Errorf("a command ends %.1f s after an alarm: %q", a.Seconds, a.Error)
	}
}
