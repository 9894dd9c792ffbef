package updates

import (
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/appliance/health"
)

func TestTaskOfAnUpdateHasItsResultUnderTheNextLeader(t *testing.T) {
	for want, meanwhile := range map[task.State]func(*site){
		api.TaskDone:      func(*site) {},
		api.TaskFailed:    func(s *site) { s.machine("b").failingAt = Install },
		api.TaskCancelled: func(s *site) { _ = s.service.CancelUpdates(t.Context()) }, // The result shows a failure.
	} {
		s := newSite(t)
		s.apply()
		s.tickUntil("w", health.UpdateInstalling)
		ref := task.Ref{Key: s.service.Tasks(s.state)[0].ID, Began: s.now}

		meanwhile(s)
		s.machine("a").cutPower(5)
		s.tick()
		if got := s.service.outcome(s.state, ref); s.leader.name != "b" || got.State == api.TaskDone {
			t.Errorf("expected no success at b while a is off, got %+v at %s", got, s.leader.name)
		}

		s.settle()
		if got := s.service.outcome(s.state, ref); got.State != want || !got.Ended {
			t.Errorf("expected the update to end as %s, got %+v", want, got)
		}
	}
}
