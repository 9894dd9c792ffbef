package sitefile

import (
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// These are the reasons why a step is not judged.
const (
	afterEarlierStep = "it depends on an earlier step"
	afterEarlierSize = "it depends on the space that earlier steps take"
	needsTrial       = "it depends on an outside server, a disk or the network"
)

// rehearsal is the state of Rehearse.
type rehearsal struct {
	client  *api.Client
	blocked blockers
	touched map[string]bool // the topics of the earlier steps that would be carried out
	created map[string]bool // the ids of the objects that these steps would create
	growth  int64           // the bytes that they would provision in one pool at most
}

// Rehearse has the leader judge each step against the present state, and changes nothing. A step that Apply would not
// get through, with the client's role and acceptance, becomes Refused.
func (p *Plan) Rehearse(ctx context.Context, c *api.Client) error {
	c.SendStepsOfFile(p.cluster)

	r := &rehearsal{client: c, blocked: blockers{}, touched: map[string]bool{}, created: map[string]bool{}}

	for i := range p.Steps {
		s := &p.Steps[i]
		if !s.isPending() {
			continue
		}

		refusal := r.blocked.refusalOf(s, c.Accept)
		if refusal == nil {
			var err error
			if refusal, err = r.judge(ctx, s); err != nil {
				return err
			}
		}

		if refusal != nil {
			r.blocked.refuse(s, refusal)
			continue
		}

		for _, topic := range s.touches() {
			r.touched[topic] = true
		}
		if s.Result == Created {
			r.created[s.path.id()] = true
		}
		r.growth += s.growth()
	}

	return nil
}

// judge gives a step its harms, or the reason why it is not judged. It returns the step's refusal, or nil.
func (r *rehearsal) judge(ctx context.Context, s *Step) (*api.Error, error) {
	if s.lunHolder != "" {
		return api.Errorf(api.ErrConflict.In("lun"), "choose another number", "LUN %s of host %s is volume %s",
			s.values["lun"], s.path[3], s.lunHolder), nil
	}

	verdict, err := r.verdictOn(ctx, s, s.values)
	if err != nil {
		return nil, err
	}

	s.Harms = verdict.Harms
	if slices.ContainsFunc(s.needs, func(n path) bool { return r.created[n.id()] }) {
		return r.judgeAfterCreation(s, verdict), nil
	}

	isTouched := func(topic string) bool { return r.touched[topic] }

	switch {
	case verdict.Refusal != nil && r.isFinal(s, verdict.Refusal):
		return verdict.Refusal, nil
	case s.awaitsInitiator || slices.ContainsFunc(s.dependsOn(), isTouched):
		s.NotJudged = afterEarlierStep
	case verdict.Refusal != nil:
		return verdict.Refusal, nil
	case !verdict.Judged:
		s.NotJudged = needsTrial
	case s.growth() > 0 && r.growth > 0 && !r.fitsBesideEarlierSteps(ctx, s):
		s.NotJudged = afterEarlierSize
	}

	return nil, nil
}

// judgeAfterCreation judges a step that needs an object which an earlier step creates. The leader does not find that
// object, so only the harms of new access count, and the caller's role.
func (r *rehearsal) judgeAfterCreation(s *Step, verdict api.Verdict) *api.Error {
	if verdict.Refusal != nil && verdict.Refusal.Is(api.ErrRole) {
		return verdict.Refusal
	}

	unaccepted := slices.DeleteFunc(slices.Clone(s.Harms), func(h api.Harm) bool {
		return h.Kind != api.WidensAccess || slices.Contains(r.client.Accept, h.Kind)
	})
	if len(unaccepted) == 0 {
		s.NotJudged = afterEarlierStep
		return nil
	}

	return api.RefusalOf(unaccepted)
}

// isFinal tells whether a refusal holds whatever the earlier steps do.
func (r *rehearsal) isFinal(s *Step, refusal *api.Error) bool {
	kinds := api.KindsOf(refusal.Harms)
	isRemovalOfAccess := s.Result == Removed && slices.Contains(kinds, api.CutsHost)

	return refusal.Is(api.ErrRole) || isRemovalOfAccess || slices.Contains(kinds, api.EmptyVolume)
}

func (r *rehearsal) verdictOn(ctx context.Context, s *Step, v values) (api.Verdict, error) {
	return api.RehearseCalls(ctx, r.client, func(offline *api.Client) error {
		_, err := s.call.send(ctx, offline, s.path, v)
		return err
	})
}

// fitsBesideEarlierSteps tells whether a volume would also fit if all earlier steps took their space from its pools.
func (r *rehearsal) fitsBesideEarlierSteps(ctx context.Context, s *Step) bool {
	const step = 1 << 20 // Each volume may grow by multiples of it.

	size, hasSize := s.values["size"]
	if !hasSize {
		return false
	}

	larger := maps.Clone(s.values)
	larger["size"] = strconv.FormatInt(numberIn(size)+(r.growth/step+1)*step, 10)
	verdict, err := r.verdictOn(ctx, s, larger)

	return err == nil && verdict.Refusal == nil
}
