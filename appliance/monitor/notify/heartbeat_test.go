package notify

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/looptest"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// beating is a world whose nodes have a Heartbeat each. The mutex of the world guards serves and calls.
type beating struct {
	*world
	on     map[string]*Heartbeat
	serves bool
	calls  map[string]int // by the name of the node
}

func newBeating(t *testing.T) *beating {
	w := &beating{world: newWorld(t), on: map[string]*Heartbeat{}, serves: true,
		calls: map[string]int{}}
	ctx, cancel := context.WithCancel(t.Context())
	var work sync.WaitGroup
	for _, name := range []string{"a", "b"} {
		h := NewHeartbeat(node{w.world, name}, func(context.Context) (serves bool) {
			w.set(func() { serves = w.serves })
			return serves
		}, slog.New(slog.DiscardHandler))
		h.call = func(context.Context, catalog.Heartbeat) (err error) {
			w.set(func() { w.calls[name], err = w.calls[name]+1, w.down })
			return err
		}
		w.on[name] = h
		work.Go(func() { looptest.Run(ctx, []base.Loop{h.Loop()}) })
	}
	t.Cleanup(func() { cancel(); work.Wait() })
	time.Sleep(time.Second) // so that the test never acts at the moment of a tick
	return w
}

// wantCalls lets some time pass, and checks how many calls the two nodes make in it.
func (w *beating) wantCalls(when string, d time.Duration, a, b int) {
	w.t.Helper()
	w.set(func() { clear(w.calls) })
	time.Sleep(d)
	w.set(func() {
		if w.calls["a"] != a || w.calls["b"] != b {
			w.t.Errorf("%s: %v, want %d and %d", when, w.calls, a, b)
		}
	})
}

func heartbeatTo(url catalog.Secret) catalog.SetHeartbeat {
	return catalog.SetHeartbeat{Heartbeat: catalog.Heartbeat{URL: url}}
}

// TestHeartbeatFallsSilent: only the leader calls, and only while the cluster serves. A failover delays no call.
func TestHeartbeatFallsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBeating(t)
		w.wantCalls("without a URL", time.Minute, 0, 0)
		w.must(heartbeatTo("https://ping.test/1"))
		w.wantCalls("healthy", 10*time.Minute, 20, 0)
		w.set(func() { w.leads = "b" })
		w.wantCalls("after a failover", heartbeatTick, 0, 1)
		w.set(func() { w.serves = false })
		w.wantCalls("while all hosts wait", time.Hour, 0, 0)
		if !w.on["b"].Status().Silent {
			t.Error("the status does not tell the silence")
		}
		w.set(func() { w.serves = true })
		w.wantCalls("when they go on", heartbeatTick, 0, 1)
		w.set(func() { w.leads = "" })
		w.wantCalls("without a leader", time.Hour, 0, 0)
		w.set(func() { w.leads = "a" })
		w.must(catalog.SetHeartbeat{})
		w.wantCalls("after the removal", time.Minute, 0, 0)
	})
}

// TestHeartbeatWarns: only calls that keep failing are a warning. It ends with a success, and with another URL.
func TestHeartbeatWarns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, down := newBeating(t), errors.New("no route to host")
		after := func(what string, d time.Duration, want int, change func()) {
			t.Helper()
			w.set(change)
			time.Sleep(d)
			if got := w.on["a"].Warnings(); len(got) != want {
				t.Errorf("%s: %+v", what, got)
			}
		}
		w.must(heartbeatTo("https://ping.test/1"))
		after("a short failure", 4*time.Minute, 0, func() { w.down = down })
		after("no further call", time.Hour, 0, func() { w.serves = false })
		after("a long failure", time.Minute, 1, func() { w.serves = true })
		after("a success", time.Minute, 0, func() { w.down = nil })
		after("another long failure", 6*time.Minute, 1, func() { w.down = down })
		w.must(heartbeatTo("https://ping.test/2"))
		after("another URL", time.Minute, 0, func() {})
		after("it fails, too", 5*time.Minute, 1, func() {})
		after("another leader", time.Minute, 0, func() { w.leads = "b" })
	})
}
