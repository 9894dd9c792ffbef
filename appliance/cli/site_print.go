package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/sitefile"
)

// printSiteStep prints a step, unless it leaves everything as it is. The summary counts those.
func (e *env) printSiteStep(s sitefile.Step) {
	if e.JSON || s.Result == sitefile.Unchanged {
		return
	}

	fmt.Fprintf(e.Out, "%-9s  %s\n", s.Result, escapeControls(strings.TrimSpace(s.Kind+" "+s.Name)))

	var details []string
	for _, c := range s.Changes {
		details = append(details, fmt.Sprintf("%s: %s%s", c.Key, strings.TrimPrefix(c.From+" -> ", " -> "), c.To))
	}
	for _, h := range s.Harms {
		details = append(details, fmt.Sprintf("%s: %s", h.Kind, h.Text))
	}
	if s.NotJudged != "" {
		details = append(details, "not judged: "+s.NotJudged)
	}
	if s.Error != nil {
		details = append(details, describeRefusal(s))
	}

	for _, line := range append(details, s.Advice...) {
		fmt.Fprintf(e.Out, "%13s%s\n", "", escapeControls(line))
	}
}

// describeRefusal does not repeat the harms that a rehearsal has listed.
func describeRefusal(s sitefile.Step) string {
	switch {
	case s.Error.Field == "tokens":
		return s.Error.Message + " (pmsapp user remove " + s.Name +
			" --tokens revokes them, and --keep-tokens keeps them)"
	case len(s.Harms) == 0 || s.Error.Reason != api.ReasonHarm:
		return s.Error.Error()
	}

	var kinds []string
	for _, kind := range api.KindsOf(s.Error.Harms) {
		kinds = append(kinds, string(kind))
	}

	return "it needs --accept " + strings.Join(kinds, ",")
}

// printSiteSummary prints what follows the steps, with the given words for three of the results.
func (e *env) printSiteSummary(plan *sitefile.Plan, created, changed, removed string) error {
	if e.JSON {
		return writeJSON(e.Out, plan)
	}

	for _, x := range plan.Extras {
		name := strings.TrimSuffix(strings.TrimSpace(x.Kind+" "+x.Name)+": "+x.Key, ": ")
		if x.IsSurplus {
			name += " (a difference, which this file does not remove)"
		}

		fmt.Fprintf(e.Out, "Not in the file: %s\n", escapeControls(name))
	}

	for _, note := range plan.Notes {
		fmt.Fprintln(e.Err, "Note:", escapeControls(note))
	}

	summary := fmt.Sprintf("%d %s, %d %s, ", plan.Count(sitefile.Created), created,
		plan.Count(sitefile.Changed), changed)
	if n := plan.Count(sitefile.Removed); n > 0 {
		summary += fmt.Sprintf("%d %s, ", n, removed)
	}
	summary += fmt.Sprintf("%d unchanged, %d refused.", plan.Count(sitefile.Unchanged), plan.Count(sitefile.Refused))

	open := slices.DeleteFunc(slices.Clone(plan.Steps), func(s sitefile.Step) bool { return s.NotJudged == "" })
	if len(open) > 0 {
		summary += fmt.Sprintf(" Not judged: %d.", len(open))
	}

	_, err := fmt.Fprintln(e.Out, summary)

	return err
}
