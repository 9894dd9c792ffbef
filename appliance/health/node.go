package health

import (
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/twonodes"
)

// NodeState says whether a node answers.
type NodeState uint8

// These are the states of a node.
const (
	NodeUnknown NodeState = iota // the node is no member of the cluster
	Alive
	Suspect // it has missed some liveness probes, and is about to be declared dead
	Dead
	NotJoined // it is known only from a backup of the catalog, and has not joined since
)

// Role says what a node is for.
type Role uint8

// These are the roles of a node.
const (
	Storage Role = iota // it has pools, and can lead
	Witness             // it only votes
)

// Node is a member of the cluster.
type Node struct {
	ID       ids.Node
	Name     string
	Role     Role
	State    NodeState
	Votes    bool
	Draining bool   // its replicas are being moved to other nodes
	NFS      string // the address at which it serves shares; empty: it serves none
	Release  string // the version of pmsApp that it runs
	Room     string // its failure domain; empty: it has none
	Pools    []Pool

	// IsSilent says that the node does not answer the leader, for longer than a busy node would.
	IsSilent bool
	// UnreachableAt is the address of a node that runs and calls the leader, but accepts no connection from it.
	UnreachableAt string

	// Machine and Virtual are the node's responses to the leader's two health queries, about its machine and about the
	// virtual address. They are nil if the node has not responded, or was not queried.
	Machine *Machine
	Virtual *VirtualView
}

// Answers tells whether the node has responded to all queries of the leader.
func (n Node) Answers() bool {
	return n.State == Alive && n.Machine != nil && (n.Role == Witness || n.Virtual != nil)
}

// IsOffline tells whether the node is dead, or has not joined.
func (n Node) IsOffline() bool { return n.State == Dead || n.State == NotJoined }

func (n Node) stepsDown() bool { return n.Machine != nil && n.Machine.StepsDown }

// Fault says why the cluster cannot rely on the node although it is alive. It is empty for a healthy node.
func (n Node) Fault() string {
	switch m := n.Machine; {
	case !n.Faulty():
		return ""
	case m.Gone:
		return fmt.Sprintf("its state directory %s does not have its files any more", m.State)
	case m.Full:
		return fmt.Sprintf("its state directory %s is full", m.State)
	default:
		return fmt.Sprintf("its state directory %s: %s", m.State, m.Fault)
	}
}

// Faulty tells whether the node's state directory is full, fails, stalls, or does not have the node's files any more.
// Such a node cannot lead, and its vote does not help.
func (n Node) Faulty() bool {
	m := n.Machine
	return m != nil && (m.Gone || m.Full || m.Fault != "")
}

// Machine is a node's report on its state directory, its clock, its UPS and its backups. Witnesses report too. Nodes
// send it to each other as JSON, so its keys must not change.
type Machine struct {
	State string `json:"State"` // the path of the state directory
	Size  int64  `json:"Size"`  // of the file system there, in bytes
	Free  int64  `json:"Free"`  // bytes
	// Fault says why writes to the state directory fail, and Since is when they began to fail. Fault is empty if
	// writing works.
	Fault string    `json:"Fault,omitempty"`
	Since time.Time `json:"Since,omitzero"`
	Full  bool      `json:"Full,omitempty"` // the Fault is that no space is free
	Gone  bool      `json:"Gone,omitempty"` // the Fault is that the node's files are not there any more
	// Stalled says that the Fault is a write to the catalog that takes long. The disk may only be busy.
	Stalled bool `json:"stalled,omitempty"`
	// UPS lists the faults of the node's UPS.
	UPS []warning.UPSFault `json:"UPS,omitempty"`
	// Disks lists the disks that store the node's pools and state directory, as far as their health is known. Unused
	// lists the pool paths in the node's configuration at which no pool is open.
	Disks  []Disk       `json:"Disks,omitempty"`
	Unused []UnusedPath `json:"Unused,omitempty"`
	// DisksPending says that the node has just started, so Disks may be empty although it has disks.
	DisksPending bool `json:"DisksComing,omitempty"`
	// Findings is what the node's latest check of its machine has found.
	Findings warning.Findings `json:"Findings,omitzero"`
	// Updates is there if the machine is an appliance.
	Updates *Updates `json:"updates,omitempty"`
	// Locks lists the faults in the node's disk encryption, such as a key server that does not answer.
	Locks []warning.LockFault `json:"Locks,omitempty"`
	// WriteConflicts has an entry for each volume that the node serves and that several Windows hosts have mounted. The
	// keys are volume names.
	WriteConflicts map[string]warning.WriteConflict `json:"write_conflicts,omitempty"`
	// Barred has the initiators that get no I/O at this node, because they may have a former disk. The keys are the ids
	// of volumes and snapshots.
	Barred map[ids.Volume][]string `json:"barred,omitempty"`
	// HasKeyServer says that the external key server, which is configured by a URL, runs on this node's machine.
	HasKeyServer bool `json:"HasKeyServer,omitempty"`
	// StepsDown says that the node leaves the leadership to others, because its network has a fault (package links).
	StepsDown bool `json:"GivesWay,omitempty"`
	// BackupsIn is set if the node's backup.directory lies inside one of its pools or its state directory. It names
	// that pool or directory.
	BackupsIn string `json:"backups_in,omitempty"`
	// Log is the end of the node's Raft log. It is reported only without a quorum.
	Log twonodes.LogPosition `json:"log,omitzero"`
	// Backup is when the node made its newest backup of the catalog. BackupError is why the latest attempt failed. A
	// witness makes no backups.
	Backup        time.Time     `json:"Backup,omitzero"`
	BackupError   string        `json:"NoBackup,omitempty"`
	Started       time.Time     `json:"Started,omitzero"` // when the node's process started
	PanickedLoops []string      `json:"Loops,omitempty"`  // the background loops that have panicked lately
	Clock         time.Time     `json:"Clock"`            // the node's time when it answered
	Ahead         time.Duration `json:"-"`                // how far Clock is ahead of the clock of the node that asked
}

// VirtualView is a storage node's report on the virtual address. Nodes send it to each other as JSON, so its keys must
// not change.
type VirtualView struct {
	Portal string `json:"Portal,omitempty"` // the address in effect there, with its port; empty: there is none
	Former string `json:"Former,omitempty"` // the former address, with the port of Portal; empty: there is none
	Fault  string `json:"Fault,omitempty"`  // why the node does not have the address, or could not take it
	// Outside is set if the only Fault is that the virtual address lies outside the subnets of the node's interface.
	// The node still takes the address in that case.
	Outside bool `json:"Outside,omitempty"`
	// Shares is the port at which storage nodes serve shares; 0: none does. Machines that join use it (package setup).
	Shares uint16 `json:"Shares,omitempty"`
}
