package appliance

import (
	"context"
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/appliance/admin/luns"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/nodes"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/appliance/storage"
	"github.com/pmsapp/pmsapp/appliance/volumes"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// settingsNode implements settings.Node. It validates new values of settings against the running cluster, and waits
// until changed values are in effect.
type settingsNode struct {
	finder  lookup.Finder
	luns    *luns.Backend
	nodes   *nodes.Manager
	storage *storage.Manager
	volumes *volumes.Backend

	hasVirtualAddress func() bool
	mirrorOf          func(ids.Volume) controller.Mirror
	applyExports      func() error
}

func (n *node) newSettingsNode() settingsNode {
	return settingsNode{finder: n.finder, luns: n.luns, nodes: n.nodes, storage: n.storage, volumes: n.volumes,
		hasVirtualAddress: n.hasVirtualAddress, mirrorOf: n.MirrorOf, applyExports: n.ApplyExports}
}

func (a settingsNode) Named(name string) (catalog.Node, error) { return a.finder.NodeNamed(name) }

func (a settingsNode) VolumeNamed(name string) (catalog.Volume, error) {
	return a.finder.VolumeNamed(name)
}

func (a settingsNode) MayServe(st *catalog.State, v catalog.Volume, m catalog.Node) error {
	return volumes.CheckServerChoice(st, v, m, a.hasVirtualAddress())
}

func (a settingsNode) ClassFor(ctx context.Context, word string, replicas int) (string, error) {
	return a.storage.ClassFor(ctx, word, replicas, nil)
}

func (a settingsNode) MayTune(ctx context.Context, s api.SetTunables) error {
	if _, err := a.nodes.SetTunables(requests.Rehearsing(ctx), "", s); !errors.Is(err, requests.ErrRehearsed) {
		return err
	}
	return nil
}

// durabilityLimit is how long an API call waits until a volume's new durability (disk or memory) is in effect for
// hosts. After that the change goes on in the background, and the answer shows how far it is.
const durabilityLimit = 5 * time.Second

func (a settingsNode) VolumeChanged(ctx context.Context, id ids.Volume, changed settings.Values) (api.Volume, error) {
	if durability, is := changed["durability"]; is {
		await.Within(ctx, durabilityLimit, func() bool {
			m := a.mirrorOf(id)
			return m == nil || m.Geometry().Volatile == (durability == api.Memory)
		})
	}
	if _, is := changed["class"]; is {
		task.NoteClassMove(ctx, a.finder.Cluster.State(), id)
	}
	if _, is := changed["server"]; is {
		return a.volumes.AwaitChosenServer(ctx, id)
	}
	return a.volumes.VolumeByID(id)
}

func (a settingsNode) PathsChanged(ctx context.Context, host string) (api.Host, error) {
	if err := a.applyExports(); err != nil {
		return api.Host{}, err
	}
	st := a.finder.Cluster.State()
	for v, all := range st.Maps {
		for _, m := range all {
			if m.Host == host {
				a.luns.AwaitReachable(ctx, v)
			}
		}
	}
	for v, e := range st.Exports {
		if e.NamesHost(host) {
			a.luns.AwaitReachable(ctx, v)
		}
	}
	return a.luns.ShowHost(st, st.Hosts[host]), nil
}
