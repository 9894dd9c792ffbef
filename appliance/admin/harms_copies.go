package admin

import (
	"context"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// This file asks package whatif about the plans that take replicas or nodes away.

func (b *Backend) protection(ctx context.Context) whatif.Protection {
	return b.Requests.Protection(ctx, b.Cluster.State())
}

// harmsToCopies returns the ways in which a plan reduces protection.
func (b *Backend) harmsToCopies(ctx context.Context, plan requests.Plan) (all []api.Harm) {
	p := b.protection(ctx)

	for _, m := range plan.Moves {
		if m.IsDrop {
			all = append(all, b.harmsOfDrop(ctx, p, m)...)
		} else {
			all = append(all, harmsOfMove(p, m)...)
		}
	}

	if !plan.Removed.ID.IsZero() {
		all = slices.Concat(all, b.harmsToQuorum(ctx, plan.Removed, plan.Successor),
			requests.HarmsOf(p.ReductionsWithout(plan.Removed, plan.Successor)))
	}

	// Whoever accepts these harms also lets go of the replicas that the successor cannot take.
	if len(all) > 0 && !plan.Successor.ID.IsZero() {
		left := p.LeftOver(plan.Moves[0])
		all = append(all, harmToVolumes("unless another node has space, %s would have a copy less", left)...)
	}

	return all
}

// harmToVolumes returns a reduction of protection whose text names some volumes, unless there are none.
func harmToVolumes(format string, volumes []string) []api.Harm {
	if len(volumes) == 0 {
		return nil
	}

	return requests.HarmIf(true, api.ReducesProtection, fmt.Sprintf(format, humanize.Names(volumes)), volumes...)
}

// harmsOfMove objects if volumes would lose their last or their second durable copy.
func harmsOfMove(p whatif.Protection, m whatif.Move) []api.Harm {
	return harmToVolumes("%s would have a durable copy less: a replica in a pool in memory is gone when its machine "+
		"restarts", p.Exposed(m))
}

// harmsOfDrop objects if a volume would lose its last redundancy.
func (b *Backend) harmsOfDrop(ctx context.Context, p whatif.Protection, m whatif.Move) []api.Harm {
	facts, name := b.Facts(ctx), p.State.Volumes[m.Volume].Name
	effect := facts.WithoutReplica(m.Volume, m.From.Node)
	copies := facts.WhatIfCluster().Evaluate().Copies[name]

	if copies > 1 && effect.Text == "" && effect.Copies[name] < copies {
		return harmsOfMove(p, m)
	}

	return requests.HarmIf(copies > 1 && effect.Text != "", api.ReducesProtection, effect.Text, name)
}

// harmsToQuorum objects if the cluster would survive fewer failures without a node, or if disks would be unlocked in
// another way. The successor may be zero.
func (b *Backend) harmsToQuorum(ctx context.Context, n, successor catalog.Node) []api.Harm {
	facts := b.Facts(ctx)
	now := facts.WhatIfCluster()

	if !successor.ID.IsZero() {
		return requests.HarmIf(now.LosesSpareVote(n.Name, successor.Name), api.ReducesProtection, successor.Name+
			" has a vote already, so without "+n.Name+" the failure of one node would stop everything")
	}

	effect, isWeaker := facts.WithoutNode(n.ID), now.SurvivesMoreThan(now.AfterRemoval(n.Name))

	return requests.HarmIf(isWeaker || effect.Locks != "", api.ReducesProtection, effect.Text)
}

// describeBindings names what is bound to a node, or returns "".
func (b *Backend) describeBindings(ctx context.Context, n catalog.Node) string {
	titles := map[bool][]string{}
	for _, x := range b.protection(ctx).BoundTo(n, catalog.Node{}) {
		titles[x.Passes] = append(titles[x.Passes], x.Title)
	}

	var text string
	if len(titles[false]) > 0 {
		text = " With " + n.Name + ", the cluster loses " + humanize.Listed(titles[false], "and") + "."
	}

	if len(titles[true]) > 0 {
		text += " Only a node that replaces " + n.Name + " takes over " + humanize.Listed(titles[true], "and") + "."
	}

	return text
}
