package warning

import (
	"encoding/json"
	"net/http"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// Alert converts a warning to its type in the REST API.
func (w Warning) Alert() api.Alert {
	row := w.Kind.Row()
	a := api.Alert{Kind: string(w.Kind), Text: w.Text, Level: row.Level.String(), Severity: w.Severity, View: row.View,
		Subject: w.Subject.forAPI(), Arguments: toJSON(w.Args), Guidance: w.guidance(),
		MutedUntil: w.MutedUntil}
	if len(w.Likewise) > 0 {
		a.Likewise = &w.Likewise
	}
	if r := w.Remedy; r != nil {
		a.Remedy = &api.Remedy{Label: r.Label, Effect: r.Effect, Command: r.Command, Method: http.MethodPost,
			Path: r.Path, Body: toJSON(r.Body), Needs: r.Needs}
	}
	return a
}

// AlertSummary converts a warning to the form in which the things that it concerns show it.
func (w Warning) AlertSummary() api.AlertSummary {
	return api.AlertSummary{Kind: string(w.Kind), Level: w.Kind.Row().Level.String(), Subject: w.Subject.forAPI(),
		Text: w.Text}
}

func (s Subject) forAPI() api.Subject {
	return api.Subject{Type: string(s.Type), Name: s.Name, Node: s.Node}
}

func (w Warning) guidance() *api.Guidance {
	d := w.Kind.definition()
	out := &api.Guidance{Effect: w.Effect(), MayBeMuted: w.Kind.MayBeMuted()}

	for _, b := range d.buttonsOf(w) {
		if b.isShownWith(w) {
			out.Buttons = append(out.Buttons, api.Button(b))
		}
	}

	if !d.isByHand && len(out.Buttons) > 0 {
		return out
	}

	for _, s := range w.Steps {
		text := w.reworded(s.Text) + textIf(len(s.Commands) > 0, ":", ".")
		out.Steps = append(out.Steps, api.ManualStep{Text: text, Commands: s.Commands})
	}

	return out
}

// ForAPI converts a problem to its type in the REST API. The parameter alerts must list the warnings in the order of
// api.Status.Alerts, because the result refers to the problem's warnings by their index there.
func (p *Problem) ForAPI(alerts []Warning) api.Problem {
	out := api.Problem{Level: p.Level.String(), Text: p.Text, Todo: p.Do, Command: p.Command, Mending: p.SelfHealing,
		Guide: p.Guide, Details: p.Details, Cause: p.Cause.Alert(), Alerts: []int{}}
	for i, w := range alerts {
		if w.Problem == p {
			out.Alerts = append(out.Alerts, i)
		}
	}
	out.Buttons = p.Buttons(len(out.Alerts) > 0)
	return out
}

// Decode returns the subject and the arguments of an alert, if the alert is of the given kind.
func Decode[A any](r Of[A], a api.Alert) (s Subject, args A, ok bool) {
	if Kind(a.Kind) != r.Kind {
		return s, args, false
	}
	if a.Arguments != nil && json.Unmarshal(*a.Arguments, &args) != nil {
		return s, args, false
	}
	return Subject{Type: Type(a.Subject.Type), Name: a.Subject.Name, Node: a.Subject.Node}, args, true
}
