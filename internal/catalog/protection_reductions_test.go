package catalog

import (
	"testing"
	"time"
)

func TestOnlyAcknowledgementEndsReductionsThatWereSeen(t *testing.T) {
	s, now := Empty(), time.Date(2026, 12, 21, 8, 0, 0, 0, time.UTC)
	s.Upgraded = Version

	for _, step := range []struct {
		command Body
		want    OpenReductions
	}{
		{RecordReduction{now, "first"}, OpenReductions{1, now, "first"}},
		{RecordReduction{now.Add(time.Hour), "unseen"}, OpenReductions{2, now, "unseen"}},
		{AcknowledgeReductions{1}, OpenReductions{1, now, "unseen"}},
		{AcknowledgeReductions{2}, OpenReductions{}},
	} {
		var err error

		s, err = s.After(now, step.command)
		if err != nil || s.Reductions != step.want {
			t.Fatalf("expected %+v after %+v, got %+v and %v", step.want, step.command, s.Reductions, err)
		}
	}
}
