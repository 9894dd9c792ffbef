package event

import (
	"encoding/json"
	"time"

	"github.com/pmsapp/pmsapp/internal/fault"
)

// Args are the facts of an event. Each kind of event uses a few of the fields. Volumes, nodes and so on appear under
// the names that they had when the event happened. REST clients read the JSON keys, so a key never changes.
type Args struct {
	Case Case `json:"case,omitempty"` // the variant of the kind

	By       string `json:"by,omitempty"`   // who did it: "user anna", "token ci", "the token of node pm1"
	Did      string `json:"did,omitempty"`  // what an API call did: "cloned vm1 to web1"
	Call     string `json:"call,omitempty"` // the call, without secrets: "POST /v1/clones, name web1"
	Volume   string `json:"volume,omitempty"`
	Node     string `json:"node,omitempty"`
	From     string `json:"from,omitempty"` // the node, name or place that was left
	To       string `json:"to,omitempty"`   // the node, name or snapshot that comes next
	Pool     string `json:"pool,omitempty"`
	Layer    string `json:"layer,omitempty"` // what lacks space below the pool: "thin pool pve/data"
	Snapshot string `json:"snapshot,omitempty"`
	Parent   string `json:"parent,omitempty"`  // the volume of the snapshot that a clone began as
	Name     string `json:"name,omitempty"`    // of a user, host, initiator, schedule, join token or UPS
	Address  string `json:"address,omitempty"` // of a client or a machine
	Target   string `json:"target,omitempty"`
	Network  string `json:"network,omitempty"` // "replicas" or "hosts"; absent: the cluster's own
	Failure  string `json:"failure,omitempty"` // the kind of a drill
	Profile  string `json:"profile,omitempty"` // the kind of hosts

	IsShare   bool `json:"share,omitempty"`       // the volume is a share
	IsLeader  bool `json:"leader,omitempty"`      // the node is the leader
	IsRead    bool `json:"clones_read,omitempty"` // clones read the volume
	IsProgram bool `json:"program,omitempty"`     // a program has made the call, with its token
	IsAlone   bool `json:"only_node,omitempty"`   // a UPS feeds only this node, and not the whole cluster
	IsRoutine bool `json:"routine,omitempty"`     // the reduction is a side effect of everyday work
	IsDemoted bool `json:"demoted,omitempty"`     // hosts are locked out of the site's paired volumes

	Nodes     []string `json:"nodes,omitempty"`
	Snapshots []string `json:"snapshots,omitempty"`
	Damaged   []string `json:"damaged,omitempty"` // snapshots that are corrupt
	Read      []string `json:"read,omitempty"`    // those of Snapshots that clones read
	Ends      []string `json:"ends,omitempty"`    // the addresses of a link, at the nodes From and To
	Exports   []Export `json:"exports,omitempty"`
	Ranges    []Range  `json:"ranges,omitempty"` // the first of those that are affected

	Count      int64     `json:"count,omitempty"`
	Others     int64     `json:"others,omitempty"` // how many were not affected, or are left
	Wanted     int64     `json:"wanted,omitempty"`
	Deleted    int64     `json:"deleted,omitempty"`
	Percent    int64     `json:"percent,omitempty"`
	Epoch      uint64    `json:"epoch,omitempty"`
	Index      uint64    `json:"index,omitempty"`      // of the catalog
	Offset     int64     `json:"offset,omitempty"`     // bytes
	Bytes      int64     `json:"bytes,omitempty"`      // a size, or how much is affected
	Total      int64     `json:"total,omitempty"`      // bytes
	Repaired   int64     `json:"mended,omitempty"`     // bytes
	Unreadable int64     `json:"unreadable,omitempty"` // bytes
	Differing  int64     `json:"differing,omitempty"`  // bytes
	Seconds    float64   `json:"seconds,omitempty"`    // how long it took
	Expected   float64   `json:"expected,omitempty"`   // a resync's duration in seconds, as estimated at 10 %
	Wait       float64   `json:"wait,omitempty"`       // seconds until the next step
	NFSSeconds *float64  `json:"nfs_seconds,omitempty"`
	Since      time.Time `json:"since,omitzero"`
	Until      time.Time `json:"until,omitzero"`

	Why    string `json:"why,omitempty"`   // a reason for people, as status shows it; no code reads it
	Error  string `json:"error,omitempty"` // what went wrong, for people; no code reads it
	Detail string `json:"-"`               // the whole error, for the node's log

	// An event about a warning has the type of the warning's subject, whose name and node are in Name and Node. Part
	// tells apart the warnings of one kind about the same subject. Summary is the headline's sentence for the warning
	// or, if the warning has ended, the good news. In the API other events have a Summary, too: their text with the
	// headline's names.
	SubjectType string `json:"subject_type,omitempty"`
	Part        string `json:"part,omitempty"`
	Summary     string `json:"summary,omitempty"`

	// Guest and Disks are not stored. Whoever shows the event fills in the headline's names: that of the volume's
	// owner, and those of the node's disks by the paths of their pools.
	Guest string            `json:"guest,omitempty"`
	Disks map[string]string `json:"-"`

	// Times is the number of similar events that were merged into this log entry, if there were several. First is the
	// time of the earliest one.
	Times int       `json:"times,omitempty"`
	First time.Time `json:"first,omitzero"`
	// MoreVolumes names the volumes that had a similar event shortly before this one, and got no log entry of their own
	// for it (Event.MayMerge).
	MoreVolumes []string `json:"more_volumes,omitempty"`
}

// Range is a part of a volume.
type Range struct {
	Offset int64 `json:"offset"`
	Bytes  int64 `json:"bytes"`
}

// Export describes one export that a volume had, as the parts of the CLI command that recreates it.
type Export struct {
	Verb    string `json:"verb"`              // "lun export", "lun map" or "share export"
	Options string `json:"options,omitempty"` // what follows the name of the volume
}

// Command returns the command line that exports a volume in this way.
func (x Export) Command(volume string) string {
	return "pmsapp " + x.Verb + " " + volume + prefixed(" ", x.Options)
}

// With returns a copy of the arguments in which Error and Detail describe err. If err is nil, the copy is unchanged.
func (a Args) With(err error) Args {
	if err != nil {
		a.Error, a.Detail = fault.ShortMessage(err), err.Error()
	}
	return a
}

// Names returns a copy of the arguments without the numbers, times and reasons. Events that differ only in such details
// get equal results, so repetitions can be recognized.
func (a Args) Names() Args {
	return Args{Case: a.Case, By: a.By, Did: a.Did, Call: a.Call, Volume: a.Volume, Node: a.Node, From: a.From,
		To: a.To, Pool: a.Pool, Snapshot: a.Snapshot, Parent: a.Parent, Name: a.Name, Address: a.Address,
		Target: a.Target, Network: a.Network, Failure: a.Failure, Profile: a.Profile, Nodes: a.Nodes,
		Exports: a.Exports}
}

// MaxEncoded is how many bytes the arguments of an entry of the event log may have.
const MaxEncoded = 4096

// Encode returns the arguments as a JSON object of at most MaxEncoded bytes. If they are too long, it first drops the
// lists and the reasons. If that is not enough, it keeps only Case, Volume and Node.
func (a Args) Encode() string {
	short := a
	short.Snapshots, short.Damaged, short.Read, short.Why, short.Error = nil, nil, nil, "", ""
	for _, some := range []Args{a, short, {Case: a.Case, Volume: a.Volume, Node: a.Node}} {
		if b, err := json.Marshal(some); err == nil && len(b) <= MaxEncoded {
			return string(b)
		}
	}
	return "{}"
}

// Decode is the reverse of Encode. It ignores unknown keys and values of the wrong type, because another release may
// have written the JSON.
func Decode(encoded string) (a Args) {
	_ = json.Unmarshal([]byte(encoded), &a) // it fills in the fields that fit, even if others do not
	return a
}
