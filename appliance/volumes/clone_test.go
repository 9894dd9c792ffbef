package volumes

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/admin/luns"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/monitor"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// template returns a state in which the volume "gold" has a snapshot, and a clone, "web".
func template() (st *catalog.State, gold, web catalog.Volume) {
	st = catalog.Empty()
	gold, web = catalog.Volume{ID: ids.Volume{1}, Name: "gold"}, catalog.Volume{ID: ids.Volume{2}, Name: "web"}
	x := catalog.Snapshot{ID: ids.ID{1}, Volume: gold.ID, Name: "monday"}
	web.Source = &catalog.CloneSource{Volume: gold.ID, Snapshot: x.ID}
	st.Volumes = map[ids.Volume]catalog.Volume{gold.ID: gold, web.ID: web}
	st.Snapshots = map[ids.Volume][]catalog.Snapshot{gold.ID: {x}}
	return st, gold, web
}

// TestSourceOf: a clone names its source, also when people have deleted that, and when the catalog does not know it.
func TestSourceOf(t *testing.T) {
	st, gold, web := template()
	contains := func(want api.CloneSource) {
		t.Helper()
		if d := cmp.Diff(&want, ShowCloneSource(st, web)); d != "" {
			t.Error(d)
		}
	}
	contains(api.CloneSource{Volume: "gold", Snapshot: "monday"})
	st.Snapshots[gold.ID][0].Hidden = true
	contains(api.CloneSource{Volume: "gold", Snapshot: "monday", Deleted: true})
	delete(st.Volumes, gold.ID)
	contains(api.CloneSource{Volume: gold.ID.String(), Snapshot: web.Source.Snapshot.String(), Deleted: true})
	if s := ShowCloneSource(st, gold); s != nil {
		t.Error(s)
	}
}

// TestFlattensResume: a leader is told to flatten a clone when it serves it, and again if it has forgotten that.
func TestFlattensResume(t *testing.T) {
	st, gold, web := template()
	web.Flatten = true
	st.Volumes[web.ID] = web
	for _, c := range []struct {
		v        controller.VolumeStatus
		mentions bool
	}{
		{controller.VolumeStatus{Volume: web.ID, State: controller.TakingOver}, false},
		{controller.VolumeStatus{Volume: web.ID, State: controller.Serving}, true},
		{controller.VolumeStatus{Volume: web.ID, State: controller.Serving, Flatten: &mirror.FlattenStatus{}}, false},
		{controller.VolumeStatus{Volume: gold.ID, State: controller.Serving}, false},
	} {
		if got := pendingFlattens(st, []controller.VolumeStatus{c.v}); (len(got) == 1) != c.mentions {
			t.Errorf("%+v: %v", c.v, got)
		}
	}
}

// TestFailedFlatten: people see why a flatten makes no progress.
func TestFailedFlatten(t *testing.T) {
	st, _, web := template()
	f := ShowFlatten(controller.VolumeStatus{Flatten: &mirror.FlattenStatus{Total: 8}, FlattenErr: "no space"})
	list := monitor.TaskList{State: func() *catalog.State { return st },
		Subjects: new(subject.Registry).Tasks,
		Volumes: func(*catalog.State) []monitor.Volume {
			return []monitor.Volume{{Volume: web, Shown: api.Volume{Flatten: f}}}
		}}
	if all, _ := list.AllTasks(t.Context()); len(all) != 1 || all[0].State != "failed" ||
		all[0].Why != "no space" {
		t.Errorf("%+v", all)
	}
}

// TestKeptIsNamedByID: another volume may have the name of one that is kept for its clones. The latter is not in the
// way of the other in the trash.
func TestKeptIsNamedByID(t *testing.T) {
	st, gold, _ := template()
	gold.Hidden = &catalog.HiddenVolume{Since: 7, Purged: true}
	gold.InSync = []catalog.Place{{Node: ids.Node{1}, Pool: ids.Pool{1}}}
	st.Volumes[gold.ID] = gold
	if checkReplicasLost(gold, nil) == nil || checkReplicasLost(gold, map[ids.Pool]bool{{1}: true}) != nil {
		t.Error("the advice is refused when the disk is dead, or followed when it works")
	}

	other := catalog.TrashedVolume{Volume: catalog.Volume{ID: ids.Volume{3}, Name: gold.Name}, Since: 9}
	if x, err := findInTrash(st, gold.Name, false); err != nil || x.Volume.ID != gold.ID {
		t.Error(x, err)
	}
	st.Trash = map[ids.Volume]catalog.TrashedVolume{other.Volume.ID: other}
	if x, err := findInTrash(st, gold.Name, false); err != nil || x.Volume.ID != other.Volume.ID {
		t.Error(x, err)
	}
	if _, err := findInTrash(st, gold.Name, true); err == nil {
		t.Error("purge --flatten could destroy the volume that was not meant")
	}
}

// TestKeptForClones: a deleted volume is in the trash with the clones that need it. If its disks are lost, a warning
// says what to do.
func TestKeptForClones(t *testing.T) {
	st, gold, web := template()
	gold.Hidden = &catalog.HiddenVolume{Since: 7, Until: 100}
	gold.InSync = []catalog.Place{{Node: ids.Node{1}, Pool: ids.Pool{1}}}
	st.Volumes[gold.ID] = gold
	waits := []controller.VolumeStatus{{Volume: gold.ID, State: controller.Waits, Reason: "both disks are away"}}
	var got api.Trashed
	trashed, _ := st.InTrash(gold.ID)
	showKeptForClones(st, &got, trashed, waits)
	if d := cmp.Diff(api.Trashed{Readers: []api.Reader{{Volume: "web", ID: web.ID.String()}},
		Waits: "both disks are away"}, got); d != "" {
		t.Error(d)
	}
}

// mapChecker has the real check of a mapping, and no other method of LUNs.
type mapChecker struct{ LUNs }

func (mapChecker) MayMap(st *catalog.State, v catalog.Volume, w api.NewMap) error {
	return luns.MayMap(st, v, w)
}

// TestMayMapClone: a clone whose LUN is taken is not made. A repeated call finds the clone made, and goes on.
func TestMayMapClone(t *testing.T) {
	st, gold, web := template()
	st.Hosts = map[string]catalog.Host{"pve1": {Name: "pve1"}}
	st.Maps = map[ids.Volume][]catalog.Mapping{gold.ID: {{Host: "pve1", LUN: 1}}}
	b := &Backend{LUNs: mapChecker{}}
	one, two := uint16(1), uint16(2)
	for _, c := range []struct {
		id   ids.Volume
		lun  *uint16
		want error
	}{{ids.Volume{9}, &one, api.ErrConflict}, {ids.Volume{9}, &two, nil}, {ids.Volume{9}, nil, nil},
		{web.ID, &one, nil}} {
		if err := b.mayMapClone(st, c.id, "web", []api.NewMap{{Host: "pve1", LUN: c.lun}}); !errors.Is(err, c.want) {
			t.Errorf("%v: %v", c, err)
		}
	}
}

// TestCreatedButNotExported: if a volume was made, and its hosts did not get it, the error names the commands that give
// it to them.
func TestCreatedButNotExported(t *testing.T) {
	next := exportCommands("web", nil, []api.NewMap{{Host: "pve1"}, {Host: "pve2"}})
	for _, err := range []error{errors.New("no"), api.Errorf(api.ErrConflict, "", "no"),
		api.Errorf(api.ErrConflict, "wait", "no")} {
		if got := errCreatedButNotExported("web", next, err).Error(); !strings.Contains(got,
			"then pmsapp lun map web pve1, then "+
				"pmsapp lun map web pve2 gives it to them") || !strings.Contains(got, "volume web was created") {
			t.Error(got)
		}
	}
	e := &api.NewExport{Initiators: api.Initiators{"iqn.a"}, CHAPUser: "u", Paths: "nodes"}
	if got := exportCommands("web", e,
		nil); got != "pmsapp lun export web --initiator iqn.a --chap-user u --paths nodes" {
		t.Error(got)
	}
}
