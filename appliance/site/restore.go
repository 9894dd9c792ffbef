package site

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
)

// Settings has the calls of the admin API with which a restore recreates address groups, hosts, exports and LUN
// mappings.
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
	Requests requests.Proposer
	Checks   settings.Checks
	// Fit adapts the settings of a volume to the nodes and pool classes of this cluster.
	Fit func(Volume) Volume
	// Fill creates a volume and starts its restore from a backup. If the volume exists, Fill retries its restore. It
	// does not wait for the data.
	Fill func(ctx context.Context, request string, f Fill) error
	// RestoreJobOf returns the job that fills a volume, or nil if the volume is not being restored.
	RestoreJobOf func(*catalog.State, catalog.Volume) *api.BackupJob
}

// callTimeLimit is the time after which Restore begins no further step, so that its call is answered in time.
const callTimeLimit = 20 * time.Second

// Outcome is what a restore has done, or would do.
type Outcome struct {
	Steps []api.SiteStep
	Notes []string // about the settings of the old site, above all those that are left out
	// Instants names the volumes whose data are of another time than the run.
	Instants           []string
	UnencryptedWarning string // as in api.SiteRestore
	NeedsMode          bool   // likewise
	Failure            string // likewise
	FillsVolumes       bool   // some volume is still to be created, or tried again
	Progress
}

func (c Cluster) state() *catalog.State { return c.Requests.Cluster.State() }

func (c Cluster) planner(ctx context.Context, r Run, o Options, tried map[string]error) *planner {
	return &planner{Run: r, Options: o, Cluster: c, ctx: ctx, st: c.state(), tried: tried}
}

// PlanFor returns the steps and notes of a restore of the site into this state of the catalog. It changes nothing.
func (c Cluster) PlanFor(ctx context.Context, st *catalog.State, r Run, o Options) Outcome {
	p := c.planner(ctx, r, o, nil)
	p.st = st

	return p.plan().outcome()
}

// Restore carries out the steps that are possible now, and returns all steps. A step that fails does not stop those
// that do not depend on it. It returns an error only if ctx has ended or the cluster has no leader.
func (c Cluster) Restore(ctx context.Context, request string, r Run, o Options) (Outcome, error) {
	end := time.Now().Add(callTimeLimit)
	tried := map[string]error{}
	for {
		p, more := c.planner(ctx, r, o, tried).plan(), false
		for _, s := range p.steps {
			if s.do == nil || time.Now().After(end) {
				continue
			}
			err := c.executeStep(requests.Restoring(ctx), requests.Step(request, s.key()), s.do)
			if kind, _ := fault.Of(err); ctx.Err() != nil || kind == fault.NoLeader || errors.Is(err, api.ErrNoLeader) {
				return Outcome{}, errors.Join(err, ctx.Err())
			}
			tried[s.key()], more = err, true
		}
		if !more {
			return p.outcome(), nil
		}
	}
}

func (c Cluster) executeStep(ctx context.Context, request string, do any) (err error) {
	// The error says that the step belonged to a call with another body.
	if isApplied, err := c.Requests.Applied(ctx, request); isApplied || err != nil {
		return errDoneBefore
	}

	switch do := do.(type) {
	case Fill:
		err = c.Fill(ctx, request, do)
	case settingStep:
		err = c.applySetting(ctx, request, do)
	case groupMemberStep:
		_, err = c.SetGroupMember(ctx, request, do.group, do.Name, api.NewGroupMember{Addresses: do.Addresses,
			Initiator: do.Initiator})
	case api.NewHost:
		_, err = c.AddHost(ctx, request, do)
	case api.NewLUN:
		_, err = c.Export(ctx, request, do)
	case api.NewMap:
		_, err = c.MapLUN(ctx, request, do)
	case shareRuleStep:
		_, err = c.ExportShare(ctx, request, do.share, do.ShareRule)
	case catalog.Schedule:
		if do.Done, err = time.Now().UTC(), do.Check(); err == nil {
			err = c.Requests.Propose(ctx, catalog.Command{Request: request, Body: catalog.PutSchedule{Schedule: do}})
		}
	default:
		err = fmt.Errorf("a step of the type %T", do)
	}
	return err
}

func (p *planner) outcome() Outcome {
	out := Outcome{Steps: make([]api.SiteStep, len(p.steps)), Notes: p.notes,
		Instants:           p.describeInstants(p.restoredBackups),
		UnencryptedWarning: p.Site.UnencryptedWarning(p.st),
		NeedsMode:          p.needsMode, Failure: p.failure(), Progress: p.progress()}
	for i, s := range p.steps {
		_, isFill := s.do.(Fill)
		out.FillsVolumes = out.FillsVolumes || isFill
		out.Steps[i] = s.SiteStep
	}
	return out
}
