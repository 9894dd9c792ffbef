package cli

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// restarting is a cluster whose nodes take a while to stop, and then minutes to get in sync.
type restarting struct {
	refusal error // of each new token

	mu              sync.Mutex
	turn            []api.Access
	from, until     time.Time // when a node is missing
	restarts, early int
}

func (c *restarting) firstObstacle(context.Context) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Until(c.from) <= 0 && time.Until(c.until) > 0 {
		return "a replica is behind"
	}
	return ""
}

func (c *restarting) tokens(context.Context) ([]api.Access, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.turn, nil
}

func (c *restarting) addToken(_ context.Context, a api.NewAccess) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.refusal != nil:
		return c.refusal
	case c.turn != nil && time.Until(c.turn[0].Expires) > 0:
		return api.Errorf(api.ErrConflict, "", "the name is taken")
	}
	c.turn = []api.Access{{Name: a.Name, Made: time.Now(),
		Expires: time.Now().Add(time.Duration(a.Valid) * time.Second)}}
	return nil
}

func (c *restarting) removeToken(context.Context, string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.turn = nil
	return nil
}

func (c *restarting) restart(context.Context) error {
	c.mu.Lock()
	if c.restarts++; time.Until(c.until) > 0 {
		c.early++
	}
	c.from, c.until = time.Now().Add(15*time.Second), time.Now().Add(3*time.Minute)
	c.mu.Unlock()
	<-time.After(30 * time.Second)
	return nil
}

// TestRestartsTakeTurns: nodes that are told at the same moment restart one after the other, although that takes longer
// than each would wait for an unhealthy cluster.
func TestRestartsTakeTurns(t *testing.T) {
	left := func(d time.Duration) func(*restarting) {
		return func(c *restarting) {
			c.turn = []api.Access{{Name: turnName, Made: time.Now(), Expires: time.Now().Add(d)}}
		}
	}
	refuses := func(kind *api.Error) func(*restarting) {
		return func(c *restarting) { c.refusal = api.Errorf(kind, "", "no token") }
	}
	for name, x := range map[string]struct {
		prepare     func(*restarting)
		nodes, want int
	}{
		"three at once":                 {func(*restarting) {}, 3, 3},
		"a command was killed":          {left(turnLasts), 2, 2},
		"an admin's token has the name": {left(1000 * time.Hour), 2, 0},
		"a node is away":                {func(c *restarting) { c.until = time.Now().Add(time.Hour) }, 2, 0},
		"the leader does not answer":    {refuses(api.ErrNoLeader), 2, 0},
		"the leader knows no tokens":    {refuses(api.ErrNotFound), 1, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := new(restarting)
			x.prepare(c)
			var work sync.WaitGroup
			for range x.nodes {
				work.Go(func() {
					err := (&restartLock{node: c, report: func(string) {}}).restart(t.Context(), 2*time.Minute)
					if (err == nil) != (x.want > 0) {
						t.Errorf("%s: %v", name, err)
					}
				})
			}
			if work.Wait(); c.restarts != x.want || c.early != 0 || x.want > 0 && c.turn != nil {
				t.Errorf("%s: %d restarts, %d of them too early; the turn is %v", name, c.restarts, c.early, c.turn)
			}
		})
	}
}
