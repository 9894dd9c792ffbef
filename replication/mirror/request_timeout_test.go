package mirror

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
)

// TestSetHold: if hold_timeout is changed while a request waits, the new time counts for it, from its arrival on.
func TestSetHold(t *testing.T) {
	for _, hold := range []time.Duration{3 * time.Second, 10 * time.Second, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(8<<20, 1, 1)
			m := open(t, c, nil)
			c.set(1, func(n *fakeNode) { n.refuse = true })
			c.nodes[node(1)].session.die()
			began, ended := time.Now(), make(chan error, 1)
			go func() { ended <- do(m, block.Write, 0, make([]byte, 4096)) }()
			time.Sleep(5 * time.Second)
			m.SetHold(hold)
			err := <-ended
			if took := time.Since(began); !errors.Is(err, block.ErrHeld) || took != max(hold, 5*time.Second) {
				t.Errorf("hold %v: %v after %v", hold, err, took)
			}
			m.Close(nil)
		})
	}
}

// TestFailHeldRequests: a request that waits ends at once. The next one may wait for the full time.
func TestFailHeldRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(8<<20, 1, 1)
		m := open(t, c, nil)
		m.SetHold(time.Minute)
		c.set(1, func(n *fakeNode) { n.refuse = true })
		c.nodes[node(1)].session.die()
		time.AfterFunc(5*time.Second, m.FailHeldRequests)
		for _, want := range []time.Duration{5 * time.Second, time.Minute} {
			began := time.Now()
			err := do(m, block.Write, 0, make([]byte, 4096))
			if took := time.Since(began); !errors.Is(err, block.ErrHeld) || took != want {
				t.Errorf("%v after %v, want %v", err, took, want)
			}
		}
		m.Close(nil)
	})
}
