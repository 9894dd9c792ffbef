// Package hints adapts the hint of an error, which says what to do, to the caller who reads it.
//
// Hints are written once, for an admin at the command line. They have this form:
//
//   - "; " separates clauses, and ", or " separates the alternatives within a clause.
//   - A command begins with the word pmsapp, and takes the rest of its clause.
//   - An option (--name) outside of a command belongs to the command that has failed. If it follows ": ", the words
//     before it make sense without it, as in "restore to another place: --to NEWPATH".
//
// The API's server passes every hint through Fit, so the code that makes an error need not know the caller.
package hints

import (
	"slices"
	"strings"
)

// Reader describes which commands and options are available to the user who reads a hint. The zero value is an admin at
// the command line.
type Reader struct {
	// NoOptions says that the reader cannot repeat the call with an option: the web interface or a plugin has made the
	// call.
	NoOptions bool
	Runs      Commands
	// AdminCommands are the commands whose REST calls need the role admin, such as "pool add". If only an option makes
	// a command need that role, the option follows its name: "repository show --sheet". "--" stands for any option.
	AdminCommands []string
}

// Commands says which commands of pmsapp a reader can run.
type Commands int

// The values of Commands.
const (
	All       Commands = iota
	NotAdmins          // all commands that do not need the role admin
	None               // the reader sits at another system, such as Proxmox
)

const program = "pmsapp "

// localCommands returns the commands that make no REST call, and need root on a node's machine.
func localCommands() []string {
	return []string{"admin token", "join", "node restart", "pool format", "pool repair"}
}

// Fit adapts a hint to its reader. It removes the options that the reader cannot give. Before the first CLI command
// that the reader cannot run, it inserts whom to ask. Fit is idempotent.
func Fit(hint string, r Reader) string {
	if !r.NoOptions && r.Runs == All {
		return hint
	}
	var out []string
	referred := false
	for clause := range strings.SplitSeq(hint, "; ") {
		if r.NoOptions {
			if clause = withoutOptions(clause); clause == "" {
				continue
			}
		}
		if len(out) == 0 {
			clause = strings.TrimPrefix(clause, "or ")
		}
		if !referred && !r.mayRun(clause) {
			clause, referred = r.refer(clause), true
		}
		out = append(out, clause)
	}
	return strings.Join(out, "; ")
}

// withoutOptions removes from a clause of a hint the alternatives that need a command-line option.
func withoutOptions(clause string) string {
	var left []string
	all := strings.Split(clause, ", or ")
	for i, words := range all {
		option := strings.Index(" "+words, " --")
		if command := strings.Index(words, program); command >= 0 && (option < 0 || command < option) {
			left = append(left, all[i:]...)
			break
		}
		if option < 0 {
			left = append(left, words)
		} else if before, ok := strings.CutSuffix(words[:option], ": "); ok {
			left = append(left, before)
		}
	}
	return strings.Join(left, ", or ")
}

// mayRun tells whether the reader can run all commands of a clause.
func (r Reader) mayRun(clause string) bool {
	for _, command := range strings.Split(clause, program)[1:] {
		if r.Runs == None || r.Runs == NotAdmins && r.needsAdmin(command) {
			return false
		}
	}
	return true
}

// needsAdmin tells whether only an admin can run the command with which a text begins.
func (r Reader) needsAdmin(text string) bool {
	if strings.Contains(text, " --own") { // All users may change their own password and second factor.
		return false
	}

	return slices.ContainsFunc(slices.Concat(r.AdminCommands, localCommands()), func(command string) bool {
		name, option, needsOption := strings.Cut(command, " --")
		return strings.HasPrefix(text, name) && (!needsOption || strings.Contains(text, " --"+option))
	})
}

// refer prefixes a clause of a hint with "ask an admin", unless the clause already mentions an admin.
func (r Reader) refer(clause string) string {
	if strings.Contains(clause, "an admin") {
		return clause
	}
	whom := "ask an admin: "
	if r.Runs == None {
		whom = "ask an admin of pmsApp: "
	}
	if rest, ok := strings.CutPrefix(clause, "or "); ok {
		return "or " + whom + rest
	}
	return whom + clause
}
