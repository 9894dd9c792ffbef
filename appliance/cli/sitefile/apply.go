package sitefile

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// maxRounds is how often Apply compares the file with the cluster at most.
const maxRounds = 4

// blockers has the ids of the objects on which no step may build, because a step for them was refused.
type blockers map[string]bool

// refusalOf returns the refusal of a step that needs such an object, or nil.
func (b blockers) refusalOf(s *Step, accepted []api.HarmKind) *api.Error {
	needs := s.needs
	if !slices.Contains(accepted, api.EmptyVolume) {
		needs = slices.Concat(needs, s.mayHaveData)
	}

	i := slices.IndexFunc(needs, func(n path) bool { return b[n.id()] })
	if i < 0 {
		return nil
	}

	return api.Errorf(api.ErrConflict, "", "a step for %s was refused", strings.Join(needs[i], ": "))
}

// refuse refuses a step that has its planned result.
func (b blockers) refuse(s *Step, refusal *api.Error) {
	// A new repository that is refused for its place has not shown any data, and schedules find out that it is missing.
	// One that was removed may have data.
	isEmptyRepository := s.isNewRepository && refusal.Reason == api.ReasonHarm &&
		!slices.Contains(api.KindsOf(refusal.Harms), api.WidensAccess)
	if s.Result == Created && !isEmptyRepository {
		b[s.path.id()] = true
	}
	if s.call.admitsHosts {
		b[s.path[:2].id()] = true
	}

	s.Result, s.Error = Refused, refusal
}

// run is the state of Apply.
type run struct {
	client  *api.Client
	report  func(Step)
	done    []Step          // the steps that were reported
	settled map[string]bool // the ids of these steps, and of their paths
	blocked blockers        // by these steps
	advised map[string]bool
}

// Apply makes the calls of the steps, and passes each step to report when its result is known. A step that conflicts
// with the cluster's state is planned again by compare, because another command may have done it, or a later step may
// have made room. If a call gets no clear answer, Apply drops the steps after it, and returns its error.
func (p *Plan) Apply(ctx context.Context, c *api.Client, compare func() (*Plan, error), report func(Step)) error {
	c.SendStepsOfFile(p.cluster)

	r := &run{client: c, report: report, settled: map[string]bool{}, blocked: blockers{}, advised: map[string]bool{}}
	conflicts, err := r.round(ctx, p.Steps)

	for round := 2; round <= maxRounds && len(conflicts) > 0 && err == nil; round++ {
		next, failure := compare()
		if failure != nil { // The refusals stand, and say more than this error.
			break
		}

		before := len(r.done)
		conflicts, err = r.round(ctx, r.stepsFor(conflicts, next))
		if len(r.done) == before {
			break
		}
	}

	for _, s := range conflicts {
		r.settle(s)
	}

	p.Steps = append([]Step{}, r.done...)
	p.Changed = p.Count(Created, Changed, Removed, Failed) > 0

	return err
}

// round makes the calls of some steps. It settles them, except for the conflicts, which it returns.
func (r *run) round(ctx context.Context, steps []Step) (conflicts []Step, _ error) {
	waiting := blockers{} // by the conflicts

	for _, s := range steps {
		if !s.isPending() {
			r.settle(s)
			continue
		}

		if refusal := r.blocked.refusalOf(&s, r.client.Accept); refusal != nil {
			r.blocked.refuse(&s, refusal)
			r.settle(s)
			continue
		}

		var err error

		refusal := waiting.refusalOf(&s, r.client.Accept)
		if refusal == nil {
			s.Advice, err = s.call.send(ctx, r.client, s.path, s.values)
			refusal, _ = errors.AsType[*api.Error](err)
		}
		if err != nil {
			s.Advice = nil
		}

		switch {
		case err != nil && (refusal == nil || refusal.Status >= http.StatusInternalServerError):
			s.Result = Failed
			r.settle(s)
			return conflicts, err

		case refusal == nil:
			r.settle(s)

		case isConflict(refusal):
			waiting.refuse(&s, refusal)
			conflicts = append(conflicts, s)

		default:
			r.blocked.refuse(&s, refusal)
			r.settle(s)
		}
	}

	return conflicts, nil
}

// isConflict tells whether a refusal may come from a state of the cluster that the plan did not know.
func isConflict(refusal *api.Error) bool {
	return refusal.Reason != api.ReasonHarm && (refusal.Is(api.ErrConflict) || refusal.Is(api.ErrNotFound))
}

func (r *run) settle(s Step) {
	s.Advice = slices.DeleteFunc(s.Advice, func(text string) bool {
		isKnown := text == "" || r.advised[text]
		r.advised[text] = true

		return isKnown
	})

	r.settled[s.id()], r.settled[s.path.id()] = true, true
	r.done = append(r.done, s)
	r.report(s)
}

// stepsFor returns what a new plan has left to do for the objects of some conflicts.
func (r *run) stepsFor(conflicts []Step, next *Plan) []Step {
	isOpen := map[string]bool{}
	for _, s := range conflicts {
		isOpen[s.path.id()] = true
	}

	return slices.DeleteFunc(next.Steps, func(s Step) bool {
		return !isOpen[s.path.id()] || r.settled[s.id()] || (s.Result == Unchanged && r.settled[s.path.id()])
	})
}
