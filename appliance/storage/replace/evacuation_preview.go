package replace

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/erasure/lastcopy"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/joinedpath"
)

// This file says beforehand what taking a node, a pool or a replica out of service would do. The web interface shows
// these sentences, and has no rules of its own.

func (m *Manager) registerPreview(r *subject.Registry) {
	r.AddCalls(api.Bind(api.GetEvacuationPlanEndpoint,
		func(ctx context.Context, in api.Input[api.PlanQuery, api.None]) (api.EvacuationPlan, error) {
			return m.Preview(ctx, in.Name, in.Query)
		}))
}

// Preview returns the plan for a node, or for the pool or the volume in q. It changes nothing.
func (m *Manager) Preview(ctx context.Context, node string, q api.PlanQuery) (api.EvacuationPlan, error) {
	n, err := m.c.Node.Named(node)
	if err != nil {
		return api.EvacuationPlan{}, err
	}

	pool, err := PoolOf(n, q.Pool)
	if err != nil {
		return api.EvacuationPlan{}, err
	}

	now, g := m.observe(ctx, scope{n, pool})
	p := preview{decommission: g, now: now, volumes: volumesWhere(now.State, func(v catalog.Volume) bool {
		isNamed := v.ID.String() == q.Volume || v.Name == q.Volume && v.Hidden == nil

		return g.hasReplicaOf(v) && (isNamed || q.Volume == "")
	})}

	only := g.forLastCopies()
	if q.Volume != "" {
		if len(p.volumes) == 0 {
			return api.EvacuationPlan{}, api.Errorf(api.ErrNotFound, "pmsapp volume show lists its replicas",
				"%s has no replica of %q", now.PlaceTitle(only), q.Volume)
		}

		only.Volume = p.volumes[0].ID
	}

	p.losses = losses{title: now.PlaceTitle(only), copies: now.LastCopies(only)}

	return p.toAPI(), nil
}

// preview has the facts of a plan.
type preview struct {
	decommission
	now     health.Facts
	volumes []catalog.Volume // those with a replica in the scope
}

func (p preview) toAPI() api.EvacuationPlan {
	atStake := p.losses.outOfReach()
	if p.pool.IsZero() {
		atStake = lastcopy.AtStake(p.losses.copies)
	}

	out := api.EvacuationPlan{LastCopies: []api.LastCopy{}, AcceptLoss: lastcopy.IDs(atStake),
		Warning: p.losses.describe(), AfterLoss: lastcopy.AfterLoss(atStake), Replacement: p.describeReplacement(),
		Access: p.describeAccess()}

	for _, c := range p.losses.copies {
		pool, _ := p.node.PoolWithID(c.Place.Pool)
		out.LastCopies = append(out.LastCopies, api.LastCopy{ID: c.ID, Kind: string(c.Kind), Volume: c.Name,
			Pool: pool.Path, Snapshots: c.Snapshots, Bytes: c.Bytes, Reachable: !c.IsAway, Text: c.String()})
	}

	if !p.pool.IsZero() {
		out.Disk, out.OldDisk = p.now.DiskLabel(p.node.Name, pathOf(p.scope)), p.describeOldDisk()
	}

	out.Evacuation, out.Stays = p.describeEvacuation()

	return out
}

// describe names the last copies, and says how to save them. It returns "" if there are none.
func (l losses) describe() string {
	if len(l.copies) == 0 {
		return ""
	}

	text := lastcopy.Describe(l.title, l.copies)
	if strings.HasPrefix(text, "disk ") || strings.HasPrefix(text, "pool ") { // The name of a node keeps its case.
		text = humanize.Capital(text)
	}

	return text + ". " + humanize.Capital(lastcopy.HowToSave(l.copies)) + "."
}

func (p preview) describeOldDisk() string {
	const plugIn = " If it has only come loose, plug it in: the node finds it by itself."

	pool, _ := p.now.On(catalog.Place{Node: p.node.ID, Pool: p.pool})
	for _, finding := range pool.Findings {
		if finding.Kind == api.FindingInactive && !p.isOffline {
			return "This pool has not failed, so it needs no new disk: " + finding.Summary + ". The warning " +
				"pool-inactive says how to activate it."
		}
	}

	hasFailed, isJoined := p.broken[p.pool] && !p.isOffline, joinedpath.Is(pathOf(p.scope))

	switch {
	case isJoined && hasFailed && len(p.losses.copies) > 0:
		return "Keep all disks of the old pool."
	case isJoined:
		return ""
	case !hasFailed:
		return "Leave the old disk in until the end."
	case len(p.losses.copies) > 0:
		return "The old disk does not work. Keep it." + plugIn
	}

	return "The old disk does not work, and the other nodes have all its data." + plugIn
}

func (p preview) describeReplacement() string {
	names := volumeNames(p.volumes)
	if len(names) == 0 {
		return "No volume that is in use has a replica there."
	}

	snapshots := ", with all snapshots"
	if slices.ContainsFunc(p.losses.copies, func(c lastcopy.Copy) bool { return c.IsAway }) {
		snapshots = ", with what the other replicas have"
	}

	text := fmt.Sprintf("%d %s a new replica%s: %s.", len(names), humanize.Plural(names, "volume gets", "volumes get"),
		snapshots, humanize.Names(names))

	var size int64
	for _, v := range p.volumes {
		used, _ := p.used.Allocated(v)
		size += used
	}

	if size > 0 {
		text += " That is about " + humanize.Size(size) + "."
	}

	return text
}

// describeEvacuation says where the replicas go without a new disk or node. It also returns those that have no place.
func (p preview) describeEvacuation() (text string, stays []api.StayingVolume) {
	var moving, staying, waits []string
	if len(p.volumes) > 1 {
		p.decommission = p.withDrainPlan(p.now.State)
	}

	for _, v := range p.volumes {
		switch takers := p.candidateNodes(p.now.State, v); {
		case isLeavingAlready(v, p.node.ID), isUnneededTrash(p.now.State, v):
		case len(takers.Eligible) > 0:
			moving = append(moving, v.Name)
		case len(takers.Unavailable) > 0:
			waits = appendNodeNames(waits, p.now.State, takers.Unavailable)
		default:
			staying = append(staying, v.Name)
			stays = append(stays, api.StayingVolume{ID: v.ID.String(), Name: v.Name})
		}
	}

	var sentences []string
	if len(moving) > 0 {
		sentences = append(sentences, fmt.Sprintf("Other nodes have space for the %s of %s.",
			humanize.Plural(moving, "replica", "replicas"), humanize.Names(moving)))
	}

	if len(moving) > 0 && p.isOffline && !p.autoReplaces {
		sentences = append(sentences, "Automatic rebuilds are switched off, so add them there yourself.")
	}

	if len(waits) > 0 {
		sentences = append(sentences, "Some replicas have to wait for "+humanize.Listed(waits, "or")+" to come back.")
	}

	if len(staying) > 0 {
		sentences = append(sentences, fmt.Sprintf("No other node can take the %s of %s.",
			humanize.Plural(staying, "replica", "replicas"), humanize.Names(staying)))
	}

	return strings.Join(sentences, " "), stays
}

// describeAccess says whether the volumes can be copied, and used during the copy. No other text may promise that hosts
// can use a volume (TestAccessIsPromisedInOnePlace in internal/lint).
func (p preview) describeAccess() string {
	var lost, uncertain, stopped []string

	isAny := false
	for _, v := range p.now.Volumes {
		if !slices.ContainsFunc(p.volumes, func(x catalog.Volume) bool { return x.ID == v.ID }) {
			continue
		}

		isAny = true
		listed := p.now.State.Volumes[v.ID]
		isReported := func(at catalog.Place) bool {
			pool, n := p.now.On(at)

			return pool.State == health.PoolOK && n.State == health.Alive
		}

		switch {
		case !slices.ContainsFunc(listed.InSync, func(at catalog.Place) bool { return !p.broken[at.Pool] }):
			lost = append(lost, v.Name)
		case listed.Foreign || !slices.ContainsFunc(listed.InSync, isReported):
			uncertain = append(uncertain, v.Name)
		case !v.Served() || v.PauseReason != "" || listed.Usable() != nil:
			stopped = append(stopped, v.Name)
		}
	}

	switch {
	case !isAny:
		return ""
	case len(lost) > 0:
		return "But no in-sync replica of " + humanize.Names(lost) + " is available, so that data cannot be copied now."
	case len(uncertain) > 0:
		return "No node reports an in-sync replica of " + humanize.Names(uncertain) + ". It is not known now whether " +
			"that data can be read."
	case len(stopped) > 0:
		return "Hosts cannot use " + humanize.Names(stopped) + " now."
	}

	return "Hosts can use the volumes meanwhile."
}
