package admin

import (
	"context"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/storage/replace"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// This file describes to package whatif the calls that take replicas or nodes away in several steps.

func (b *Backend) protection(ctx context.Context) whatif.Protection {
	return b.Requests.Protection(ctx, b.Cluster.State())
}

// placeNamed returns a node, or a pool of it. The result is zero for an empty name of the node.
func (b *Backend) placeNamed(node, pool string) (at catalog.Place, exists bool) {
	if node == "" {
		return at, true
	}

	n, err := b.Finder.NodeNamed(node)
	if err != nil {
		return at, false
	}

	at.Node = n.ID
	at.Pool, err = replace.PoolOf(n, pool)

	return at, err == nil
}

// namedMove is a whatif.Move as a call names it.
type namedMove struct {
	volume, node, pool, toNode, toPool string
	isDrop                             bool
}

// harmsOfMove objects if volumes would lose their last or their second durable copy.
func (b *Backend) harmsOfMove(ctx context.Context, m namedMove) []api.Harm {
	v, err := b.Finder.VolumeNamed(m.volume)
	from, hasSource := b.placeNamed(m.node, m.pool)
	to, hasTarget := b.placeNamed(m.toNode, m.toPool)
	if (err != nil && m.volume != "") || m.node == "" || !hasSource || !hasTarget {
		return nil
	}

	volumes := b.protection(ctx).Exposed(whatif.Move{Volume: v.ID, From: from, To: to, IsDrop: m.isDrop})
	if len(volumes) == 0 {
		return nil
	}

	return harmIf(true, api.ReducesProtection, humanize.Names(volumes)+" would have a durable copy less: a replica "+
		"in a pool in memory is gone when its machine restarts", volumes...)
}

func (b *Backend) harmsOfReplicaMove(ctx context.Context, in api.Input[api.None, api.NewReplica]) []api.Harm {
	m := namedMove{volume: in.Name, node: in.Body.Instead, toNode: in.Body.Node, toPool: in.Body.Pool}
	if in.Body.IsWithinNode() {
		v, _ := b.Finder.VolumeNamed(in.Name)
		from, _ := b.placeNamed(m.node, "")
		m.pool, m.toNode = catalog.PlaceOn(v.Replicas, from.Node).Pool.String(), m.node
	}

	return b.harmsOfMove(ctx, m)
}

func (b *Backend) harmsOfRebalance(ctx context.Context, in api.Input[api.None, api.Rebalance]) (all []api.Harm) {
	for _, m := range in.Body.Moves {
		move := namedMove{volume: m.Volume, node: m.From, pool: m.FromPool, toNode: m.To, toPool: m.ToPool}
		all = append(all, b.harmsOfMove(ctx, move)...)
	}

	return all
}

func (b *Backend) harmsOfDrain(ctx context.Context, in api.Input[api.None, api.Drain]) []api.Harm {
	if in.Body.Cancel {
		return nil
	}

	return b.harmsOfMove(ctx, namedMove{node: in.Name, pool: in.Body.Pool})
}

func (b *Backend) harmsOfPoolRemoval(ctx context.Context, in api.Input[api.None, api.RemovePool]) []api.Harm {
	if in.Body.Yes {
		return nil
	}

	return b.harmsOfMove(ctx, namedMove{node: in.Name, pool: in.Body.Pool})
}

// harmsOfPoolReplacement leaves a path that is no pool yet to the handler, which inspects it.
func (b *Backend) harmsOfPoolReplacement(ctx context.Context, in api.Input[api.None, api.ReplacePool]) []api.Harm {
	m := namedMove{node: in.Name, pool: in.Body.Pool, toPool: in.Body.By}
	if m.toPool != "" {
		m.toNode = m.node
	}

	if in.Body.Yes {
		return nil
	}

	return b.harmsOfMove(ctx, m)
}

// harmsOfReplicaRemoval objects if a volume would lose its last redundancy.
func (b *Backend) harmsOfReplicaRemoval(ctx context.Context, in api.Input[api.LossQuery, api.None]) []api.Harm {
	v, err := b.Finder.VolumeNamed(in.Name)
	at, exists := b.placeNamed(in.Path("node"), "")
	if err != nil || !exists {
		return nil
	}

	facts := b.Facts(ctx)
	effect := facts.WithoutReplica(v.ID, at.Node)
	copies := facts.WhatIfCluster().Evaluate().Copies[v.Name]

	if copies > 1 && effect.Text == "" && effect.Copies[v.Name] < copies {
		return b.harmsOfMove(ctx, namedMove{volume: in.Name, node: in.Path("node"), isDrop: true})
	}

	return harmIf(copies > 1 && effect.Text != "", api.ReducesProtection, effect.Text, v.Name)
}

// harmsOfNodeRemoval objects if the cluster would survive fewer failures, if disks would be unlocked in another way,
// or if something that is bound to the node protects data.
func (b *Backend) harmsOfNodeRemoval(ctx context.Context, in api.Input[api.RemoveNodeQuery, api.None]) []api.Harm {
	n, err := b.Finder.NodeNamed(in.Name)
	if err != nil || b.Nodes.MayRemoveNode(ctx, in.Name, in.Query.IDs()...) != nil {
		return nil
	}

	facts := b.Facts(ctx)
	effect, now := facts.WithoutNode(n.ID), facts.WhatIfCluster()
	isWeaker := now.SurvivesMoreThan(now.AfterRemoval(n.Name))

	return append(harmIf(isWeaker || effect.Locks != "", api.ReducesProtection, effect.Text),
		requests.HarmsOf(b.protection(ctx).ReductionsWithout(n, catalog.Node{}))...)
}

// harmsOfNodeReplacement asks once: a replacement that the leader has recorded was accepted. If that one keeps the old
// node, the harms of its removal were not.
func (b *Backend) harmsOfNodeReplacement(ctx context.Context, in api.Input[api.None, api.ReplaceNode]) []api.Harm {
	old, oldErr := b.Finder.NodeNamed(in.Name)
	by, byErr := b.Finder.NodeNamed(in.Body.By)
	p := b.protection(ctx)
	begun, _ := p.State.RemovalOf(old.ID, ids.Pool{})
	addsRemoval := begun.Keep && in.Body.Remove
	isAccepted := begun.By == by.ID && !addsRemoval
	if oldErr != nil || byErr != nil || old.ID == by.ID || isAccepted || in.Body.Yes {
		return nil
	}

	all := b.harmsOfMove(ctx, namedMove{node: old.Name, toNode: by.Name})
	if in.Body.Remove {
		all = slices.Concat(all, requests.HarmsOf(p.ReductionsWithout(old, by)),
			harmIf(b.Facts(ctx).WhatIfCluster().LosesSpareVote(old.Name, by.Name), api.ReducesProtection, by.Name+
				" has a vote already, so without "+old.Name+" the failure of one node would stop everything"))
	}

	// Whoever accepts these harms also lets go of the replicas that the successor cannot take.
	var shared []string
	for v := range p.State.VisibleVolumes() {
		if catalog.HasNode(v.Replicas, old.ID) && catalog.HasNode(v.Replicas, by.ID) && !v.Leaves(old.ID) {
			shared = append(shared, v.Name)
		}
	}

	if len(all) == 0 || len(shared) == 0 {
		return all
	}

	return append(all, harmIf(true, api.ReducesProtection, "unless another node has space, "+humanize.Names(shared)+
		" would have a copy less", shared...)...)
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
