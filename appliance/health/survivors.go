package health

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/lineage"
	"github.com/pmsapp/pmsapp/internal/twonodes"
)

// This file finds the next step after half of the nodes or more are lost, before and after the quorum is forced.

// Recovery returns the way on for the survivors. It is zero if a node leads, or a majority is alive.
func (f Facts) Recovery() warning.Recovery {
	if !f.Leader.IsZero() || f.Superseded != nil {
		return warning.Recovery{}
	}

	var members []twonodes.Member
	for _, n := range f.Nodes {
		m := twonodes.Member{Name: n.Name, IsWitness: n.Role == Witness, Votes: n.Votes, IsFaulty: n.Faulty(),
			IsAlive: n.State == Alive || n.State == Suspect}
		if n.Machine != nil {
			m.Log = n.Machine.Log
		}

		members = append(members, m)
	}

	plan := twonodes.PlanRecovery(members, f.Votes)
	if plan.Procedure == "" {
		return warning.Recovery{}
	}

	return warning.Recovery{Recovery: plan, Encrypted: f.State.DiskEncryption.IsOn()}
}

// briefAfterForcedQuorum returns the next step for a volume that waits since the quorum was forced. The steps that help
// many volumes come first: a node rejoins, and then all volumes are forced whose replicas agree.
func (f Facts) briefAfterForcedQuorum(v Volume) warning.Brief {
	const summary = "is unavailable since the quorum was forced"

	for _, n := range f.Former {
		if n.Presence == lineage.Superseded || n.Presence == lineage.Stopping {
			return warning.NewBrief(summary, "First let "+n.Name+" rejoin.", "pmsapp node rejoin", n.Name).
				WithGuide("rejoin/" + n.Name)
		}
	}

	if slices.ContainsFunc(f.Volumes, func(other Volume) bool { return other.ReplicasAgree }) {
		return warning.NewBrief(summary, "Force all volumes whose replicas agree.", "pmsapp volume force --all").
			WithGuide("force-all")
	}

	var absent []string
	for _, r := range v.Replicas {
		_, n := f.On(r.Place)
		if n.State == NotJoined {
			absent = append(absent, n.Name)
		}
	}

	do := "Choose the replica that it goes on with."
	if len(absent) > 0 {
		do = "Start " + humanize.Listed(absent, "and") + " if you can. Otherwise choose a replica."
	}

	return warning.NewBrief(summary, do, "pmsapp volume force", v.Name)
}
