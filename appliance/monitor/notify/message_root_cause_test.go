package notify

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
)

// TestNewsDoesNotWait: repetitions have made the pauses as long as they get. A dead node is reported on time all the
// same, wherever in a pause it dies, and the message begins with its problem.
func TestNewsDoesNotWait(t *testing.T) {
	for _, dies := range []int{33, 38, 43} {
		synctest.Test(t, func(t *testing.T) {
			w := begin(t, "warning")
			dead := warning.NodeOffline.About(warning.Node("node1"), warning.Absence{})
			dead.Problem = &warning.Problem{Text: "Node node1 is offline.", Do: "Start it.", Command: "start"}
			for i := range dies + warning.NodeOffline.Delay + 2 {
				w.set(func() {
					w.troubles = append(w.troubles, warning.ReplicaMissing.About(warning.Volume(fmt.Sprint("vm", i)),
						warning.Copies{Cause: warning.CopyBehind}))
					if i == dies {
						w.troubles = append(w.troubles, dead)
					}
				})
				time.Sleep(minute)
			}
			w.set(func() {
				if len(w.inbox) > 8 || !slices.ContainsFunc(w.inbox, func(m Message) bool {
					return strings.HasPrefix(m.Title, dead.Problem.Text) &&
						strings.Contains(m.Text(), "Next step: Start it.\n    start\n")
				}) {
					t.Errorf("the node dies after %d minutes, and %d messages come", dies, len(w.inbox))
				}
			})
		})
	}
}

// TestLead: a present problem is the title only if the worst news belongs to it.
func TestLead(t *testing.T) {
	full := warning.PoolFull.About(warning.Pool("/p", "a"), warning.FreeSpace{})
	full.Problem = &warning.Problem{Text: "The disks are full.", Do: "Add a disk."}
	for events, want := range map[string]string{
		"snapshot-given-up pool-full +pool-full": "The disks are full.",
		"+clock pool-full":                       "The disks are full. (and 1 more)",
		"data-unreadable +pool-full":             "",
	} {
		var m Message
		if m.leadWithProblem(itemsOf(strings.Fields(events)), []warning.Warning{full}); m.Title != want {
			t.Errorf("%s: %q", events, m.Title)
		}
	}
}
