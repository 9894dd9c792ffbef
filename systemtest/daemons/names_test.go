package daemons

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestNames: no volume, share or host gets a name that hosts could confuse with another. A volume can be renamed while
// no host is logged in to its target. Its data and everything by which hosts identify the disk stay the same.
func TestNames(t *testing.T) {
	t.Parallel()
	c := testsite.New(t, testsite.Options{Nodes: 2})
	cl, ctx := c.Client(), t.Context()
	refused := func(err error, words string) {
		t.Helper()
		if !errors.Is(err, api.ErrConflict) || !strings.Contains(err.Error(), words) {
			t.Errorf("%v does not say %q", err, words)
		}
	}
	d := export(c, api.NewVolume{Size: 16 << 20, Replicas: 2})
	if err := d.WriteAt(ctx, pattern(4096, 7), 0); err != nil {
		t.Fatal(err)
	}
	_, err := cl.CreateVolume(ctx, api.NewVolume{Name: "V", Size: 16 << 20, Replicas: 1})
	refused(err, "hosts cannot tell V from volume v")
	_, err = cl.CreateShare(ctx, api.NewVolume{Name: "V", Size: 16 << 20, Replicas: 1})
	refused(err, "hosts cannot tell V from volume v")
	if _, err := cl.AddHost(ctx, api.NewHost{Name: "one", IQNs: []string{"iqn.2026-11.example:one"}}); err != nil {
		t.Fatal(err)
	}
	_, err = cl.AddHost(ctx, api.NewHost{Name: "ONE", IQNs: []string{"iqn.2026-11.example:two"}})
	refused(err, "a host named one")

	before, err := cl.VerifyLUNs(ctx)
	if err != nil || len(before.LUNs) != 1 {
		t.Fatal(before, err)
	}
	_, err = cl.RenameVolume(ctx, "v", api.Rename{Name: "new"})
	refused(err, "hosts are logged in to it: iqn.2026-11.app.pmsapp:test")
	check(t, d, 0, 4096, 7)
	d.Close()
	const name = "PVC_0b8f.data" // an iSCSI name cannot have it as it is
	var v api.Volume
	if v, err = cl.RenameVolume(ctx, "v", api.Rename{Name: name}); err != nil {
		t.Fatal(err)
	}
	if v.Name != name || v.LUN == nil || v.LUN.Target != "iqn.2026-11.app.pmsapp:-pvc:0b8f.data" {
		t.Fatalf("%+v", v)
	}
	var after api.Verified
	if err := local.Wait(ctx, "all nodes to know the name", local.Timeout, func(ctx context.Context) (_ bool,
		err error) {
		after, err = cl.VerifyLUNs(ctx)
		return err == nil && len(after.LUNs) == 1 && len(after.Faults) == 0, err
	}); err != nil {
		t.Fatal(after, err)
	}
	if after.LUNs[0].Volume = "v"; after.LUNs[0] != before.LUNs[0] {
		t.Errorf("hosts knew %+v, and know %+v", before.LUNs[0], after.LUNs[0])
	}
	again, err := initiator.OpenDisk(ctx, initiator.DiskConfig{Portals: []string{c.Virtual},
		Initiator: "iqn.2026-11.app.pmsapp:test", Target: v.LUN.Target,
		LUN: targets.DefaultLUN, Timeouts: initiator.PeerTimeouts(), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer again.Close()
	check(t, again, 0, 4096, 7)
	if err := local.Wait(ctx, "an event that tells of it", local.Timeout, func(ctx context.Context) (bool, error) {
		events, err := cl.Events(ctx, 0, 100)
		return slices.ContainsFunc(events, func(e api.Event) bool {
			return e.Kind == "volume-renamed" && e.Volume == name
		}), err
	}); err != nil {
		t.Error(err)
	}
	renamesMapped(t, c)

	// A volume whose name is also used elsewhere must be removed from there first.
	if _, err := cl.CreateShare(ctx, api.NewVolume{Name: "s", Size: 16 << 20, Replicas: 1}); err != nil {
		t.Fatal(err)
	}
	if _, err := cl.SetShareRule(ctx, "s", api.NewShareRule{Client: "127.0.0.0/8", Secure: new(false)}); err != nil {
		t.Fatal(err)
	}
	_, err = cl.RenameVolume(ctx, "s", api.Rename{Name: "files"})
	refused(err, "clients mount s as /s")
	if err := cl.UnexportShare(ctx, "s", ""); err != nil {
		t.Fatal(err)
	}
	if err := cl.DeleteShare(ctx, "s", false); err != nil {
		t.Fatal(err)
	}
	_, err = cl.RenameVolume(ctx, "s", api.Rename{Name: "files"})
	refused(err, "--as files")
}

// renamesMapped renames volumes that are mapped to a host. The host notices nothing and keeps its session.
func renamesMapped(t *testing.T, c *testsite.Site) {
	t.Helper()
	cl, ctx := c.Client(), t.Context()
	if _, err := cl.CreateVolume(ctx, api.NewVolume{Name: "m", Size: 16 << 20, Replicas: 1}); err != nil {
		t.Fatal(err)
	}
	m, err := cl.MapLUN(ctx, api.NewMap{Volume: "m", Host: "one"})
	if err != nil {
		t.Fatal(err)
	}
	s, err := initiator.Dial(ctx, initiator.Config{Portal: c.Virtual, Initiator: "iqn.2026-11.example:one",
		Target: m.Target, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if _, err := cl.RenameVolume(ctx, "m", api.Rename{Name: "mapped"}); err != nil {
		t.Fatal(err)
	}
	hosts, err := cl.Hosts(ctx)
	if err != nil || len(hosts) != 1 || len(hosts[0].Sessions) != 1 || hosts[0].LUNs[0].Volume != "mapped" {
		t.Errorf("%+v, %v", hosts, err)
	}
	select {
	case <-s.Done():
		t.Error("the host's session has ended")
	default:
	}
}
