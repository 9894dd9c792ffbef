// Package power shuts a node or the cluster down cleanly when the battery of the UPS is low, and starts the node again
// when mains power has returned. Package ups talks to the NUT server.
package power

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/appliance/nodes/systemd"
	"github.com/pmsapp/pmsapp/appliance/nodes/ups"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Node is what a Monitor needs of a running node.
type Node struct {
	Self   ids.Node
	State  func() *catalog.State
	Events *events.Log
	Stop   func() // stops this node
	Admin  interface {
		Leading() bool
		ShutdownCluster(ctx context.Context, request string) error
		Forward(ctx context.Context, to string, c api.Call) (api.Reply, error)
	}
}

// Monitor follows the UPS of a node. Its methods are safe for concurrent use.
type Monitor struct {
	File config.UPS // applies unless an admin has set a UPS for the node
	Log  *slog.Logger

	session *ups.Session // with the UPS's NUT server; nil: there is no UPS. It belongs to the loop.

	mu      sync.Mutex // guards the fields below
	current settings
	fault   warning.UPSFault // a warning for the status; its text is empty if there is none
	// loginFault is a warning for the status. It says why the NUT server refuses this node's login. Without a login,
	// that server does not wait for the node before it cuts the power.
	loginFault      string
	mainsFailed     bool      // the mains have failed, or the UPS is about to be switched off
	mainsReturnedAt time.Time // when the mains returned; zero: they have not failed since the start
}

// update updates the Monitor's state after the state of the UPS has changed.
func (p *Monitor) update(news ups.Change, trouble string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault = warning.UPSFault{Cause: warning.UPSUnknown, Summary: trouble}
	switch news {
	case ups.OnBattery:
		p.mainsFailed, p.fault.Cause = true, warning.UPSBattery
	case ups.Ending, ups.Forced:
		p.mainsFailed, p.fault.Cause = true, warning.UPSEnding
	case ups.OnLine:
		p.mainsFailed, p.mainsReturnedAt = false, time.Now()
	}
}

// CausedShutdown reports whether a shutdown that ends now was caused by a power failure. It also returns true shortly
// after the mains have returned, because this or another node may have decided to shut down before that.
func (p *Monitor) CausedShutdown(now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mainsFailed || !p.mainsReturnedAt.IsZero() && now.Sub(p.mainsReturnedAt) < shutdownTimeout+
		systemd.StopLimit
}

// Faults returns what is wrong with the UPS now.
func (p *Monitor) Faults() (all []warning.UPSFault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.fault.Summary != "" {
		all = append(all, p.fault)
	}
	if p.loginFault != "" {
		all = append(all, warning.UPSFault{Cause: warning.UPSLogin, Summary: p.loginFault})
	}
	return all
}

// watch follows the UPS until the context unchanged ends. When the battery is low, hosts get the configured time to
// shut down, and then the cluster shuts down. If the mains return within that time, nothing happens. A shutdown that
// has begun ends only with ctx.
func (p *Monitor) watch(ctx, unchanged context.Context, n Node) {
	var c countdown
	defer func() { c.stop() }()
	ups.Watch(unchanged, ups.Config{Session: p.session, Refused: func(why error) { p.loginRefused(n, why) },
		Notify: func(news ups.Change,
			why error) {
			e, trouble := describeChange(news, p.settings().UPS, why)
			p.update(news, trouble)
			p.record(n, e)
			switch news {
			case ups.OnLine:
				c.stop()
				c = countdown{}
			case ups.Ending, ups.Forced:
				if c.cancelled == nil {
					c = newCountdown()
					shutdown, begun := p.newShutdown(n), c
					base.Go(ctx, func() { shutdown.run(ctx, begun) })
				}
				if news == ups.Forced {
					close(c.forced)
				}
			}
		}})
}

func (p *Monitor) record(n Node, e event.Event) {
	e.Node = n.Self
	n.Events.Add(e)
	p.Log.Warn("UPS", "ups", p.settings().Name, "news", e.Text())
}

// loginRefused reports that the UPS's server refuses this node's login or, if why is nil, that it accepts it again.
func (p *Monitor) loginRefused(n Node, why error) {
	e := event.Event{Kind: event.PowerBack, Args: event.Args{Case: event.Login, Name: p.settings().Name}.With(why)}
	trouble := ""
	if why != nil {
		e.Kind = event.PowerUnknown
		trouble = e.Text()
	}
	p.mu.Lock()
	p.loginFault = trouble
	p.mu.Unlock()
	p.record(n, e)
}

// describeChange describes a change of the UPS's state as an event, and as a warning that is shown as long as the state
// lasts.
func describeChange(news ups.Change, c config.UPS, why error) (e event.Event, trouble string) {
	e.Args = event.Args{Name: c.Name, IsAlone: c.Feeds == config.FeedsNode}
	switch news {
	case ups.OnBattery:
		e.Kind = event.PowerBattery
	case ups.Ending:
		e.Kind, e.Args.Wait = event.PowerEnding, c.Wait.Seconds()
	case ups.Forced:
		e.Kind, e.Args.Case, e.Args.Wait = event.PowerEnding, event.Forced, min(c.Wait, forcedWait).Seconds()
	case ups.LeftOver:
		e.Kind, e.Args.Case = event.PowerUnknown, event.Forced
	case ups.Silent:
		e.Kind, e.Args = event.PowerUnknown, e.Args.With(why)
	default:
		e.Kind = event.PowerBack
		return e, ""
	}
	return e, e.Text()
}

// countdown is the time between a low battery and the beginning of the shutdown. Hosts use it to shut down.
type countdown struct {
	cancelled chan struct{} // closed when the mains have returned, or the node stops
	forced    chan struct{} // closed when NUT is about to switch the UPS off
}

func newCountdown() countdown { return countdown{make(chan struct{}), make(chan struct{})} }

func (c countdown) stop() {
	if c.cancelled != nil {
		close(c.cancelled)
	}
}

// expires waits for the grace period of the hosts, or for less if NUT is about to switch the UPS off. It returns false
// if the mains return before that.
func (c countdown) expires(wait time.Duration) bool {
	begun, end, forced := time.Now(), time.NewTimer(wait), c.forced
	defer end.Stop()
	for {
		select {
		case <-end.C:
			return true
		case <-forced:
			forced = nil
			end.Reset(min(wait-time.Since(begun), forcedWait))
		case <-c.cancelled:
			return false
		}
	}
}

// forcedWait is how much time hosts have when NUT is about to switch the UPS off. NUT waits 15 s for its clients
// (HOSTSYNC in upsmon.conf(5)), and it takes up to 5 s to close the volumes.
const forcedWait = 10 * time.Second

// powerShutdown shuts the cluster or only this node down when the battery is low, after a grace period for the hosts.
type powerShutdown struct {
	wait time.Duration // how long hosts have to shut down
	// Only the leader can shut the cluster down. The function leads reports whether this node is the leader. If it is,
	// shutDownHere shuts the cluster down. Otherwise requestShutdown asks the leader to do so. If requestShutdown is
	// nil, only this node is shut down.
	leads           func() bool
	shutDownHere    func(context.Context) error
	requestShutdown func(context.Context) (api.Reply, error)
	stop            func() // ends this node
	log             *slog.Logger
}

func (p *Monitor) newShutdown(n Node) powerShutdown {
	o := powerShutdown{wait: p.settings().Wait, stop: n.Stop, log: p.Log}
	if p.settings().Feeds == config.FeedsCluster {
		request := ids.New().String()
		o.leads = n.Admin.Leading
		o.shutDownHere = func(ctx context.Context) error { return n.Admin.ShutdownCluster(ctx, request) }
		o.requestShutdown = func(ctx context.Context) (api.Reply, error) {
			return n.Admin.Forward(ctx, "", api.Call{Method: "POST", Path: "/v1/cluster/shutdown", Request: request})
		}
	}
	return o
}

// run waits for the grace period of the hosts, and then shuts down what the UPS feeds. If the mains return before that,
// nothing happens. Once the shutdown has begun it is completed: a cluster of which only a part has shut down serves
// nobody.
func (o powerShutdown) run(ctx context.Context, c countdown) {
	if !c.expires(o.wait) {
		return
	}
	if o.requestShutdown != nil {
		if err := o.shutDown(ctx); err != nil {
			o.log.Error("the cluster could not be shut down, so only this node ends", "err", err)
		}
	}
	o.stop()
}

const (
	// shutdownTimeout is how long the node tries to get the cluster shut down, since the battery does not last long.
	shutdownTimeout = 20 * time.Second
	// leaderPause is the time between two attempts to find a leader. The former one may just have lost its power.
	leaderPause = time.Second
)

// shutDown makes the leader close all volumes and stop all nodes.
func (o powerShutdown) shutDown(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, shutdownTimeout)
	defer cancel()
	for {
		if o.leads() {
			return o.shutDownHere(ctx)
		}
		r, err := o.requestShutdown(ctx)
		switch {
		case err == nil && r.Status/100 != 2:
			return fmt.Errorf("the leader refused: %s", r.Body)
		case err == nil:
			return nil
		}
		if !await.Sleep(ctx, leaderPause) {
			return err
		}
	}
}

// errMainsBack exits the process of a node that was shut down by its UPS. The service manager then starts a new one.
var errMainsBack = errors.New("the UPS has mains power again, so this node starts again")

// AwaitMains waits for mains power after a low battery has shut this node down. All volumes are closed and all data is
// durable, so the UPS may cut the power now; when the power returns, the machine starts the service again. But if the
// UPS does not cut the power, nothing would start the service. So the process stays, waits until the mains are reliable
// again, and returns errMainsBack, after which the service manager starts a new process. It returns nil if ctx ends
// before: the machine is turned off, or an admin stops the service.
//
// The waiting cannot be left to a new process, which would not know of the shutdown. Once the NUT server is off, such a
// process would serve volumes on the remaining battery charge.
func (p *Monitor) AwaitMains(ctx context.Context) error {
	p.Log.Warn("the power has failed, and everything is closed; this node serves again when there is mains power",
		"ups", p.settings().Name)
	name, err := config.ParseUPSName(p.settings().Name)
	if err != nil {
		return err
	}
	session := ups.NewSession(name, ups.Login{}) // without a login, so that the server does not wait for this node
	defer session.Close()
	ups.AwaitMains(ctx, ups.Config{Session: session})
	if ctx.Err() != nil {
		return nil
	}
	return errMainsBack
}
