package cli

import (
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
)

// This file shows the warnings of volumes, shares, snapshots, pools and nodes together with them.

// maxListedWarnings is how many warnings follow a list.
const maxListedWarnings = 10

// showAlerts prints the warnings of one thing among its other properties.
func showAlerts(line func(key, format string, a ...any), alerts []api.AlertSummary) {
	for _, a := range alerts {
		line("warning", "%s", a.Text)
	}
}

// describeCritical names the kinds of the critical warnings, for one cell of a table. It is empty if there is none.
func describeCritical(alerts []api.AlertSummary) string {
	var kinds []string
	for _, a := range alerts {
		if a.Level == warning.Critical.String() && !slices.Contains(kinds, a.Kind) {
			kinds = append(kinds, a.Kind)
		}
	}

	if len(kinds) == 0 {
		return ""
	}

	return "critical: " + strings.Join(kinds, ", ")
}

// noteAlerts prints the warnings of the items of a list, the critical ones first, and without those of the level info.
// It writes to standard error, because scripts take each line of a list for an item.
func noteAlerts[T any](e *env, items []T, alertsOf func(T) []api.AlertSummary) {
	if e.JSON {
		return
	}

	var critical, others []string
	isListed := map[api.AlertSummary]bool{}
	for _, item := range items {
		for _, a := range alertsOf(item) {
			switch {
			case isListed[a]:
			case a.Level == warning.Critical.String():
				critical = append(critical, a.Text)
			case a.Level != warning.Info.String():
				others = append(others, a.Text)
			}

			isListed[a] = true
		}
	}

	texts := append(critical, others...)
	for _, text := range texts[:min(len(texts), maxListedWarnings)] {
		e.note("Warning: %s", escapeControls(text))
	}

	if len(texts) > maxListedWarnings {
		e.note("pmsapp status --all shows these warnings, and %d more.", len(texts)-maxListedWarnings)
	}
}

func alertsOfVolume(v api.Volume) []api.AlertSummary     { return v.Alerts }
func alertsOfShare(s api.Share) []api.AlertSummary       { return s.Alerts }
func alertsOfSnapshot(s api.Snapshot) []api.AlertSummary { return s.Alerts }
func alertsOfNode(n api.Node) []api.AlertSummary         { return n.Alerts }

func alertsOfPool(p api.Pool) []api.AlertSummary {
	if p.Alerts == nil {
		return nil
	}

	return *p.Alerts
}
