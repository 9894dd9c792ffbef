package site

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/requests"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
)

// Settings are the calls of admins by which the settings of a site take effect.
type Settings interface {
	SetGroupMember(ctx context.Context, request, group, member string, m api.NewGroupMember) (api.AddressGroup, error)
	AddHost(ctx context.Context, request string, h api.NewHost) (api.Host, error)
	Export(ctx context.Context, request string, l api.NewLUN) (api.LUN, error)
	MapLUN(ctx context.Context, request string, m api.NewMap) (api.Map, error)
	ExportShare(ctx context.Context, request, name string, r api.ShareRule) (api.Share, error)
}

// Cluster is the cluster that a site is restored to.
type Cluster struct {
	Settings
	State   func() *catalog.State
	Propose func(context.Context, catalog.Command) error
	// Fill creates a volume and has it filled, or tries its restore again. It does not wait for the data.
	Fill func(ctx context.Context, request string, f Fill) error
	// Filling returns the job that fills a volume, or nil if the volume is whole.
	Filling func(*catalog.State, catalog.Volume) *api.BackupJob
}

// turn is the time after which Restore begins no further step, so that its call is answered in time.
const turn = 20 * time.Second

// Plan says what Restore would do.
func (c Cluster) Plan(r Run, o Options) []api.SiteStep { return shown(c.plan(r, o, nil)) }

func (c Cluster) plan(r Run, o Options, tried map[string]error) []step {
	return planner{Run: r, Options: o, st: c.State(), jobs: c.Filling, tried: tried}.plan()
}

// Restore carries out the steps that are possible now, and returns all steps. A step that fails does not stop those
// that do not depend on it. The error is for a failure of the whole cluster.
func (c Cluster) Restore(ctx context.Context, request string, r Run, o Options) ([]api.SiteStep, error) {
	end := time.Now().Add(turn)
	tried := map[string]error{}
	for {
		steps, more := c.plan(r, o, tried), false
		for _, s := range steps {
			if s.do == nil || time.Now().After(end) {
				continue
			}
			err := c.carryOut(ctx, requests.Step(request, s.key()), s.do)
			if kind, _ := fault.Of(err); ctx.Err() != nil || kind == fault.NoLeader || errors.Is(err, api.ErrNoLeader) {
				return nil, errors.Join(err, ctx.Err())
			}
			tried[s.key()], more = err, true
		}
		if !more {
			return shown(steps), nil
		}
	}
}

func (c Cluster) carryOut(ctx context.Context, request string, do any) (err error) {
	switch do := do.(type) {
	case Fill:
		err = c.Fill(ctx, request, do)
	case member:
		_, err = c.SetGroupMember(ctx, request, do.group, do.Name, api.NewGroupMember{Addresses: do.Addresses,
			Initiator: do.Initiator})
	case api.NewHost:
		_, err = c.AddHost(ctx, request, do)
	case api.NewLUN:
		_, err = c.Export(ctx, request, do)
	case api.NewMap:
		_, err = c.MapLUN(ctx, request, do)
	case rule:
		_, err = c.ExportShare(ctx, request, do.share, do.ShareRule)
	case catalog.Schedule:
		if do.Done, err = time.Now().UTC(), do.Check(); err == nil {
			err = c.Propose(ctx, catalog.Command{Request: request, Body: catalog.PutSchedule{Schedule: do}})
		}
	default:
		err = fmt.Errorf("a step of the type %T", do)
	}
	return err
}

func shown(steps []step) []api.SiteStep {
	out := make([]api.SiteStep, len(steps))
	for i, s := range steps {
		out[i] = s.SiteStep
	}
	return out
}

// Notes says what the restore of a site leaves to people.
func Notes(steps []api.SiteStep, r api.Repository) []string {
	has := func(kind string) bool {
		return slices.ContainsFunc(steps, func(s api.SiteStep) bool {
			return s.Kind == kind && s.State != api.StepSkipped
		})
	}
	notes := []string{"Users, tokens and receivers of messages are not restored: make them anew, also the tokens of " +
		"plugins, with their old prefixes.",
		"The configuration of guests, such as /etc/pve, is not in a backup, unless you kept a copy of it in a share."}
	if has("map") {
		notes = append(notes, "In a new cluster the target of mapped LUNs has a new name. Let their hosts discover it "+
			"and log in again.")
	}
	if has("map") {
		notes = append(notes, "The target of mapped LUNs is named after the cluster: let those hosts discover the "+
			"targets "+
			"again. They find the old LUN numbers and serial numbers.")
	}
	if has("share") {
		notes = append(notes, "Clients of shares have to mount them again.")
	}
	if has("schedule") {
		first := ""
		if r.ReadOnly && r.AsOf.IsZero() {
			first = "pmsapp repository take-over " + r.Name + ", and then "
		}
		notes = append(notes, "Restored schedules are paused. When the site works: "+first+"pmsapp schedule resume "+
			"NAME.")
	}
	return notes
}
