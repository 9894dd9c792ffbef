package web

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/pmsapp/pmsapp/appliance/api"
)

const planPath = "/v1/nodes/n1/evacuation"

// setPlan has the leader answer with a plan for n1, its pools and its replicas.
func (l *leader) setPlan(t *testing.T, plan api.EvacuationPlan) {
	t.Helper()

	plan.LastCopies = append([]api.LastCopy{}, plan.LastCopies...)

	encoded, err := json.Marshal(plan)
	if err != nil {
		t.Fatal(err)
	}

	l.setResponse(planPath, string(encoded))
}

func planWithLoss(id string) api.EvacuationPlan {
	return api.EvacuationPlan{AcceptLoss: []string{id}, Disk: "WD40, serial number X1",
		LastCopies: []api.LastCopy{{ID: id, Text: "the snapshot " + id}},
		Warning:    "Only that disk has the snapshot.", AfterLoss: "Keep the old disk."}
}

func TestReplacementAsksForConsentToTheLossThatItShows(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a browser")
	}

	const replacePath = "/v1/nodes/n1/replace-pool"

	l, address := serveDiskGuide(t)
	l.setResponse(replacePath, `{"done":true}`)

	b := open(t)
	b.do("opening the guide", chromedp.Navigate(address))
	b.sees("The leader has not said what only this place has.")

	l.setPlan(t, planWithLoss("monday"))
	b.sees("Only that disk has the snapshot.", "WD40, serial number X1")
	b.ticks("Give up the snapshot monday")

	l.setPlan(t, planWithLoss("tuesday"))
	b.sees("Give up the snapshot tuesday")
	b.types("Disk or directory", "/srv/b")
	b.press("Replace")
	b.sees("Bring that data back, or accept its loss.")
	b.look("a last copy")

	b.ticks("Give up the snapshot tuesday")
	b.press("Replace")
	b.sees("Keep the old disk.")

	l.mu.Lock()
	defer l.mu.Unlock()

	if sent := l.requests[replacePath]; !strings.Contains(sent, `"accept_loss":"tuesday"`) {
		t.Errorf("expected consent to the loss of tuesday, got %s", sent)
	}
}
