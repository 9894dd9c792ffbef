package cli

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// showWarnings prints a one-line summary of the cluster's health, and then each warning on its own line. Scripts read
// this form.
func showWarnings(w io.Writer, s api.Status) {
	text := s.Safety.Text
	if s.Safety.Effect != "" && s.Safety.Level != api.SafetyGood && len(s.Problems) > 0 {
		text = s.Problems[0].Text + " " + s.Safety.Effect
	}
	if text != "" {
		fmt.Fprintln(w, strings.TrimSpace(text+" "+s.Safety.Todo))
	}
	if s.Safety.RoomsText != "" {
		fmt.Fprintln(w, s.Safety.RoomsText)
	}
	if s.Maintenance != nil {
		fmt.Fprintln(w, s.Maintenance.Text)
	}
	for _, p := range s.Problems {
		if p.Details != "" {
			fmt.Fprintln(w, p.Details)
		}
	}
	for i, text := range s.Warnings {
		if i < len(s.Alerts) && !s.Alerts[i].MutedUntil.IsZero() {
			text += " (muted until " + s.Alerts[i].MutedUntil.Local().Format(time.DateTime) + ")"
		}

		fmt.Fprintf(w, "Warning: %s\n", text)
	}
}

// showProblems prints each root cause of the warnings, with what the admin should do next. Of the warnings themselves
// it prints only the number. This form is for terminals.
func showProblems(w io.Writer, s api.Status) {
	if s.Safety.Effect == "" {
		fmt.Fprintf(w, "%s\n\n", strings.TrimSpace(s.Safety.Text+" "+s.Safety.Todo))
	}
	for i, p := range s.Problems {
		form, effect := "Also: %s %s\n", ""
		if i == 0 && s.Safety.Effect != "" {
			form, effect = "%s\nNext step: %s\n", s.Safety.Effect+"\n"
		}
		if fmt.Fprintf(w, form, p.Text, p.Todo); p.Command != "" {
			fmt.Fprintf(w, "    %s\n", p.Command)
		}
		fmt.Fprintln(w, effect)
	}
	if s.Safety.RoomsText != "" {
		fmt.Fprintln(w, s.Safety.RoomsText)
	}
	if s.Maintenance != nil {
		fmt.Fprintln(w, s.Maintenance.Text)
	}
	if n := len(s.Warnings); n > 0 {
		fmt.Fprintf(w, "Warnings: %d. pmsapp status --all shows them, with the details and other ways out.\n", n)
	}
}
