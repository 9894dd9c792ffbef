package api

import (
	"context"
	"net/http"
	"net/url"
)

// A call that is a step of a site's file says so, because nobody has decided on it just now. The leader then sees
// further harms (appliance/cli/sitefile/DESIGN.md). The mark is in the query, which nodes of all releases forward.
const (
	fileRunParameter     = "site_file_run"
	fileClusterParameter = "site_file_cluster"
)

// FileStep describes the file of which a call is a step.
type FileStep struct {
	Run     string // the same for all steps of one command
	Cluster string // the id of the cluster that the file names; empty: it names none
}

// FileStepOf tells whether the call of ctx is a step of a site's file. It is internal to the daemon.
func FileStepOf(ctx context.Context) (_ FileStep, isStep bool) {
	step := ServerCallOf(ctx).fileStep
	if step == nil {
		return FileStep{}, false
	}

	return *step, true
}

// WithFileStep returns the context of a step of a site's file. It is internal to the daemon.
func WithFileStep(ctx context.Context, step FileStep) context.Context {
	return AmendCall(ctx, func(c *ServerCall) { c.fileStep = &step })
}

// withFileSteps wraps the handler of a call, and moves the mark of a step from the query to the context. Steps run one
// at a time, so that of two commands with one file the slower finds the other's step complete.
func (s *Server) withFileSteps(c call) handler {
	return func(ctx context.Context, r *http.Request, request string, body []byte) (any, error) {
		query := r.URL.Query()
		if !query.Has(fileRunParameter) {
			return c.do(ctx, r, request, body)
		}

		ctx = WithFileStep(ctx, FileStep{Run: query.Get(fileRunParameter), Cluster: query.Get(fileClusterParameter)})
		query.Del(fileRunParameter)
		query.Del(fileClusterParameter)

		r = r.Clone(ctx)
		r.URL.RawQuery = query.Encode()

		if c.may >= operator { // Others cannot change the site, and must not hold steps up.
			select {
			case s.fileTurn <- struct{}{}:
				defer func() { <-s.fileTurn }()
			case <-ctx.Done():
				return nil, Errorf(ErrBusy, "repeat the command", "a step of another site apply is still running")
			}
		}

		return c.do(ctx, r, request, body)
	}
}

// Guard works out the harms that a call has only as a step of a site's file. It is internal to the daemon.
type Guard struct{ binding Binding }

// NewGuard returns the Guard of an endpoint. The function harms changes nothing. NewGuard is internal to the daemon.
func NewGuard[H, Q, B, A any](e endpoint[H, Q, B, A], harms func(context.Context, Input[Q, B]) []Harm) Guard {
	check := func(ctx context.Context, in Input[Q, B]) error { return RefuseHarms(ctx, harms(ctx, in)...) }

	r := row(e)
	r.adapt = nil

	return Guard{newBinding(r, check, (*Q)(nil), (*B)(nil), (*A)(nil))}
}

// guarded returns the handler of a call, behind its guards.
func (s *Server) guarded(c call, guards []Guard) handler {
	var checks []handler
	for _, g := range guards {
		if g.binding.row.pattern == c.pattern {
			checks = append(checks, g.binding.call(s).do)
		}
	}

	if len(checks) == 0 {
		return c.do
	}

	return func(ctx context.Context, r *http.Request, request string, body []byte) (any, error) {
		for _, check := range checks {
			if _, err := check(ctx, r, request, body); err != nil {
				return nil, err
			}
		}

		return c.do(ctx, r, request, body)
	}
}

// SendStepsOfFile marks the changes of this client as steps of a site's file. cluster is the id that the file names,
// or empty. It must be called before the client is used.
func (c *Client) SendStepsOfFile(cluster string) {
	mark := url.Values{fileRunParameter: {NewRequest()}, fileClusterParameter: {cluster}}
	c.stepMark = mark.Encode()
}

// markStep adds the mark of SendStepsOfFile to a request.
func (c *Client) markStep(r *http.Request) {
	if c.stepMark == "" || r.Method == http.MethodGet {
		return
	}

	if r.URL.RawQuery != "" {
		r.URL.RawQuery += "&"
	}
	r.URL.RawQuery += c.stepMark
}
