package cluster

import (
	"context"
	"io"
	"maps"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// queryPair is a node that calls another one, and counts its dials. The request says how long its answer takes.
type queryPair struct {
	from, to *machine
	dials    atomic.Int32
}

func newQueryPair(t *testing.T, s *site) *queryPair {
	all := s.form(t, 3)
	p := &queryPair{from: leads(t, all)}
	p.to = others(all, p.from)[0]

	answer := Handle(func(_ context.Context, _ ids.Node, delay time.Duration) (time.Duration, error) {
		time.Sleep(delay)
		return delay, nil
	})

	p.to.c.mu.Lock()
	defer p.to.c.mu.Unlock()
	p.to.c.handlers = maps.Clone(p.to.c.handlers)
	p.to.c.handlers["query"], p.to.c.handlers["change"] = answer, answer

	return p
}

// call returns how long a call has taken, and its error.
func (p *queryPair) call(ctx context.Context, method string, delay time.Duration) (time.Duration, error) {
	dial := func(ctx context.Context, to ids.Node) (net.Conn, error) {
		p.dials.Add(1)
		return p.from.c.dialForCall(ctx, to)
	}

	began := time.Now()
	err := p.from.c.call(ctx, callee{p.to.c.Self(), dial}, method, delay, nil)

	return time.Since(began), err
}

func (p *queryPair) expectAnswer(t *testing.T, method string, delay, limit time.Duration) {
	t.Helper()

	took, err := p.call(t.Context(), method, delay)
	if err != nil || took > limit {
		t.Errorf("expected an answer within %v, got the error %v after %v", limit, err, took)
	}
}

// replaceKeptStream puts a pipe in the place of the kept stream, and returns its other end.
func (p *queryPair) replaceKeptStream() net.Conn {
	s, _ := p.from.c.idleStreams.takeNewest(func(s keptStream) bool { return s.isForQuery })
	s.conn.Close()

	near, far := net.Pipe()
	s.conn = near
	p.from.c.idleStreams.put(s)

	return far
}

func TestQueriesShareOneStreamAndChangesDialAfresh(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		p := newQueryPair(t, s)

		for range 3 {
			time.Sleep(time.Minute)
			p.expectAnswer(t, "query", 0, 0)
		}
		if got := p.dials.Swap(0); got != 1 {
			t.Errorf("expected one dial for three queries, got %d", got)
		}

		for range 3 {
			p.expectAnswer(t, "change", 0, 0)
		}
		if got := p.dials.Load(); got != 3 {
			t.Errorf("expected a dial for each of three changes, got %d", got)
		}
	})
}

func TestQueryOutlivesAClosedOrSilentStream(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		p := newQueryPair(t, s)
		p.expectAnswer(t, "query", 0, 0)

		p.replaceKeptStream().Close()
		p.expectAnswer(t, "query", 0, 0)

		go io.Copy(io.Discard, p.replaceKeptStream())
		p.expectAnswer(t, "query", 0, keptStreamTimeout)
	})
}

func TestSlowQueryLosesNoTimeAndKeepsItsDeadline(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		p := newQueryPair(t, s)
		p.expectAnswer(t, "query", 0, 0)
		p.expectAnswer(t, "query", 10*time.Second, 10*time.Second)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		took, err := p.call(ctx, "query", 10*time.Second)
		if err == nil || took != time.Second {
			t.Errorf("expected an error after a second, got %v after %v", err, took)
		}
	})
}

func TestBurstOfQueriesLeavesFewStreams(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		p := newQueryPair(t, s)

		var burst sync.WaitGroup
		for range 2 * maxLongIdleStreams {
			burst.Go(func() { p.expectAnswer(t, "query", time.Millisecond, time.Millisecond) })
		}
		burst.Wait()
		time.Sleep(2 * maxStreamIdle)

		if got := len(p.from.idleConns()); got != maxLongIdleStreams {
			t.Errorf("expected %d idle streams, got %d", maxLongIdleStreams, got)
		}
	})
}
