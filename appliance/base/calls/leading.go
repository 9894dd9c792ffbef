package calls

import (
	"context"
	"time"
)

// WhileLeading calls look at regular intervals while this node leads. Each time the node becomes leader, begin makes a
// new value, which look then gets with every call.
func WhileLeading[T any](ctx context.Context, c interface{ IsLeader() bool }, every time.Duration,
	begin func() *T, look func(context.Context, *T)) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	var seen *T
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if !c.IsLeader() {
			seen = nil // the next leader reports anew what it finds
			continue
		}
		if seen == nil {
			seen = begin()
		}
		look(ctx, seen)
	}
}
