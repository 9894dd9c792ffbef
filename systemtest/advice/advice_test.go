package advice

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/systemtest/rig/turn"
)

// A story raises warnings at one site, one after the other.
type story struct {
	name  string
	build func(*testing.T) *site
	steps []step
}

// A step raises a warning, and follows its advice.
type step struct {
	kind warning.Kind
	// raise causes the warning. It returns what the admin types for the placeholders of the command.
	raise func(*site) placeholders
	// advises is how the command begins. The advice may be another one while the cluster is still settling.
	advises string

	isRemedy bool // the command is that of the alert's remedy, and not that of the problem's next step
	confirms bool // the command asks, and the admin agrees
}

// placeholders has the values for the words in capitals.
type placeholders map[string]string

func stories() []story {
	return slices.Concat(clusterStories(), spaceStories(), backupStories(), roomStories())
}

func TestFollowingTheAdviceEndsTheWarning(t *testing.T) {
	for _, story := range turn.Pick(t, stories(), 2) {
		t.Run(story.name, func(t *testing.T) {
			t.Parallel()

			s := story.build(t)
			for _, step := range story.steps {
				s.follow(step)
			}
		})
	}
}

func TestEveryWarningIsFollowedOrHasAReason(t *testing.T) {
	isFollowed := map[warning.Kind]bool{}
	for _, story := range stories() {
		for _, step := range story.steps {
			isFollowed[step.kind] = true
		}
	}

	reasons := notFollowed()
	for _, row := range warning.Table() {
		switch hasReason := reasons[row.Kind] != ""; {
		case isFollowed[row.Kind] && hasReason:
			t.Errorf("expected no reason in notFollowed for %s, because a story follows its advice", row.Kind)
		case !isFollowed[row.Kind] && !hasReason:
			t.Errorf("expected a story that follows the advice of %s, or a reason in notFollowed", row.Kind)
		}

		delete(reasons, row.Kind)
	}

	for kind := range reasons {
		t.Errorf("expected only kinds of warnings in notFollowed, got %s", kind)
	}
}

var placeholder = regexp.MustCompile(`\b[A-Z]{3,}\b`)

// follow takes one step.
func (s *site) follow(x step) {
	s.T.Helper()

	values := x.raise(s)

	var cause api.Alert
	var command string
	s.await("the advice "+x.advises+" for "+string(x.kind), func(status api.Status) bool {
		cause, command = x.adviceIn(status)
		return command != ""
	})

	command = placeholder.ReplaceAllStringFunc(command, func(word string) string {
		if value, isKnown := values[word]; isKnown {
			return value
		}

		return word
	})
	if x.confirms {
		command += " --yes"
	}

	s.T.Logf("%s: %s", x.kind, command)
	s.run(command)

	isSame := func(a api.Alert) bool { return a.Kind == cause.Kind && a.Subject == cause.Subject }
	s.await("the end of "+string(x.kind)+" after "+command, func(status api.Status) bool {
		return status.Leader == status.Answered && !slices.ContainsFunc(warningsOf(status), isSame)
	})
}

// adviceIn returns the step's warning and its command. The command is empty if the status does not have that advice.
func (x step) adviceIn(status api.Status) (cause api.Alert, command string) {
	for _, p := range status.Problems {
		cause, command = p.Cause, p.Command
		if x.isRemedy && cause.Remedy != nil {
			command = cause.Remedy.Command
		}

		if cause.Kind == string(x.kind) && strings.HasPrefix(command, x.advises) {
			return cause, command
		}
	}

	return api.Alert{}, ""
}

// warningsOf returns the alerts of a status, and the risks that are problems without an alert.
func warningsOf(status api.Status) []api.Alert {
	all := slices.Clone(status.Alerts)
	for _, p := range status.Problems {
		all = append(all, p.Cause)
	}

	return all
}
