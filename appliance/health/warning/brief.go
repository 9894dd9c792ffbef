package warning

import "strings"

// Brief is the short form of a warning: a summary, and the admin's most useful next step. Package health builds the
// text of a Problem from it.
type Brief struct {
	// Summary is a sentence without its subject and its full stop, such as "does not answer". It has no paths, no
	// commands and no texts of errors.
	Summary string
	Do      string // the next step, in full sentences and without a command
	// Command is the shell command that performs the step in Do, or shows the information needed for it. It is empty if
	// the step needs no command.
	Command     string
	Who         string // the subject of the sentence; empty: the warning's subject, by the name that its owner uses
	Guide       string // the web interface's guide or view for the next step
	SelfHealing bool   // the cluster is doing what is needed, so people only have to wait
}

// NewBrief returns a Brief. The strings in the parameter command are joined with spaces to form Brief.Command.
func NewBrief(summary, do string, command ...string) Brief {
	return Brief{Summary: summary, Do: do, Command: strings.Join(command, " ")}
}

// WithSubject returns a copy of b whose summary gets the given grammatical subject (Brief.Who), in place of the name of
// the warning's subject.
func (b Brief) WithSubject(who string) Brief {
	b.Who = who
	return b
}

// WithGuide returns a copy of b that names the guide or view of the web interface in which the admin can take the next
// step.
func (b Brief) WithGuide(guide string) Brief {
	b.Guide = guide
	return b
}

// unexplained returns a generic Brief for a warning whose arguments are not known, because it was read from an alarm in
// the catalog.
func unexplained(k Kind) Brief {
	return NewBrief("still has the warning "+string(k), "Read the details of the warning.", "pmsapp status --all")
}

// Problem is one root cause, together with its consequences and the admin's next step (docs/adr/one-cause.md).
type Problem struct {
	IsMuted bool // an admin has put all its warnings aside

	// Cause is the root cause. It need not be one of the current warnings: for example, a volume that intentionally has
	// a single replica is a problem, but has no warning.
	Cause       Warning
	Level       Level
	Text        string // what has happened to whom
	Effect      string // what has stopped in the cluster, or would stop; only the most urgent problem may have it
	Do          string
	Command     string
	SelfHealing bool
	Guide       string // the web interface's guide or view for the step, if the cause's kind does not imply it
	Details     string // further information that none of the warnings has
}

// Todo returns the next step with its command.
func (p Problem) Todo() string {
	if p.Command == "" {
		return p.Do
	}
	return strings.TrimSuffix(p.Do, ".") + ": " + p.Command
}
