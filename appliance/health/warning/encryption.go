package warning

import (
	"strings"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// LockProblem says what is wrong with the encryption of a node's disks.
type LockProblem string

// These are the problems. The leader detects NeedsSheet. Each node detects the other problems itself.
const (
	NeedsSheet  LockProblem = "needs-sheet" // too few of the nodes or key servers that unlock it are online
	ServerFails LockProblem = "key-server"  // the key server in LockFault.About answers on no link
	ServerLink  LockProblem = "link"        // that key server does not answer on one of the links
	NotBound    LockProblem = "binding"     // the node could not renew or test a key, a slot, or its binding
	// HeaderFails means that an encryption header has a fault. LockFault.About names the pool that has this header, or
	// is empty for the state directory.
	HeaderFails   LockProblem = "header"
	KeyLacking    LockProblem = "no-key"
	NotConverted  LockProblem = "conversion"
	FormerKeyLeft LockProblem = "former-key"
	StateTight    LockProblem = "state-size"
)

// LockFault has the arguments of the warning Unlocking.
type LockFault struct {
	Problem LockProblem `json:"problem"`
	About   string      `json:"about,omitempty"`
	Summary string      `json:"says,omitempty"` // the error
}

// Text says what is wrong with a node, and what to do.
func (a LockFault) Text(node string) string { return describeLockFault(Node(node), a).fullText() }

func describeLockFault(s Subject, a LockFault) description {
	summary, steps := a.cause()

	return description{
		summary: summary,
		text:    s.Name + " " + summary + textIf(a.Summary != "", " ("+a.Summary+")", ""),
		steps: append(steps, briefly("Keep the recovery sheet at hand, and see what helps", "pmsapp encryption status"),
			detail("Then have all nodes test their keys", "pmsapp encryption status --check")),
	}
}

func (a LockFault) cause() (summary string, steps []Step) {
	switch a.Problem {
	case NeedsSheet:
		return "needs the recovery sheet if its machine restarts now",
			[]Step{step("Keep the sheet at hand until other nodes can unlock it")}
	case ServerFails, ServerLink:
		return "cannot use the key server of " + a.About,
			[]Step{step("Start it, and open its port; a node has pmsapp-tang.socket at TCP 7461")}
	case HeaderFails:
		if a.About == "" {
			return "will not open its state after a restart",
				[]Step{step("Make a backup of the catalog now, and let the machine join again with --reinstalled")}
		}

		return "will not open its pool " + a.About + " after a restart", []Step{
			step("Repair it on its machine", "pmsapp pool repair "+humanize.Word(a.About)),
			step("If that fails, replace the pool before the machine restarts")}
	case KeyLacking:
		return "lacks the recovery key", []Step{step("Give it again", "pmsapp encryption on")}
	case NotConverted:
		return "could not encrypt its state", []Step{step("Remove the cause, and try again", "pmsapp encryption on")}
	case FormerKeyLeft:
		return "cannot delete its former keys", []Step{step("Remove the cause, and keep the former sheet until then")}
	case StateTight:
		return "cannot enlarge its encrypted state", []Step{step("Free some space on its system disk")}
	}

	return "cannot renew or test the keys for its disks", []Step{step("Remove the cause, and keep the sheet at hand")}
}

// Unlocking warns that encrypted disks may stay locked at the next start. Its subject is a node.
var Unlocking = declare(declaration[LockFault]{
	Kind: "unlocking", Level: Warn, Delay: 15, View: "nodes", Topic: disks,
	Means:    "An encrypted node or pool may stay locked at the next start.",
	part:     func(a LockFault) string { return strings.TrimSpace(string(a.Problem) + " " + a.About) },
	describe: describeLockFault,
	effect:   noneSoFar + "After a restart the node's disks may stay locked, and their replicas unusable.",
	resolved: "a fault in the unlocking of %s is fixed",
})
