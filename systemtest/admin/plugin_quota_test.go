package admin

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// pluginSite is a cluster with a client for an admin, and one for the token "pms" with the prefix "pms-".
type pluginSite struct {
	*testsite.Site
	admin, plugin *api.Client
	pool          int64 // the size of a pool
}

// TestPluginLimits: a plugin can make and delete large, empty disks all day, and cannot get beyond its limits.
func TestPluginLimits(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}
	c := testsite.New(t, testsite.Options{Nodes: 2})
	st := c.AwaitStatus("the pools to be known", func(s api.Status) bool {
		return s.Leader != "" && len(s.Nodes) == 2 && !slices.ContainsFunc(s.Nodes, func(n api.Node) bool {
			return len(n.Pools) == 0 || n.Pools[0].Size <= 0
		})
	})
	pool := st.Nodes[0].Pools[0] // The limits ignore its automatic size.
	s := pluginSite{Site: c, admin: c.Client(), pool: cmp.Or(pool.Bounds.ProvisioningSize, pool.Size)}
	token, err := s.admin.AddToken(s.Ctx, api.NewAccess{Name: "pms", Role: "plugin", Prefix: "pms-"})
	s.Must(err)
	s.plugin, err = api.NewClient([]string{c.Nodes[1-c.Index(st.Leader)].Config.Address.API}, token.Token)
	s.Must(err)
	s.plugin.Retry = s.admin.Retry
	s.restoresAndBackups()
	s.hosts()
	s.scheduledSnapshots()
	s.quota()
}

// refused returns a function that checks the result of a plugin's call: it has failed with this text, and its hint
// names only the options of an admin's commands.
func (s pluginSite) refused(kind *api.Error, text string) func(any, error) {
	return func(_ any, err error) {
		s.T.Helper()
		var e *api.Error
		if !errors.As(err, &e) || !errors.Is(e, kind) || !strings.Contains(e.Error(), text) {
			s.T.Fatalf("%v, and not %q", err, text)
		}
		if own, _, _ := strings.Cut(e.Error(), "an admin"); strings.Contains(own, "--") ||
			strings.Contains(own, "pmsapp ") || strings.Contains(e.Hint, "--over-subscribe") {
			s.T.Errorf("a plugin cannot follow this: %v", e)
		}
	}
}

func (s pluginSite) create(v api.NewVolume) (api.Volume, error) {
	v.Replicas = 2
	return s.plugin.CreateVolume(s.Ctx, v)
}

// restoresAndBackups does what Proxmox does for a restore over a guest, and for backups with fleecing.
func (s pluginSite) restoresAndBackups() {
	part := func(percent int64) int64 { return s.pool / 100 * percent &^ (1<<20 - 1) }
	s.Succeeds(s.create(api.NewVolume{Name: "pms-a", Size: part(45)}))
	s.Succeeds(s.create(api.NewVolume{Name: "pms-b", Size: part(90)}))
	s.Must(s.plugin.DeleteVolume(s.Ctx, "pms-b", false))
	s.Succeeds(s.create(api.NewVolume{Name: "pms-b", Size: part(90)}))
	for range 2 {
		s.Succeeds(s.create(api.NewVolume{Name: "pms-fleece", Size: part(45), Scratch: true}))
		s.Must(s.plugin.EndVolume(s.Ctx, "pms-fleece", false))
	}
	s.Succeeds(s.create(api.NewVolume{Name: "pms-import", Size: 1 << 20, Scratch: true}))
	s.Succeeds(s.plugin.KeepVolume(s.Ctx, "pms-import"))
	s.Must(s.plugin.DeleteVolume(s.Ctx, "pms-import", false))
	trash, err := s.admin.Trash(s.Ctx)
	if len(trash) != 2 || trash[0].Name != "pms-b" || trash[1].Name != "pms-import" {
		s.T.Fatalf("the trash has %+v: %v", trash, err)
	}
	s.refused(api.ErrRole, "only admins may")(nil, s.plugin.DeleteVolume(s.Ctx, "pms-a", true))

	tooMuch, back := s.refused(api.ErrConflict, "more than 2 times its size"), api.Restore{As: "pms-c"}
	tooMuch(s.create(api.NewVolume{Name: "pms-c", Size: part(90), OverSubscribe: true}))
	tooMuch(s.plugin.ResizeVolume(s.Ctx, "pms-a", api.NewSize{Size: part(150), OverSubscribe: true}))
	tooMuch(s.plugin.CreateClone(s.Ctx, api.NewClone{Source: "pms-b", Name: "pms-c", OverSubscribe: true}))
	tooMuch(s.plugin.RestoreVolume(s.Ctx, "pms-b", api.Restore{As: "pms-c", OverSubscribe: true}))
	s.Succeeds(s.admin.SetSpace(s.Ctx, api.SetSpace{OverSubscription: new(3.0)}))
	s.Succeeds(s.plugin.RestoreVolume(s.Ctx, "pms-b", back))
	if now, err := s.admin.SetSpace(s.Ctx, api.SetSpace{FromFile: true}); now != (api.Space{OverSubscription: 2,
		From: "file", Trash: api.TrashKeeps}) {
		s.T.Fatalf("expected the settings of the file, got %+v, %v", now, err)
	}
	for _, name := range []string{"pms-a", "pms-b", "pms-c"} {
		s.Must(s.admin.DeleteVolume(s.Ctx, name, true))
	}
}

func (s pluginSite) hosts() {
	for _, h := range []string{"theirs", "ours"} {
		s.Succeeds(s.admin.AddHost(s.Ctx, api.NewHost{Name: h, IQNs: []string{"iqn.2026-11.example:" + h}}))
	}
	s.Succeeds(s.admin.CreateVolume(s.Ctx, api.NewVolume{Name: "other", Size: 1 << 20, Replicas: 2,
		Hosts: []string{"theirs"}}))
	s.Succeeds(s.create(api.NewVolume{Name: "pms-a", Size: 4 << 20, Hosts: []string{"ours"}}))
	s.Must(s.plugin.UnmapLUN(s.Ctx, "pms-a", "ours"))
	foreign, m := s.refused(api.ErrRole, "is not one of its hosts"), api.NewMap{Volume: "pms-a", Host: "theirs"}
	foreign(s.plugin.MapLUN(s.Ctx, m))
	s.Succeeds(s.admin.MapLUN(s.Ctx, m))
	foreign(nil, s.plugin.UnmapLUN(s.Ctx, "pms-a", "theirs"))
	foreign(nil, s.plugin.EndVolume(s.Ctx, "pms-a", false))
	s.Succeeds(s.admin.SetToken(s.Ctx, "pms", api.SetAccess{Hosts: &[]string{"theirs"}}))
	s.Must(s.plugin.UnmapLUN(s.Ctx, "pms-a", "theirs"))
	foreign(s.plugin.MapLUN(s.Ctx, api.NewMap{Volume: "pms-a", Host: "ours"}))
}

func (s pluginSite) scheduledSnapshots() {
	s.Succeeds(s.admin.CreateSchedule(s.Ctx, api.NewSchedule{Name: "daily", Volumes: []string{"pms-a"},
		Seconds: new(uint64(86400)), KeepLast: new(uint64(3))}))
	made, err := s.admin.RunSchedule(s.Ctx, "daily")
	if len(made) != 1 {
		s.T.Fatalf("expected the schedule to make one snapshot, got %+v, %v", made, err)
	}
	stays := s.refused(api.ErrRole, "a schedule of the cluster has made it")
	stays(nil, s.plugin.DeleteSnapshot(s.Ctx, "pms-a", made[0].Name))
	stays(s.plugin.SetSnapshot(s.Ctx, "pms-a", made[0].Name, api.SetSnapshot{Seconds: new(int64(1))}))
}

func (s pluginSite) quota() {
	s.Succeeds(s.admin.SetToken(s.Ctx, "pms", api.SetAccess{Quota: new(int64(10 << 20))})) // pms-a has 4 MiB
	var errs [4]error
	var all sync.WaitGroup
	for i := range errs {
		all.Go(func() { _, errs[i] = s.create(api.NewVolume{Name: fmt.Sprint("pms-", i), Size: 6 << 20}) })
	}
	all.Wait()
	usedUp, made := s.refused(api.ErrConflict, "pmsapp token set NAME --quota"), slices.Index(errs[:], nil)
	for i, err := range errs {
		if i != made {
			usedUp(nil, err)
		}
	}
	if c, err := s.plugin.Capacity(s.Ctx, 2); c.Size != 10<<20 || c.Free != 0 {
		s.T.Errorf("expected the plugin to see its full quota of 10 MiB, got %+v, %v", c, err)
	}
	if c, err := s.admin.Capacity(s.Ctx, 2); c.Size <= 10<<20 || c.Quota != 0 {
		s.T.Errorf("expected the admin to see the pools without a quota, got %+v, %v", c, err)
	}
	usedUp(s.plugin.ResizeVolume(s.Ctx, "pms-a", api.NewSize{Size: 5 << 20}))
	usedUp(s.plugin.CreateClone(s.Ctx, api.NewClone{Source: "pms-a", Name: "pms-b"}))
	usedUp(s.plugin.CreateClone(s.Ctx, api.NewClone{Source: "pms-a", Name: "pms-b", Flatten: true}))
	usedUp(s.plugin.CreateShare(s.Ctx, api.NewVolume{Name: "pms-b", Size: 64 << 20, Replicas: 2}))
	usedUp(s.plugin.RestoreVolume(s.Ctx, "pms-import", api.Restore{}))
	if _, err := s.admin.RenameVolume(s.Ctx, "other", api.Rename{Name: "pms-b"}); !errors.Is(err, api.ErrConflict) {
		s.T.Error("a rename into the prefix:", err)
	}
}
