package csi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
)

// fakeCluster is a cluster in memory. It refuses what a real one refuses.
type fakeCluster struct {
	mu        sync.Mutex
	volumes   map[string]*api.Volume
	snapshots map[string][]api.Snapshot
	rules     map[string][]api.ShareRule
	preferred map[string]string // the node that is preferred for a volume
	loggedIn  string            // the address from which a host uses the LUNs; empty: none does
	changes   int               // how many calls have changed something
	// lose is called after each change with its number. If it returns true, the answer is lost.
	lose func(change int) bool
}

func newFakeCluster() *fakeCluster {
	return &fakeCluster{volumes: map[string]*api.Volume{}, snapshots: map[string][]api.Snapshot{},
		rules: map[string][]api.ShareRule{}, preferred: map[string]string{}}
}

var errLost = errors.New("the connection was lost")

// changed counts a change, and returns errLost if its answer is lost. The caller holds mu.
func (f *fakeCluster) changed() error {
	f.changes++
	if f.lose != nil && f.lose(f.changes) {
		return errLost
	}
	return nil
}

// find returns a volume. The caller holds mu.
func (f *fakeCluster) find(name string) (*api.Volume, error) {
	if v := f.volumes[name]; v != nil {
		return v, nil
	}
	return nil, api.Errorf(api.ErrNotFound, "", "there is no volume %s", name)
}

// edit changes a volume, and returns it.
func (f *fakeCluster) edit(name string, change func(*api.Volume) error) (api.Volume, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	v, err := f.find(name)
	if err != nil {
		return api.Volume{}, err
	}
	if err := change(v); err != nil {
		return api.Volume{}, err
	}
	return *v, f.changed()
}

// add adds a volume.
func (f *fakeCluster) add(v api.Volume) (api.Volume, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.volumes[v.Name] != nil {
		return v, api.Errorf(api.ErrConflict, "", "a volume named %s exists", v.Name)
	}
	v.ID, v.Served = fmt.Sprintf("%032x", f.changes+1), true
	f.volumes[v.Name] = &v
	return v, f.changed()
}

func (f *fakeCluster) Self(context.Context) (api.Self, error) {
	return api.Self{Name: "token k8s", Role: "plugin", Prefix: "k8s-"}, nil
}

func (f *fakeCluster) Capacity(_ context.Context, replicas int) (api.Capacity, error) {
	return api.Capacity{Replicas: replicas, Free: 6 << 30 / int64(replicas)}, nil
}

func (f *fakeCluster) ClassCapacity(_ context.Context, class string, replicas int) (api.Capacity, error) {
	return api.Capacity{Class: class, Replicas: replicas, Largest: 1 << 30, Full: true}, nil
}

func (f *fakeCluster) Volumes(_ context.Context, p api.Page) ([]api.Volume, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var all []api.Volume
	for _, v := range f.volumes {
		all = append(all, *v)
	}
	slices.SortFunc(all, func(a, b api.Volume) int { return strings.Compare(a.Name, b.Name) })
	name := func(v api.Volume) string { return v.Name }
	return api.PageOf(p, all, name, name), nil
}

func (f *fakeCluster) Volume(_ context.Context, name string) (api.Volume, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	v, err := f.find(name)
	if err != nil {
		return api.Volume{}, err
	}
	return *v, nil
}

func (f *fakeCluster) CreateVolume(_ context.Context, n api.NewVolume) (api.Volume, error) {
	if !strings.HasPrefix(n.PreferredNode, "node") && n.PreferredNode != "" {
		return api.Volume{}, api.Errorf(api.ErrNotFound, "", "there is no node %q", n.PreferredNode)
	}
	f.preferred[n.Name] = n.PreferredNode
	return f.add(api.Volume{Name: n.Name, Size: n.Size, Labels: n.Labels, Wanted: n.Replicas, Class: n.Class})
}

func (f *fakeCluster) CreateClone(_ context.Context, n api.NewClone) (api.Volume, error) {
	f.mu.Lock()
	of, err := f.find(n.Source)
	f.mu.Unlock()
	if err != nil {
		return api.Volume{}, err
	}
	return f.add(api.Volume{Name: n.Name, Size: of.Size, Labels: n.Labels, Wanted: n.Replicas, Class: n.Class,
		Source: &api.CloneSource{Volume: n.Source, Snapshot: n.Snapshot}})
}

func (f *fakeCluster) ResizeVolume(_ context.Context, name string, s api.NewSize) (api.Volume, error) {
	return f.edit(name, func(v *api.Volume) error {
		v.Size = s.Size
		return nil
	})
}

func (f *fakeCluster) SetLabels(_ context.Context, name string, l api.SetLabels) (api.Volume, error) {
	return f.edit(name, func(v *api.Volume) error {
		v.Labels = l.Labels
		return nil
	})
}

// nameOf returns the name of the volume with an id. The fake deletes nothing by its name.
func (f *fakeCluster) nameOf(id string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	for name, v := range f.volumes {
		if v.ID == id {
			return name
		}
	}
	return ""
}

func (f *fakeCluster) DeleteVolume(_ context.Context, id string, _ bool) error {
	name := f.nameOf(id)
	_, err := f.edit(name, func(v *api.Volume) error {
		delete(f.volumes, name)
		return nil
	})
	return err
}

func (f *fakeCluster) Export(_ context.Context, l api.NewLUN) (api.LUN, error) {
	v, err := f.edit(l.Volume, func(v *api.Volume) error {
		if len(v.Maps) > 0 {
			return api.Errorf(api.ErrConflict, "", "%s is a LUN of host %s", v.Name, v.Maps[0].Host)
		}
		if kept := l.Change && v.LUN != nil && v.LUN.CHAPUser == l.CHAPUser; l.CHAPSecret == "" && !kept {
			return api.Errorf(api.ErrInvalid, "", "CHAP needs a name and a secret")
		}
		if l.UnlessInUse && f.loggedIn != "" && !slices.Contains(l.Addresses, f.loggedIn) {
			return api.Errorf(api.ErrConflict, "", "%s is in use at %s", v.Name, f.loggedIn)
		}
		if v.LUN != nil && !l.Change &&
			(!slices.Equal(v.LUN.Initiators, l.Initiators) || v.LUN.CHAPUser != l.CHAPUser) {
			return api.Errorf(api.ErrConflict, "", "%s is exported already", v.Name)
		}
		v.LUN = &api.LUN{Volume: v.Name, Target: targets.TargetName(v.Name), Number: 1, Initiators: l.Initiators,
			CHAPUser: l.CHAPUser, Addresses: l.Addresses, Portals: []string{"192.0.2.10:3260"}}
		return nil
	})
	if err != nil {
		return api.LUN{}, err
	}
	return *v.LUN, nil
}

func (f *fakeCluster) VolumeWithSessions(ctx context.Context, name string) (api.Volume, error) {
	v, err := f.Volume(ctx, name)
	if f.loggedIn != "" {
		v.Sessions = []api.Session{{Remote: f.loggedIn + ":40000"}}
	}
	return v, err
}

func (f *fakeCluster) Unexport(_ context.Context, volume string) error {
	_, err := f.edit(volume, func(v *api.Volume) error {
		if v.LUN == nil {
			return api.Errorf(api.ErrNotFound, "", "%s is not exported", v.Name)
		}
		v.LUN = nil
		return nil
	})
	return err
}

func (f *fakeCluster) Snapshots(_ context.Context, volume string, p api.Page) ([]api.Snapshot, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, err := f.find(volume); err != nil {
		return nil, err
	}
	name := func(s api.Snapshot) string { return s.Name }
	return slices.Clone(api.PageOf(p, f.snapshots[volume], name, name)), nil
}

func (f *fakeCluster) CreateSnapshots(_ context.Context, n api.NewSnapshot) (made []api.Snapshot, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, volume := range n.Volumes {
		v, err := f.find(volume)
		if err != nil {
			return nil, err
		}
		for _, s := range f.snapshots[volume] {
			if s.Name == n.Name {
				return nil, api.Errorf(api.ErrConflict, "", "%s has a snapshot %s", volume, n.Name)
			}
		}
		made = append(made, api.Snapshot{Volume: volume, Name: n.Name, Size: v.Size, Time: time.Now(),
			Labels: n.Labels, ID: fmt.Sprint("id of ", n.Name),
			Group: fmt.Sprint("group", f.changes)})
	}
	for _, s := range made {
		f.snapshots[s.Volume] = append(f.snapshots[s.Volume], s)
	}
	return made, f.changed()
}

func (f *fakeCluster) DeleteSnapshot(_ context.Context, volume, id string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := f.snapshots[volume]
	f.snapshots[volume] = slices.DeleteFunc(slices.Clone(all), func(s api.Snapshot) bool { return s.ID == id })
	if len(f.snapshots[volume]) == len(all) {
		return api.Errorf(api.ErrNotFound, "", "%s has no snapshot %s", volume, id)
	}
	return f.changed()
}

func (f *fakeCluster) Share(ctx context.Context, name string) (api.Share, error) {
	v, err := f.Volume(ctx, name)
	return api.Share{Volume: v, Path: "/" + name, Rules: f.rules[name],
		Servers: []api.ShareServer{{Host: "192.0.2.10", Port: 2049, Portmap: true}}}, err
}

func (f *fakeCluster) CreateShare(_ context.Context, n api.NewVolume) (api.Share, error) {
	v, err := f.add(api.Volume{Name: n.Name, Size: n.Size, Labels: n.Labels, Share: true, Class: n.Class})
	return api.Share{Volume: v}, err
}

func (f *fakeCluster) DeleteShare(ctx context.Context, id string, purge bool) error {
	if name := f.nameOf(id); len(f.rules[name]) > 0 {
		return api.Errorf(api.ErrConflict, "", "%s is exported: clients may be using it", name)
	}
	return f.DeleteVolume(ctx, id, purge)
}

func (f *fakeCluster) ExportShare(ctx context.Context, name string, r api.ShareRule) (api.Share, error) {
	r.Client += "/32"
	if !slices.Contains(f.rules[name], r) {
		f.rules[name] = append(f.rules[name], r)
	}
	f.changes++ // a real cluster commits the same rule again
	return f.Share(ctx, name)
}

func (f *fakeCluster) UnexportShare(_ context.Context, name, client string) error {
	all := f.rules[name]
	f.rules[name] = slices.DeleteFunc(slices.Clone(all), func(r api.ShareRule) bool {
		return client == "" || r.Client == client+"/32"
	})
	if len(f.rules[name]) == len(all) {
		return api.Errorf(api.ErrNotFound, "", "%s is not exported to %s", name, client)
	}
	return nil
}
