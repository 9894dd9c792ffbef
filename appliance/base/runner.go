package base

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/await/tick"
	"github.com/pmsapp/pmsapp/internal/panicguard"
)

const (
	// After a panic a loop backs off for firstBackoff. Each further panic doubles that time, up to maxBackoff.
	firstBackoff, maxBackoff = time.Second, time.Minute
	// failingFor is how long a loop counts as failing after a panic. Further panics in that time are not reported
	// again.
	failingFor = time.Hour
)

// Runner runs the loops of a node. Its methods are safe for concurrent use.
type Runner struct {
	Log *slog.Logger
	// OnPanic is called with the name of a loop that has panicked, unless the loop was failing already.
	OnPanic func(loop string)
	// RecheckEvery lets a loop rest while its condition While is false. It then waits for Recheck, which is also called
	// at this interval, in case a change was not announced. With 0 each loop checks its condition at its own period.
	RecheckEvery time.Duration

	mu  sync.Mutex // guards the slice below, and the status of each loop in it
	all []*runningLoop
}

// Status describes the latest step, error and panic of a background loop.
type Status struct {
	Name string `json:"name"`
	// Began and Ended are the times of the last step. A step is under way if Began is the later one.
	Began    time.Time `json:"began,omitzero"`
	Ended    time.Time `json:"ended,omitzero"`
	Error    string    `json:"error,omitempty"` // of the last step that has failed
	Failed   time.Time `json:"failed,omitzero"` // when that step ended
	Panics   int       `json:"panics,omitempty"`
	Panicked time.Time `json:"panicked,omitzero"` // when the last panic happened
}

// isFailing tells whether the loop has panicked within the last failingFor.
func (s Status) isFailing() bool { return s.Panics > 0 && time.Since(s.Panicked) < failingFor }

// runningLoop is a loop that a Runner has started.
type runningLoop struct {
	Loop
	runner  *Runner
	ticker  *tick.Ticker  // for Every, or nil
	recheck chan struct{} // signals that While may have another result; capacity 1
	status  Status
	backoff time.Duration // how long the loop waited after its last panic; Runner.mu guards it
}

// Run runs loops until ctx ends, and returns when they have ended.
func (r *Runner) Run(ctx context.Context, loops ...Loop) {
	if r.RecheckEvery > 0 {
		recheck := func(context.Context) error { r.Recheck(); return nil }
		loops = append(slices.Clip(loops), Loop{Name: "conditions", Every: r.RecheckEvery, Step: recheck})
	}

	var work sync.WaitGroup
	for _, loop := range loops {
		l := &runningLoop{Loop: loop, runner: r, recheck: make(chan struct{}, 1), status: Status{Name: loop.Name}}
		r.mu.Lock()
		r.all = append(r.all, l)
		r.mu.Unlock()
		ended := make(chan struct{})
		go func() { defer close(ended); l.runUntilDone(ctx) }() // ends with ctx, or when a disk that hangs has answered
		work.Go(func() { l.awaitEnd(ctx, ended) })
	}
	work.Wait()
}

// Recheck makes each loop check its condition While, as soon as it is between two steps. It does not block.
func (r *Runner) Recheck() {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, l := range r.all {
		if l.While != nil && len(l.recheck) == 0 { // Nobody else sends, so there is room.
			l.recheck <- struct{}{}
		}
	}
}

// Status returns the status of each loop, in the order in which they were given to Run.
func (r *Runner) Status() (all []Status) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, l := range r.all {
		all = append(all, l.status)
	}
	return all
}

// Failing returns the sorted names of the loops that have panicked within the last failingFor.
func (r *Runner) Failing() (names []string) {
	for _, s := range r.Status() {
		if s.isFailing() {
			names = append(names, s.Name)
		}
	}
	slices.Sort(names)
	return names
}

// awaitEnd returns when the loop has ended, or when its StopTimeout is over.
func (l *runningLoop) awaitEnd(ctx context.Context, ended <-chan struct{}) {
	var enough <-chan time.Time
	for stops := ctx.Done(); ; stops = nil {
		select {
		case <-ended:
			return
		case <-enough:
			return
		case <-stops:
			if l.StopTimeout > 0 {
				enough = time.After(l.StopTimeout)
			}
		}
	}
}

// runUntilDone runs the loop until ctx ends, and restarts it after a panic. A loop with neither Every nor Wake ends as
// soon as its one step has returned.
func (l *runningLoop) runUntilDone(ctx context.Context) {
	if l.Every > 0 {
		l.ticker = tick.New(l.Every)
	}

	// After a panic the next step does not wait for Wake, because the failed step may have consumed the last signal.
	for atOnce := l.AtOnce || l.isSingle(); atOnce || l.awaitStep(ctx, nil); {
		atOnce = l.callGuarded(ctx, func() {
			l.runOnce(ctx)
			l.rest(ctx)
		})
	}
}

func (l *runningLoop) isSingle() bool { return l.Every == 0 && l.Wake == nil }

func (l *runningLoop) holds() bool { return l.While == nil || l.While() }

func (l *runningLoop) nextTick() <-chan time.Time {
	if l.ticker == nil {
		return nil
	}

	return l.ticker.Next()
}

// awaitStep waits until the next step is due. It returns false if there is none, or if While is false at a signal on
// recheck.
func (l *runningLoop) awaitStep(ctx context.Context, recheck <-chan struct{}) bool {
	for !l.isSingle() {
		select {
		case <-ctx.Done():
		case <-l.nextTick():
		case <-l.Wake:
		case <-recheck:
			if l.holds() {
				continue
			}

			return false
		}

		return ctx.Err() == nil
	}

	return false
}

// rest waits until While holds. Meanwhile nobody receives the loop's ticks, so they wake no thread.
func (l *runningLoop) rest(ctx context.Context) {
	for l.runner.RecheckEvery > 0 && !l.isSingle() && ctx.Err() == nil && !l.holds() {
		select {
		case <-ctx.Done():
		case <-l.recheck:
		}

		select {
		case <-l.nextTick(): // A missed tick would make all loops of a new leader compete with its take-over.
		default:
		}
	}
}

// runOnce runs the loop for as long as its condition While holds: it calls Begin, then Step each time a step is due,
// and finally End. It does nothing if While is false at the start.
func (l *runningLoop) runOnce(ctx context.Context) {
	if !l.holds() {
		return
	}
	if l.End != nil {
		defer l.End()
	}
	this := &loopRun{loop: l}
	defer this.work.Wait()
	ctx, cancel := context.WithCancel(context.WithValue(ctx, runKey{}, this))
	defer cancel()
	if l.Begin != nil {
		l.Begin()
	}
	for more := true; more; more = l.awaitStep(ctx, l.recheck) && l.holds() {
		l.step(ctx)
	}
}

func (l *runningLoop) step(ctx context.Context) {
	l.updateStatus(func(s *Status) { s.Began = time.Now() })
	defer l.updateStatus(func(s *Status) { s.Ended = time.Now() })
	if err := l.Step(ctx); err != nil && ctx.Err() == nil {
		l.runner.Log.Debug("a step of a background loop has failed; it is tried again", "loop", l.Name, "err", err)
		l.updateStatus(func(s *Status) { s.Error, s.Failed = err.Error(), time.Now() })
	}
}

func (l *runningLoop) updateStatus(change func(*Status)) {
	l.runner.mu.Lock()
	defer l.runner.mu.Unlock()
	change(&l.status)
}

// callGuarded calls f. If f panics, it reports that, backs off, and returns whether ctx still allows another attempt.
func (l *runningLoop) callGuarded(ctx context.Context, f func()) (again bool) {
	p := panicguard.Catch(f)
	if p == nil {
		return false
	}
	var (
		isNew bool
		rest  time.Duration
	)
	l.updateStatus(func(s *Status) {
		if isNew = !s.isFailing(); isNew {
			l.backoff = 0
		}
		l.backoff = min(max(2*l.backoff, firstBackoff), maxBackoff)
		rest, s.Panics, s.Panicked = l.backoff, s.Panics+1, time.Now()
	})
	if isNew {
		l.runner.Log.Error("a background loop has panicked, and restarts", "loop", l.Name, "panic", p.Value,
			"stack", p.Stack)
		l.runner.OnPanic(l.Name)
	} else { // no stack trace: one a minute would soon push everything else out of the log
		l.runner.Log.Error("a background loop has panicked again", "loop", l.Name, "panic", p.Value)
	}
	return await.Sleep(ctx, max(rest, min(l.Every, failingFor/2)))
}

// loopRun is one period in which a loop is active, from Loop.Begin to Loop.End.
type loopRun struct {
	loop *runningLoop
	work sync.WaitGroup // the goroutines that Go has started
}

type runKey struct{}

// Go calls f in a goroutine that outlasts the step, and belongs to the step's run. ctx must come from the context of
// that step, and f must return when ctx ends. If f panics, that counts as a panic of the loop, and f is called again
// after a backoff. The steps and the other goroutines of the run go on.
func Go(ctx context.Context, f func()) {
	r := ctx.Value(runKey{}).(*loopRun)
	r.work.Go(func() {
		for r.loop.callGuarded(ctx, f) {
		}
	})
}
