package catalog

import (
	"reflect"
	"testing"
)

// exportedToHost returns a catalog whose volume is exported to the host h1, and to the initiator iqn.other.
func exportedToHost(t *testing.T) (*machine, Volume) {
	m := newMachine(t)
	_, v := m.three()
	m.do(PutHost{Host{Name: "h1", IQNs: []string{"iqn.a", "iqn.b"}}})
	m.do(RecordServed{1, []VolumeVersion{{Volume: v.ID, Version: 1}}})

	export := SetExport{Epoch: 1, Export: Export{Volume: v.ID, Initiators: []string{"iqn.a", "iqn.other"},
		Hosts: []ExportHost{{Name: "h1"}}}}
	m.do(FinishUpgrade{To: ExportHostsSince - 1})
	m.fails(ErrUnfinished, export)
	m.fails(ErrUnfinished, RevokeAccess{Serving: m.s.Volumes[v.ID].Servings, SetExport: &export})
	m.fails(ErrUnfinished, ChangeSources{Epoch: 1, Export: &export})
	m.do(FinishUpgrade{To: ExportHostsSince})
	m.do(export)

	return m, m.s.Volumes[v.ID]
}

func TestExportNamesOnlyHostsThatExist(t *testing.T) {
	m, v := exportedToHost(t)

	m.fails(ErrInUse, RemoveHost{"h1"})
	m.fails(ErrNoHost, SetExport{1, Export{Volume: v.ID, Hosts: []ExportHost{{Name: "h2"}}}})
	m.fails(ErrInvalid, SetExport{1, Export{Volume: v.ID, Hosts: []ExportHost{{Name: "h1"}, {Name: "h1"}}}})
}

func TestChangeOfHostNeedsLockoutAtItsExports(t *testing.T) {
	m, v := exportedToHost(t)
	change := ChangeSources{Epoch: 1, Login: &SetHostLogin{Host: "h1", IQNs: []string{"iqn.b", "iqn.other"}}}

	losses, err := m.s.AccessLosses(change)
	want := []AccessLoss{{Volume: v.ID, Initiators: []string{"iqn.other"}},
		{Volume: v.ID, Host: "h1", IsExport: true, Initiators: []string{"iqn.a"}}}
	if err != nil || !reflect.DeepEqual(losses, want) {
		t.Errorf("expected the losses %+v, got %+v and %v", want, losses, err)
	}

	m.fails(ErrNotServed, change)
	change.Servings = []VolumeServing{{v.ID, v.Servings}}
	m.do(change)

	if rules := m.s.TargetRules(v.ID); len(rules) != 1 || rules[0].Host != "h1" {
		t.Errorf("expected only the rule of the host, which has taken the other initiator over, got %+v", rules)
	}
}

func TestReadOnlyMappingKeepsItsNumberOutOfTheHistory(t *testing.T) {
	m, v, _ := mappedHost(t)
	change := SetMapReadOnly{Epoch: 1, Volume: v.ID, Host: "h1", ReadOnly: true}

	m.fails(ErrUnfinished, RevokeAccess{Serving: m.s.Volumes[v.ID].Servings, SetReadOnly: &change})
	m.do(FinishUpgrade{To: ExportHostsSince})
	m.fails(ErrNoHost, SetMapReadOnly{Epoch: 1, Volume: v.ID, Host: "h2"})
	m.do(change)

	if !m.s.Maps[v.ID][0].ReadOnly || len(m.s.LUNHistory.Former) > 0 {
		t.Errorf("expected a read-only mapping and no former LUN, got %+v and %+v", m.s.Maps, m.s.LUNHistory)
	}
}
