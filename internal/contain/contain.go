// Package contain keeps a panic within the call in which it happens. It is for work that a person or another node has
// asked for. Such a call is repeated at the next leader, or is put to all nodes at once, so one bug would end them all.
// The mirror, the replicas and the catalog must not use this package, because the node has to stop if their state is
// wrong.
package contain

import (
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
)

// ErrPanic is returned for a function that has panicked. The panic's value is only in the log, since it may have data.
var ErrPanic = errors.New("the call has met a bug in pmsApp; the log of the node has the details, please report them")

// Call returns the result of fn. If fn panics, it logs where, and returns ErrPanic.
func Call(log *slog.Logger, fn func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			log.Error("a call has panicked", "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
			err = ErrPanic
		}
	}()
	return fn()
}
