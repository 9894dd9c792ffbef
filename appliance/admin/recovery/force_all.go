package recovery

import (
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/panicguard"
	"github.com/pmsapp/pmsapp/replication/controller"
)

const (
	settleLimit   = 15 * time.Second // for nodes that have just rejoined to report their replicas
	forceAllLimit = time.Minute      // for the forces of one call
	servedLimit   = 10 * time.Second // for the forced volumes to be served
	retryPause    = 250 * time.Millisecond
)

// notForced is the reason for a volume that is left although its replicas agree.
const notForced = "not-forced"

// verdict says whether a volume that waits since the quorum was forced needs an admin's choice.
type verdict struct {
	volume    catalog.Volume
	replicas  []controller.ForceCandidate
	chosen    catalog.Place
	objection controller.ForceObjection
	isPending bool // it may change within seconds
}

// ForceAll forces the confirmed volumes whose replicas all answer and agree. Without a confirmation it changes nothing.
// "Replicas that agree" in replication/controller/DESIGN.md says why that loses no write.
func (b *Backend) ForceAll(ctx context.Context, request string, f api.ForceAll) (api.ForcedAll, error) {
	if !b.Cluster.State().IsQuorumForced() {
		return api.ForcedAll{}, api.Errorf(api.ErrConflict, "choose a replica for each volume: pmsapp volume force "+
			"VOLUME", "volumes can be forced together only after a forced quorum has begun a new cluster")
	}

	out := api.ForcedAll{Done: len(f.Confirm) > 0, Agreed: []api.AgreedVolume{}, Left: []api.LeftVolume{}}
	if out.Done {
		b.forceAgreed(ctx, request, f.Confirm)
		out.Agreed = b.awaitForced(ctx, request)
	}

	all := b.settledVerdicts(ctx, func(catalog.Volume) bool { return true })
	if !b.Cluster.IsLeader() {
		return api.ForcedAll{}, api.Errorf(api.ErrNoLeader, "repeat the command", "the leader has changed")
	}

	st := b.Cluster.State()
	for _, v := range all {
		if v.objection == "" && !out.Done {
			out.Agreed = append(out.Agreed, agreedVolume(st, v.volume, v.chosen))
		} else {
			out.Left = append(out.Left, leftVolume(st, v))
		}
	}
	_, out.Absent = b.uninspectedPlaces(st)

	return out, nil
}

// verdicts judges each wanted volume that waits since the quorum was forced.
func (b *Backend) verdicts(isWanted func(catalog.Volume) bool) (all []verdict) {
	st := b.Cluster.State()
	mayAnswerSoon := func(k controller.ForceCandidate) bool { return !k.Fenced && !st.IsFormer(k.Place.Node) }

	for v := range st.EachVolume() {
		if !v.Foreign || !isWanted(v) {
			continue
		}

		replicas, err := b.Controller.ForceCandidates(v.ID)
		chosen, objection := controller.AgreedReplica(&v, replicas, st.IsQuorumForced())
		all = append(all, verdict{volume: v, replicas: replicas, chosen: chosen.Place, objection: objection,
			isPending: err != nil || slices.ContainsFunc(replicas, mayAnswerSoon)})
	}

	return all
}

// settledVerdicts is like verdicts, but gives the leader time to reach the nodes and to query their replicas.
func (b *Backend) settledVerdicts(ctx context.Context, isWanted func(catalog.Volume) bool) (all []verdict) {
	settling, cancel := context.WithTimeout(ctx, settleLimit)
	defer cancel()

	await.Every(settling, retryPause, func() bool {
		all = b.verdicts(isWanted)
		return !slices.ContainsFunc(all, func(v verdict) bool { return v.isPending })
	})

	// Only an admin may decide that uncertain files are served, or that newer files are lost.
	for i, v := range all {
		if v.objection != "" {
			continue
		}

		req := controller.ForceVolume{Volume: v.volume.ID, Node: v.chosen.Node, Pool: v.chosen.Pool}
		check, _ := b.checkFiles(ctx, req) // after an error the force fails, too
		if check.refusal(req) != nil {
			all[i].objection = controller.FileTreeOutdated
		}
	}

	return all
}

// forceAgreed forces those of the confirmed volumes whose replicas agree. Each force ends the leader's epoch, so the
// requests are sent together, and those that come too late are repeated in the next epoch.
func (b *Backend) forceAgreed(ctx context.Context, request string, confirmed []string) {
	ctx, cancel := context.WithTimeout(ctx, forceAllLimit)
	defer cancel()

	// Other volumes are not awaited, or one failed pool would delay each round by settleLimit.
	isConfirmed := func(v catalog.Volume) bool { return slices.Contains(confirmed, v.ID.String()) }

	await.Every(ctx, retryPause, func() bool {
		var forces panicguard.Group
		isFinished := true

		for _, v := range b.settledVerdicts(ctx, isConfirmed) {
			if v.objection != "" {
				continue
			}

			isFinished = false
			forces.Go(func() {
				// The next round finds a volume whose force has failed, and the answer names it in the end.
				_ = b.Force(ctx, controller.ForceVolume{Volume: v.volume.ID, Node: v.chosen.Node,
					Pool: v.chosen.Pool, Lineage: b.lineageOf(request + v.volume.ID.String()), OnlyIfAgreed: true})
			})
		}
		forces.Wait()

		return isFinished || !b.Cluster.IsLeader()
	})
}

// awaitForced returns the volumes that any try of a request has forced, and waits a moment until they are served.
func (b *Backend) awaitForced(ctx context.Context, request string) []api.AgreedVolume {
	ctx, cancel := context.WithTimeout(ctx, servedLimit)
	defer cancel()

	st, forced := b.Cluster.State(), []api.AgreedVolume{}
	for v := range st.EachVolume() {
		if v.Lineage != b.lineageOf(request+v.ID.String()) {
			continue
		}

		chosen := v.InSync[0]
		i := slices.IndexFunc(v.Replicas, func(p catalog.Place) bool { return p.Pool == v.Adopted.Pool })
		if i >= 0 {
			chosen = v.Replicas[i]
		}

		forced = append(forced, agreedVolume(st, v, chosen))
		b.AwaitServed(ctx, v.ID)
	}

	return forced
}

func agreedVolume(st *catalog.State, v catalog.Volume, chosen catalog.Place) api.AgreedVolume {
	return api.AgreedVolume{Volume: v.Name, ID: v.ID.String(), Replica: st.NodeName(chosen.Node), Share: v.Share}
}

func leftVolume(st *catalog.State, v verdict) api.LeftVolume {
	out := api.LeftVolume{Volume: v.volume.Name, Reason: string(v.objection)}
	if v.volume.Hidden != nil { // another volume may have its name
		out.Volume = v.volume.ID.String()
	}

	switch v.objection {
	case controller.WorkUnfinished:
		out.Why = "a rollback, restore or import was under way"
	case controller.ReplicaSilent:
		out.Why = describeSilence(st, v.replicas)
	case controller.ReplicasDisagree:
		out.Why = describeDisagreement(st, v.replicas)
	case controller.ReplicaEmpty:
		out.Why = "its only replica was never written to"
	case controller.CatalogDisagrees:
		out.Why = "its replicas are not as the catalog has them"
	case controller.FileTreeOutdated:
		out.Why = "its list of files may be outdated"
	default:
		out.Reason, out.Why = notForced, "its replicas agree, but it was not forced, so repeat the command"
	}

	return out
}

// describeSilence names the nodes whose replicas do not answer.
func describeSilence(st *catalog.State, replicas []controller.ForceCandidate) string {
	var silent []catalog.Place
	for _, k := range replicas {
		if k.Why != "" || k.Silent {
			silent = append(silent, k.Place)
		}
	}

	if len(silent) == 0 {
		return "the leader has not found its replicas yet"
	}

	nodes := nodeNames(st, silent)

	return humanize.Plural(nodes, "its replica on ", "its replicas on ") + humanize.Listed(nodes, "and") +
		humanize.Plural(nodes, " does not answer", " do not answer")
}

// describeDisagreement says what the records of the replicas have against a force without a choice.
func describeDisagreement(st *catalog.State, replicas []controller.ForceCandidate) string {
	var missing, absent []catalog.Place
	for _, k := range replicas {
		if !k.Complete() || len(k.InSyncWith) != len(replicas)-1 {
			return "its replicas were not all in sync"
		}

		missing, absent = append(missing, k.Missing...), append(absent, k.Absent...)
	}

	if len(missing) > 0 {
		return "an in-sync replica on " + ownersOfPools(st, missing) + " is on record, but was not found"
	}

	return "a further replica on " + ownersOfPools(st, absent) + " is on record; that is harmless if it was moved, " +
		"rebuilt elsewhere or removed, but otherwise it may be newer"
}

// ownersOfPools lists the nodes that have the pools of the places. The node in a replica's record is of no use, because
// a node gets a new id when it rejoins.
func ownersOfPools(st *catalog.State, places []catalog.Place) string {
	var names []string
	for _, p := range places {
		name := "an unknown node"
		for _, n := range st.Nodes {
			if slices.ContainsFunc(n.Pools, func(x catalog.Pool) bool { return x.ID == p.Pool }) {
				name = n.Name
			}
		}

		names = append(names, name)
	}
	slices.Sort(names)

	return humanize.Listed(slices.Compact(names), "and")
}
