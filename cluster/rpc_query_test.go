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
	answers  atomic.Int32
}

// longQuery is a request that only reads.
type longQuery time.Duration

func (longQuery) OnlyReads() bool { return true }

func newQueryPair(t *testing.T, s *site) *queryPair {
	all := s.form(t, 3)
	p := &queryPair{from: leads(t, all)}
	p.to = others(all, p.from)[0]

	answer := Handle(func(_ context.Context, _ ids.Node, delay time.Duration) (time.Duration, error) {
		p.answers.Add(1)
		time.Sleep(delay)
		return delay, nil
	})

	p.to.c.mu.Lock()
	defer p.to.c.mu.Unlock()
	p.to.c.handlers = maps.Clone(p.to.c.handlers)
	for _, method := range []string{"query", "long-query", "change"} {
		p.to.c.handlers[method] = answer
	}

	return p
}

// call returns how long a call has taken, and its error.
func (p *queryPair) call(ctx context.Context, method string, delay time.Duration) (time.Duration, error) {
	dial := func(ctx context.Context, to ids.Node) (net.Conn, error) {
		p.dials.Add(1)
		return p.from.c.dialForCall(ctx, to)
	}

	var request any = delay
	if method == "long-query" {
		request = Attached{Request: longQuery(delay)}
	}

	began := time.Now()
	err := p.from.c.call(ctx, callee{p.to.c.Self(), dial}, method, request, nil)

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

func TestLongQueryIsSentOnceOnAStreamThatAnswers(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		p := newQueryPair(t, s)

		for range 3 {
			p.expectAnswer(t, "long-query", 10*time.Second, 10*time.Second)
		}
		if dials, answers := p.dials.Load(), p.answers.Load(); dials != 1 || answers != 3 {
			t.Errorf("expected one dial and three answers, got %d and %d", dials, answers)
		}

		p.replaceKeptStream().Close()
		p.expectAnswer(t, "long-query", 0, 0)

		go io.Copy(io.Discard, p.replaceKeptStream())
		p.expectAnswer(t, "long-query", 0, keptStreamTimeout)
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
