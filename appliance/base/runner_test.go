package base

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/panicguard"
)

// trial runs loops in virtual time, and notes what happens when.
type trial struct {
	*Runner
	t     *testing.T
	begun time.Time
	stop  func() // ends the loops, and returns when Run has returned

	mu      sync.Mutex // guards notes and printed
	notes   []string
	printed strings.Builder
}

func newTrial(t *testing.T) *trial {
	x := &trial{t: t, begun: time.Now()}
	x.Runner = &Runner{Log: slog.New(slog.NewTextHandler(x, nil)), OnPanic: func(loop string) {
		x.note("told " +
			loop)
	}}
	return x
}

func (x *trial) Write(b []byte) (int, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.printed.Write(b)
}

func (x *trial) run(loops ...Loop) {
	ctx, cancel := context.WithCancel(x.t.Context())
	var work sync.WaitGroup
	work.Go(func() { x.Run(ctx, loops...) })
	x.stop = func() { cancel(); work.Wait() }
	x.t.Cleanup(x.stop)
	synctest.Wait()
}

func (x *trial) note(what string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.notes = append(x.notes, fmt.Sprint(what, " ", time.Since(x.begun)))
}

func (x *trial) notesStep(context.Context) error { x.note("step"); return nil }

// after lets time pass, and compares what has happened since the last call.
func (x *trial) after(d time.Duration, want ...string) {
	x.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	x.mu.Lock()
	defer x.mu.Unlock()
	if diff := cmp.Diff(want, x.notes); diff != "" {
		x.t.Errorf("-want +got:\n%s", diff)
	}
	x.notes = nil
}

// TestWhenStepsAreDue: by the period, at once, by Wake, or a single time.
func TestWhenStepsAreDue(t *testing.T) {
	for name, c := range map[string]struct {
		loop  Loop
		wakes bool
		want  []string
	}{
		"period":      {Loop{Every: 2 * time.Second}, false, []string{"step 2s", "step 4s"}},
		"at once":     {Loop{Every: 2 * time.Second, AtOnce: true}, false, []string{"step 0s", "step 2s", "step 4s"}},
		"also woken":  {Loop{Every: 2 * time.Second}, true, []string{"step 1s", "step 2s", "step 4s"}},
		"only woken":  {Loop{}, true, []string{"step 1s"}},
		"single step": {Loop{}, false, []string{"step 0s"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x, l := newTrial(t), c.loop
				if l.Step = x.notesStep; c.wakes {
					wake := make(chan struct{}, 1)
					l.Wake = wake
					time.AfterFunc(time.Second, func() { wake <- struct{}{} })
				}
				x.run(l)
				x.after(5*time.Second, c.want...)
			})
		})
	}
}

// TestRuns: a run lasts while its condition holds. The goroutines of its steps end with it, before End is called.
func TestRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newTrial(t)
		var leads atomic.Bool
		var isFirst bool
		x.run(Loop{Every: time.Second, While: leads.Load,
			Begin: func() { x.note("begin"); isFirst = true }, End: func() { x.note("end") },
			Step: func(ctx context.Context) error {
				if x.note("step"); isFirst {
					Go(ctx, func() { <-ctx.Done(); x.note("helper ends") })
				}
				isFirst = false
				return nil
			}})
		x.after(time.Second)
		leads.Store(true)
		x.after(2*time.Second, "begin 2s", "step 2s", "step 3s")
		leads.Store(false)
		x.after(2*time.Second, "helper ends 4s", "end 4s")
		leads.Store(true)
		x.after(time.Second, "begin 6s", "step 6s")
		x.stop()
		x.after(time.Minute, "helper ends 6s", "end 6s")
	})
}

// TestStatus: an error does not stop the loop, and the last one is kept, unless the shutdown of the node has caused it.
func TestStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, steps := newTrial(t), 0
		x.run(Loop{Name: "trash", Every: time.Second, Step: func(ctx context.Context) error {
			switch steps++; steps {
			case 1:
				return errors.New("no leader")
			case 3:
				<-ctx.Done()
			}
			return ctx.Err()
		}})
		at := func(seconds time.Duration) time.Time { return x.begun.Add(seconds * time.Second) }
		want := Status{Name: "trash", Began: at(3), Ended: at(2), Error: "no leader", Failed: at(1)}
		x.after(5 * time.Second)
		if diff := cmp.Diff([]Status{want}, x.Status()); diff != "" {
			t.Error(diff)
		}
		x.stop()
		want.Ended = at(5)
		if diff := cmp.Diff([]Status{want}, x.Status()); diff != "" || x.Failing() != nil {
			t.Error(diff, x.Failing())
		}
	})
}

// TestPanicAnywhere: wherever a loop panics, that is reported and logged with its stack, and the loop goes on. Other
// loops notice nothing.
func TestPanicAnywhere(t *testing.T) {
	for _, where := range []string{"While", "Begin", "Step", "Group", "Go", "End"} {
		t.Run(where, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := newTrial(t)
				var hasPanicked atomic.Bool
				var steps, others atomic.Int64
				bug := func(at string) {
					if at == where && !hasPanicked.Swap(true) {
						panic("a bug in " + at)
					}
				}
				x.run(Loop{Name: "buggy", Every: time.Second,
					While: func() bool { bug("While"); return time.Since(x.begun) != 3*time.Second },
					Begin: func() { bug("Begin") }, End: func() { bug("End") },
					Step: func(ctx context.Context) error {
						bug("Step")
						Go(ctx, func() { bug("Go") })
						var work panicguard.Group
						work.Go(func() { bug("Group") })
						work.Wait()
						steps.Add(1)
						return nil
					}},
					Loop{Name: "other", Every: time.Second,
						Step: func(context.Context) error { others.Add(1); return nil }})
				if where == "End" {
					x.after(10*time.Second, "told buggy 3s")
				} else {
					x.after(10*time.Second, "told buggy 1s")
				}
				before := steps.Load()
				x.after(5 * time.Second)
				if steps.Load() != before+5 || others.Load() != 15 || !slices.Equal(x.Failing(), []string{"buggy"}) {
					t.Errorf("%d more steps, %d of the other loop: %+v", steps.Load()-before, others.Load(), x.Status())
				}
				x.stop()
				if log := x.printed.String(); !strings.Contains(log, "a bug in "+where) ||
					!strings.Contains(log, "runner_test.go") {
					t.Error(log)
				}
			})
		})
	}
}

// TestBackoff: the backoff after panics doubles up to a minute, and only the first panic is reported. After an hour
// without one the loop is healthy again. The step after a panic waits for no Wake.
func TestBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, wake := newTrial(t), make(chan struct{}, 1)
		var isRepaired atomic.Bool
		x.run(Loop{Name: "buggy", Wake: wake, AtOnce: true, Step: func(context.Context) error {
			if x.note("step"); !isRepaired.Load() {
				panic("a bug")
			}
			return nil
		}})
		x.after(200*time.Second, "step 0s", "told buggy 0s", "step 1s", "step 3s", "step 7s", "step 15s", "step 31s",
			"step 1m3s", "step 2m3s", "step 3m3s")
		isRepaired.Store(true)
		x.after(time.Hour-20*time.Second, "step 4m3s")
		if s := x.Status()[0]; s.Panics != 9 || len(x.Failing()) != 1 {
			t.Errorf("%+v", s)
		}
		if x.after(time.Minute); x.Failing() != nil {
			t.Error("the loop still fails")
		}
		isRepaired.Store(false)
		wake <- struct{}{}
		x.after(time.Second, "step 1h4m0s", "told buggy 1h4m0s", "step 1h4m1s")
		x.stop()
		if n := strings.Count(x.printed.String(), "stack="); n != 2 {
			t.Errorf("the log has %d stacks", n)
		}
	})
}

// TestPanicKeepsPeriod: a loop that panics makes its steps no more often than one that works.
func TestPanicKeepsPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newTrial(t)
		x.run(Loop{Name: "buggy", Every: 10 * time.Minute, Step: func(context.Context) error {
			x.note("step")
			panic("a bug")
		}})
		x.after(35*time.Minute, "step 10m0s", "told buggy 10m0s", "step 20m0s", "step 30m0s")
	})
}

// TestStopTimeout: the shutdown of the node waits for a step that hangs, but no longer than the loop's StopTimeout.
func TestStopTimeout(t *testing.T) {
	for timeout, want := range map[time.Duration]time.Duration{0: time.Hour, time.Second: time.Minute + time.Second} {
		synctest.Test(t, func(t *testing.T) {
			x := newTrial(t)
			x.run(Loop{StopTimeout: timeout, Step: func(context.Context) error { time.Sleep(time.Hour); return nil }})
			x.after(time.Minute)
			if x.stop(); time.Since(x.begun) != want {
				t.Errorf("with a patience of %v the node ends after %v", timeout, time.Since(x.begun))
			}
			x.after(time.Hour)
		})
	}
}

func TestLoopRestsUntilItsConditionIsAnnounced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var leads atomic.Bool
		var checks atomic.Int32

		x := newTrial(t)
		x.RecheckEvery = time.Hour
		x.run(Loop{Every: time.Second, Step: x.notesStep, End: func() { x.note("end") },
			While: func() bool { checks.Add(1); return leads.Load() }})

		x.after(time.Minute + time.Second/2)
		if got := checks.Load(); got > 2 {
			t.Errorf("expected at most 2 checks of the condition in a minute, got %d", got)
		}

		leads.Store(true)
		x.Recheck()
		x.after(time.Second, "step 1m1s")

		x.Recheck()
		x.after(time.Second, "step 1m2s")

		leads.Store(false)
		x.Recheck()
		x.after(0, "end 1m2.5s")
	})
}

func TestRestingLoopNoticesAChangeThatNobodyAnnounces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var leads atomic.Bool

		x := newTrial(t)
		x.RecheckEvery = 2500 * time.Millisecond
		x.run(Loop{Every: time.Second, While: leads.Load, Step: x.notesStep})

		x.after(1500 * time.Millisecond)
		leads.Store(true)
		x.after(2*time.Second, "step 3s")
	})
}
