package updates

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/cluster"
)

// Job is one of the fixed jobs that root does for the node.
type Job string

// These are the jobs. Each can be repeated.
const (
	Check   Job = "check"   // reads the apt sources
	Install Job = "install" // installs all pending updates, and restarts nothing of pmsApp
	Restart Job = "restart" // reboots the machine if it needs that, and otherwise restarts the node
)

// Machine is what an Agent needs of the machine that it runs on.
type Machine interface {
	// Packages returns the state of the packages, without a record.
	Packages() (u health.Updates, isAppliance bool)
	// BootID returns a text that changes with each boot.
	BootID() string
	// Kernels returns the releases of the kernel that runs, and of the one that should start by default. The latter is
	// empty if the machine has no kernel of its own.
	Kernels() (running, newest string)
	// Run has root do a job, and waits for its end. The result failure is empty if the job has succeeded. With an error
	// the outcome is unknown.
	Run(ctx context.Context, job Job) (failure string, err error)
	// Load returns what Save has stored durably, or the zero value.
	Load() (Stored, error)
	Save(Stored) error
}

// Stored is what a node keeps of a rolling update.
type Stored struct {
	Record health.UpdateRecord `json:"record"`
	Boot   string              `json:"boot"` // the boot id when the record was written
}

// Order tells a node to replace its record, if that is still the one that the leader has seen.
type Order struct {
	From health.UpdateRecord `json:"from"`
	To   health.UpdateRecord `json:"to"`
}

// OrderMethod is the method of the call between nodes that carries an Order.
const OrderMethod cluster.Method[Order, struct{}] = "update-order"

// errRecordChanged is returned for an order that was derived from a former record.
var errRecordChanged = errors.New("the node's step in the update has changed meanwhile")

// AgentConfig has what an Agent needs of its node.
type AgentConfig struct {
	Name          string
	Machine       Machine
	InMaintenance func() bool // whether this node's catalog has this node in maintenance
	Now           func() time.Time
	Log           *slog.Logger
}

// Agent carries out a node's own part of a rolling update. Its methods are safe for concurrent use.
type Agent struct {
	cfg  AgentConfig
	wake chan struct{}

	// Reports read these two without a lock, so that they never wait for a disk.
	packages atomic.Pointer[health.Updates] // nil: the machine is no appliance
	record   atomic.Pointer[health.UpdateRecord]

	saving sync.Mutex // orders the changes of the record

	// restartedRun is the update for which this process has asked for a restart. Only the loop uses it.
	restartedRun string
}

// NewAgent returns the Agent of a process that has just started. Its Loop has to be run as well.
func NewAgent(cfg AgentConfig) *Agent {
	a := &Agent{cfg: cfg, wake: make(chan struct{}, 1)}
	packages := a.readPackages()
	stored, err := cfg.Machine.Load()
	if err != nil {
		cfg.Log.Warn("the record of the latest update is ignored", "error", err)
	}

	if stored.Record.Step == health.UpdateRestarting {
		stored.Record.Step = health.UpdateRecovering
		hasRebooted := stored.Boot != cfg.Machine.BootID()
		if packages.NeedsReboot && !hasRebooted {
			stored.Record.Step = health.UpdateInstalled // only the process has restarted
		}
		if hasRebooted && stored.Record.Failure.Reason == "" {
			stored.Record.Failure = a.kernelFailure()
		}
	}
	a.record.Store(&stored.Record)

	return a
}

// kernelFailure returns a failure if the machine has not started its newest kernel, and otherwise the zero value.
func (a *Agent) kernelFailure() health.UpdateFailure {
	running, newest := a.cfg.Machine.Kernels()
	if newest == "" || running == newest {
		return health.UpdateFailure{}
	}

	return health.UpdateFailure{Node: a.cfg.Name,
		Reason: fmt.Sprintf("after its reboot it runs the kernel %s, and not the new %s", running, newest)}
}

// Report returns what the node reports about its updates, or nil if it is no appliance.
func (a *Agent) Report() *health.Updates {
	packages := a.packages.Load()
	if packages == nil {
		return nil
	}

	report := *packages
	report.Record = *a.record.Load()
	return &report
}

// HandleOrder carries out an order of the leader.
func (a *Agent) HandleOrder(_ context.Context, o Order) (struct{}, error) {
	if a.packages.Load() == nil {
		return struct{}{}, fmt.Errorf("%s is no appliance", a.cfg.Name)
	}

	return struct{}{}, a.change(func(r *health.UpdateRecord) bool {
		o.From.Changed, o.To.Changed = r.Changed, r.Changed
		if *r != o.From {
			return false
		}
		*r = o.To
		return true
	})
}

// Register implements subject.Subject.
func (a *Agent) Register(r *subject.Registry) {
	r.AddLoops(a.Loop())

	r.AddRPC(calls.Bind(OrderMethod, a.HandleOrder))
}

// Loop returns the loop that reads the state of the packages, and runs the job of the node's step.
func (a *Agent) Loop() base.Loop {
	return base.Loop{Name: "update-agent", Every: 5 * time.Second, Wake: a.wake, AtOnce: true,
		StopTimeout: time.Second, Step: a.step}
}

func (a *Agent) step(ctx context.Context) error {
	a.readPackages()

	switch r := *a.record.Load(); {
	case r.Step == health.UpdateChecking:
		return a.check(ctx, r)
	case r.Step == health.UpdateInstalling && r.Failure.Reason != "":
		return a.finish(r, health.UpdateInstalled, "")
	case r.Step == health.UpdateInstalling && a.cfg.InMaintenance():
		return a.install(ctx, r)
	case r.Step == health.UpdateRestarting && r.Failure.Reason == "" && a.cfg.InMaintenance():
		return a.restart(ctx, r)
	}

	return nil
}

func (a *Agent) check(ctx context.Context, r health.UpdateRecord) error {
	failure, err := a.cfg.Machine.Run(ctx, Check)
	if err != nil {
		return err
	}

	if a.readPackages().IsOutdated() && failure == "" {
		return a.finish(r, health.UpdateWaiting, "")
	}
	return a.finish(r, health.UpdateDone, failure)
}

func (a *Agent) install(ctx context.Context, r health.UpdateRecord) error {
	failure, err := a.cfg.Machine.Run(ctx, Install)
	if err != nil {
		return err
	}

	a.readPackages()
	return a.finish(r, health.UpdateInstalled, failure)
}

// restart asks only once. A missing answer is no failure, because the reboot may have ended the job.
func (a *Agent) restart(ctx context.Context, r health.UpdateRecord) error {
	if a.restartedRun == r.Run {
		return nil
	}
	a.restartedRun = r.Run

	failure, err := a.cfg.Machine.Run(ctx, Restart)
	if failure == "" {
		return err
	}
	return a.finish(r, health.UpdateInstalled, failure)
}

// finish ends the step of the record from, unless the leader has ended it meanwhile.
func (a *Agent) finish(from health.UpdateRecord, next health.UpdateStep, failure string) error {
	return a.change(func(r *health.UpdateRecord) bool {
		if r.Run != from.Run || r.Step != from.Step {
			return false
		}
		r.Step = next
		if failure != "" && r.Failure.Reason == "" {
			r.Failure = health.UpdateFailure{Node: a.cfg.Name, Reason: failure}
		}
		return true
	})
}

// change stores the record as edit leaves it. If edit returns false, nothing changes.
func (a *Agent) change(edit func(*health.UpdateRecord) bool) error {
	a.saving.Lock()
	defer a.saving.Unlock()

	before := *a.record.Load()
	after := before
	if !edit(&after) {
		return errRecordChanged
	}
	if after.Run != before.Run || after.Step != before.Step {
		after.Changed = a.cfg.Now().UTC()
	}

	if err := a.cfg.Machine.Save(Stored{Record: after, Boot: a.cfg.Machine.BootID()}); err != nil {
		return fmt.Errorf("storing the step of the update: %w", err)
	}
	a.record.Store(&after)
	a.cfg.Log.Info("update", "step", after.Step, "failure", after.Failure.Reason)

	select {
	case a.wake <- struct{}{}:
	default:
	}
	return nil
}

func (a *Agent) readPackages() health.Updates {
	packages, isAppliance := a.cfg.Machine.Packages()
	if isAppliance {
		a.packages.Store(&packages)
	} else {
		a.packages.Store(nil)
	}

	return packages
}
