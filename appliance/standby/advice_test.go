package standby

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

func TestAdviceForSpaceIsWholeInEachPlaceThatShowsIt(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		atOffice, _ := w.failOverWithLargeVolume()
		atOffice.rewrite()

		w.office.free = leastFree + 7<<20
		w.pair(w.home, w.office)
		for range 3 {
			w.tick()
		}

		_, refusal := w.tryDemote(w.home, api.DemoteSite{})
		if refusal == nil {
			t.Fatal("the home is demoted, want a refusal for lack of space")
		}

		lastCommand := "pmsapp standby delete " + w.office.newest().Name
		advice := w.office.show().Trouble
		behind := []api.VolumeBehind{{Volume: "vm", Why: advice}}

		for place, text := range map[string]string{
			"the standby's status":      advice,
			"the primary's status":      w.home.show().Trouble,
			"the reason of a volume":    troubleOf(api.Standby{Behind: behind}),
			"the refusal of a demotion": refusal.Error(),
		} {
			if !strings.Contains(text, replaceCommand) || !strings.Contains(text, lastCommand) {
				t.Errorf("%s says %q, want both %q and %q", place, text, replaceCommand, lastCommand)
			}
		}
	})
}

func TestAdviceThatIsTooLongLosesWholeClauses(t *testing.T) {
	path := "/" + strings.Repeat("ü", catalog.MaxText)
	longest := strings.Repeat("a", catalog.MaxText)

	for text, want := range map[string]string{
		"it is full; or type pmsapp pool replace node1 " + path + " NEW": "it is full …",
		"it is full. Enlarge it: pmsapp pool replace node1 " + path:      "it is full. Enlarge it …",
		"it is\nfull": "it is full",
		longest:       longest,
		longest + "a": longest[len(ellipsis):] + ellipsis,
	} {
		if got := boundAdvice(text); got != want {
			t.Errorf("%.60q becomes %q, want %q", text, got, want)
		}
	}
}
