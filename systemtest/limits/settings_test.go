package limits

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/schedule"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// One cluster has the most of everything that only its catalog stores.
func TestClusterWorksWithMostSettings(t *testing.T) {
	receiver := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(receiver.Close)

	s := newSite(t, testsite.Options{Nodes: 3, Witness: true, NFS: true},
		usage{volumes: 5, snapshots: catalog.MaxSnapshotExports})

	s.addMostAddressGroups()
	s.addMostAccounts()

	disks := []lun{s.mapLastLUNToMostHosts(), s.exportToMostInitiators()}
	for _, disk := range disks {
		disk.write('a')
	}

	s.exportMostSnapshots("exported")
	s.addMostShareRules()
	s.addMostSchedules()
	s.addMostReceivers(receiver)
	s.reached("all settings")

	s.Must(s.addRepository("nas", t.TempDir()))
	s.Must(s.snapshot("first", "mapped"))
	disks[0].write('b')
	s.backUp("second", "mapped", "exported")
	disks[0].rollBack("first")

	s.failOver(func() {
		for _, disk := range disks {
			disk.expect('a')
		}
	})

	disks[0].expectBackup("second", 'b')
	s.ExpectEqualCatalogs()
}

func TestClusterTakesMostRepositories(t *testing.T) {
	s := newSite(t, testsite.Options{Nodes: 1}, usage{volumes: 1})

	for _, name := range numbered("nas%d", catalog.MaxRepositories) {
		s.Must(s.addRepository(name, t.TempDir()))
	}

	refused := t.TempDir()
	s.expectRefusal(s.addRepository("more", refused), fmt.Sprint(catalog.MaxRepositories))
	s.expectEmpty(refused)

	s.CreateVolume(api.NewVolume{Name: "v", Size: gib, Replicas: 1})
	s.Run(fmt.Sprint("backup create v --to nas", catalog.MaxRepositories-1))
}

func TestNodeWorksWithMostPools(t *testing.T) {
	dir := t.TempDir()
	paths := numbered(filepath.Join(dir, "pool%d"), catalog.MaxPools)

	s := newSite(t, testsite.Options{Nodes: 3, Witness: true}, usage{volumes: 1})

	add := func(path string) error {
		s.Must(os.Mkdir(path, 0o700))
		return errOf(s.Client().AddPool(s.Ctx, api.NewPool{Node: "node1", Path: path}))
	}

	// The node has one pool from its start.
	for _, path := range paths[1:] {
		s.Must(add(path))
	}

	s.expectRefusal(add(paths[0]), fmt.Sprint(catalog.MaxPools))
	s.expectEmpty(paths[0])

	s.CreateVolume(api.NewVolume{Name: "v", Size: gib, Replicas: 2, Export: &api.NewExport{Everybody: true}})
	disk := s.exported("v")
	disk.write('a')
	s.failOver(func() { disk.expect('a') })
}

// expectEmpty checks that a refused call has left nothing in a directory.
func (s *site) expectEmpty(dir string) {
	s.T.Helper()

	left, err := os.ReadDir(dir)
	s.Must(err)

	if len(left) > 0 {
		s.T.Errorf("expected the refused call to leave %s empty, got %v", dir, left)
	}
}

// mapLastLUNToMostHosts adds all hosts, each with all its names, and maps the volume "mapped" to them.
func (s *site) mapLastLUNToMostHosts() lun {
	s.T.Helper()

	client := s.Client()
	host := func(i, names int) api.NewHost {
		iqns := numbered(fmt.Sprintf("iqn.2026-11.test:host%d-%%d", i), names)
		return api.NewHost{Name: fmt.Sprint("host", i), IQNs: iqns}
	}

	s.expectRefusal(errOf(client.AddHost(s.Ctx, host(0, catalog.MaxHostIQNs+1))), fmt.Sprint(catalog.MaxHostIQNs))
	s.reach(catalog.MaxHosts, func(i int) error { return errOf(client.AddHost(s.Ctx, host(i, catalog.MaxHostIQNs))) })

	s.CreateVolume(api.NewVolume{Name: "mapped", Size: gib, Replicas: 2})

	beyond := api.NewMap{Volume: "mapped", Host: "host0", LUN: new(uint16(catalog.MaxLUN + 1))}
	s.expectRefusal(errOf(client.MapLUN(s.Ctx, beyond)), fmt.Sprint(catalog.MaxLUN))

	maps := make([]api.Map, catalog.MaxHosts)
	s.each(len(maps), func(i int) (err error) {
		maps[i], err = client.MapLUN(s.Ctx,
			api.NewMap{Volume: "mapped", Host: fmt.Sprint("host", i), LUN: new(uint16(catalog.MaxLUN))})
		return err
	})

	last := len(maps) - 1

	return s.mapped(maps[last], host(last, catalog.MaxHostIQNs).IQNs[catalog.MaxHostIQNs-1])
}

// exportToMostInitiators makes the volume "exported". The host of the tests is the last entry of both its lists.
func (s *site) exportToMostInitiators() lun {
	s.T.Helper()

	s.CreateVolume(api.NewVolume{Name: "exported", Size: gib, Replicas: 2})

	export := func(initiators, addresses int) error {
		return errOf(s.Client().Export(s.Ctx, api.NewLUN{Volume: "exported",
			Initiators: append(numbered("iqn.2026-11.test:%d", initiators-1), testsite.HostIQN),
			Addresses:  append(numbered("192.0.2.%d", addresses-1), "127.0.0.0/8")}))
	}

	s.expectRefusal(export(catalog.MaxInitiator+1, catalog.MaxSources), fmt.Sprint(catalog.MaxInitiator))
	s.expectRefusal(export(catalog.MaxInitiator, catalog.MaxSources+1), fmt.Sprint(catalog.MaxSources))
	s.Must(export(catalog.MaxInitiator, catalog.MaxSources))

	return s.exported("exported")
}

func (s *site) exportMostSnapshots(volume string) {
	s.T.Helper()

	names := numbered("s%d", catalog.MaxSnapshotExports+1)
	for _, name := range names {
		s.Must(s.snapshot(name, volume))
	}

	exports := make([]api.SnapshotLUN, len(names))
	s.reach(catalog.MaxSnapshotExports, func(i int) (err error) {
		exports[i], err = s.Client().ExportSnapshot(s.Ctx, volume, names[i], api.NewSnapshotLUN{})
		return err
	})

	last := exports[catalog.MaxSnapshotExports-1]
	s.mapped(api.Map{Volume: volume, Target: last.Target, LUN: last.Number}, testsite.HostIQN).expect('a')
}

func (s *site) addMostShareRules() {
	s.T.Helper()

	s.Succeeds(s.Client().CreateShare(s.Ctx, api.NewVolume{Name: "files", Size: gib, Replicas: 2}))

	clients := append(numbered("192.0.2.%d", catalog.MaxRules-1), "127.0.0.0/8")
	s.Succeeds(s.Client().ExportShareTo(s.Ctx, "files", clients, api.ShareRule{}))

	s.expectRefusal(errOf(s.Client().ExportShare(s.Ctx, "files", api.ShareRule{Client: "198.51.100.1"})),
		fmt.Sprint(catalog.MaxRules))
	s.Run("share export files --client 127.0.0.0/8 --insecure")
	s.mount("files")
}

// addMostAddressGroups adds all groups, of which the first has all its members.
func (s *site) addMostAddressGroups() {
	s.T.Helper()

	add := func(group, member int) error {
		return errOf(s.Client().SetGroupMember(s.Ctx, fmt.Sprint("group", group), fmt.Sprint("member", member),
			api.NewGroupMember{Addresses: []string{fmt.Sprintf("10.0.%d.%d", member/250, member%250+1)}}))
	}

	s.reach(catalog.MaxAddressGroups, func(i int) error { return add(i, 0) })
	s.reach(catalog.MaxGroupMembers, func(i int) error { return add(0, i) })
}

func (s *site) addMostAccounts() {
	s.T.Helper()

	s.reach(catalog.MaxUsers, func(i int) error {
		return errOf(s.Client().AddUser(s.Ctx,
			api.NewUser{Name: fmt.Sprint("user", i), Role: "operator", Password: "a long and odd sentence"}))
	})

	s.reach(catalog.MaxAPITokens, func(i int) error {
		return errOf(s.Client().AddToken(s.Ctx, api.NewAccess{Name: fmt.Sprint("token", i), Role: "operator"}))
	})
}

// addMostSchedules adds schedules whose patterns all match one volume. The first schedule keeps the most snapshots.
func (s *site) addMostSchedules() {
	s.T.Helper()

	name := strings.Repeat("s", catalog.MaxPatterns+1)
	s.CreateVolume(api.NewVolume{Name: name, Size: gib, Replicas: 2})

	var all []string
	for i := range name {
		all = append(all, name[:i+1]+"*")
	}

	add := func(i, patterns int, kept uint64) error {
		return errOf(s.Client().CreateSchedule(s.Ctx, api.NewSchedule{Name: fmt.Sprint("schedule", i),
			Volumes: all[:patterns],
			Seconds: new(uint64(3600)), KeepLast: &kept}))
	}

	s.expectRefusal(add(0, catalog.MaxPatterns+1, schedule.MaxKept), fmt.Sprint(catalog.MaxPatterns))
	s.expectRefusal(add(0, catalog.MaxPatterns, schedule.MaxKept+1), fmt.Sprint(schedule.MaxKept))

	s.reach(catalog.MaxSchedules, func(i int) error {
		if i == 0 {
			return add(i, catalog.MaxPatterns, schedule.MaxKept)
		}

		return add(i, catalog.MaxPatterns, 1)
	})
}

func (s *site) addMostReceivers(server *httptest.Server) {
	s.T.Helper()

	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})

	s.reach(catalog.MaxReceivers, func(i int) error {
		return errOf(s.Client().AddReceiver(s.Ctx, api.NewReceiver{Name: fmt.Sprint("receiver", i), Form: "webhook",
			URL: fmt.Sprint(server.URL, "/", i), CA: string(ca), Secret: "a key of enough bytes"}))
	})

	s.Must(s.Client().TestReceiver(s.Ctx, fmt.Sprint("receiver", catalog.MaxReceivers-1)))
}
