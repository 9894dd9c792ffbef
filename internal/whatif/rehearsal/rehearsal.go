// Package rehearsal marks the context of a call that must change nothing. Each place where a call would begin to have
// an effect asks Stop first: a proposal, the lockout of hosts, a request to the controller (docs/adr/rehearsals.md).
package rehearsal

import (
	"context"
	"errors"
	"sync/atomic"
)

// ErrStopped is returned in a rehearsal at the point where the call would have had its first effect.
var ErrStopped = errors.New("the command was only rehearsed")

type key struct{}

// Begin returns the context of a rehearsal.
func Begin(ctx context.Context) context.Context {
	return context.WithValue(ctx, key{}, new(atomic.Bool))
}

// IsOn tells whether ctx belongs to a rehearsal.
func IsOn(ctx context.Context) bool { return ctx.Value(key{}) != nil }

// Stop returns ErrStopped in a rehearsal, and otherwise nil.
func Stop(ctx context.Context) error {
	isStopped, isOn := ctx.Value(key{}).(*atomic.Bool)
	if !isOn {
		return nil
	}

	isStopped.Store(true)

	return ErrStopped
}

// WasStopped tells whether a rehearsal has come as far as Stop. It also knows that if a caller has reworded ErrStopped.
func WasStopped(ctx context.Context) bool {
	isStopped, isOn := ctx.Value(key{}).(*atomic.Bool)

	return isOn && isStopped.Load()
}
