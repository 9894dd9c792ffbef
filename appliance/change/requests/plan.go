package requests

import (
	"context"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// Plan describes what a call is about to do, if no single command of the catalog shows that. The zero value does no
// harm.
type Plan struct {
	// Steps says which nodes stop leading or serving.
	Steps []whatif.Step
	// ChecksAddress says that the call never lets a node lead that lacks the virtual address, whatever is accepted.
	ChecksAddress bool
	Maintained    ids.Node // its maintenance begins

	// Moves says which replicas leave their places.
	Moves     []whatif.Move
	Removed   catalog.Node // it leaves the cluster
	Successor catalog.Node // it replaces the node from which the only move takes all replicas
	// DiskLeaves names a node whose disk may take the admin token along, if the caller has not chosen to keep that.
	DiskLeaves string

	IsShutdown bool           // all hosts lose all volumes
	Withdrawn  ids.Volume     // all hosts lose it
	RolledBack catalog.Volume // its content goes back
	Forced     catalog.Volume // its content goes back, and its hosts are fenced

	Locked      []ids.Volume // they get snapshots that are locked
	LockedUntil time.Time

	NewExport *api.NewLUN

	// The handler has found these by itself.
	Harms    []api.Harm
	Obstacle error // no acceptance lifts this refusal
}

// PlanOfMoves returns the plan for moving or dropping the replicas of single volumes or pools.
func PlanOfMoves(st *catalog.State, moves ...whatif.Move) Plan {
	return Plan{Moves: moves, Steps: whatif.Recalls(st, moves)}
}

// HarmIf returns one harm if a condition holds.
func HarmIf(condition bool, kind api.HarmKind, text string, volumes ...string) []api.Harm {
	if !condition {
		return nil
	}

	return []api.Harm{{Kind: kind, Text: strings.TrimSuffix(text, "."), Volumes: volumes}}
}

// Judge returns an error if a plan would do harm that the call of ctx has not accepted. A handler calls it after it has
// resolved its names, and before its first effect. So a rehearsal ends here.
func (p Proposer) Judge(ctx context.Context, plan Plan) error {
	refusal := plan.Obstacle
	if p.RefusePlan != nil {
		refusal = api.JoinRefusals(refusal, p.RefusePlan(ctx, plan))
	}

	if refusal != nil {
		return refusal
	}

	return api.StopUnjudged(ctx)
}
