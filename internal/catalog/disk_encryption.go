package catalog

import (
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// MaxAdvert is the longest advertisement of a key server, in bytes.
const MaxAdvert = 8 << 10

// DiskEncryption is what the catalog knows of the encryption of disks (appliance/storage/diskencryption/DESIGN.md). It
// has no secret.
type DiskEncryption struct {
	Key     string    `json:"Key,omitempty"`     // the ID of the recovery key; empty: disks are not encrypted
	Server  KeyServer `json:"Server,omitzero"`   // zero: the nodes unlock each other
	Changes uint64    `json:"Changes,omitempty"` // how many times Key or Server has changed
	// Interrupt allows a node to restart for its conversion to encrypted disks, even if that makes volumes unavailable.
	Interrupt bool `json:"Interrupt,omitempty"`
	// ConvertingNode is the node that the conversion has put into maintenance.
	ConvertingNode ids.Node `json:"Turn,omitzero"`
	// NodeStatus has the encryption status that each node has last reported. It is never changed in place.
	NodeStatus map[ids.Node]NodeEncryption `json:"Locks,omitempty"`
	// Spares has the disks that an admin has named to replace unencrypted pools. It is never changed in place.
	Spares []SpareDisk `json:"Spares,omitempty"`
	// ExposedSecrets has the digests of the secrets that a former recovery key reveals, because they were stored in a
	// state directory that this key still opens (disk_encryption_exposure.go). It is never changed in place.
	ExposedSecrets []string `json:"Known,omitempty"`
}

// IsOn tells whether disks are to be encrypted.
func (a DiskEncryption) IsOn() bool { return a.Key != "" }

// KeyServer is a server that unlocks nodes at boot, instead of a quorum of the other nodes. It is either a node of the
// cluster (Node), or an external tang server (URL and Key).
type KeyServer struct {
	Node string    `json:"Node,omitempty"` // its name
	URL  string    `json:"URL,omitempty"`
	Key  ServerKey `json:"Key,omitzero"`
}

// ServerKey is the public key of a key server.
type ServerKey struct {
	ID     string `json:"ID"`     // its thumbprint (RFC 7638)
	Advert string `json:"Advert"` // the signed form in which tang advertises it
}

// NodeEncryption is the encryption status of one node: how far it has applied the settings in DiskEncryption. A node
// reports only what is durable on its disks.
type NodeEncryption struct {
	Round            string     `json:"Round,omitempty"` // the State.KeyRound for which the key in Server was made
	Server           ServerKey  `json:"Server,omitzero"`
	BoundPolicy      string     `json:"Bound,omitempty"` // the UnlockPolicy.Digest of its binding
	CleanedRound     string     `json:"Done,omitempty"`  // the round in which it has deleted all former keys
	RemainingKey     string     `json:"Only,omitempty"`  // the ID of the only recovery key left after that cleanup
	StateEncrypted   bool       `json:"State,omitempty"` // its state directory is encrypted
	UnencryptedPools []ids.Pool `json:"Plain,omitempty"` // its pools that are not encrypted

	// The field Stale says that the node's state directory was encrypted under a former recovery key. Leaked says that
	// such a directory also contains the present recovery key. Exposed lists the node's pools that were encrypted under
	// a former recovery key.
	Stale   bool       `json:"Stale,omitempty"`
	Leaked  bool       `json:"Leaked,omitempty"`
	Exposed []ids.Pool `json:"Exposed,omitempty"`
	From    []string   `json:"From,omitempty"` // the addresses from which it reaches the key servers of nodes
}

type (
	// SetDiskEncryption switches the encryption of disks on, or changes it. Key is the ID of the new recovery key, and
	// Was is that of the former one. The command is refused if the catalog has neither of the two.
	SetDiskEncryption struct {
		Key       string    `json:"Key"`
		Was       string    `json:"Was,omitempty"`
		Server    KeyServer `json:"Server,omitzero"`
		Interrupt bool      `json:"Interrupt,omitempty"`
	}
	// SetNodeEncryption records the encryption status that a node reports.
	SetNodeEncryption struct {
		Node ids.Node       `json:"Node"`
		Lock NodeEncryption `json:"Lock"`
	}
	// SetConversion begins or ends the conversion of one node to encrypted disks. It also puts the node into
	// maintenance mode, or takes it out.
	SetConversion struct {
		Node    ids.Node  `json:"Node"`
		On      bool      `json:"On"`
		Started time.Time `json:"Started,omitzero"` // when the node's process started; see MaintenanceWindow
	}
)

func (b SetDiskEncryption) apply(s *State, _ Command) (Result, error) {
	a := &s.DiskEncryption
	switch {
	case b.Key == "" || len(b.Key+b.Server.Node+b.Server.URL+b.Server.Key.ID) > MaxText ||
		len(b.Server.Key.Advert) > MaxAdvert:
		return Result{}, invalid("the encryption of disks needs a key, and short names")
	case a.Key != b.Was && a.Key != b.Key:
		return Result{}, fault.Because(ErrInUse, "somebody has confirmed another recovery sheet meanwhile")
	case a.Key != b.Key || a.Server != b.Server:
		a.Changes++
	}
	a.Key, a.Server, a.Interrupt = b.Key, b.Server, b.Interrupt
	return Result{}, nil
}

// renameKeyServer lets a node stay the key server under its new name. Otherwise no node would match KeyServer.Node, and
// the cluster would fall back to unlocking by a quorum of the nodes.
func (s *State) renameKeyServer(from, to string) {
	if from != "" && s.DiskEncryption.Server.Node == from {
		s.DiskEncryption.Server.Node = to
	}
}

func (b SetNodeEncryption) apply(s *State, _ Command) (Result, error) {
	if _, ok := s.Nodes[b.Node]; !ok {
		return Result{}, ErrNoNode
	}
	l := b.Lock
	if len(l.Round+l.BoundPolicy+l.CleanedRound+l.RemainingKey+l.Server.ID) > MaxText ||
		len(l.Server.Advert) > MaxAdvert ||
		max(len(l.UnencryptedPools), len(l.Exposed)) > MaxPools || len(strings.Join(l.From, " ")) > MaxAdvert {
		return Result{}, invalid("the report about a node's encryption is too long")
	}
	locks := map[ids.Node]NodeEncryption{b.Node: l}
	for id, other := range s.DiskEncryption.NodeStatus {
		if _, stays := s.Nodes[id]; stays && id != b.Node {
			locks[id] = other
		}
	}
	if was := s.DiskEncryption.NodeStatus[b.Node]; l.Stale || was.Stale {
		s.recordExposedSecrets(l.Stale)
	}
	s.DiskEncryption.NodeStatus = locks
	// After the recovery key has changed, a node may not have reported yet that it needs a conversion. So Interrupt is
	// not cleared while that change is in progress.
	if len(s.NodesToConvert()) == 0 && (s.Upgraded < RenewalSince || !s.IsChangingRecoveryKey()) {
		s.DiskEncryption.Interrupt = false // the consent was for this conversion
	}
	return Result{}, nil
}

func (b SetConversion) apply(s *State, c Command) (Result, error) {
	switch {
	case !b.On && s.DiskEncryption.ConvertingNode != b.Node:
		return Result{}, nil
	case !b.On:
		s.DiskEncryption.ConvertingNode = ids.Node{}
	case !s.Maintenance.IsZero():
		return Result{}, fault.Because(ErrInUse, "a node is in maintenance")
	default:
		s.DiskEncryption.ConvertingNode = b.Node
	}
	return SetMaintenance{Node: b.Node, On: b.On, Started: b.Started}.apply(s, c)
}
