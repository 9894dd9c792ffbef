package catalog

import (
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/outcome"
	"github.com/pmsapp/pmsapp/internal/reservation"
)

// Limits on the size of the catalog. For events, purged volumes, request results and join tokens, the oldest entries
// are evicted when the list is full.
const (
	MaxEvents    = 2000
	MaxDeleted   = 1024
	MaxRequests  = 1024
	MaxTokens    = 64
	MaxNodes     = 7
	MaxVolumes   = 4096
	MaxReplicas  = 3
	MaxPools     = 64 // of one node
	MaxText      = 1024
	MaxInitiator = 256 // of one export
	maxGroup     = 0x7000
)

// State is one state of the catalog. It is never changed after Apply has returned it.
type State struct {
	Index   uint64      `json:"Index"` // the log index of the last command that was applied
	Cluster ids.Cluster `json:"Cluster"`
	Lineage ids.Lineage `json:"Lineage"`
	Epoch   uint64      `json:"Epoch"`  // the epoch of the newest take-over (invariant 6)
	Leader  ids.Node    `json:"Leader"` // the node that took over with Epoch
	Admin   []byte      `json:"Admin"`  // the SHA-256 digest of the admin token
	// AdminTokenNodes has the sorted names of the nodes that were last found to have the admin token in a file.
	AdminTokenNodes []string `json:"AdminTokenNodes,omitempty"`
	// Base is the first epoch after the catalog was restored from a backup, and is higher than all epochs before the
	// restore; 0 if the catalog was never restored. Former has the nodes that are known only from that backup.
	Base   uint64     `json:"Base,omitempty"`
	Former []ids.Node `json:"Former,omitempty"`
	// Ancestors has the catalogs that this one continues by forced quorums, the newest last.
	Ancestors []Ancestor `json:"Ancestors,omitempty"`
	// LineageKeys has the keys with which a restored cluster can notify the former nodes that they are superseded. It
	// is set only in a backup of the catalog (lineage_keys.go).
	LineageKeys []SecretBytes `json:"LineageKeys,omitempty"`
	// CatalogKey seals the secrets in backups of the catalog. SealedSecrets is set only in such a backup.
	CatalogKey    CatalogKey     `json:"CatalogKey,omitzero"`
	SealedSecrets *SealedSecrets `json:"SealedSecrets,omitempty"`
	// Upgraded is the catalog version to which an admin has finished the upgrade, or 0 if no upgrade was finished
	// (upgrade.go).
	Upgraded int `json:"Upgraded,omitempty"`
	// Maintenance is the node that is in maintenance; zero: none is.
	Maintenance ids.Node          `json:"Maintenance,omitzero"`
	Window      MaintenanceWindow `json:"Window,omitzero"`
	Votes       Votes             `json:"Votes,omitzero"`

	Nodes   map[ids.Node]Node             `json:"Nodes"`
	Volumes map[ids.Volume]Volume         `json:"Volumes"`
	Exports map[ids.Volume]Export         `json:"Exports"`
	Shares  map[ids.Volume]ShareExport    `json:"Shares,omitempty"`
	Trees   map[ids.Volume]*filetree.Tree `json:"-"` // the file trees of all shares, including those in the trash
	Trash   map[ids.Volume]TrashedVolume  `json:"Trash"`
	Resync  ResyncLimits                  `json:"Resync"`
	// ExpiryClock is a monotonic clock in seconds that runs only while there is a leader. The trash, snapshots and
	// each Countdown expire by it. See AdvanceExpiryClock.
	ExpiryClock int64        `json:"Counted"`
	JoinTokens  []JoinToken  `json:"Tokens"`
	Deleted     []ids.Volume `json:"Deleted"`  // the newest MaxDeleted purged volumes, and those of PendingPurges
	Events      []Event      `json:"Events"`   // the newest MaxEvents of each category (events.go)
	Requests    []Request    `json:"Requests"` // the results of the newest MaxRequests requests that had an id
	Removed     []ids.Node   `json:"Removed"`  // the newest of the removed node identities: their certificates are refused

	// Calls has the records of the calls that have destroyed something, by their callers, and sorted by their keys.
	// Nothing in it is changed in place.
	Calls map[string][]CallRecord `json:"Calls,omitempty"`
	// PendingPurges has the replicas of purged volumes whose deletion is not confirmed, the oldest first.
	PendingPurges []PendingPurge `json:"PendingPurges,omitempty"`

	// LastGroup is the highest target portal group that any node has ever had.
	LastGroup    uint16                           `json:"LastGroup"`
	Reservations map[ids.Volume]reservation.State `json:"Reservations"`
	Hosts        map[string]Host                  `json:"Hosts"` // by name
	Maps         map[ids.Volume][]Mapping         `json:"Maps"`
	// LUNHistory and TargetHistory have the LUN numbers and the target names under which hosts may still have a device
	// for a former volume.
	LUNHistory    LUNHistory    `json:"lun_history,omitzero"`
	TargetHistory TargetHistory `json:"target_history,omitzero"`
	// Revocations has the access that admins have removed.
	Revocations Revocations `json:"Revocations,omitzero"`
	// AddressGroups has the members of each address group, sorted by name. The slices are never changed in place.
	AddressGroups map[string][]GroupMember `json:"AddressGroups,omitempty"`
	// Outcomes has the results of COMPARE AND WRITE commands that may not have reached their hosts, at most
	// outcome.Max for each volume.
	Outcomes map[ids.Volume][]outcome.Record `json:"Outcomes,omitempty"`
	Tunables Tunables                        `json:"Tunables,omitzero"`
	// Snapshots has the snapshots of each volume, the oldest first. The volume may be in the trash. The slices are
	// never changed in place.
	Snapshots map[ids.Volume][]Snapshot `json:"Snapshots,omitempty"`
	Schedules map[ids.ID]Schedule       `json:"Schedules,omitempty"` // by their ids

	Receivers map[string]Receiver `json:"Receivers,omitempty"` // receivers of notifications, by name
	// Alarms has the alarms that have begun and not ended, by their keys.
	Alarms map[string]Alarm `json:"Alarms,omitempty"`
	// Mutes has the warnings that admins have put aside, by the keys of their alarms. It is never changed in place.
	Mutes map[string]Mute `json:"Mutes,omitempty"`
	// Incidents has at most one incident for each kind and volume. It is never changed in place.
	Incidents []Incident `json:"Incidents,omitempty"`
	// Reductions has the reductions of protection that wait for an acknowledgement.
	Reductions OpenReductions `json:"Reductions,omitzero"`
	// Declined has the items of the protection checklist that an admin has dismissed, sorted. It is never changed in
	// place.
	Declined []string `json:"Declined,omitempty"`
	// ReadSnapshots has the snapshots that were being read while a pool was almost full. It is never changed in place.
	ReadSnapshots []ids.ID `json:"ReadSnapshots,omitempty"`

	ClusterName string    `json:"ClusterName,omitempty"` // what admins call the cluster; empty: it has no name
	Heartbeat   Heartbeat `json:"Heartbeat,omitzero"`    // the monitoring service that the leader calls

	Connectors    map[string]Connector    `json:"Connectors,omitempty"`    // the connectors for vSphere, by name
	SecondFactors map[string]SecondFactor `json:"SecondFactors,omitempty"` // by the name of the user

	Users          map[string]User `json:"Users,omitempty"`  // by name
	APITokens      []APIToken      `json:"Access,omitempty"` // API tokens and sessions, the oldest first
	Rules          PermissionRules `json:"Rules,omitzero"`   // an admin's settings for the rights of users and tokens
	LeaderAffinity LeaderAffinity  `json:"Beside,omitzero"`  // whether the leadership moves to the busiest host's node
	Space          SpaceSettings   `json:"Space,omitzero"`   // an admin's settings for the space of pools
	// Keys has the public keys with which nodes prove that they belong to the cluster.
	Keys Keys `json:"Keys,omitzero"`

	ReplicaTLS     ReplicaTLS     `json:"Traffic,omitzero"` // whether the sessions between replicas are encrypted
	DiskEncryption DiskEncryption `json:"AtRest,omitzero"`  // whether the disks are encrypted

	Listening Listening `json:"Listening,omitzero"` // NFS and cables that the configuration files do not name
	Overrides Overrides `json:"Overrides,omitzero"` // values that take the place of those in the configuration files

	// PoolMoves has the moves between the pools of a node, the oldest first. It is never changed in place.
	PoolMoves []PoolMove `json:"PoolMoves,omitempty"`
	// Classes has the classes of pools, also of some that were removed (pool_classes.go).
	Classes map[ids.Pool]PoolClass `json:"Classes,omitempty"`
	// Repairs counts the repairs in each pool that has needed any.
	Repairs map[ids.Pool]PoolRepairs `json:"Repairs,omitempty"`
	// Repositories has the backup repositories, keyed by id, each with its pending work.
	Repositories map[ids.ID]Repository `json:"Repositories,omitempty"`
	// Homes has the home addresses, in ascending order. It is never changed in place.
	Homes []HomeAddress `json:"Homes,omitempty"`
	// Removals has the pools and nodes that the leader is to remove, the oldest first. It is never changed in place.
	Removals []Removal `json:"Removals,omitempty"`
	Tasks    TaskLog   `json:"Tasks,omitzero"`

	Audit          AuditLog       `json:"Audit,omitzero"`
	WebCertificate WebCertificate `json:"WebCertificate,omitzero"`

	Pairing Pairing `json:"Pairing,omitzero"` // the standby site, or the primary of which this site is the standby

	Order VolumeOrder `json:"-"` // set by Publish
}

// Node is a member of the cluster.
type Node struct {
	ID         ids.Node `json:"ID"`
	Name       string   `json:"Name"`
	Witness    bool     `json:"Witness"`
	Address    string   `json:"Address"`    // host:port for the other nodes
	API        string   `json:"API"`        // host:port for admins
	Portal     string   `json:"Portal"`     // host:port for iSCSI hosts
	PeerPortal string   `json:"PeerPortal"` // host:port for the iSCSI sessions of other nodes
	// Links has the node's addresses on direct cables, with prefix lengths, the preferred one first.
	Links   []string `json:"Links,omitempty"`
	NFS     string   `json:"NFS,omitempty"`     // host:port for NFS clients; empty: the node serves none
	Portmap string   `json:"Portmap,omitempty"` // host:port of the port mapper, which tells clients the port of NFS
	// Group is its target portal group. No other node has it, and it is reused only when all groups have been used.
	Group    uint16 `json:"Group"`
	Version  int    `json:"Version"` // the newest version of the commands that the node's program knows
	Release  string `json:"Release"` // the release of the node's program, for people to read
	Pools    []Pool `json:"Pools"`
	Draining bool   `json:"Draining,omitempty"` // the node's replicas are being moved to other nodes
	// Room is its failure domain, which only SetRoom changes. Empty: it shares one with no other node.
	Room string `json:"Room,omitempty"`
}

// Pool is a directory of a node, in which replicas are stored.
type Pool struct {
	ID       ids.Pool `json:"ID"`
	Path     string   `json:"Path"`
	Draining bool     `json:"Draining,omitempty"` // its replicas are being moved to other pools
}

// Place is the node and the pool where a replica is.
type Place struct {
	Node ids.Node `json:"Node"`
	Pool ids.Pool `json:"Pool"`
}

// Volume is a replicated block device. CreateVolume also carries a Volume; createVolume resets the fields that its
// proposer does not choose.
type Volume struct {
	ID         ids.Volume  `json:"ID"`
	Lineage    ids.Lineage `json:"Lineage"`
	Name       string      `json:"Name"`
	Size       int64       `json:"Size"`       // bytes
	Region     int64       `json:"Region"`     // bytes in a region, the unit in which replicas track changes
	Logical    int         `json:"Logical"`    // bytes in a logical block: 512 or 4096
	Version    uint64      `json:"Version"`    // version of the in-sync set: it grows with each change of the set
	Replicas   []Place     `json:"Replicas"`   // all replicas, in sync or not. Never changed in place
	InSync     []Place     `json:"InSync"`     // the in-sync set. Never empty, and never changed in place
	LastServed uint64      `json:"LastServed"` // the epoch under which the volume was last served
	// ServedBy is the node that served the volume under the epoch LastServed; zero: the leader did. Servings counts how
	// many times a node has begun to serve it. Both are zero until the upgrade to version 8 is finished.
	ServedBy ids.Node `json:"ServedBy,omitzero"`
	Servings uint64   `json:"Servings,omitempty"`
	// ServedOn is the node that has served the volume last, as the leader or in its place. It stays when that node is
	// removed. It is zero until the volume begins to be served after the upgrade to version 13.
	ServedOn ids.Node `json:"ServedOn,omitzero"`
	// These fields choose the serving node. Server is the node to which an admin has pinned the volume, or zero.
	// WithLeader pins the volume to whichever node leads. If neither is set, the volume follows its hosts
	// (volume_locality.go): Follows is the node that is co-located with them, or zero if the leader is to serve it.
	Server     ids.Node `json:"Server,omitzero"`
	WithLeader bool     `json:"WithLeader,omitempty"`
	Follows    ids.Node `json:"Follows,omitzero"`
	// Use says whether several hosts use the volume at the same time.
	Use UseMode `json:"Use,omitempty"`
	// Wanted is how many replicas the volume is to have. It is never lower than the number of replicas that are not in
	// Leaving, except that it is 0 until the upgrade is finished.
	Wanted  int              `json:"Wanted,omitempty"`
	Share   bool             `json:"Share,omitempty"` // the volume has a file tree, which NFS clients use
	Leaving []LeavingReplica `json:"Leaving"`         // the replicas that are to leave the volume. Never changed in place
	// Retired has the places of former replicas whose files have to be deleted. Never changed in place.
	Retired []Place  `json:"Gone"`
	Adopted Adoption `json:"Adopted"` // the replica that volume force has chosen, and its former lineage
	// StaleReplicas describes the replicas that are not in InSync, and some of those in Retired. Never changed in
	// place.
	StaleReplicas []StaleReplica `json:"Behind"`
	// ProgressMark is a write-intent sequence number that each member and each eligible replica has durably recorded in
	// this lineage. A member with only lower numbers is stale. It is 0 if none is known.
	ProgressMark uint64 `json:"ProgressMark,omitempty"`
	// Memory says that writes are acknowledged when every member has them in memory, not on disk.
	Memory bool `json:"Memory,omitempty"`
	// Volatile has the members that may have acknowledged writes that are not durable on them. The slice is never
	// changed in place.
	Volatile []VolatileMember `json:"Volatile,omitempty"`
	// Losses counts how many times acknowledged writes that were not flushed may have been lost.
	Losses uint64 `json:"Losses,omitempty"`
	// Forced is the log index at which `volume force` was last applied to this share, or 0. See WasForcedSince.
	Forced uint64 `json:"Forced,omitempty"`
	// Foreign is set while the catalog knows the volume only from a backup. The volume waits for volume force
	// (invariant 6).
	Foreign bool `json:"Foreign,omitempty"`
	// Rollback is set while the volume is being rolled back to a snapshot. It is never changed in place.
	Rollback *Rollback `json:"GoingBack,omitempty"`
	// RolledBackTo is the snapshot of the latest rollback, if that was finished.
	RolledBackTo ids.ID `json:"RolledBackTo,omitzero"`
	// FileRestore is the latest restore of files into the share, or nil.
	FileRestore *FileRestore `json:"FileRestore,omitempty"`
	// Scrub is the report of the last complete scrub, or nil if there was none. It is never changed in place.
	Scrub *ScrubReport `json:"Scrub,omitempty"`
	// ScrubDeadline is when the scrub that is due counts as overdue. It is zero while no scrub is known to be due.
	ScrubDeadline time.Time `json:"ScrubDeadline,omitzero"`
	// ScrubDue says that the next scheduled scrub is due now. A replica has rejoined, and can repair the blocks that
	// the others have lost meanwhile.
	ScrubDue bool `json:"ScrubDue,omitempty"`
	// Corruption has the unreadable ranges. It is nil if none were ever recorded, and empty once all are rewritten.
	Corruption *Corruption `json:"Corruption,omitempty"`
	// Cursors says how far the unfinished work on the volume has come.
	Cursors Cursors `json:"Cursors,omitzero"`
	// Note and Labels are set by people and programs for their own use (SetLabels). The map is never changed in
	// place.
	Note   string            `json:"Note,omitempty"`
	Labels map[string]string `json:"Labels,omitempty"`
	// Source is the snapshot that the volume began as, if it is a clone and a replica may still read that snapshot.
	// It is never changed in place.
	Source *CloneSource `json:"Source,omitempty"`
	// Flatten is set if people want a clone to be flattened: a new leader resumes the flattening until it is done.
	Flatten bool `json:"Flatten,omitempty"`
	// Padding is how many bytes at the end of Size are hidden from hosts and people (volume_padding.go). They are
	// zeros.
	Padding int64 `json:"Padding,omitempty"`
	// Scratch is set if the volume was created for data that nobody needs after its deletion. It skips the trash.
	Scratch bool `json:"Scratch,omitempty"`
	// Hidden is set if people have deleted the volume, but clones read its snapshots. It is never changed in place.
	Hidden *HiddenVolume `json:"Hidden,omitempty"`
	// Arrivals has the replicas that have moved to another pool since the volume was last served
	// (pool_moves_switch.go). It is never changed in place.
	Arrivals []PoolArrival `json:"Arrivals,omitempty"`
	// Class is the class of the pools in which the replicas are to lie; empty: any class will do (pool_classes.go).
	Class string `json:"Class,omitempty"`
	// Restoring is set while the volume is being restored from a backup, or imported. It is never changed in place.
	Restoring *RestoreState `json:"Restoring,omitempty"`
	// RestoredFrom is the snapshot from whose backup the volume was restored. It is set when the restore is complete.
	RestoredFrom ids.ID `json:"RestoredFrom,omitzero"`
	// Predecessor is the volume whose backup that was, from version 27 on. A promotion does not change it.
	Predecessor ids.Volume `json:"Predecessor,omitzero"`
	// RestoredBackup says more about that backup, from version 28 on.
	RestoredBackup *RestoredBackup `json:"RestoredBackup,omitempty"`
	// Withheld is set while no host may have the volume, because the cluster from whose backup it was restored may
	// still offer it. It is never changed in place.
	Withheld *WithheldAccess `json:"Withheld,omitempty"`
	// GuardsMounts says that a second Windows host may not write, unless Use is UseShared. Volumes that were restored,
	// or made before version 27, lack it, because their hosts may rely on writing together.
	GuardsMounts bool `json:"GuardsMounts,omitempty"`
	// UserQuotas is nil unless an admin has limited the users of this share. It is never changed in place.
	UserQuotas UserQuotas `json:"UserQuotas,omitempty"`
	// Guest is the configuration of a guest that has this volume as a disk. It is never changed in place.
	Guest *Guest `json:"Guest,omitempty"`

	// Standby is set if the volume is the copy of a volume at another site. It is never changed in place. Demoted is
	// set if the other site is to take the volume over, or may have. No host can use such volumes (standby_guard.go).
	Standby *StandbyVolume `json:"Standby,omitempty"`
	Demoted bool           `json:"Demoted,omitempty"`
	// HandleMask is part of each file handle of a share. It changes to make the former handles stale.
	HandleMask uint32 `json:"HandleMask,omitempty"`
	// HostFence is zero for a share, and if the volume's content has never gone back.
	HostFence HostFence `json:"HostFence,omitzero"`
}

// Export makes a volume a LUN of a target of its own, for the hosts and initiators that are listed, or else
// for any name. Its CHAP credentials and addresses do not hold for the hosts, which have their own.
type Export struct {
	Volume     ids.Volume      `json:"Volume"`
	LUN        uint16          `json:"LUN"`
	Initiators []string        `json:"Initiators"`
	CHAPUser   string          `json:"CHAPUser"`
	CHAPSecret SecretBytes     `json:"CHAPSecret"`
	Paths      string          `json:"Paths,omitempty"` // the portals that hosts use; see Host.Paths
	From       SourceAddresses `json:"From,omitzero"`   // the addresses from which hosts may log in
	ReadOnly   bool            `json:"ReadOnly,omitempty"`
	Hosts      []ExportHost    `json:"Hosts,omitempty"`
}

// Request is a request that was applied, with its result.
type Request struct {
	ID     string `json:"ID"`
	Result Result `json:"Result"`
}

// clone returns a shallow copy. Its slices and maps may be replaced, but must not be changed in place, because the
// original shares them.
func (s *State) clone() *State {
	c := *s
	return &c
}

func (s *State) setVolume(v Volume) {
	s.Volumes = maps.Clone(s.Volumes)
	if s.Volumes == nil {
		s.Volumes = map[ids.Volume]Volume{}
	}
	s.Volumes[v.ID] = v
}

// setVolumes replaces volumes that exist. It copies the map only once.
func (s *State) setVolumes(all []Volume) {
	if len(all) == 0 {
		return
	}
	s.Volumes = maps.Clone(s.Volumes)
	for _, v := range all {
		s.Volumes[v.ID] = v
	}
}

func (s *State) setNode(n Node) {
	s.Nodes = maps.Clone(s.Nodes)
	if s.Nodes == nil {
		s.Nodes = map[ids.Node]Node{}
	}
	s.Nodes[n.ID] = n
}

// appendBounded returns a copy of a list with further elements appended. If the copy is longer than the parameter
// limit, its oldest elements are dropped.
func appendBounded[T any](list []T, limit int, more ...T) []T {
	list = append(slices.Clip(slices.Clone(list)), more...)
	if len(list) > limit {
		list = slices.Clone(list[len(list)-limit:])
	}
	return list
}
