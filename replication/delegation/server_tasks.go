package delegation

import (
	"context"
	"fmt"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// This file has the jobs of a service: the leader's tasks, and the probes and isolation of a server that is cut off.

func (e RunTask) carryOutAt(s *Server) {
	s.addJob(e.Served, func(v *service, m *mirror.Mirror) { v.runTask(m, e) })
}

func (e Probe) carryOutAt(s *Server) {
	s.addJob(e.Served, func(_ *service, m *mirror.Mirror) {
		m.Submit(&block.Request{Op: block.Read, Owner: e, Done: func(r *block.Request) {
			s.step(func(c *ServerCore) { c.Probed(e.Served, r.Err) })
		}})
	})
}

// IsProbe tells whether a request to a mirror is a Probe, and so does not come from a host.
func IsProbe(r *block.Request) bool {
	_, is := r.Owner.(Probe)
	return is
}

func (e Isolate) carryOutAt(s *Server) {
	s.addJob(e.Served, func(v *service, m *mirror.Mirror) {
		s.cfg.Log.Warn("this node reaches neither a leader nor all replicas of a volume that it serves, so it sends "+
			"hosts to other nodes: check the network between the nodes", "volume", v.params.Volume.Name)
		v.observe(func(o Observer) { o.Isolated(v.params.Volume.ID) })
		m.FailHeldRequests()
	})
}

func (e Rejoin) carryOutAt(s *Server) {
	s.addJob(e.Served, func(v *service, _ *mirror.Mirror) {
		s.cfg.Log.Info("this node is still the one that serves a volume", "volume", v.params.Volume.Name)
		v.observe(func(o Observer) { o.Rejoined(v.params.Volume.ID, e.Committed) })
	})
}

// runTask does one of the leader's tasks. What may take long is left to a goroutine of its own.
func (v *service) runTask(m *mirror.Mirror, t RunTask) {
	switch t.Kind {
	case TaskStartResync:
		v.startResync(m, t)
	case TaskStopResync:
		if s, isThere := v.starting[t.Node]; isThere {
			s.stop()
			<-s.done
		}
		m.StopResync(t.Node)
	case TaskRetire:
		m.Retire(t.Node, t.Nodes)
	case TaskResize:
		m.Resize(t.Size, t.Padding)
		v.params.Volume.Size, v.params.Volume.Padding = t.Size, t.Padding
		v.notifyServing(m)
	case TaskSetDurability:
		v.setDurability(m, t.Memory, t.Volatile)
	case TaskPointStep:
		m.StepSnapshotPoint(*t.Point)
	case TaskSpaceReclaimed:
		m.SpaceReclaimed(t.Node, t.Reclaimed)
	case TaskStartScrub:
		v.reportOutcome(t, m.StartScrub(*t.Scrub))
	case TaskStopScrub:
		m.StopScrub()
	case TaskScrubWhole:
		m.ScrubWhole(t.Nodes)
	case TaskVerify:
		m.Verify(t.Ranges)
	case TaskReplace:
		v.helpers.Go(func() { v.reportOutcome(t, m.ReplaceUnreadable(v.ctx, t.Offset, t.Data)) })
	case TaskStartFlatten:
		v.reportOutcome(t, m.StartFlatten())
	case TaskStopFlatten:
		m.StopFlatten()
	case TaskDrain:
		v.helpers.Go(func() {
			if m.Drain(v.ctx) == nil {
				v.report(Report{Kind: ReportDrained}, nil)
			}
		})
	case TaskClose:
		v.end(t.Cause)
	default:
		v.reportOutcome(t, fmt.Errorf("node %s runs an older release, which does not know %q", v.s.cfg.Self, t.Kind))
	}
}

// reportOutcome reports the outcome of a task.
func (v *service) reportOutcome(t RunTask, err error) {
	v.report(Report{Kind: ReportDone, Task: t.Number}, err)
}

// startResync begins a resync, in a goroutine of its own. Opening a session with the target replica's node may take
// long, and must not delay later tasks, because hosts may be waiting for those.
func (v *service) startResync(m *mirror.Mirror, t RunTask) {
	ctx, stop := context.WithTimeout(v.ctx, t.Within)
	s := startingResync{stop, make(chan struct{})}
	v.starting[t.Joiner.Node] = s
	v.helpers.Go(func() {
		defer close(s.done)
		defer stop()
		v.reportOutcome(t, m.StartResync(ctx, *t.Joiner))
	})
}

// setDurability changes when writes are acknowledged. Hosts must know that there is a volatile cache before a write is
// acknowledged from memory.
func (v *service) setDurability(m *mirror.Mirror, memory, volatile bool) {
	v.params.Volume.Memory = memory
	if m.Geometry().Volatile != volatile {
		m.SetDurability(false, volatile)
		v.notifyServing(m)
	}
	m.SetDurability(memory, volatile)
}
