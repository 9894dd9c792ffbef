package admin

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestResize enlarges a volume twice under load: with all members, and while one of them is offline. The host must be
// notified.
func TestResize(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}
	bin := program.Build(t)
	c := testsite.New(t, testsite.Options{Binary: bin, Nodes: 3})
	ok := func(args ...string) {
		t.Helper()
		if out, err := pmsapp(t, bin, c.Nodes[0].File, args...); err != nil {
			t.Fatalf("pmsapp %s: %s", strings.Join(args, " "), out)
		}
	}
	create(c, "v", "--size", "16M", "--nodes", "node1,node2")
	ok("lun", "export", "v", "--everybody", "--yes")
	want := content(16 << 20)
	reported := make(chan struct{}, 16)
	d, err := initiator.OpenDisk(t.Context(), initiator.DiskConfig{Portals: []string{c.Virtual},
		Initiator: "iqn.2026-11.test:resize",
		Target:    targets.TargetName("v"), LUN: targets.DefaultLUN, Log: slog.New(slog.DiscardHandler),
		Hooks: initiator.Hooks{Retried: func(_ string, why error) {
			if s := new(initiator.StatusError); errors.As(why, &s) && s.Sense.Key == 6 && s.Sense.ASC == 0x2a &&
				s.Sense.ASCQ == 0x09 {
				reported <- struct{}{}
			}
		}}})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if err := d.WriteAt(t.Context(), want, 0); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var load sync.WaitGroup
	var failed error
	load.Go(func() {
		for off := int64(0); ctx.Err() == nil; off = (off + 1<<20) % (16 << 20) {
			if err := d.WriteAt(ctx, want[off:off+64<<10], off); err != nil && ctx.Err() == nil {
				failed = err
				return
			}
		}
	})
	resized := func(size int64, word string) {
		t.Helper()
		ok("volume", "resize", "v", word)
		select {
		case <-reported:
		case <-time.After(local.Timeout):
			t.Fatal("the host was not told")
		}
		l := login(c, "v")
		defer l.Close()
		if g := l.Geometry().Size; g != size {
			t.Fatalf("the LUN has %d bytes, not %d", g, size)
		}
		b := bytes.Repeat([]byte{byte(size >> 20)}, 4096)
		if err := l.WriteAt(t.Context(), b, size-4096); err != nil {
			t.Fatal(err)
		}
		want = append(want, make([]byte, size-int64(len(want)))...)
		copy(want[size-4096:], b)
	}
	refused(t, bin, c.Nodes[0].File, []string{"volume", "resize", "v", "8M"}, "only become larger")
	resized(24<<20, "24M")
	c.Must(c.Kill(1))
	c.AwaitStatus("node2's replica to leave the set", func(s api.Status) bool {
		return s.Leader != "" && len(s.Volumes) == 1 && s.Volumes[0].Served &&
			slices.ContainsFunc(s.Volumes[0].Replicas,
				func(r api.Replica) bool { return r.Node == "node2" && r.State != "in sync" })
	})
	resized(64<<20, "64M")
	c.Must(c.Start(1))
	c.AwaitStatus("all to be in sync", synced)
	data, err := os.Stat(find(t, filepath.Join(c.Nodes[1].Config.Pools[0], "replicas"), "data"))
	if err != nil || data.Size()>>20 != 64 { // The checksum log lies behind the data.
		t.Errorf("node2's replica: %v %v", data, err)
	}
	cancel()
	load.Wait()
	if failed != nil {
		t.Errorf("the load failed: %v", failed)
	}
	c.Must(c.Kill(0))
	compare(c, "v", want)
}
