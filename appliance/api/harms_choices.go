package api

import (
	"context"
	"errors"
	"net/http"
	"slices"
)

// NewChoiceGuard returns a Guard that demands a choice which no acceptance of harms makes. The function check changes
// nothing, and returns the refusal while the choice is open. NewChoiceGuard is internal to the daemon.
func NewChoiceGuard[H, Q, B, A any](e endpoint[H, Q, B, A], check func(context.Context, Input[Q, B]) error) Guard {
	r := row(e)
	r.adapt = nil

	return Guard{binding: newBinding(r, check, (*Q)(nil), (*B)(nil), (*A)(nil)), isChoice: true}
}

// behindChoices returns a handler that runs only if no choice is open and no harm is refused. One refusal names all of
// them, so that the admin decides once.
func behindChoices(do handler, choices, harms []handler) handler {
	return func(ctx context.Context, r *http.Request, request string, body []byte) (any, error) {
		checks := choices
		if !acceptsAll(ctx) {
			checks = slices.Concat(choices, harms)
		}

		var refusal error
		for _, check := range checks {
			_, err := check(ctx, r, request, body)
			refusal = JoinRefusals(refusal, err)
		}

		if refusal != nil {
			return nil, refusal
		}

		return do(ctx, r, request, body)
	}
}

// JoinRefusals returns one refusal with the facts of the first, and the texts, hints and harms of both. Either may be
// nil. If one is no conflict, it is returned alone. JoinRefusals is internal to the daemon.
func JoinRefusals(first, second error) error {
	switch {
	case second == nil:
		return first
	case first == nil:
		return second
	}

	both, other := *asError(first), asError(second)

	switch {
	case !errors.Is(&both, ErrConflict):
		return first
	case !errors.Is(other, ErrConflict):
		return second
	}

	if both.revealed != "" {
		both.revealed += "; also, " + other.Message
	}

	if both.Hint != "" && other.Hint != "" {
		both.Hint += "; also, "
	}

	both.Message += "; also, " + other.Message
	both.Hint += other.Hint
	both.Harms = slices.Concat(both.Harms, other.Harms)

	return &both
}
