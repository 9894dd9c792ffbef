package web

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/pmsapp/pmsapp/appliance/api"
)

func TestEvacuationAndMoveShowThePlanOfTheLeader(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a browser")
	}

	plan := api.EvacuationPlan{Evacuation: "They fit on n3.", Access: "Hosts cannot use vm1 now.",
		Warning: "Only n1 has some data."}

	l, address := serveDiskGuide(t)
	l.setPlan(t, plan)

	b := open(t)
	b.do("opening the page", chromedp.Navigate(address))
	b.sees(plan.Warning)

	b.goesTo("#/nodes")
	b.chooses("/srv/a of n1", "Evacuate…")
	b.sees(plan.Warning, plan.Evacuation, plan.Access)
	b.look("evacuation")
	b.escapes()

	b.goesTo("#/repairs/move-replica?volume=vm1&from=n1")
	b.sees(plan.Warning, plan.Access)

	b.goesTo("#/repairs/remove-node?node=n1")
	b.sees(plan.Warning, plan.Evacuation, plan.Access, "Move 1 replica")

	l.setPlan(t, api.EvacuationPlan{Stays: []api.StayingVolume{{ID: "v1", Name: "vm1"}}})
	b.sees("Replace the node…", "Remove 1 replica…")
	b.until("the absence of a move", `!document.body.innerText.includes('Move 1 replica')`)

	l.setResponse("/v1/status", strings.Replace(sampleStatus, `"state":"alive"`, `"state":"dead"`, 1))
	b.sees("Replace the node instead…")
	b.until("the absence of an evacuation", `!document.body.innerText.includes('Evacuate its replicas')`)
}
