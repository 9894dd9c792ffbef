package settings

import (
	"context"
	"errors"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Node is what the calls need of their node.
type Node interface {
	Checks
	// VolumeNamed finds a volume by its name or id.
	VolumeNamed(name string) (catalog.Volume, error)
	// VolumeChanged waits for a moment until these new values are in effect, and describes the volume.
	VolumeChanged(ctx context.Context, id ids.Volume, changed Values) (api.Volume, error)
	// PathsChanged waits for a moment until a host finds its LUNs at its new portals, and describes the host.
	PathsChanged(ctx context.Context, host string) (api.Host, error)
}

// Calls answers the API calls that change the settings of volumes and hosts. Its methods are safe for concurrent use.
type Calls struct {
	Requests  requests.Proposer
	Node      Node
	Schedules Schedules
}

func (c *Calls) state() *catalog.State { return c.Requests.Cluster.State() }

// Set sets these values for an owner (a volume, a host or the cluster): either all of them, or none. It does not wait
// until they are in effect.
func (c *Calls) Set(ctx context.Context, request string, o Owner, values Values) error {
	if again, err := c.Requests.Applied(ctx, request); again || err != nil {
		return err
	}
	commands, err := commandsOfRows(ctx, c.Node, o, values) // Commit makes the dry run.
	if err != nil {
		return err
	}

	release, err := c.admitLabels(ctx, o.Volume, commands)
	if err != nil {
		return err
	}
	defer release()

	return c.Requests.Commit(ctx, request, commands...)
}

// ForCreation returns the commands that give a new volume these values. They are committed together with the volume, so
// it never exists without them, and they change nothing that it had before.
func (c *Calls) ForCreation(ctx context.Context, v catalog.Volume, values Values) ([]catalog.Body, error) {
	return Commands(ctx, c.Node, OwnerOf(c.state(), catalog.Volume{ID: v.ID, Name: v.Name, Share: v.Share}), values)
}

// Check returns the error with which Set would be refused now.
func (c *Calls) Check(ctx context.Context, o Owner, values Values) error {
	_, err := Commands(requests.Rehearsing(ctx), c.Node, o, values)
	return err
}

func (c *Calls) setVolume(ctx context.Context, request, name string, values Values) (api.Volume, error) {
	v, err := c.Node.VolumeNamed(name)
	if err != nil {
		return api.Volume{}, err
	}
	if err := c.Set(ctx, request, OwnerOf(c.state(), v), values); err != nil {
		return api.Volume{}, err
	}
	return c.Node.VolumeChanged(ctx, v.ID, values)
}

// Register implements subject.Subject.
func (c *Calls) Register(r *subject.Registry) {
	r.AddCalls(
		api.Bind(api.SetLabelsEndpoint, c.SetLabels),
		api.Bind(api.SetDurabilityEndpoint, c.SetDurability),
		api.Bind(api.SetVolumeEndpoint, c.SetVolume),
		api.Bind(api.RehearseEndpoint, func(ctx context.Context, in api.Input[api.Rehearsal, api.None]) error {
			return c.Rehearse(ctx, in.Query)
		}),
		api.Bind(api.SetServerEndpoint, c.SetServer),
		api.Bind(api.SetPathsEndpoint, c.SetPaths),
		api.Bind(api.SetUseEndpoint, c.SetUse),
	)
}

// SetVolume changes all settings of a volume that the request names.
func (c *Calls) SetVolume(ctx context.Context, request, name string, s api.VolumeSettings) (api.Volume, error) {
	values := FromRequest(s)
	if len(values) == 0 {
		return api.Volume{}, api.Errorf(api.ErrInvalid, "/v1/openapi.json has the settings", "no setting is named")
	}
	return c.setVolume(ctx, request, name, values)
}

// SetLabels changes the note or the labels of a volume.
func (c *Calls) SetLabels(ctx context.Context, request, name string, l api.SetLabels) (api.Volume, error) {
	return c.setVolume(ctx, request, name, FromRequest(l))
}

// SetUse declares a volume exclusive or shared.
func (c *Calls) SetUse(ctx context.Context, request, name string, s api.SetUse) (api.Volume, error) {
	return c.setVolume(ctx, request, name, Values{"use": s.Use})
}

// SetServer chooses the serving node of a volume: a named node, "leader" or "auto".
func (c *Calls) SetServer(ctx context.Context, request, name string, s api.SetServer) (api.Volume, error) {
	return c.setVolume(ctx, request, name, Values{"server": s.Server})
}

// SetDurability sets the durability of a volume's writes to "disk" or "memory".
func (c *Calls) SetDurability(ctx context.Context, request, name string, d api.NewDurability) (api.Volume, error) {
	return c.setVolume(ctx, request, name, Values{"durability": d.Durability})
}

// SetHost sets the given values for a host: either all of them, or none. It returns an error if the host does not
// exist.
func (c *Calls) SetHost(ctx context.Context, request, host string, values Values) error {
	st := c.state()
	if _, ok := st.Hosts[host]; !ok {
		return api.Errorf(api.ErrNotFound, "pmsapp host list shows them, and pmsapp host add adds one",
			"there is no host %q", host)
	}
	return c.Set(ctx, request, Owner{State: st, Name: host}, values)
}

// SetPaths sets through which portals a host uses its LUNs.
func (c *Calls) SetPaths(ctx context.Context, request, host string, p api.SetPaths) (api.Host, error) {
	if err := c.SetHost(ctx, request, host, Values{"paths": p.Paths}); err != nil {
		return api.Host{}, err
	}
	return c.Node.PathsChanged(ctx, host)
}

// Rehearse is a dry run: it checks new settings of a volume or a host, and changes nothing.
func (c *Calls) Rehearse(ctx context.Context, r api.Rehearsal) error {
	st, owners := c.state(), map[Scope]Owner{}
	if _, ok := st.Hosts[r.Host]; ok {
		owners[OfHost] = Owner{State: st, Name: r.Host}
	}
	if v, err := c.Node.VolumeNamed(r.Volume); err == nil {
		owners[OfVolume] = OwnerOf(st, v)
	}
	if len(owners) == 0 {
		return api.Errorf(api.ErrNotFound, "", "there is no such volume or host")
	}
	values := FromRequest(r)
	for _, row := range Table() {
		value, given := values[row.Name]
		if !given {
			continue
		}
		o, found := owners[row.Scope]
		if !found {
			return api.Errorf(api.ErrConflict, "", "%s: there is no such volume or host", row.Name)
		}
		// ErrNotFound, as for a value that names an unknown node, is turned into a conflict. Clients would ignore
		// ErrNotFound from a rehearsal, and leave it to the real change to report.
		if err := c.Check(ctx, o, Values{row.Name: value}); errors.Is(err, api.ErrNotFound) {
			return api.Errorf(api.ErrConflict, "", "%v", err)
		} else if err != nil {
			return err
		}
	}
	return nil
}
