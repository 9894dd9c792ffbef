// Package repair says where a repair stands: its steps, the next one, and whether it is done. The web interface and the
// command line only show that. DESIGN.md says what counts as evidence.
package repair

import (
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// Facts is what the node that is asked knows.
type Facts struct {
	health.Facts
	Warnings []warning.Warning
	// FormsCluster says that this node has been told to form a new cluster, and has not adopted its replicas yet.
	FormsCluster bool
	// Survivors has the other nodes that have answered this one after the quorum was lost.
	Survivors []string
}

type (
	step    = api.RepairStep
	choices = map[string]string
)

// plan is a repair while its steps are worked out.
type plan struct {
	Facts
	api.Repair
	query api.RepairQuery
}

// Plan returns the state of the repair with a name. It is a pure function.
func Plan(f Facts, name string, q api.RepairQuery) (api.Repair, error) {
	p := plan{Facts: f, query: q,
		Choices: choices{}}

	switch name {
	case "replace-disk":
		p.replaceDisk()
	case "replace-node":
		p.replaceNode()
	case "make-room":
		p.freeSpace()
	case "go-alone":
		p.forceQuorum()
	case "force-all":
		p.forceAll()
	case "force":
		p.forceReplica()
	default:
		return api.Repair{}, api.Errorf(api.ErrNotFound, "/v1/openapi.json lists them", "there is no repair %q", name)
	}

	// Only the leader has the evidence for a result.
	if !p.Leading && !slices.ContainsFunc(p.Steps[:len(p.Steps)-1], isOpen) {
		p.Steps = slices.Insert(p.Steps, len(p.Steps)-1, step{Title: "Wait for a leader", Waits: "No node leads."})
	}

	p.Next = slices.IndexFunc(p.Steps, isOpen)
	p.Done = p.Next == len(p.Steps)-1
	p.Steps[len(p.Steps)-1].Done = p.Done

	if name != "go-alone" && p.Recovery().Procedure != "" {
		next := &p.Steps[p.Next]
		next.Warnings = append(next.Warnings, "There is no quorum, so nothing can be changed now.")
		next.Buttons = append(next.Buttons, button("Force quorum…", "go-alone", nil))
	}

	return p.Repair, nil
}

func isOpen(s step) bool { return !s.Done }

// add appends a step. The result is valid until the next call.
func (p *plan) add(s step, text ...string) *step {
	s.Text = text
	p.Steps = append(p.Steps, s)

	return &p.Steps[len(p.Steps)-1]
}

// choose adds the step in which an admin chooses the subject. If there is one, the repair gets the title.
func (p *plan) choose(what, form, chosen, title string) {
	p.add(step{Title: "Choose the " + what, Form: form, Chosen: chosen, Done: chosen != ""})
	if chosen != "" {
		p.Title = title
	}
}

// end adds the result, which is the last step of each repair.
func (p *plan) end(text ...string) *step { return p.add(step{Title: "Result"}, text...) }

func (p *plan) nodeNamed(name string) (health.Node, bool) {
	return find(p.Nodes, func(n health.Node) bool { return n.Name == name })
}

// nodesWhere returns the names of the nodes that match.
func (p *plan) nodesWhere(matches func(health.Node) bool) (names []string) {
	for _, n := range p.Nodes {
		if matches(n) {
			names = append(names, n.Name)
		}
	}

	return names
}

// volumesWhere returns the names of the volumes that match.
func (p *plan) volumesWhere(matches func(health.Volume) bool) (names []string) {
	for _, v := range p.Volumes {
		if matches(v) {
			names = append(names, v.Name)
		}
	}

	return names
}

func find[T any](all []T, matches func(T) bool) (found T, isFound bool) {
	i := slices.IndexFunc(all, matches)
	if i < 0 {
		return found, false
	}

	return all[i], true
}

func button(label, guide string, chosen choices) api.Button {
	return api.Button{Label: label, Guide: guide, Choices: chosen}
}

// listed is humanize.Names for a list that may be empty.
func listed(names []string) string {
	if len(names) == 0 {
		return ""
	}

	return humanize.Names(names)
}

func split(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }
