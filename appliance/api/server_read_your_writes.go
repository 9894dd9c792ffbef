package api

import (
	"context"
	"errors"
	"net/http"
)

// withFreshView wraps the handler of a call that this node executes. Before the call, it waits until this node has
// applied all earlier changes. After a modifying call, it waits until the other nodes know the changes, even if the
// call has failed partway.
func (s *Server) withFreshView(c call) handler {
	return func(ctx context.Context, r *http.Request, request string, body []byte) (any, error) {
		// A follower answers a leaderOrLocal call only if the client wants its local view, or if it reaches no leader.
		// In both cases it must not wait to catch up.
		if c.at != leaderOrLocal || s.node.Leading() {
			s.node.CatchUp(ctx)
		}
		// No other node has a view of uploaded bytes, and a rehearsal changes nothing.
		if r.Method != http.MethodGet && !c.takesBytes && c.pattern != postRehearsal.pattern {
			defer s.node.Spread(ctx)
		}

		answer, err := c.do(ctx, r, request, body)
		needsProof := c.at == leader && errors.Is(err, ErrNotFound)
		if needsProof && s.verifyLeader != nil && !s.verifyLeader(ctx) {
			return nil, Errorf(ErrNoLeader, "repeat the call in a few seconds", "the leader has changed")
		}

		return answer, err
	}
}

// ConfirmRefusals makes a leader call verifyLeader before it says that something does not exist. A leader may have been
// deposed without knowing it, and plugins take such an answer as final. It must be called before the server is used.
func (s *Server) ConfirmRefusals(verifyLeader func(context.Context) bool) {
	s.verifyLeader = verifyLeader
}
