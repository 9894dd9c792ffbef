package twonodes

import (
	"cmp"
	"slices"
)

// This file decides how nodes without a majority can go on. See DESIGN.md, "Several survivors".

// LogPosition identifies the last entry of a Raft log. Nodes send it to each other as JSON.
type LogPosition struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// Compare orders logs from the oldest to the newest, as Raft's elections do.
func (p LogPosition) Compare(other LogPosition) int {
	return cmp.Or(cmp.Compare(p.Term, other.Term), cmp.Compare(p.Index, other.Index))
}

// Member is a node of a cluster without a leader, as one of the survivors sees it.
type Member struct {
	Name      string
	IsWitness bool
	Votes     bool
	IsAlive   bool
	IsFaulty  bool        // its state directory fails
	Log       LogPosition // zero: it has not reported its log
}

// Procedure says what an admin does if the missing nodes are gone for good.
type Procedure string

// These are the procedures. The zero value means that none is needed, because a majority is alive.
const (
	ForceOneOfTwo  Procedure = "force-quorum"
	FormNewCluster Procedure = "new-cluster"
	RestoreCatalog Procedure = "restore" // no survivor can force the quorum
)

// Recovery is the way on for nodes without a majority. Its JSON keys are part of the REST API.
type Recovery struct {
	Procedure Procedure `json:"procedure"`
	Missing   []string  `json:"missing"`          // the nodes that have to be off
	Chosen    string    `json:"chosen,omitempty"` // the survivor that forces the quorum
	Others    []string  `json:"others,omitempty"` // the other survivors, which are stopped first, and rejoin later
	// Partial says that there are more than two storage nodes, so the chosen one usually lacks some volumes.
	Partial bool `json:"partial,omitempty"`
	// Unreported names the survivors whose logs could not be compared. Newer names those whose logs are newer than
	// that of the chosen node, and that cannot begin a cluster.
	Unreported []string `json:"unreported,omitempty"`
	Newer      []string `json:"newer,omitempty"`
}

// PlanRecovery returns the way on for the members, which must be sorted by name. The parameter votes is the number of
// voters in Raft's configuration. The result is zero if a majority is alive.
func PlanRecovery(members []Member, votes int) Recovery {
	var r Recovery
	var survivors []Member
	aliveVotes, storageNodes := 0, 0

	for _, m := range members {
		if !m.IsWitness {
			storageNodes++
		}

		if !m.IsAlive {
			r.Missing = append(r.Missing, m.Name)
			continue
		}

		survivors = append(survivors, m)
		if m.Votes {
			aliveVotes++
		}
	}

	if aliveVotes > votes/2 || len(r.Missing) == 0 {
		return Recovery{}
	}

	chosen, found := bestSurvivor(survivors)
	switch {
	case !found, len(members) == 2 && !chosen.Votes:
		r.Procedure = RestoreCatalog
	case len(members) == 2:
		r.Procedure, r.Chosen = ForceOneOfTwo, chosen.Name
	default:
		r.Procedure, r.Chosen, r.Partial = FormNewCluster, chosen.Name, storageNodes > 2
		r.addOthers(survivors, chosen)
	}

	return r
}

// bestSurvivor returns the storage node with the newest log, if possible one whose state directory works.
func bestSurvivor(survivors []Member) (best Member, found bool) {
	storage := slices.DeleteFunc(slices.Clone(survivors), func(m Member) bool { return m.IsWitness })
	if len(storage) == 0 {
		return Member{}, false
	}

	candidates := slices.DeleteFunc(slices.Clone(storage), func(m Member) bool { return m.IsFaulty })
	if len(candidates) == 0 {
		candidates = storage
	}

	// MaxFunc returns the first of equal elements, so all survivors name the same node.
	return slices.MaxFunc(candidates, func(a, b Member) int { return a.Log.Compare(b.Log) }), true
}

// addOthers lists the survivors beside the chosen one, and what their logs say against the choice.
func (r *Recovery) addOthers(survivors []Member, chosen Member) {
	if len(survivors) == 1 {
		return
	}

	var unknown LogPosition
	for _, m := range survivors {
		if m.Name != chosen.Name {
			r.Others = append(r.Others, m.Name)
		}

		switch {
		case m.Log == unknown:
			r.Unreported = append(r.Unreported, m.Name)
		case chosen.Log != unknown && m.Log.Compare(chosen.Log) > 0:
			r.Newer = append(r.Newer, m.Name)
		}
	}
}
