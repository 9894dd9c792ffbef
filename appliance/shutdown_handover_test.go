package appliance

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/replication/controller"
)

// TestRetryHandOver: a stopping node asks again while another request is under way. It gives up after a few seconds,
// and at once if no other storage node runs or the hand-over has failed for another reason.
func TestRetryHandOver(t *testing.T) {
	none, broken := controller.ErrNoTarget, errors.New("broken")
	for name, x := range map[string]struct {
		ready    time.Duration // when the other node can lead
		before   error         // what a hand-over returns until then
		alone    bool          // no other storage node runs
		want     error
		from, to time.Duration // how long it may take
	}{
		"ready":           {0, nil, false, nil, 0, 0},
		"slow to answer":  {2 * time.Second, none, false, nil, 2 * time.Second, 3 * time.Second},
		"another request": {time.Second / 2, controller.ErrBusy, false, nil, time.Second / 2, time.Second},
		"never":           {time.Hour, none, false, none, 3 * time.Second, 4 * time.Second},
		"alone":           {time.Hour, none, true, none, 0, 3 * time.Second},
		"failed":          {time.Hour, broken, false, broken, 0, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				err := retryHandOver(t.Context(), func() bool { return !x.alone }, func() error {
					until := time.Since(began)
					if errors.Is(x.before, none) { // an attempt looks so long for a node that can lead
						until += 3 * time.Second
					}
					if until >= x.ready {
						time.Sleep(max(0, x.ready-time.Since(began))) // in virtual time
						return nil
					}
					time.Sleep(until - time.Since(began))
					return x.before
				})
				if took := time.Since(began); !errors.Is(err, x.want) || took < x.from || took > x.to {
					t.Errorf("%v after %v", err, took)
				}
			})
		})
	}
}
