package sitefile

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// Apply makes the calls of the steps, and passes each step to report when its result is known. If a call gets no clear
// answer, Apply drops the steps after it, and returns its error.
func (p *Plan) Apply(ctx context.Context, c *api.Client, report func(Step)) (err error) {
	refused := map[string]bool{} // the objects on which no step may build

	for i := range p.Steps {
		s := &p.Steps[i]

		if planned := s.Result; planned == Created || planned == Changed {
			blocked := slices.IndexFunc(s.needs, func(n path) bool { return refused[n.id()] })
			if blocked >= 0 {
				s.Result = Refused
				s.Error = api.Errorf(api.ErrConflict, "", "a step for %s was refused",
					strings.Join(s.needs[blocked], ": "))
			} else {
				err = s.send(ctx, c)
			}

			if s.Result == Refused && planned == Created {
				refused[s.path.id()] = true
			}
			if s.Result == Refused && s.call.admitsHosts {
				refused[s.path[:2].id()] = true
			}
		}

		report(*s)

		if err != nil {
			p.Steps = p.Steps[:i+1]
			break
		}
	}

	p.Changed = p.Count(Created, Changed, Failed) > 0

	return err
}

// send makes the call of a step. It returns an error only if the outcome is not known.
func (s *Step) send(ctx context.Context, c *api.Client) error {
	err := s.call.send(ctx, c, s.path, s.values)
	if err == nil {
		return nil
	}

	answer, isAnswer := errors.AsType[*api.Error](err)
	if isAnswer && answer.Status < http.StatusInternalServerError {
		s.Result, s.Error = Refused, answer
		return nil
	}

	s.Result = Failed

	return err
}
