package target

import (
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/await"
)

// TestFreeHandledTaskDuringReset: the reader ends in the middle of a task, and another session's reset stops that task.
// Only one of them frees it. The race detector would find a mistake.
func TestFreeHandledTaskDuringReset(t *testing.T) {
	task := &Task{stage: postponed, immediate: true}
	s := &session{tasks: map[uint32]*Task{0: task}, handling: task, recentlyAborted: abortedTags{tags: make([]uint32,
		1)},
		srv: &Server{budget: newMemoryBudget(DefaultLimits())}}
	var reader sync.WaitGroup
	reader.Go(s.freeHandledTask)
	await.Within(t.Context(), time.Minute, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.handling == nil
	})
	s.stopTasks(func(*Task) bool { return true })
	if reader.Wait(); len(s.free) != 1 {
		t.Errorf("the task was freed %d times", len(s.free))
	}
}

// TestResetBeforeAccept: a reset by another session stops a command just before the nexus accepts it. The next command
// with the same CmdSN must not be ignored. If the stopped command was an immediate one, that is the very next command.
func TestResetBeforeAccept(t *testing.T) {
	task := &Task{stage: early, immediate: true, cmdSN: 7}
	s := &session{tasks: map[uint32]*Task{0: task}, handling: task, recentlyAborted: abortedTags{tags: make([]uint32,
		1)},
		window: newCommandWindow(7, minQueue)}
	if s.abortForOtherNexus(func(*Task) bool { return true }); s.window.classify(7) != vNow {
		t.Error("the next command is ignored")
	}
}
