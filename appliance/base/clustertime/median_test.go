package clustertime

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// heard returns the channel as it is after the first answer.
func heard() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}

// TestTimekeeper: a single clock that is hours or years off sets no time stamps, whether it is ahead or behind, and
// whenever that begins. If there are only two clocks and they disagree, it is not known which is right. The earlier
// one counts then, because the harm that it does is not permanent.
func TestTimekeeper(t *testing.T) {
	right := time.Date(2026, 12, 19, 12, 0, 0, 0, time.UTC)
	var passed, off time.Duration
	nodes := []ids.Node{{1}, {2}}
	k := &medianClock{wall: func() time.Time { return right.Add(passed + off) },
		monotonic: func() time.Duration { return passed }, nodes: func() []ids.Node { return nodes }, heard: heard(),
		log: slog.New(slog.DiscardHandler), begun: map[ids.Node]time.Time{}}
	is := func(what string, want time.Duration) {
		t.Helper()
		if got := k.Now().Sub(right.Add(passed)); got != want {
			t.Errorf("%s: %v, not %v", what, got, want)
		}
	}
	const years = 30 * 365 * 24 * time.Hour
	off = 6 * time.Hour
	is("nobody else is known", off)
	k.compare(map[ids.Node]time.Time{{1}: right})
	is("one against one, ahead", 0)
	off = -6 * time.Hour
	is("one against one, behind", off)
	off = -years
	is("one against one, never set", 0)
	k.compare(map[ids.Node]time.Time{{1}: right, {2}: right.Add(time.Second)})
	off = years
	is("ahead", time.Second)
	off = -years
	is("behind", 0)
	off = 30 * time.Second
	is("nearly right", off)
	passed, off = 100*time.Hour, 24*time.Hour
	k.compare(nil)
	is("set wrong later, while all others are away", time.Second)
	off = 0
	k.compare(map[ids.Node]time.Time{{1}: right.Add(passed + 12*time.Hour)})
	is("another is wrong", 0)
	nodes = nodes[:1]
	k.compare(nil)
	is("a node was removed", 0)
}

// TestTimekeeperWaits: after its start a node whose clock is years ahead sets no time stamp before another node has
// answered. It does not wait long, and does not wait at all if it is alone.
func TestTimekeeperWaits(t *testing.T) {
	for _, c := range []struct {
		what       string
		nodes      []ids.Node
		answers    time.Duration // when the other node answers, counted from the start; 0: never
		ahead, min time.Duration // ahead: how far the first time stamp is ahead; min: when a file gets it
	}{
		{"alone", nil, 0, time.Hour, 0},
		{"another answers at the third question", []ids.Node{{1}}, 2 * clockRetry, 0, 2 * clockRetry},
		{"nobody answers", []ids.Node{{1}}, 0, time.Hour, clockFirst},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now().AddDate(30, 0, 0) // time in a bubble begins in 2000
			now := func() time.Time { return start.Add(time.Since(start.AddDate(-30, 0, 0))) }
			k := &medianClock{wall: func() time.Time { return now().Add(time.Hour) }, heard: make(chan struct{}),
				monotonic: func() time.Duration { return now().Sub(start) },
				nodes:     func() []ids.Node { return c.nodes },
				log:       slog.New(slog.DiscardHandler), begun: map[ids.Node]time.Time{},
				others: func(context.Context) (map[ids.Node]time.Time, map[ids.Node]error) {
					if c.answers == 0 || now().Sub(start) < c.answers {
						return nil, map[ids.Node]error{{1}: errors.New("away")}
					}
					return map[ids.Node]time.Time{{1}: now()}, nil
				}}
			ctx, cancel := context.WithCancel(t.Context())
			ended := make(chan struct{})
			go func() { k.run(ctx); close(ended) }()
			if got := k.Now().Sub(now()); got != c.ahead || now().Sub(start) != c.min {
				t.Errorf("%s: a file is dated %v ahead after %v, not %v after %v", c.what, got, now().Sub(start),
					c.ahead, c.min)
			}
			cancel()
			<-ended
		})
	}
}
