package daemons

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// keptDisk is a disk of a host that never rescans it: it logs in when it has to, and goes on with its I/O.
type keptDisk struct {
	site         *testsite.Site
	name, target string
	isid         iscsi.ISID // zero: a random one for each login, as libiscsi has
	lun          uint16
	session      *initiator.Session
}

// do sends a command until its answer is final, and reports whether it has succeeded.
func (d *keptDisk) do(cdb, out, in []byte) (ok bool) {
	d.site.T.Helper()
	d.site.Await("an answer", func(ctx context.Context) (_ bool, err error) {
		if d.session == nil {
			if d.session, err = initiator.Dial(ctx, initiator.Config{Portal: d.site.Virtual, Initiator: d.name,
				Target: d.target, ISID: d.isid, Log: slog.New(slog.DiscardHandler)}); err != nil {
				return false, err
			}
			d.site.T.Cleanup(d.session.Close)
		}
		done := make(chan struct{})
		c := &initiator.Command{LUN: initiator.LUN(int(d.lun)), CDB: cdb, DataOut: out, DataIn: in,
			Done: func(*initiator.Command) { close(done) }}
		d.session.Submit(c)
		if <-done; c.Err != nil {
			d.session = nil
			return false, c.Err
		}
		ok = c.Status == 0
		key := initiator.ParseSense(c.Sense).Key
		return ok || key == initiator.KeyIllegalRequest || key == initiator.KeyDataProtect, nil
	})
	return ok
}

func (d *keptDisk) write(b byte) bool {
	return d.do([]byte{0x2a, 0, 0, 0, 0, 0, 0, 0, 1, 0}, pattern(512, b), nil)
}

func (d *keptDisk) reads(b byte) bool {
	got := make([]byte, 512)
	return d.do([]byte{0x28, 0, 0, 0, 0, 0, 0, 0, 1, 0}, nil, got) && bytes.Equal(got, pattern(512, b))
}

// reuse is a cluster in which identities are given out again.
type reuse struct {
	*testsite.Site
	opened *byte // how many disks were opened; each has an ISID of its own
}

// name returns a name that only this subtest uses.
func (r reuse) name(part string) string {
	return strings.ReplaceAll(r.T.Name()[strings.LastIndex(r.T.Name(), "/")+1:], "_", "-") + "-" + part
}

func (r reuse) iqn() string { return "iqn.2026-11.example:" + r.name("host") }

// open finds a disk as a kernel does.
func (r reuse) open(target string, lun uint16) *keptDisk {
	r.T.Helper()
	*r.opened++
	d := &keptDisk{site: r.Site, name: r.iqn(), target: target, lun: lun, isid: iscsi.ISID{0x40, 5: *r.opened}}
	if !d.do([]byte{0x12, 0, 0, 0, 36, 0}, nil, make([]byte, 36)) {
		r.T.Fatalf("there is no LUN %d of %s", lun, target)
	}
	return d
}

// exported makes a volume with a target of its own, and opens it.
func (r reuse) exported(part string) *keptDisk {
	r.T.Helper()
	r.CreateVolume(api.NewVolume{Name: r.name(part), Size: 1 << 20, Replicas: 2,
		Export: &api.NewExport{Everybody: true}})
	return r.open(targets.TargetName(r.name(part)), targets.DefaultLUN)
}

// mapped makes a volume a LUN of the subtest's initiator, whose host has this name, and opens it.
func (r reuse) mapped(part, host string) *keptDisk {
	r.T.Helper()
	r.Succeeds(r.Client().AddHost(r.Ctx, api.NewHost{Name: r.name(host), IQNs: []string{r.iqn()}}))
	v, err := program.CreateVolume(r.Ctx, r.Cluster, api.NewVolume{Name: r.name(part), Size: 1 << 20, Replicas: 2,
		Hosts: []string{r.name(host)}})
	r.Succeeds(v, err)
	return r.open(v.Maps[0].Target, v.Maps[0].LUN)
}

// rename renames an exported volume while its host has no connection.
func (r reuse) rename(d *keptDisk, from, to string) {
	r.T.Helper()
	if d.session != nil {
		d.session.Close()
	}
	r.Retry("a rename", func(ctx context.Context) error {
		_, err := r.Client().RenameVolume(ctx, r.name(from), api.Rename{Name: r.name(to)})
		return err
	})
}

func (r reuse) remove(part string, purge bool) {
	r.T.Helper()
	r.Must(r.Client().EndVolume(r.Ctx, r.name(part), purge))
}

// reuses has each way in which a number or a name passes to another disk. Each returns the host's old and new disks.
var reuses = map[string]func(r reuse) (old, next *keptDisk){
	"number after unmap": func(r reuse) (old, next *keptDisk) {
		old = r.mapped("a", "h")
		r.Must(r.Client().UnmapLUN(r.Ctx, r.name("a"), r.name("h")))
		return old, r.mapped("b", "h")
	},
	"number after purge": func(r reuse) (old, next *keptDisk) {
		old = r.mapped("a", "h")
		r.remove("a", true)
		return old, r.mapped("a", "h")
	},
	"number after the host was removed": func(r reuse) (old, next *keptDisk) {
		old = r.mapped("a", "h")
		r.remove("a", false)
		r.Must(r.Client().RemoveHost(r.Ctx, r.name("h")))
		return old, r.mapped("b", "other")
	},
	"target after delete": func(r reuse) (old, next *keptDisk) {
		old = r.exported("a")
		r.remove("a", false)
		return old, r.exported("a")
	},
	"target after purge with a random isid": func(r reuse) (old, next *keptDisk) {
		old = r.exported("a")
		old.isid = iscsi.ISID{}
		r.remove("a", true)
		return old, r.exported("a")
	},
	"target after rename": func(r reuse) (old, next *keptDisk) {
		old = r.exported("a")
		r.rename(old, "a", "b")
		return old, r.exported("a")
	},
	"target after a swap": func(r reuse) (old, next *keptDisk) {
		old, next = r.exported("a"), r.exported("b")
		r.rename(old, "a", "c")
		r.rename(next, "b", "a")
		r.rename(old, "c", "b")
		return old, r.open(old.target, old.lun)
	},
	"target of a snapshot": func(r reuse) (old, next *keptDisk) {
		cl, d, v := r.Client(), r.exported("a"), r.name("a")
		export := func() *keptDisk {
			r.Succeeds(cl.CreateSnapshots(r.Ctx, api.NewSnapshot{Volumes: []string{v}, Name: "s"}))
			l, err := cl.ExportSnapshot(r.Ctx, v, "s", api.NewSnapshotLUN{})
			r.Succeeds(l, err)
			return r.open(l.Target, l.Number)
		}
		old = export()
		r.Must(cl.UnexportSnapshot(r.Ctx, v, "s"))
		r.Must(cl.DeleteSnapshot(r.Ctx, v, "s"))
		d.write(0x22)
		return old, export()
	},
}

// TestReusedIdentities: a host that keeps a disk or a file handle never reaches another volume that has reused its LUN
// number or its name, and a host that opens the new disk can use it. Both stay true when another node leads.
func TestReusedIdentities(t *testing.T) {
	t.Parallel()
	c := testsite.New(t, testsite.Options{Nodes: 2, NFS: true})
	cl, ctx := c.Client(), t.Context()
	var disks [][2]*keptDisk
	isApart := func(t *testing.T, old, next *keptDisk) {
		t.Helper()
		old.site, next.site = c.For(t), c.For(t)
		if old.reads(0x22) || old.write(0x11) {
			t.Errorf("the old disk of %s still answers", old.name)
		}
		if !next.reads(0x22) {
			t.Errorf("%s cannot read its new disk, or that has changed", next.name)
		}
	}
	for name, replace := range reuses {
		t.Run(name, func(t *testing.T) {
			old, next := replace(reuse{c.For(t), new(byte)})
			if old.target != next.target {
				t.Errorf("the target is %s, and was %s", next.target, old.target)
			}
			next.write(0x22) // A snapshot has these bytes already.
			isApart(t, old, next)
			disks = append(disks, [2]*keptDisk{old, next})
		})
	}
	t.Run("handle", func(t *testing.T) { keepsHandle(reuse{c.For(t), new(byte)}) })
	t.Run("chosen", func(t *testing.T) { choosesNumbers(reuse{c.For(t), new(byte)}) })
	if err := program.RetryOnConflict(ctx, func(ctx context.Context) error {
		return cl.Transfer(ctx,
			"")
	}); err != nil {
		t.Fatal(err)
	}
	for _, d := range disks {
		isApart(t, d[0], d[1])
	}
	if err := local.Wait(ctx, "an event that says what to do", local.Timeout, func(ctx context.Context) (bool, error) {
		events, err := cl.Events(ctx, 0, 1000)
		return slices.ContainsFunc(events, func(e api.Event) bool {
			return e.Kind == "login-refused" && strings.Contains(e.Text, "log out, and log in again")
		}), err
	}); err != nil {
		t.Error(err)
	}
}

// keepsHandle: the handles of a deleted share are stale when another share has its path.
func keepsHandle(r reuse) {
	cl, ctx := r.Client(), r.Ctx
	client, old := mountShare(r.Site, 1)
	r.Must(cl.UnexportShare(ctx, "s", ""))
	r.Must(cl.DeleteShare(ctx, "s", true))
	_, next := mountShare(r.Site, 1)
	r.Succeeds(client.Getattr(ctx, next))
	_, err := client.Create(ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: old, Name: "f"}, How: nfs3.Guarded})
	if !errors.Is(err, nfs3.ErrStale) {
		r.T.Errorf("a file is made by the handle of the former share: %v", err)
	}
}

// choosesNumbers: volumes get the same numbers on all hosts, and their former ones. An admin can choose any free one.
func choosesNumbers(r reuse) {
	cl, ctx := r.Client(), r.Ctx
	for _, h := range []string{"one", "two"} {
		r.Succeeds(cl.AddHost(ctx, api.NewHost{Name: h, IQNs: []string{"iqn.2026-11.example:" + h}}))
		r.CreateVolume(api.NewVolume{Name: h, Size: 1 << 20, Replicas: 1})
	}
	gets := func(volume, host string, lun *uint16, want uint16, warns bool) {
		r.T.Helper()
		m, err := cl.MapLUN(ctx, api.NewMap{Volume: volume, Host: host, LUN: lun})
		if err != nil || m.LUN != want || strings.Contains(m.Warning, "device/delete") != warns {
			r.T.Errorf("%s at %s: %+v, %v", volume, host, m, err)
		}
	}
	gets("one", "one", nil, 1, false)
	gets("two", "one", nil, 2, false)
	gets("two", "two", nil, 2, false)
	gets("one", "two", nil, 1, false)
	r.Must(cl.UnmapLUN(ctx, "one", "one"))
	r.Must(cl.UnmapLUN(ctx, "two", "one"))
	gets("two", "one", nil, 2, false)
	r.Must(cl.UnmapLUN(ctx, "two", "one"))
	gets("two", "one", new(uint16(1)), 1, true)
}
