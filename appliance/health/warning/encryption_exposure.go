package warning

import (
	"strings"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// Exposed says what the encryption of the disks does not protect.
type Exposed string

// These are the kinds of exposure. The comment on each says what Exposure.Names lists for it.
const (
	OwnKeyServer      Exposed = "key-server"   // the nodes on whose machines the key server is
	KeyLeaked         Exposed = "recovery-key" // the nodes whose state directories reveal the present key
	StatesStale       Exposed = "states"       // the nodes
	ClusterKeysKnown  Exposed = "cluster-keys"
	AdminTokenKnown   Exposed = "admin-token"
	TokensKnown       Exposed = "tokens"
	PoolsReadable     Exposed = "pools" // each as "PATH of NODE"
	RepositoriesKnown Exposed = "repositories"
)

// Exposure has the arguments of the warning Encryption.
type Exposure struct {
	What  Exposed  `json:"what"`
	Names []string `json:"names,omitempty"`
}

// Text says what is exposed, and what to do.
func (a Exposure) Text() string {
	const former = "whoever has a former recovery sheet and old copies of disks "
	names := ""
	if len(a.Names) > 0 {
		names = humanize.Names(a.Names)
	}
	switch a.What {
	case OwnKeyServer:
		return "the key server is on the machine of " + names + ", whose system disk therefore opens all disks: name " +
			"another machine with pmsapp encryption on --key-server, or use --no-key-server; then change the sheet"
	case KeyLeaked:
		return former + "can read the present key on the system disk of " + names +
			": run pmsapp encryption sheet --new"
	case StatesStale:
		return former + "can read the state of " + names + " until that is renewed in a restart: pmsapp encryption " +
			"status shows what this waits for"
	case ClusterKeysKnown:
		return former + "has the keys of the cluster: keep all nodes running until the leader has changed them"
	case AdminTokenKnown:
		return former + "may have the admin token, which prints the present sheet: run pmsapp admin token --new"
	case TokensKnown:
		return former + "may have tokens that print the present sheet: replace " + names + ", beginning with pmsapp " +
			"token remove NAME"
	case PoolsReadable:
		return former + "can still read " + names + ": replace each with pmsapp pool replace NODE POOL NEW-DISK, and " +
			"overwrite its old disk"
	}
	return former + "can still read the backups in " + names + ": create new repositories, and remove these"
}

// Encryption warns that the disk encryption leaves some data or secrets exposed. Its subject is the cluster.
var Encryption = declare(declaration[Exposure]{
	Kind: "encryption", Level: Warn, Delay: 15, View: "nodes", Topic: disks, Cases: []Case{
		{"A former recovery sheet still opens some data.", "Replace what the warning names."},
		{"The key server is on a node's machine.", "Name another machine, and change the sheet."}},
	brief: func(_ Subject, a Exposure) Brief {
		summary := "is not fully protected from a former recovery sheet"
		if a.What == OwnKeyServer {
			summary = "has its key server on the machine of a node"
		}
		return NewBrief(summary, "See what is left to do.", "pmsapp encryption status")
	},
	text:     func(_ Subject, a Exposure) string { return a.Text() },
	part:     func(a Exposure) string { return string(a.What) },
	effect:   stopsNone + "Somebody with a former sheet or a stolen machine may read their data.",
	resolved: "a gap in the encryption is closed",
	steps: func(_ Subject, a Exposure) []Step {
		switch a.What {
		case OwnKeyServer:
			return []Step{step("Name a key server on another machine, and then change the sheet:",
				"pmsapp encryption on --key-server URL", "pmsapp encryption sheet --new")}
		case KeyLeaked:
			return []Step{step("Change the sheet again:", "pmsapp encryption sheet --new")}
		case AdminTokenKnown:
			return []Step{step("Change the admin token:", "pmsapp admin token --new")}
		case TokensKnown:
			return []Step{step("Give the programs that use " + strings.Join(a.Names,
				", ") + " new tokens, and remove the former ones.")}
		case PoolsReadable:
			return []Step{step("Replace " + strings.Join(a.Names, ", ") + ", and overwrite the old disks.")}
		case RepositoriesKnown:
			return []Step{step("Create new repositories in place of " + strings.Join(a.Names,
				", ") + ", and remove the former ones.")}
		}

		return []Step{step("Keep all nodes running, and see what the leader waits for:", "pmsapp encryption status")}
	},
})
