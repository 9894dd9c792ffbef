package warning

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

// Warning is something that is wrong now, or that can do harm if something else fails.
type Warning struct {
	ID
	// Severity says how bad the warning is, compared with earlier or later warnings with the same ID. It begins at 1,
	// and a higher number is worse.
	Severity int
	// Args contains the facts from which the text is made. Its type is the type parameter of the kind's row (see Of).
	// It is nil if the warning was read from an alarm.
	Args   any
	Text   string // says what is wrong, and what to do
	Steps  []Step
	Remedy *Remedy // nil: no single call fixes it
	Brief  Brief
	// Problem is the group that this warning belongs to, either as its root cause or as a consequence. Only
	// health.Facts.Judge sets it.
	Problem *Problem
	// Likewise names the other volumes whose identical warnings were merged into this one. Only Merge sets it.
	Likewise []string
	// MutedUntil is when the admin's mute of this warning ends, or zero. A warning that HasStoppedIO is never muted,
	// whatever its kind. Only health.Facts.Judge sets these two.
	MutedUntil   time.Time
	HasStoppedIO bool

	isForPeople bool // see ForPeople
}

// ID identifies a warning over time, even if its text or severity changes. Warnings with different IDs get separate
// alarms in the catalog.
type ID struct {
	Kind    Kind
	Subject Subject
	Part    string // distinguishes simultaneous warnings of one kind about the same subject
}

// Kind is the name of a kind of warning, such as "pool-full" (see Table). External programs rely on these names, so
// they never change.
type Kind string

// Subject is the thing that a warning is about.
type Subject struct {
	Type Type
	Name string // the path of a pool, or the name of another thing; empty for the cluster
	Node string // the node that has the pool or the replica, or at which the link begins; otherwise empty
}

// Type says what kind of thing a subject is.
type Type string

// These are the types of subjects.
const (
	OfCluster    Type = "cluster"
	OfNode       Type = "node"
	OfLink       Type = "link"
	OfPool       Type = "pool"
	OfVolume     Type = "volume"
	OfSnapshot   Type = "snapshot"
	OfSchedule   Type = "schedule"
	OfReceiver   Type = "receiver"
	OfRepository Type = "repository"
	OfConnector  Type = "connector"
)

// Cluster returns the subject of warnings about the whole cluster.
func Cluster() Subject { return Subject{Type: OfCluster} }

// Node returns the subject of warnings about a node.
func Node(name string) Subject { return Subject{Type: OfNode, Name: name} }

// Link returns the subject of warnings about the link between two nodes. Their order does not matter.
func Link(a, b string) Subject { return Subject{Type: OfLink, Name: max(a, b), Node: min(a, b)} }

// Pool returns the subject of warnings about a pool.
func Pool(path, node string) Subject { return Subject{Type: OfPool, Name: path, Node: node} }

// Volume returns the subject of warnings about a volume.
func Volume(name string) Subject { return Subject{Type: OfVolume, Name: name} }

// Replica returns the subject of warnings about the data of a volume on one node.
func Replica(volume, node string) Subject { return Subject{Type: OfVolume, Name: volume, Node: node} }

// Snapshot names a snapshot among the things that a warning affects. The subject of such a warning is the volume.
func Snapshot(volume, name string) Subject {
	return Subject{Type: OfSnapshot, Name: volume + "@" + name}
}

// Schedule returns the subject of warnings about a schedule.
func Schedule(name string) Subject { return Subject{Type: OfSchedule, Name: name} }

// Receiver returns the subject of warnings about a receiver of messages.
func Receiver(name string) Subject { return Subject{Type: OfReceiver, Name: name} }

// Repository returns the subject of warnings about a repository for backups.
func Repository(name string) Subject { return Subject{Type: OfRepository, Name: name} }

// Connector returns the subject of warnings about a connector for vSphere.
func Connector(name string) Subject { return Subject{Type: OfConnector, Name: name} }

// String returns the subject in the words of a text, such as "volume vm1".
func (s Subject) String() string {
	if s.Type == OfPool {
		return fmt.Sprintf("pool %s of node %s", s.Name, s.Node)
	}
	return strings.TrimSpace(string(s.Type) + " " + s.Name)
}

// Remedy is the REST call that fixes what a warning is about. A call that deletes data is never a remedy, because a
// person has to decide that.
type Remedy struct {
	Label   string // for a button
	Effect  string // what a person should know before the call is made
	Command string // does the same on the command line
	Path    string // of the REST call, whose method is POST
	Body    Body   // nil: the call has none
	Needs   string // the key that a person has to add to Body; empty: the call is complete
}

// Body is the body of a REST call.
type Body map[string]any

// Texts returns the texts of warnings.
func Texts(all []Warning) (texts []string) {
	for _, w := range all {
		texts = append(texts, w.Text)
	}
	return texts
}

// toJSON encodes arguments and bodies. These contain only strings, numbers and times, so encoding cannot fail, and a
// nil result means that v is nil.
func toJSON(v any) *json.RawMessage {
	b, err := json.Marshal(v)
	if err != nil || string(b) == "null" {
		return nil
	}
	return new(json.RawMessage(b))
}
