package cluster

import (
	"testing"
	"time"
)

func TestReturningNodeCatchesUpWhileNoCommandsArrive(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		const missed = 20 * appendBatchEntries

		lead, followers := s.formSettled(t, 3)
		returning := followers[0]

		returning.stop()
		time.Sleep(time.Second) // virtual time

		for range missed {
			if err := <-lead.beginProposal("missed"); err != nil {
				t.Fatalf("want the leader to take commands: %v", err)
			}
		}

		last := lead.c.LastIndex()
		returning.start()
		time.Sleep(time.Second) // virtual time

		if got := returning.c.LastIndex(); got < last {
			t.Errorf("a second after its start the node lacks %d of %d entries, want none", last-got, missed)
		}

		if err := lead.c.Transfer(t.Context(), returning.c.Self()); err != nil {
			t.Errorf("want the node to be able to take the leadership: %v", err)
		}
	})
}

func TestPipelineIsRefusedOnlyWhileALargeBacklogShrinks(t *testing.T) {
	steps := []struct {
		backlog   uint64
		isRefused bool
	}{
		{0, false},
		{appendBatchEntries, false},
		{5000, true},
		{800, true},
		{3, false},
		{900, true},
		{900, false}, // The commands arrive faster than single requests carry them.
		{2000, true},
	}

	var node catchUp
	for i, step := range steps {
		if got := node.continues(step.backlog); got != step.isRefused {
			t.Errorf("step %d, with a backlog of %d: refused %v, want %v", i, step.backlog, got, step.isRefused)
		}
	}

	node.restart()
	if !node.continues(5000) {
		t.Error("a node that was offline again gets the pipeline for its longer backlog, want a refusal")
	}
}
