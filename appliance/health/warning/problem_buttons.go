package warning

import (
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// Buttons returns the buttons of a problem. The first one does what its advice says, which may differ from the advice
// of its cause. The guide "What to do" shows a warning, so it is left out if the problem has none.
func (p *Problem) Buttons(hasWarning bool) []api.Button {
	cause := p.Cause
	guidance := cause.guidance()
	all := guidance.Buttons

	if hasWarning && len(guidance.Steps) > 0 {
		all = slices.Insert(all, 0, api.Button(guideButton("What to do…", "warning",
			choices{"kind": string(cause.Kind), "name": cause.Subject.Name, "node": cause.Subject.Node})))
	}

	switch {
	case p.SelfHealing && cause.Kind != Draining.Kind:
		return []api.Button{api.Button(tasksButton())}
	case cause.Kind == NodeOffline.Kind && !hasWarning: // It has been silent for seconds only.
		return nil
	}

	next := api.Button(p.advisedButton())
	at := slices.IndexFunc(all, func(b api.Button) bool {
		return b.Guide == next.Guide && b.View == next.View && b.Action == next.Action
	})

	if at >= 0 {
		if next.Choices["node"] == "" { // The cause knows what the guide is to open with.
			next = all[at]
		}
		all = slices.Delete(all, at, at+1)
	} else if next.Label == "" && (next.Action == "" || next.Action == remedyButton().Action) {
		// A row that does not offer its remedy has a guide for the same step.
		return all
	}

	return slices.Insert(all, 0, next)
}

// advisedButton returns the button that does the same as the advised command, or the zero Button.
func (p *Problem) advisedButton() Button {
	words := append(strings.Fields(p.Command), "", "", "", "")

	if r := p.Cause.Remedy; r != nil && r.Command == p.Command && r.Needs != "path" {
		return remedyButton()
	}

	if name, isSchedule := strings.CutPrefix(p.Guide, "schedules/"); isSchedule {
		return scheduleButton(name)
	}

	switch words[1] + " " + words[2] {
	case "pool add":
		return addDiskButton(strings.TrimSuffix(words[5], "NODE"))
	case "pool replace":
		return guideButton("Replace the disk…", "replace-disk", nil)
	case "pool rebalance":
		return actionButton("rebalance")
	case "pool set":
		return actionButton("pool-bounds").onlyIf(slices.Contains(words, "--size"))
	case "node replace":
		return replaceNodeButton(words[3])
	case "node token":
		return guideButton("Add a node…", "add-node", nil).onlyIf(p.Cause.Subject.Type != OfNode)
	case "node rejoin":
		return guideButton("Rejoin "+words[3]+"…", "go-alone", nil).onlyIf(p.Guide != "")
	case "leader transfer", "hand-over ":
		return guideButton("Transfer leadership…", "hand-over", nil)
	case "volume force":
		return guideButton("Force all volumes…", "force-all", nil).onlyIf(p.Guide != "")
	case "volume replica":
		return viewButton("Show the volumes", "volumes").onlyIf(words[3] == "raise")
	case "repository take-over":
		return actionButton("take-over")
	case "event list":
		return viewButton("Show the events", "events")
	case "resync resume", "task list":
		return tasksButton()
	}

	return addDiskButton(p.Cause.Subject.Node).onlyIf(p.Guide == "add-disk")
}

func tasksButton() Button { return viewButton("Show the tasks", "tasks") }
