package daemons

import (
	"context"
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// runThroughRollback writes 1 to a disk, makes a snapshot, writes 2, and rolls back while the host has no connection.
func (r reuse) runThroughRollback(d *keptDisk, part string, g api.RollbackRequest) {
	r.T.Helper()

	d.write(1)
	r.Succeeds(r.Client().CreateSnapshots(r.Ctx, api.NewSnapshot{Volumes: []string{r.name(part)}, Name: "monday"}))
	d.write(2)
	d.session.Close()

	r.rollBack(r.name(part), g)
}

func (r reuse) rollBack(volume string, g api.RollbackRequest) {
	r.T.Helper()

	r.Retry("a rollback", func(ctx context.Context) error {
		_, err := r.Client().RestoreSnapshot(ctx, volume, "monday", g)
		return err
	})
}

// openAs opens the disk that d has, in a new session with another ISID.
func (r reuse) openAs(d *keptDisk, isid iscsi.ISID) *keptDisk {
	next := &keptDisk{site: r.Site, name: d.name, target: d.target, lun: d.lun, isid: isid}
	next.do([]byte{0x12, 0, 0, 0, 36, 0}, nil, make([]byte, 36))

	return next
}

func TestHostThatRanThroughARollbackMustOpenItsDiskAgain(t *testing.T) {
	t.Parallel()

	c := testsite.New(t, testsite.Options{Nodes: 2, NFS: true})
	linux := iscsi.ISID{0x00, 0x02, 0x3d, 5: 1}

	var fenced, usable []*keptDisk

	expect := func(t *testing.T, fenced, usable []*keptDisk) {
		t.Helper()

		for _, d := range fenced {
			d.site = c.For(t)
			if d.write(3) || d.reads(1) {
				t.Errorf("expected no I/O of %s at LUN %d", d.name, d.lun)
			}
		}

		for _, d := range usable {
			d.site = c.For(t)
			if !d.reads(1) {
				t.Errorf("expected %s to read the first content of LUN %d", d.name, d.lun)
			}
		}
	}

	run := func(name string, story func(r reuse) (old *keptDisk, others []*keptDisk)) {
		t.Run(name, func(t *testing.T) {
			old, others := story(reuse{c.For(t), new(byte)})
			expect(t, []*keptDisk{old}, others)
			fenced, usable = append(fenced, old), append(usable, others...)
		})
	}

	run("own target", func(r reuse) (*keptDisk, []*keptDisk) {
		old := r.exported("a")
		r.runThroughRollback(old, "a", api.RollbackRequest{})

		return old, []*keptDisk{r.open(old.target, old.lun)}
	})

	run("in place", func(r reuse) (*keptDisk, []*keptDisk) {
		old := r.exported("a")
		r.runThroughRollback(old, "a", api.RollbackRequest{DiscardCurrent: true})

		return old, []*keptDisk{r.open(old.target, old.lun)}
	})

	run("map", func(r reuse) (*keptDisk, []*keptDisk) {
		old, other := r.mapped("a", "h"), r.mapped("b", "h")
		other.write(1)
		other.session.Close()

		r.runThroughRollback(old, "a", api.RollbackRequest{})
		r.AwaitStatus("the warning", func(s api.Status) bool { return testsite.HasAlert(s, "lun-barred") })

		next := r.openAs(old, linux)
		r.AwaitStatus("the end of the warning", func(s api.Status) bool { return !testsite.HasAlert(s, "lun-barred") })

		return old, []*keptDisk{next, other}
	})

	t.Run("lifted", func(t *testing.T) {
		r := reuse{c.For(t), new(byte)}
		old := r.mapped("a", "h")
		r.runThroughRollback(old, "a", api.RollbackRequest{})

		next := r.open(old.target, old.lun) // Its ISID does not tell a login from a recovery.
		expect(t, []*keptDisk{next}, nil)

		r.Run("warning acknowledge lun-barred --volume", r.name("a"))
		expect(t, nil, []*keptDisk{next})
		usable = append(usable, next)
	})

	t.Run("share", func(t *testing.T) { reuse{c.For(t), new(byte)}.keepsHandleOverRollback() })

	c.Retry("a hand-over", func(ctx context.Context) error { return c.Client().Transfer(ctx, "") })
	expect(t, fenced, usable)
}

// keepsHandleOverRollback expects a handle to survive a restore of files, but not a rollback of the whole share.
func (r reuse) keepsHandleOverRollback() {
	cl, ctx := r.Client(), r.Ctx
	client, root := mountShare(r.Site, 2)
	r.Succeeds(cl.CreateSnapshots(ctx, api.NewSnapshot{Volumes: []string{"s"}, Name: "monday"}))

	r.rollBack("s", api.RollbackRequest{Delete: true})
	r.Succeeds(client.Getattr(ctx, root))

	r.Must(cl.UnexportShare(ctx, "s", ""))
	r.rollBack("s", api.RollbackRequest{DiscardCurrent: true})
	r.Succeeds(cl.SetShareRule(ctx, "s", api.NewShareRule{Client: "127.0.0.0/8", Squash: "none", Secure: new(false)}))

	next, nextRoot := remount(r.Site)
	r.Succeeds(next.Getattr(ctx, nextRoot))

	if _, err := client.Getattr(ctx, root); !errors.Is(err, nfs3.ErrStale) {
		r.T.Errorf("expected a stale handle after the rollback, got %v", err)
	}
}
