package cli

import (
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// TestReplacementEnds: a copy may take any time, but a replacement ends if an obstacle stays, or keeps coming back.
func TestReplacementEnds(t *testing.T) {
	failed := []string{"the copy has failed"}
	for what, c := range map[string]struct {
		answer func(second int) api.Emptying
		stuck  bool
	}{
		"a slow copy": {func(int) api.Emptying { return api.Emptying{Copying: 1, BytesLeft: 9} }, false},
		"an obstacle": {func(int) api.Emptying { return api.Emptying{Copying: 1, Obstacles: failed} }, true},
		"one that ends": {func(s int) api.Emptying {
			return api.Emptying{Copying: 1, Obstacles: failed[:1-min(s/100, 1)]}
		}, false},
		"one that comes back": {func(s int) api.Emptying {
			return api.Emptying{Copying: 1, Obstacles: failed[:1-min(s%20, 1)]}
		}, true},
		"other copies go on": {func(s int) api.Emptying {
			return api.Emptying{Copying: 2, BytesLeft: int64(1000 - s), Obstacles: failed}
		}, false},
	} {
		s, stuck := stall{}, false
		for second := range 600 {
			now := time.Unix(int64(second), 0)
			step := c.answer(second)
			stuck = stuck || s.isLong(drainTarget{}.asTask(api.Task{Done: 1000 - step.BytesLeft}, step), now)
		}
		if stuck != c.stuck {
			t.Errorf("%s: stuck: %t", what, stuck)
		}
	}
}
