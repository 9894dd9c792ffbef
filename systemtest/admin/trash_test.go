package admin

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestTrash: a deleted volume keeps its data and its id in the trash, even if the leadership changes and a node with a
// replica fails. After its time has passed, its files are deleted.
func TestTrash(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}
	bin := program.Build(t)
	c := testsite.New(t, testsite.Options{Binary: bin, Nodes: 3})
	kept := func() (all []string) {
		for i := range c.Nodes {
			all = append(all, files(c, i)...)
		}
		return all
	}
	cl := c.Client()
	made, err := cl.CreateVolume(t.Context(), api.NewVolume{Name: "v", Size: 4 << 20, Replicas: 2,
		Nodes: []string{"node1", "node2"}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := cl.Export(t.Context(), api.NewLUN{Volume: "v", Everybody: true}); err != nil {
		t.Fatal(err)
	}
	want := content(4 << 20)
	d := login(c, "v")
	if err := d.WriteAt(t.Context(), want, 0); err != nil {
		t.Fatal(err)
	}
	d.Close()
	if err := cl.Unexport(t.Context(), "v"); err != nil {
		t.Fatal(err)
	}
	if err := cl.DeleteVolume(t.Context(), "v", false); err != nil {
		t.Fatal(err)
	}
	if err := cl.Transfer(t.Context(), "node3"); err != nil {
		t.Fatal(err)
	}
	c.Must(c.Kill(0))
	c.Must(c.Start(0))
	c.AwaitStatus("node3 to lead and nothing to be amiss", func(s api.Status) bool {
		return s.Leader == "node3" && len(program.Alerts(s)) == 0 && len(s.Volumes) == 0
	})
	if all := kept(); len(all) != 2 || filepath.Base(all[0]) != made.ID || filepath.Base(all[1]) != made.ID {
		t.Fatal("in the trash its files are", all)
	}
	if err := local.Wait(t.Context(), "the trash to tell what it uses", local.Timeout,
		func(context.Context) (bool, error) {
			all, err := cl.Trash(t.Context())
			if err != nil || len(all) != 1 || all[0].Used == nil {
				return false, err
			}
			if n := *all[0].Used; n < 4<<20 || n > 5<<20 {
				t.Errorf("a volume of which 4 MiB were written uses %d bytes", n)
			}
			return true, nil
		}); err != nil {
		t.Error(err)
	}
	if v, err := cl.RestoreVolume(t.Context(), "v", api.Restore{As: "w"}); err != nil || v.ID != made.ID ||
		v.Name != "w" {
		t.Fatal(err, v)
	}
	c.AwaitStatus("it to be in sync, and served", synced)
	if _, err := cl.Export(t.Context(), api.NewLUN{Volume: "w", Everybody: true}); err != nil {
		t.Fatal(err)
	}
	compare(c, "w", want)
	if err := cl.Unexport(t.Context(), "w"); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes { // from now on a volume stays in the trash for one second only
		n.Config.Volumes.TrashKeep = time.Second
		text, err := n.Config.Text()
		if err != nil {
			t.Fatal(err)
		}
		reload(t, n, text, "the configuration was read again")
	}
	if err := cl.DeleteVolume(t.Context(), "w", false); err != nil {
		t.Fatal(err)
	}
	if err := local.Wait(t.Context(), "its time to be over, and its files to be gone", local.Timeout,
		func(context.Context) (bool, error) {
			return len(kept()) == 0, nil
		}); err != nil {
		t.Error(err)
	}
	if all, err := cl.Trash(t.Context()); err != nil || len(all) != 0 {
		t.Error(err, all)
	}
}
