package delegation

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

const (
	// openWait is how long a mirror that is being opened waits for its sessions with the nodes. It is less than the 2 s
	// that the leader allows for the whole opening.
	openWait = time.Second
	// closeTimeout is how long a mirror that is being closed waits for the disks. After that the sessions are closed,
	// if no other mirror uses them.
	closeTimeout = time.Second
)

// service is a volume that this node serves. One goroutine opens its mirror, does the jobs that the core asks for in
// their order, and closes the mirror.
type service struct {
	s      *Server
	served *Served
	params mirror.Params           // with the present size and durability
	ctx    context.Context         // ends when the service has to end
	end    context.CancelCauseFunc // ends it
	wake   chan struct{}           // there are jobs

	helpers  sync.WaitGroup // tasks that take long
	starting map[ids.Node]startingResync

	// Server.mu guards the fields below.
	m         *mirror.Mirror // nil while it is not open
	jobs      []job
	proposals map[uint64]chan ProposalOutcome // buffered channels for pending outcomes, by number
}

// job is something that the goroutine of a service does while the mirror is open.
type job func(*service, *mirror.Mirror)

// startingResync is a resync whose joiner the mirror is trying to reach.
type startingResync struct {
	stop context.CancelFunc
	done chan struct{} // closed when it has begun, or has failed
}

func (e BeginService) carryOutAt(s *Server) {
	v := &service{s: s, served: e.Served, params: e.Served.Params, wake: make(chan struct{}, 1),
		starting: map[ids.Node]startingResync{}, proposals: map[uint64]chan ProposalOutcome{}}
	v.ctx, v.end = context.WithCancelCause(context.Background())
	s.services[e.Served] = v
	s.work.Go(v.run)
}

func (e EndService) carryOutAt(s *Server) { s.services[e.Served].end(e.Cause) }

// addJob queues a job for the goroutine of a service, and wakes that goroutine. The caller holds mu.
func (s *Server) addJob(served *Served, j job) {
	v := s.services[served]
	v.jobs = append(v.jobs, j)
	select {
	case v.wake <- struct{}{}:
	default:
	}
}

// run is the goroutine of a service. It opens the mirror, executes jobs until the service ends, closes the mirror, and
// has the end reported to the leader.
func (v *service) run() {
	x := v.s.sessionsOf(v.served.Service.Epoch)
	release := sync.OnceFunc(func() { v.s.releaseSessions(x) })
	m, cause := v.openMirror(serviceSessions{x, v.served.Service})
	if m != nil {
		v.notifyServing(m)
		geometry := m.Geometry()
		v.s.step(func(c *ServerCore) { c.Opened(v.served, geometry) })
		cause = v.serve(m)
		v.setMirror(nil)
		v.observe(func(o Observer) { o.NotServing(v.params.Volume.ID, cause.Error()) })
	}
	v.end(cause)
	v.s.step(func(c *ServerCore) { c.Withdrawn(v.served) })
	if m != nil {
		late := time.AfterFunc(closeTimeout, release)
		m.Close(cause)
		late.Stop()
	}
	v.helpers.Wait()
	release()
	v.s.step(func(c *ServerCore) {
		c.Closed(v.served, cause)
		delete(v.s.services, v.served)
	})
}

// openMirror opens the mirror. First it opens a session with this node itself, which checks that the node accepts the
// service's epoch and generation. If the node knows a newer one, the TaskOpen is obsolete, and the volume must not be
// offered to hosts.
func (v *service) openMirror(l serviceSessions) (*mirror.Mirror, error) {
	ctx, cancel := context.WithTimeout(v.ctx, openWait)
	defer cancel()
	if _, err := l.Session(ctx, v.params.Self); err != nil {
		return nil, fmt.Errorf("the volume cannot be served: %w", err)
	}
	c := mirror.Config{Params: v.params, Sessions: l, Catalog: proposer{v}, Log: v.s.cfg.Log, Budget: v.s.cfg.Budget,
		Notify: func(n mirror.Notice) { v.report(Report{Kind: ReportNotice, Notice: &n}, nil) },
		Resynced: func(n ids.Node, s mirror.ResyncStatus, err error) {
			v.report(Report{Kind: ReportResynced, Node: n, Resync: &s}, err)
		},
		PointStepDone: func(x mirror.PointReport) { v.report(Report{Kind: ReportPointStep, Point: &x}, nil) },
		Flattened: func(s mirror.FlattenStatus, err error) {
			v.report(Report{Kind: ReportFlattened, Flatten: &s}, err)
		},
	}
	if v.served.WaitsForSpace {
		c.RequestSpace = func(n ids.Node) { v.report(Report{Kind: ReportRequestsSpace, Node: n}, nil) }
	}
	m, err := v.s.cfg.Open(ctx, c)
	if err != nil {
		return nil, err
	}
	v.setMirror(m)
	return m, nil
}

func (v *service) setMirror(m *mirror.Mirror) {
	v.s.mu.Lock()
	defer v.s.mu.Unlock()
	v.m = m
}

// observe calls a method of the Observer.
func (v *service) observe(notify func(Observer)) {
	v.s.observing.Lock()
	defer v.s.observing.Unlock()
	notify(v.s.cfg.Observer)
}

// notifyServing tells the Observer about the mirror, or that its geometry has changed.
func (v *service) notifyServing(m *mirror.Mirror) {
	v.observe(func(o Observer) { o.Serving(v.params.Volume, m) })
}

// report sends a report to the leader.
func (v *service) report(r Report, err error) {
	v.s.step(func(c *ServerCore) { c.Report(v.served, r, err) })
}

// serve executes the queued jobs in order until the service or its mirror ends. It returns the cause of the end.
func (v *service) serve(m *mirror.Mirror) error {
	for {
		select {
		case <-v.ctx.Done():
			return context.Cause(v.ctx)
		case <-m.Done():
			return m.Err()
		case <-v.wake:
		}
		v.s.mu.Lock()
		jobs := v.jobs
		v.jobs = nil
		v.s.mu.Unlock()
		for _, j := range jobs {
			if v.ctx.Err() == nil {
				j(v, m)
			}
		}
	}
}

// proposer gives the mirror of a service access to the leader's catalog. It implements catalog.Proposer.
type proposer struct{ *service }

// View panics. It exists only to satisfy catalog.Proposer: a mirror proposes commands, but never reads the catalog.
func (proposer) View() *catalog.View { panic("a mirror does not read the catalog") }

// Propose asks the leader to commit a catalog command, and waits for the outcome. If ctx or the service ends before the
// answer, the error is catalog.ErrUnknown: the command may still be committed.
func (v *service) Propose(ctx context.Context, b catalog.Body) (_ catalog.Result, err error) {
	var number uint64
	answer := make(chan ProposalOutcome, 1)
	v.s.step(func(c *ServerCore) {
		if number, err = c.Propose(v.served, b); err == nil {
			v.proposals[number] = answer
		}
	})
	if err != nil {
		return catalog.Result{}, err
	}
	select {
	case a := <-answer:
		return a.Result, a.Err
	case <-ctx.Done():
		err = context.Cause(ctx)
	case <-v.ctx.Done():
		err = context.Cause(v.ctx)
	}
	v.s.mu.Lock()
	defer v.s.mu.Unlock()
	delete(v.proposals, number)
	return catalog.Result{}, fmt.Errorf("%w: %w", catalog.ErrUnknown, err)
}

func (e ProposalOutcome) carryOutAt(s *Server) {
	v := s.services[e.Served]
	if answer := v.proposals[e.Number]; answer != nil { // otherwise its caller has given up
		delete(v.proposals, e.Number)
		answer <- e
	}
}
