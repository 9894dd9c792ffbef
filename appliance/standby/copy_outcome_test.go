package standby

import (
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

func TestOnlyANewWholePointEndsACopyThatHasNoRecord(t *testing.T) {
	st, made := catalog.Empty(), time.Unix(1.8e9, 0)
	st.Pairing.Primary = &catalog.PrimarySite{}
	st.Pairing.Points = []catalog.RecoveryPoint{{Whole: true, Made: made}}
	ref := task.Ref{Key: copyKey(st)}

	for _, isWhole := range []bool{false, true} {
		st.Pairing.Points = append(st.Pairing.Points, catalog.RecoveryPoint{Whole: isWhole, Made: made.Add(time.Hour)})

		if got := copyOutcome(st, ref); got.Ended != isWhole || (got.State == api.TaskDone) != isWhole {
			t.Errorf("expected the copy to be done only with a whole point (%v), got %+v", isWhole, got)
		}
	}

	if got := copyOutcome(st, task.Ref{Key: api.TaskStandbyCopy}); got.State == api.TaskDone {
		t.Errorf("expected no success for an id without a recovery point, got %+v", got)
	}
}
