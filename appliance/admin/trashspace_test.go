package admin

import (
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// TestTrashCounts: a deleted volume counts with what it uses. The limits for the catalog leave the same room for new
// volumes, whether the upgrade is finished or not.
func TestTrashCounts(t *testing.T) {
	at := catalog.Place{Node: ids.Node{1}, Pool: ids.Pool{1}}
	volume := func(id byte) catalog.Volume {
		return catalog.Volume{ID: ids.Volume{id}, Size: 100, Replicas: []catalog.Place{at}}
	}
	live, small, unknown, large, hidden := volume(1), volume(2), volume(3), volume(4), volume(5)
	hidden.Hidden = &catalog.Hidden{}
	st := catalog.Empty()
	st.Volumes = map[ids.Volume]catalog.Volume{live.ID: live, hidden.ID: hidden}
	st.Trash = map[ids.Volume]catalog.Trashed{small.ID: {Volume: small}, unknown.ID: {Volume: unknown},
		large.ID: {Volume: large}}
	used := usedSpace{{live.ID, at.Pool}: replica.Taken{Data: 1}, {small.ID, at.Pool}: {Data: 3, Kept: 4},
		{large.ID, at.Pool}: {Data: 90, Kept: 90}, {hidden.ID, at.Pool}: {Data: 20}}
	for back, want := range map[ids.Volume]catalog.Promise{{}: {All: 327, Trash: 227},
		small.ID: {All: 420, Trash: 220}} {
		for _, st.Upgraded = range []int{catalog.SpaceSince - 1, catalog.SpaceSince} {
			p := promises{st, 2, map[ids.Node][]api.Pool{at.Node: {{ID: at.Pool.String(), Size: 500}}},
				used.promised(st, back)}
			l, counted := p.limits()[0], int64(500) // what the catalog compares with the limit
			if l.Live {
				counted = want.All - want.Trash
			}
			if p.have[at.Pool] != want || l.Live != (st.Upgraded == catalog.SpaceSince) ||
				l.Most-counted != 1000-want.All {
				t.Errorf("version %d: %+v, and the limit %+v", st.Upgraded, p.have[at.Pool], l)
			}
		}
	}
}

func TestCapacityWithinQuotas(t *testing.T) {
	st := catalog.Empty()
	st.Access = []catalog.Access{{Prefix: "p-", Quota: 100}, {Prefix: "p-a", Quota: 10}, {Prefix: "q-"}}
	st.Volumes = map[ids.Volume]catalog.Volume{{1}: {Name: "p-a1", Size: 30}, {2}: {Name: "q-1", Size: 500}}
	for prefix, want := range map[string]api.Capacity{"": {Size: 1000, Free: 80}, "q-": {Size: 1000, Free: 80},
		"p-": {Size: 100, Free: 70, Quota: 100}, "p-a": {Size: 10, Free: 0, Quota: 10}} {
		if got := withinQuotas(st, api.Caller{Prefix: prefix}, api.Capacity{Size: 1000, Free: 80}); got != want {
			t.Errorf("%q: %+v", prefix, got)
		}
	}
}

func TestMayEndSnapshot(t *testing.T) {
	scheduled, plugin := catalog.Snapshot{Due: &catalog.Due{}}, api.Caller{Role: "plugin"}
	if err := mayEndSnapshot(plugin, scheduled); !errors.Is(err, api.ErrRole) {
		t.Error(err)
	}
	if err := errors.Join(mayEndSnapshot(api.Caller{Role: "operator"}, scheduled),
		mayEndSnapshot(plugin, catalog.Snapshot{By: catalog.BySchedule})); err != nil {
		t.Error(err)
	}
}
