package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// isQuiet tells whether a site is healthy, and has no work under way of which the status shows the progress.
func isQuiet(s api.Status) bool {
	hasFault := s.Safety.Level != api.SafetyGood || s.Safety.Claim != api.ClaimNothingStops ||
		len(s.Warnings)+len(s.Problems)+len(unhealthyVolumes(s)) > 0
	isBusy := s.Maintenance != nil || (s.Backups != nil && len(s.Backups.Jobs) > 0) ||
		(s.Updates != nil && s.Updates.Running)

	return !hasFault && !isBusy && isPairSettled(s.Standby)
}

// isPairSettled tells whether a site has no other, or both have their lasting roles and a recovery point.
func isPairSettled(s *api.Standby) bool {
	if s == nil || s.Role == api.SiteUnpaired {
		return true
	}

	return (s.Role == api.SitePrimary || s.Role == api.SiteStandby) && !s.Point.IsZero() && len(s.Behind) == 0
}

// showQuietStatus prints the headline, and counts the recommendations.
func showQuietStatus(w io.Writer, s api.Status) {
	fmt.Fprintln(w, strings.TrimSpace(s.Safety.Text+" "+s.Safety.Todo))

	if n := countRecommendations(s); n > 0 {
		fmt.Fprintf(w, "%s: see pmsapp status --all.\n", plural(n, "recommendation"))
	}
}

// countRecommendations counts the open items of the checklist. Volumes that are open to everybody are one more, and so
// are pending updates.
func countRecommendations(s api.Status) (n int) {
	if s.Protection != nil {
		for _, x := range slices.Concat(s.Protection.Items, s.Protection.Recommended) {
			if x.State == api.ItemOpen {
				n++
			}
		}
	}

	if s.Open != nil {
		n++
	}

	awaitsUpdate := func(node api.Node) bool {
		u := node.Updates

		return u != nil && (u.Pending > 0 || u.NeedsReboot || u.NeedsRestart)
	}
	if slices.ContainsFunc(s.Nodes, awaitsUpdate) {
		n++
	}

	return n
}
