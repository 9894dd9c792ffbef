package twonodes

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file decides whether the last survivor of three or more nodes may start a new cluster. See DESIGN.md, "The last
// survivor of three".

// There are two ways to force the quorum: one for a cluster of two nodes, and one that starts a new cluster. The hints
// of these errors tell an admin which command applies, or where to run it.
var (
	// ErrMoreThanTwo is returned by PlanForceQuorum when the cluster has three or more nodes.
	ErrMoreThanTwo = fault.New(fault.Conflict, "the cluster has more than two nodes",
		"start the nodes that are missing; if half of the nodes or more are gone for good, make sure that they are "+
			"switched off; pmsapp status names the survivor that can then form a new cluster; there, type pmsapp "+
			"cluster force-quorum --new-cluster")
	// ErrNotLast is returned by PlanNewCluster when the cluster has fewer than three nodes.
	ErrNotLast = fault.New(fault.Conflict, "the cluster has fewer than three nodes",
		"one of two nodes goes on without a loss: pmsapp cluster force-quorum")
	// ErrNoData is returned by PlanNewCluster on a witness, and on a node that its catalog does not have.
	ErrNoData = fault.New(fault.Conflict, "this node has no data", "run the command on a storage node")
	// ErrOthersAlive is returned by PlanNewCluster when any other node answers. It is an ErrOtherAlive.
	ErrOthersAlive = errors.Join(fault.New(fault.Conflict, "another node answers",
		"pmsapp status shows whether a node leads; if none does, start the missing nodes, or repair the network; to "+
			"go on without them, make sure that they are switched off; then stop pmsApp on all other survivors, and "+
			"on encrypted ones also pmsapp-tang.socket"), ErrOtherAlive)
	// ErrVolumesLeft is returned by PlanNewCluster when some volumes would wait for an admin. It is an
	// ErrMissingWrites.
	ErrVolumesLeft = errors.Join(fault.New(fault.Conflict, "some volumes would wait",
		"start the missing nodes, or serve the other volumes now, and force these when the nodes with their "+
			"replicas have rejoined: --partial"), ErrMissingWrites)
)

// These reasons are found only by PlanNewCluster.
const (
	Unfinished Reason = "unfinished"
	Restored   Reason = "restored"
)

// NewClusterPlan says how the last survivor starts a new cluster.
type NewClusterPlan struct {
	Without []catalog.Node  // the other nodes, sorted by name
	Already bool            // this node has the only vote, so nothing has to be done
	Adopt   []Adoption      // the volumes that continue with this node's replicas
	Waiting []WaitingVolume // the volumes that wait for an admin, sorted by name
}

// Adoption names the replica, by its pool, to which a volume is forced in the new cluster.
type Adoption struct {
	Volume ids.Volume `json:"Volume"`
	Pool   ids.Pool   `json:"Pool"`
}

// Others returns all nodes except the one with the id self, sorted by name.
func Others(st *catalog.State, self ids.Node) []catalog.Node {
	return slices.DeleteFunc(st.NodesByName(), func(n catalog.Node) bool { return n.ID == self })
}

// PlanNewCluster decides whether a node may start a new cluster, and which volumes it can serve without a further
// decision by the admin. s.ReachableAt is an address at which any of the others answers.
func PlanNewCluster(s Survivor) (NewClusterPlan, error) {
	st := s.State
	p := NewClusterPlan{Without: Others(st, s.Self), Already: s.Servers[s.Self] && s.Servers.voters() == 1 &&
		!s.Superseded}
	switch me, known := st.Nodes[s.Self]; {
	case !known || me.Witness:
		return NewClusterPlan{}, fault.Because(ErrNoData,
			"only a storage node that has been in the cluster can form a new one")
	case len(st.Nodes) < 3 && !s.Superseded:
		return NewClusterPlan{}, fault.Because(ErrNotLast,
			"only a survivor of three or more nodes forms a new cluster, and this node knows of %d", len(st.Nodes))
	case p.Already:
		for _, v := range st.VolumesByName() {
			if v.Foreign {
				p.Waiting = append(p.Waiting, WaitingVolume{v.Name, Restored})
			}
		}
		return p, nil
	case s.ReachableAt != "":
		return NewClusterPlan{}, fault.Because(ErrOthersAlive, "the others are not all dead: something answers at %s",
			s.ReachableAt)
	case !st.IsAtFloor(): // The dead nodes would keep the new cluster below the floor.
		return NewClusterPlan{}, fault.Because(ErrUnfinished,
			"the catalog is too old for this release to form a new cluster: restore it instead, as \"If a node is "+
				"dead\" in /usr/share/doc/pmsapp/UPGRADE.md says")
	}
	// Hidden volumes are adopted, too, because new replicas of their clones read from them.
	byName := func(a, b catalog.Volume) int { return strings.Compare(a.Name, b.Name) }
	for _, v := range slices.SortedFunc(maps.Values(st.Volumes), byName) {
		switch why := s.newClusterWaitReason(&v); {
		case why == "":
			i := slices.IndexFunc(v.InSync, func(p catalog.Place) bool { return p.Node == s.Self })
			p.Adopt = append(p.Adopt, Adoption{v.ID, v.InSync[i].Pool})
		case v.Hidden == nil:
			p.Waiting = append(p.Waiting, WaitingVolume{v.Name, why})
		}
	}
	if len(p.Waiting) > 0 && !s.Partly {
		return NewClusterPlan{}, fault.Because(ErrVolumesLeft, "this node cannot go on with %s",
			formatWaiting(p.Waiting))
	}
	return p, nil
}

// newClusterWaitReason says why the new cluster cannot adopt a volume automatically, or returns "". A rollback or a
// restore resumes only when an admin has forced the volume, because the other nodes may have finished it.
func (s Survivor) newClusterWaitReason(v *catalog.Volume) Reason {
	switch {
	case v.Foreign:
		return Restored
	case v.IsBeingOverwritten():
		return Unfinished
	}
	return s.waitReason(v)
}
