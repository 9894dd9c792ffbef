package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
)

// alertFlags are the flags by which the exit status of a command says whether the cluster has warnings.
type alertFlags struct {
	Check  bool     `help:"Exit with status 1 if there is a warning, except a muted one or a user's quota."`
	Ignore []string `help:"Kinds of warnings that --check ignores, as --json shows them (alerts.kind)." placeholder:"KIND"`
}

// verdict returns an error if --check was given, and there is a warning whose kind is not ignored.
func (f alertFlags) verdict(s api.Status) error {
	if !f.Check {
		return nil
	}
	var kinds []string
	n := 0
	for _, a := range s.Alerts {
		if slices.Contains(f.Ignore, a.Kind) || !a.MutedUntil.IsZero() || a.Kind == string(warning.QuotaNear.Kind) {
			continue
		}
		n++
		if !slices.Contains(kinds, a.Kind) {
			kinds = append(kinds, a.Kind)
		}
	}
	if n == 0 {
		return nil
	}
	return fmt.Errorf("status has warnings: %d (%s)", n, strings.Join(kinds, ", "))
}
