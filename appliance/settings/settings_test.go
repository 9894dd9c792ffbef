package settings

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/memcluster"
	"github.com/pmsapp/pmsapp/appliance/settings/settingstest"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// rig is a cluster in memory with the volume vm1, the share files and the host pve1. It implements Node.
type rig struct {
	*memcluster.Cluster
	settingstest.Checks
	calls *Calls
}

func newRig(t testing.TB) *rig {
	c := memcluster.New(t, memcluster.Shape{Witness: true})
	vm1 := c.Volume("vm1", 1<<30, c.Nodes[0], c.Nodes[1])
	share := catalog.Volume{ID: ids.NewVolume(), Lineage: ids.NewLineage(), Name: "files", Size: 1 << 30,
		Region: 1 << 20, Logical: 4096, Share: true, Replicas: vm1.Replicas}
	c.Do(catalog.CreateVolume{Epoch: c.State().Epoch, Volume: share})
	c.Do(catalog.PutHost{Host: catalog.Host{Name: "pve1", IQNs: []string{"iqn.2026-01.test:pve1"}}}, catalog.NewRules())
	r := &rig{Cluster: c, Checks: settingstest.Checks{State: c.State}}
	r.calls = &Calls{Requests: c.Nodes[0].Requests(), Node: r}
	return r
}

func (r *rig) State() *catalog.State { return r.Cluster.State() }

func (r *rig) VolumeNamed(name string) (catalog.Volume, error) {
	v, ok := r.State().VolumeNamed(name)
	if !ok {
		return v, api.ErrNotFound
	}
	return v, nil
}

func (r *rig) VolumeChanged(_ context.Context, id ids.Volume, _ Values) (out api.Volume, _ error) {
	Show(r.State(), r.State().Volumes[id], &out)
	return out, nil
}

func (r *rig) PathsChanged(context.Context, string) (api.Host, error) { return api.Host{}, nil }

func (r *rig) owner(s Scope) Owner {
	name := map[Scope]string{OfVolume: "vm1", OfHost: "pve1"}[s]
	v, _ := r.State().VolumeNamed(name)
	return Owner{State: r.State(), Name: name, Volume: v}
}

// ownerOf returns something that can have the setting of a row.
func (r *rig) ownerOf(row Row) Owner {
	if !row.OnlyShares {
		return r.owner(row.Scope)
	}

	v, _ := r.State().VolumeNamed("files")

	return OwnerOf(r.State(), v)
}

// examples returns the example of each setting of a volume or a share that has a command.
func examples() Values {
	all := Values{}
	for _, row := range Rows(OfVolume) {
		if row.Command != nil {
			all[row.Name] = row.Example
		}
	}
	return all
}

// request returns a request of the type T that has these values.
func request[T any](t *testing.T, values Values) T {
	r, err := settingstest.Request[T](values)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// TestRows: each row says all that a row has to say, and its command sets the value that Read then finds.
func TestRows(t *testing.T) {
	// These settings have keys of their own in site.json. Other releases would not restore a further one.
	created := strings.Fields("note labels class durability replicas scratch login addresses paths")
	for i, row := range Table() {
		switch first := slices.IndexFunc(Table(), func(o Row) bool { return o.Name == row.Name }); {
		case first != i || row.Title == "" || row.Scope == 0 || row.Fields == "" || row.Read == nil || row.Line == nil:
			t.Fatalf("%q needs a name of its own, Title, Scope, Fields, Read and Line", row.Name)
		case row.Restore == 0 || (row.Restore == AtCreation) != slices.Contains(created, row.Name):
			t.Errorf("%s: does a restored site get it ByCommand, or is it LeftOut?", row.Name)
		case row.Restore == LeftOut && row.Why == "" || row.Restore == ByCommand && row.Command == nil:
			t.Errorf("%s needs a command, or a reason why it is left out", row.Name)
		case (row.Scope == OfVolume) != (row.Show != nil) || row.Scope == OfHost && row.Names == nil:
			t.Fatalf("%s: the setting of a volume needs Show, and that of a host Names", row.Name)
		}
		if row.Command == nil {
			continue
		}
		r := newRig(t)
		if got := row.Read(r.ownerOf(row)); got != row.Default || row.Example == row.Default {
			t.Errorf("%s is %q at first, and its example is %q", row.Name, got, row.Example)
		}
		err := r.calls.Set(t.Context(), "request", r.ownerOf(row), Values{row.Name: row.Example})
		if got := row.Read(r.ownerOf(row)); err != nil || got != row.Example {
			t.Errorf("%s is %q: %v", row.Name, got, err)
		}
	}
}

// TestREST: the call that sets several settings has exactly those of the table. Each is rehearsed, and shows in the
// description of the volume.
func TestREST(t *testing.T) {
	all := examples()
	if n := reflect.TypeFor[api.VolumeSettings]().NumField(); n != len(all) {
		t.Errorf("api.VolumeSettings has %d fields, and the table has %q", n, all.names())
	}
	for name, value := range all {
		r, s := newRig(t), request[api.VolumeSettings](t, Values{name: value})
		row, _ := Named(name)
		before, _ := r.VolumeChanged(t.Context(), r.ownerOf(row).Volume.ID, nil)
		after, err := r.calls.SetVolume(t.Context(), "request", r.ownerOf(row).Name, s)
		if got := Of(r.ownerOf(row))[name]; err != nil || got != value {
			t.Errorf("api.VolumeSettings does not set %s: %q, %v", name, got, err)
		}
		if got := FromRequest(after)[name]; got != value || FromRequest(before)[name] == value {
			t.Errorf("api.Volume has %q as %s", got, name)
		}
		if FromRequest(s.Rehearsal("vm1"))[name] != value && name != "note" && name != "labels" && name != Quotas {
			t.Errorf("api.Rehearsal lacks %s", name)
		}
	}
}

// TestAllOrNone: a refusal of the table or of the catalog changes nothing.
func TestAllOrNone(t *testing.T) {
	all := Values{"note": "text", "use": "shared", "class": "ssd", "server": "node2", "durability": "memory",
		"labels": `{"a":"b"}`}
	r := newRig(t)
	before := r.State()
	for name, wrong := range map[string]string{"use": "both", "class": "NO CLASS", "server": "witness",
		"durability": "tape", "note": strings.Repeat("x", catalog.MaxText)} {
		values := maps.Clone(all)
		values[name] = wrong
		s := request[api.VolumeSettings](t, values)
		if _, err := r.calls.SetVolume(t.Context(), name, "vm1", s); err == nil || r.State() != before {
			t.Errorf("%s: %v", name, err)
		}
		if err := r.calls.Rehearse(t.Context(), s.Rehearsal("vm1")); (err == nil) != (name == "note") {
			t.Errorf("the rehearsal of %s: %v", name, err)
		}
	}
	r.LoseAnswers(1)
	_, err := r.calls.SetVolume(t.Context(), "request", "vm1", request[api.VolumeSettings](t, all))
	got := Of(r.owner(OfVolume))
	if delete(got, "replicas"); err != nil || !maps.Equal(got, all) {
		t.Errorf("%v: %q", err, got)
	}
}

// TestMissingNode: a missing node is distinguished from a missing call, for which the command line would try the older
// calls.
func TestMissingNode(t *testing.T) {
	_, err := newRig(t).calls.SetVolume(t.Context(), "request", "vm1", api.VolumeSettings{Server: "node9"})
	if e := new(api.Error); !errors.Is(err, api.ErrNotFound) || !errors.As(err, &e) || e.Field != "server" {
		t.Errorf("%#v", err)
	}
}

// TestNoteAndLabels: the limit that both share holds for the result, and not for a state in between.
func TestNoteAndLabels(t *testing.T) {
	r, long := newRig(t), strings.Repeat("x", catalog.MaxText-10)
	for i, s := range []api.VolumeSettings{{Labels: map[string]string{"a": long}},
		{Note: &long, Labels: map[string]string{}}, {Note: new(""), Labels: map[string]string{"a": long}}} {
		if _, err := r.calls.SetVolume(t.Context(), api.NewRequest(), "vm1", s); err != nil {
			t.Error(i, err)
		}
	}
}

// TestNewVolumes: a clone gets the settings of its source for which the table says so, and no others. What the request
// for a volume or a clone names is set, by the record of the volume or by a command.
func TestNewVolumes(t *testing.T) {
	r := newRig(t)
	ofLUNs := examples()
	delete(ofLUNs, Quotas)
	if err := r.calls.Set(t.Context(), "request", r.owner(OfVolume), ofLUNs); err != nil {
		t.Fatal(err)
	}
	source := r.owner(OfVolume)
	source.Volume.Scratch, source.Volume.UserQuotas = true, catalog.UserQuotas{1000: 4096}
	source.Volume.Share = true
	clone := Of(Owner{State: r.State(), Volume: Inherited(source.Volume)})
	maps.Copy(clone, ForClone(source, api.NewClone{}))
	for _, row := range Rows(OfVolume) {
		if (clone[row.Name] == row.Read(source)) != row.Cloned {
			t.Errorf("a clone has %q as %s", clone[row.Name], row.Name)
		}
		// Package admin reads these three from the request when it creates a volume.
		if (row.Inherit != nil) != slices.Contains([]string{"class", "durability", "replicas"}, row.Name) {
			t.Errorf("%s must not have Inherit, or a new volume does not get it", row.Name)
		}
	}
	want := Values{"note": "text", "labels": `{"a":"b"}`}
	asked := Values{"note": "text", "labels": `{"a":"b"}`, "class": "hdd", "durability": "disk"}
	if got := ForNew(request[api.NewVolume](t, asked)); !maps.Equal(got, want) {
		t.Errorf("%q", got)
	}
	if got := ForClone(source, request[api.NewClone](t, asked)); got["note"] != "text" || got["class"] != "" {
		t.Errorf("%q", got)
	}
}
