package warning

import "github.com/pmsapp/pmsapp/internal/humanize"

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
func (a Exposure) Text() string { return a.describe().fullText() }

func (a Exposure) describe() description {
	names := ""
	if len(a.Names) > 0 {
		names = humanize.Names(a.Names)
	}

	seeRest := briefly("See what is left to do", "pmsapp encryption status")
	if a.What == OwnKeyServer {
		return description{
			summary: "has its key server on the machine of a node",
			text:    "the key server is on the machine of " + names + ", whose system disk therefore opens all disks",
			steps: []Step{
				step("Name another machine, or use --no-key-server", "pmsapp encryption on --key-server URL"),
				step("Then change the sheet", "pmsapp encryption sheet --new"),
				seeRest,
			},
		}
	}

	what, next := a.byFormerSheet(names)

	return description{
		summary: "is not fully protected from a former recovery sheet",
		text:    "whoever has a former recovery sheet and old copies of disks " + what,
		steps:   []Step{next, seeRest},
	}
}

// byFormerSheet says what a former recovery sheet gives away, and which step ends that.
func (a Exposure) byFormerSheet(names string) (what string, next Step) {
	switch a.What {
	case KeyLeaked:
		return "can read the present key on the system disk of " + names,
			step("Change the sheet again", "pmsapp encryption sheet --new")
	case StatesStale:
		return "can read the state of " + names + " until that is renewed in a restart",
			step("Keep all nodes running, and see what this waits for", "pmsapp encryption status")
	case ClusterKeysKnown:
		return "has the keys of the cluster", step("Keep all nodes running until the leader has changed them")
	case AdminTokenKnown:
		return "may have the admin token, which prints the present sheet",
			step("Change it", "pmsapp admin token --new")
	case TokensKnown:
		return "may have tokens that print the present sheet",
			step("Replace "+names+", and give their programs the new ones", "pmsapp token remove NAME")
	case PoolsReadable:
		return "can still read " + names,
			step("Replace each, and overwrite its old disk", "pmsapp pool replace NODE POOL NEW-DISK")
	}

	return "can still read the backups in " + names, step("Create new repositories, and remove these")
}

// Encryption warns that the disk encryption leaves some data or secrets exposed. Its subject is the cluster.
var Encryption = declare(declaration[Exposure]{
	Kind: "encryption", Level: Warn, Delay: 15, View: "nodes", Topic: disks,
	Means:    "A former recovery sheet still opens some data, or the key server is on a node's machine.",
	part:     func(a Exposure) string { return string(a.What) },
	describe: func(_ Subject, a Exposure) description { return a.describe() },
	effect:   stopsNone + "Somebody with a former sheet or a stolen machine may read their data.",
	resolved: "a gap in the encryption is closed",
})
