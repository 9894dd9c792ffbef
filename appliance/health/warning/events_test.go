package warning

import (
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/event"
)

// TestEachSeriousEventNamesItsWarningOrGivesAReason: receivers hear of an event once, so a state that lasts needs a
// warning.
func TestEachSeriousEventNamesItsWarningOrGivesAReason(t *testing.T) {
	for _, section := range event.Table() {
		for _, r := range section.Rows {
			if r.Level != event.Info && (len(r.Warnings) > 0) == (r.WhyNoWarning != "") {
				t.Errorf("the event %s needs either Warnings or WhyNoWarning in its row", r.Kind)
			}

			for _, name := range r.Warnings {
				if !slices.ContainsFunc(Table(), func(w Row) bool { return w.Kind == Kind(name) }) {
					t.Errorf("the event %s names the warning %q, which does not exist", r.Kind, name)
				}
			}
		}
	}
}
