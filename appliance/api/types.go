package api

import (
	"encoding/json"
	"fmt"
	"time"
)

// Status is the answer to GET /v1/status.
type Status struct {
	Cluster  string   `json:"cluster"`
	Answered string   `json:"answered_by"` // the name of the node that answered
	Leader   string   `json:"leader"`      // name; empty if there is none
	LeaderID string   `json:"leader_id,omitempty"`
	Epoch    uint64   `json:"epoch"`
	Index    uint64   `json:"index"` // the log index of the catalog state that this answer is based on
	Virtual  string   `json:"virtual_portal,omitempty"`
	Bound    bool     `json:"virtual_bound"` // whether the leader holds the virtual address
	Warnings []string `json:"warnings"`
	Alerts   []Alert  `json:"alerts"` // the same as Warnings, with their facts, for programs
	Safety   Safety   `json:"safety"`
	Nodes    []Node   `json:"nodes"`
	Volumes  []Volume `json:"volumes"`

	// Problems lists the root causes of the alerts and of all risks, the most urgent first.
	Problems []Problem `json:"problems,omitempty"`
	// BoundUnknown is true if the node that answered is not the leader. The field Bound is then always false, even if
	// the leader holds the virtual address.
	BoundUnknown bool         `json:"virtual_unknown,omitempty"`
	NarrowLinks  []NarrowLink `json:"narrow_links,omitempty"` // the links between nodes that drop large packets
	DownLinks    []DownLink   `json:"down_links,omitempty"`   // the links between nodes that pass nothing
	// Open lists the volumes that have no access control, so that any machine can use them. It is absent if there are
	// none. Such volumes cause no entry in Warnings.
	Open *OpenVolumes `json:"open,omitempty"`
	// Maintenance is there while a node is in maintenance.
	Maintenance *Maintenance `json:"maintenance,omitempty"`
	// Classes reports the capacity of each pool class. If some pools have no class, the last entry is for all pools,
	// and has the class "any". Only the leader reports it.
	Classes []Capacity `json:"classes,omitempty"`
	// Backups is there if the cluster has a repository for backups.
	Backups *BackupStatus `json:"backups,omitempty"`
	// Protection is the checklist of what protects the data. Only the leader reports it.
	Protection *Protection `json:"protection,omitempty"`
	// Standby is there if the cluster is one of a pair of sites, or still has recovery points as standby volumes.
	Standby *Standby `json:"standby,omitempty"`
	// ClusterName is the name that an admin has given the cluster, if any. The field Cluster contains the cluster's id.
	ClusterName string `json:"cluster_name,omitempty"`
	// Updates is there if some node is an appliance. Only the leader reports it.
	Updates *Updates `json:"updates,omitempty"`
}

// Node is a member of the cluster.
type Node struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	Role string `json:"role"` // "storage" or "witness"
	// State is "alive", "suspect" or "dead", or "not joined": the node is known only from a backup of the catalog.
	State   string   `json:"state"`
	Voter   bool     `json:"voter"`
	Leader  bool     `json:"leader"`
	Address string   `json:"address"`         // for other nodes
	Links   []string `json:"links,omitempty"` // its addresses on direct cables
	Portal  string   `json:"portal"`          // for iSCSI hosts
	NFS     string   `json:"nfs,omitempty"`   // for clients of shares; empty: it serves no shares
	API     string   `json:"api"`
	Version string   `json:"version"`
	Pools   []Pool   `json:"pools"`
	Drained bool     `json:"draining,omitempty"` // its replicas are being moved to other nodes
	Left    int      `json:"replicas"`           // how many replicas it has
	// Room is its failure domain. A node without one counts as being alone in its room.
	Room string `json:"room,omitempty"`
	// Maintenance says that the node is in maintenance. Status.Maintenance tells more.
	Maintenance bool `json:"maintenance,omitempty"`
	// Fault says why the cluster cannot rely on the node although it is alive: its state directory is full, fails, or
	// does not have the node's files any more.
	Fault string `json:"fault,omitempty"`
	// Updates is there if the node is an appliance, and has answered.
	Updates *NodeUpdates `json:"updates,omitempty"`
	// Alerts has the warnings that concern the node, the most serious first. Answers to changes may lack it.
	Alerts []AlertSummary `json:"alerts,omitempty"`
}

// Pool is a directory or a block device of a node that holds replicas. Sizes are in bytes; -1: the node did not report
// it.
type Pool struct {
	ID    string `json:"id"`
	Node  string `json:"node"`
	Path  string `json:"path"`
	Size  int64  `json:"size"`
	Free  int64  `json:"free"`
	State string `json:"state"` // "ok", "absent", or a text that says what is wrong
	// Since is when the pool's disk began to fail or hang. It is absent unless State reports such a failure.
	Since time.Time `json:"since,omitzero"`
	// Warning says why the pool's directory is a bad location, although the pool works: it is in memory, on the
	// system's disk without a size or a reserve, or on a copy-on-write file system.
	Warning string `json:"warning,omitempty"`
	// InMemory says that the pool's replicas are gone when its machine restarts. Nodes before 0.8.0 leave it out.
	InMemory bool `json:"in_memory,omitempty"`
	// Bounds has the size and the reserve that a pool in a directory was given. Size and Free count them already.
	Bounds PoolBounds `json:"bounds,omitzero"`
	// Repaired says that another program has overwritten a part of the pool's device, and that the node has repaired
	// the damage. It stays set until all volumes of the pool have been scrubbed.
	Repaired bool `json:"repaired,omitempty"`
	// RepairedBytes is how much corrupt data in the pool was ever repaired from other replicas. Failing says that the
	// pool keeps needing such repairs.
	RepairedBytes int64 `json:"repaired_bytes,omitempty"`
	Failing       bool  `json:"failing,omitempty"`
	// Overwritten names what another program has written to the pool's device, and is still there, such as "a
	// partition".
	Overwritten string `json:"overwritten,omitempty"`
	// Drained says that the pool's replicas are being moved to other nodes.
	Drained bool `json:"draining,omitempty"`
	// Promised is the provisioned size: the sum of the full sizes of all replicas in the pool, in bytes. A volume in
	// the trash contributes only the space that it actually uses. Trash is the part of Promised that comes from such
	// volumes.
	Promised int64 `json:"promised"`
	Trash    int64 `json:"trash,omitempty"`
	// Unknown is the number of replicas in the pool that are missing from the catalog, because the catalog was restored
	// from a backup. Each may be the last copy of its volume. It is set only while the pool is being emptied.
	Unknown int `json:"unknown_replicas,omitempty"`
	// Snapshots is about how many bytes of the pool are kept only for snapshots. The value may be a minute old. It is
	// absent if it is not known.
	Snapshots *int64 `json:"snapshots,omitempty"`
	// Growth is the pool's current fill rate in bytes per day, ignoring one-off large copies. It is negative if the
	// usage shrinks. It is absent until the pool has been observed for a week.
	Growth *int64 `json:"growth_per_day,omitempty"`
	// DaysLeft is the number of days until the pool is full at the rate in Growth, or -1 for more than a year. It is
	// absent if there is no forecast yet.
	DaysLeft *int64 `json:"days_left,omitempty"`
	// Flush is the latency in seconds of a small durable write, measured while hosts are not writing. It is absent
	// until the node has taken a few samples.
	Flush float64 `json:"flush_seconds,omitempty"`
	// Class is "ssd", "hdd" or a name that the admin has chosen; absent: it is not known. ClassNamed says that an admin
	// has set the class by the CLI or the API. Detected is the type of the pool's disks as the kernel reports it, "ssd"
	// or "hdd"; absent: the kernel reports none.
	Class      string `json:"class,omitempty"`
	ClassNamed bool   `json:"class_named,omitempty"`
	Detected   string `json:"detected_class,omitempty"`
	// Joined says that the pool consists of joined disks, so that POST /v1/pools/extend can add more.
	Joined bool `json:"joined,omitempty"`
	// Layers has the thin pools, zpools and md arrays below the pool. Size and Free leave out the space that they lack.
	// It is absent if there are none.
	Layers *[]PoolLayer `json:"layers,omitempty"`
	// Findings has the settings of the node's machine that endanger the pool, or keep it closed. It is absent if there
	// are none.
	Findings *[]PoolFinding `json:"findings,omitempty"`
	// Title is what the headline calls the pool, such as "disk sdb". It is for people, and only the status has it.
	Title string `json:"title,omitempty"`
	// Alerts has the warnings that concern the pool, the most serious first. Answers to changes may lack it.
	Alerts *[]AlertSummary `json:"alerts,omitempty"`
	// Existed says that POST /v1/pools has added nothing, because the node was using this pool already.
	Existed bool `json:"existed,omitempty"`
}

// Volume is a replicated block device.
type Volume struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	Size int64  `json:"size"`
	// Logical is the size of the sectors that hosts see, in bytes: 512 or 4096.
	Logical int `json:"logical_block,omitempty"`
	// State is a word such as "serving", "holding" or "waiting". The field Reason explains it.
	State  string `json:"state"`
	Reason string `json:"reason,omitempty"`
	// Remark says that the volume lacks replicas, or is larger than any pool of one of its nodes. Only the answer to
	// the call that has created it has this.
	Remark string `json:"remark,omitempty"`
	// Used estimates the allocated bytes of one replica: what hosts have written and not discarded. Snapshots is the
	// additional space in that pool for the volume's snapshots. Both are the maximum over the in-sync replicas, and may
	// be two minutes old. They are absent if no node with an in-sync replica has reported them.
	Used      *int64 `json:"used,omitempty"`
	Snapshots *int64 `json:"snapshots,omitempty"`
	// Restored says that the volume's record comes from a backup of the catalog, and that the volume is not served
	// until somebody runs pmsapp volume force.
	Restored bool `json:"restored,omitempty"`
	// Durability is "disk" or "memory". With "disk", a write is acknowledged when it is on stable media of every
	// in-sync replica. With "memory", it is acknowledged when every in-sync replica has it in memory.
	Durability string `json:"durability"`
	// Cached says that the volume reports a write cache to hosts: a write that was acknowledged, but not flushed, may
	// not be durable yet.
	Cached bool `json:"write_cache,omitempty"`
	// Losses counts the incidents in which acknowledged but unflushed writes may have been lost.
	Losses uint64 `json:"unflushed_lost,omitempty"`
	// Share says that the volume belongs to a share. It contains files, and cannot be exported as a LUN.
	Share  bool   `json:"share,omitempty"`
	Served bool   `json:"served"`
	Epoch  uint64 `json:"last_served_epoch"`
	// ServedBy is the node that serves the volume: its hosts' I/O goes there. Server is the node that an admin has
	// named to serve it. ServerReason says why a node other than the requested one serves it now.
	ServedBy     string `json:"served_by,omitempty"`
	Server       string `json:"server,omitempty"`
	ServerReason string `json:"server_reason,omitempty"`
	// WithLeader says that an admin has pinned the volume to the leader. If neither WithLeader nor Server is set, the
	// volume is served by the node whose home address its hosts connect to. The field Follows names that node. If the
	// field Follows is absent, the leader is to serve the volume.
	WithLeader bool   `json:"with_leader,omitempty"`
	Follows    string `json:"follows,omitempty"`
	// FollowWait is the remaining backoff, in seconds, of a volume that has changed its serving node too often. During
	// that time the volume is not handed to the node whose home address its hosts connect to.
	FollowWait int64 `json:"follow_wait_seconds,omitempty"`
	// Use says whether several hosts may use the volume at the same time: "shared", "exclusive" or "unknown". It is
	// absent for a share.
	Use string `json:"use,omitempty"`

	Replicas []Replica `json:"replicas"`
	// Wanted is how many replicas the volume is to have. Missing ones are rebuilt as soon as a node has space.
	Wanted int `json:"replicas_wanted,omitempty"`
	// Quotas has the limits of a share, such as "20G" or "unlimited", by the number of a user or by "default".
	Quotas map[string]string `json:"quotas,omitempty"`
	// ShareSpace is present only for a share.
	ShareSpace *ShareSpace `json:"share_space,omitempty"`
	// RebuildOn names the nodes that have space for a missing replica. It is present only in the status.
	RebuildOn []string `json:"rebuild_on,omitempty"`
	// Gone lists the pools from which a replica was removed, but which have not deleted its data yet.
	Gone []Place `json:"gone,omitempty"`
	LUN  *LUN    `json:"lun,omitempty"`
	Maps []Map   `json:"maps,omitempty"` // the volume's LUN mappings to hosts
	// Reservation is absent unless a host has reserved the volume, or has registered a key for that.
	Reservation *Reservation `json:"reservation,omitempty"`
	// Sessions are the iSCSI sessions through which hosts can use the volume now. They are present only if the call
	// asks for them (sessions=1).
	Sessions []Session `json:"sessions,omitzero"`
	// Silent lists the nodes that did not report their iSCSI sessions, so the field Sessions may be incomplete.
	Silent []string `json:"silent_nodes,omitempty"`
	// Away lists the nodes that the cluster considers dead, so that no host uses the volume through them.
	Away []string `json:"away_nodes,omitempty"`
	// ResumedSeconds is present only together with Sessions. It is the time since the volume resumed service after a
	// failover or a change of its serving node. If it is small, hosts may not have logged in again yet. It is 0 while
	// the volume is not served, and absent if the volume has been served without a break since it was created.
	ResumedSeconds *float64 `json:"resumed_seconds,omitempty"`
	// Dirty and Holding come from the volume's mirror, as the leader sees it, and are set while the mirror is open.
	// Dirty is the number of regions in which the replicas may differ. Holding says why I/O is paused at present.
	Dirty   int    `json:"dirty_regions"`
	Holding string `json:"holding,omitempty"`
	Scrub   *Scrub `json:"scrub,omitempty"` // absent: the volume was never scrubbed
	// ScrubOverdue says that the volume is one of those that the warning scrub-overdue is about.
	ScrubOverdue bool `json:"scrub_overdue,omitempty"`
	// UnreadableData is absent unless some bytes are known that no replica can read.
	UnreadableData      *UnreadableData      `json:"unreadable_data,omitempty"`
	UnreadableSnapshots []UnreadableSnapshot `json:"unreadable_snapshots,omitempty"`
	// Note and Labels are any text that people and programs attach to the volume.
	Note   string            `json:"note,omitempty"`
	Labels map[string]string `json:"labels,omitempty"`
	// BelongsTo is the Proxmox guest or the Kubernetes claim that owns the volume. It is absent if neither Proxmox nor
	// Kubernetes manages the volume.
	BelongsTo Owner `json:"belongs_to,omitzero"`
	// Guests has the names of the vSphere guests that have files on the volume, as connectors have reported them.
	Guests []string `json:"guests,omitempty"`
	// Guest is set if the cluster stores the configuration of the volume's guest. Among the disks of one guest, only
	// one has this field.
	Guest GuestState `json:"guest_state,omitzero"`
	// RestoredFrom is the id of the backup from which the volume was restored; absent: none, or it is not known.
	RestoredFrom string `json:"restored_from,omitempty"`
	// SnapshotCount is how many snapshots the volume has, and LastSnapshot when the newest one was made.
	SnapshotCount int       `json:"snapshot_count,omitempty"`
	LastSnapshot  time.Time `json:"last_snapshot,omitzero"`
	// Source is the snapshot whose data a clone shares. It is absent if the volume stores all its data itself. Flatten
	// is the progress of copying the shared data into the clone, and is absent unless a flatten is under way.
	Source  *CloneSource `json:"source,omitempty"`
	Flatten *Flattening  `json:"flatten,omitempty"`
	Scratch bool         `json:"scratch,omitempty"` // deleting it bypasses the trash
	Class   string       `json:"class,omitempty"`   // the class of the pools that are to store it
	// Backups has the newest backup of the volume in each repository that has one.
	Backups []LastBackup `json:"backups,omitempty"`
	// Restoring is the job that fills the volume from a backup. While it is present, no host can use the volume.
	Restoring *BackupJob `json:"restoring,omitempty"`
	// Importing is present until the import of a disk image is finished. No host can use the volume before that.
	Importing *Import `json:"importing,omitempty"`
	// StandbyOf is set for the copy of a volume at the primary site, and is that volume's name. Demoted says that the
	// other site is to take the volume over. No host can use such volumes, whatever exports they have.
	StandbyOf string `json:"standby_of,omitempty"`
	Demoted   bool   `json:"demoted,omitempty"`
	// Hint is set only in the answer to a call that changes the volume. It says what has to be done elsewhere because
	// of the change.
	Hint string `json:"hint,omitempty"`
	// ExportAgain is in the answer to a restore from the trash. It has the commands that recreate the exports which the
	// volume had when it was deleted.
	ExportAgain []string `json:"export_again,omitempty"`
	// Effects is set only in the answer to a call that has renamed the volume. It lists the side effects of the rename.
	Effects []RenameEffect `json:"effects,omitempty"`
	// Alerts has the warnings that concern the volume, the most serious first. Answers to changes may lack it.
	Alerts []AlertSummary `json:"alerts,omitempty"`
}

// Missing returns how many replicas the volume lacks, compared with the wanted count. Replicas that are being rebuilt
// count as present, and those that are moving away or being removed do not.
func (v Volume) Missing() (n int) {
	n = v.Wanted
	for _, r := range v.Replicas {
		if r.Leaves == "" {
			n--
		}
	}
	return max(n, 0)
}

// DescribeMissing says for people that the volume lacks replicas. It is empty if none is missing.
func (v Volume) DescribeMissing() string {
	if v.Missing() == 0 {
		return ""
	}

	copies := "only one copy"
	if count := v.Wanted - v.Missing(); count > 1 {
		copies = fmt.Sprintf("only %d copies", count)
	}

	return fmt.Sprintf("%s is degraded: it has %s instead of %d, until another node can take a replica.", v.Name,
		copies, v.Wanted)
}

// Replica is a volume's copy on one node.
type Replica struct {
	Node string `json:"node"`
	Pool string `json:"pool"`
	// State is "in sync", "resync", "queued", "failed", "unreachable" (its node is out of reach, or its disk fails or
	// hangs), "stale", or, after a restore of the catalog, "not known".
	State string `json:"state"`
	// Leaves is "moving" if the replica will be removed once its replacement is in sync, and "leaving" if it is being
	// removed now.
	Leaves  string  `json:"leaves,omitempty"`
	Error   string  `json:"error,omitempty"`
	Done    int64   `json:"resync_done"`
	Total   int64   `json:"resync_total"`
	Copied  int64   `json:"resync_copied"`
	Seconds float64 `json:"resync_eta_seconds"` // negative: not known
	// Missed is the number of snapshots that the replica lacks, and is copying from other replicas. MissedLeft is the
	// number of bytes still to copy of the snapshot that is being transferred now. It is absent if that is not known.
	Missed     int    `json:"snapshots_missed,omitempty"`
	MissedLeft *int64 `json:"snapshot_bytes_left,omitempty"`
	Class      string `json:"class,omitempty"` // the class of its pool
	// Move is absent unless the replica is to move to another pool of its node.
	Move *PoolMove `json:"move,omitempty"`
}

// Place is a pool on a node.
type Place struct {
	Node string `json:"node"`
	Pool string `json:"pool"`
}

// LUN is a volume's export.
type LUN struct {
	Volume     string   `json:"volume"`
	Target     string   `json:"target"` // iSCSI name
	Number     uint16   `json:"number"`
	Initiators []string `json:"initiators"` // all iSCSI names that it admits, also those of its hosts; empty: any
	CHAPUser   string   `json:"chap_user,omitempty"`
	Paths      string   `json:"paths"`   // by which portals hosts reach the LUN: "virtual", "nodes" or "redirect"
	Portals    []string `json:"portals"` // all portals of the cluster, the virtual address first
	// HostPortals has the portals that the hosts have to use, which depend on Paths.
	HostPortals []string `json:"host_portals,omitempty"`
	// Addresses is the allowlist of source addresses from which hosts may log in. An entry is an address, a network, or
	// "@GROUP". It includes those of the export's hosts. If the list is absent, all addresses are allowed.
	Addresses []string `json:"addresses,omitempty"`
	ReadOnly  bool     `json:"read_only,omitempty"`
	// Hosts names the hosts that log in by their own initiators, CHAP and addresses. HostLUNs describes their access.
	Hosts    []string `json:"hosts,omitempty"`
	HostLUNs []Map    `json:"host_luns,omitempty"`
	// OtherInitiators and OtherAddresses are present only with Hosts. They say who else may log in, with CHAPUser.
	OtherInitiators []string `json:"other_initiators,omitempty"`
	OtherAddresses  []string `json:"other_addresses,omitempty"`
	// KnownHosts lists the hosts of which the export admits an initiator by its own rules, and not by theirs.
	// POST /v1/maps makes it name them.
	KnownHosts []string `json:"known_hosts,omitempty"`
	// CutOff is in the answer to a change of the export. It names the hosts that were using the volume, and may not use
	// it any more.
	CutOff []string `json:"cut_off,omitempty"`
	// StillReserved is in the same answer. It says that an initiator which the export does not admit holds the volume's
	// SCSI reservation.
	StillReserved bool `json:"still_reserved,omitempty"`
	// Timers is for plugins, and is in the description of a volume. An initiator takes the first entry that applies.
	Timers []InitiatorTimers `json:"timers,omitempty"`
}

// OwnRule returns the initiators and addresses that an export admits apart from its hosts.
func (l LUN) OwnRule() (initiators, addresses []string) {
	if len(l.Hosts) > 0 {
		return l.OtherInitiators, l.OtherAddresses
	}

	return l.Initiators, l.Addresses
}

// ReadOnlyHosts returns the hosts of an export that may not write.
func (l LUN) ReadOnlyHosts() (names []string) {
	for _, m := range l.HostLUNs {
		if m.ReadOnly {
			names = append(names, m.Host)
		}
	}

	return names
}

// Event is an entry of the event log.
type Event struct {
	Index  uint64    `json:"index"`
	Time   time.Time `json:"time"`
	Kind   string    `json:"kind"`
	Level  string    `json:"level"` // how severe it is: "info", "warning" or "critical"
	Node   string    `json:"node,omitempty"`
	Volume string    `json:"volume,omitempty"`
	Text   string    `json:"text"` // for people; its words may change with each release

	Subject Subject `json:"subject,omitzero"` // the volume, pool or node that the event is about, or else the cluster
	// Arguments is an object with the facts from which the text is made. Its keys depend on the kind. Events that were
	// recorded before the cluster finished its upgrade to 0.3.0 have few arguments or none.
	Arguments *json.RawMessage `json:"arguments,omitempty"`
	Remedy    *Remedy          `json:"remedy,omitempty"`    // absent: no single call helps
	Technical bool             `json:"technical,omitempty"` // only engineers need it; lists for people leave it out
}

// NewVolume is the body of POST /v1/volumes.
type NewVolume struct {
	Name     string   `json:"name"`
	Size     int64    `json:"size"`               // bytes, a multiple of the logical block; for a share, of 4096
	Replicas int      `json:"replicas,omitempty"` // 1 to 3; absent: 2, or as many as Nodes names
	Nodes    []string `json:"nodes,omitempty"`
	// PreferredNode names a node that gets a replica if it has enough space. It is ignored if the field Nodes is set.
	PreferredNode string `json:"preferred_node,omitempty"`
	Logical       int    `json:"logical_block,omitempty"` // in bytes: 512 (the default) or 4096
	// OverSubscribe allows the pools to provision more space than the setting volumes.over_subscription allows. It has
	// no effect for a plugin.
	OverSubscribe bool `json:"over_subscribe,omitempty"`
	// Scratch makes a volume that bypasses the trash: any deletion of it is permanent.
	Scratch bool `json:"scratch,omitempty"`
	// Class is the class of the pools that are to store the volume. If it is absent or "any", the volume gets the
	// fastest class that has enough space.
	Class string `json:"class,omitempty" empty:"refused"`
	// Use is "shared" or "exclusive". Several Windows hosts get a volume only if it is one of these.
	Use string `json:"use,omitempty" empty:"refused"`
	// Durability is "disk" (the default) or "memory".
	Durability string            `json:"durability,omitempty"`
	Note       string            `json:"note,omitempty"`   // any text
	Labels     map[string]string `json:"labels,omitempty"` // any names and values, within the limits of SetLabels
	// Export exports the new volume as a LUN with a target of its own. Hosts maps it to each of these hosts, as the
	// host's next free LUN. Only one of the two may be set.
	Export     *NewExport `json:"export,omitempty"`
	Hosts      []string   `json:"hosts,omitempty"`
	ShareOwner            // only for a share
}

// Initiators are the iSCSI names of the hosts that may use an export. An empty list and null are refused, because the
// client may have dropped the names by mistake. They are accepted only if the export already admits every name. Both
// are decoded as an empty, non-nil slice, whereas an omitted list stays nil.
type Initiators []string

// UnmarshalJSON decodes the list. It turns null into an empty, non-nil slice, which differs from an omitted list.
func (i *Initiators) UnmarshalJSON(b []byte) error {
	return decodeList(b, "initiators", (*[]string)(i))
}

// Lost tells whether a request contains the list of initiators, but the list is empty or null.
func (i Initiators) Lost() bool { return i != nil && len(i) == 0 }

// NewExport says who may use a new volume. It needs hosts, initiators, addresses, CHAP or everybody.
type NewExport struct {
	Hosts         []string   `json:"hosts,omitempty"`                       // see NewLUN.Hosts
	ReadOnlyHosts *[]string  `json:"read_only_hosts,omitempty"`             // those of the hosts that may not write
	Initiators    Initiators `json:"initiators,omitempty" nullable:"false"` // iSCSI names
	CHAPUser      string     `json:"chap_user,omitempty"`
	CHAPSecret    string     `json:"chap_secret,omitempty"`
	// Paths says by which portals hosts reach the LUN: "virtual" (the default), "nodes" or "redirect".
	Paths string `json:"paths,omitempty"`
	// Addresses is the allowlist of source addresses from which hosts may log in (see NewLUN.Addresses).
	Addresses Addresses `json:"addresses,omitempty" nullable:"false"`
	ReadOnly  *bool     `json:"read_only,omitempty"` // refuses the writes of all hosts
	Everybody bool      `json:"everybody,omitempty"` // see NewLUN.Everybody
}

// LUN returns the body of POST /v1/luns that exports a volume with the settings of e.
func (e NewExport) LUN(volume string) NewLUN {
	return NewLUN{Volume: volume, Initiators: e.Initiators, CHAPUser: e.CHAPUser, CHAPSecret: e.CHAPSecret,
		Paths: e.Paths, Addresses: e.Addresses, ReadOnly: e.ReadOnly, Everybody: e.Everybody, Hosts: e.Hosts,
		ReadOnlyHosts: e.ReadOnlyHosts}
}

// AsStored returns the request for an export that a backup has stored. There, no hosts and no initiators mean any
// initiator.
func (l NewLUN) AsStored() NewLUN {
	l.Everybody = len(l.Initiators)+len(l.Hosts) == 0

	return l
}

// NewLUN is the body of POST /v1/luns. A new export needs hosts, initiators, addresses, CHAP or everybody. To admit
// initiators without addresses and CHAP is the harm widens-access.
type NewLUN struct {
	Volume     string     `json:"volume"`
	Initiators Initiators `json:"initiators,omitempty" nullable:"false"` // iSCSI names
	CHAPUser   string     `json:"chap_user,omitempty"`
	// CHAPSecret may be omitted if the field Change is set and CHAPUser stays the same. The export then keeps its
	// secret.
	CHAPSecret string `json:"chap_secret,omitempty"`
	Paths      string `json:"paths,omitempty"` // "virtual" (the default), "nodes" or "redirect"
	// Change allows the call to change an existing export. What the call does not name stays.
	Change bool `json:"change,omitempty"`
	// Everybody takes the place of initiators, and admits any name. Without addresses and CHAP, every machine that
	// reaches a portal can then use the volume.
	Everybody bool `json:"everybody,omitempty"`
	// NoCHAP ends the CHAP of an existing export.
	NoCHAP bool `json:"no_chap,omitempty"`
	// Addresses is the allowlist of source addresses from which hosts may log in. An entry is an address, a network, or
	// "@GROUP". The single entry "any" allows all addresses. If the list is omitted, a new export allows all addresses,
	// and an existing export keeps its list.
	Addresses Addresses `json:"addresses,omitempty" nullable:"false"`
	// ReadOnly refuses the writes of all hosts. If it is left out, a change keeps the setting.
	ReadOnly *bool `json:"read_only,omitempty"`
	// AddInitiators is an alternative to Initiators: it adds these names to the export's allowlist instead of replacing
	// the list. An export that allows any initiator stays open to all.
	AddInitiators []string `json:"add_initiators,omitempty"`
	// Hosts replaces the hosts that may use the volume. Each logs in by its own initiators, CHAP and addresses, and by
	// its own paths unless the export has others than "virtual". The export's CHAP and addresses hold only for other
	// initiators. A change that has initiators but no hosts keeps only the hosts whose initiators it lists.
	Hosts []string `json:"hosts,omitempty"`
	// ReadOnlyHosts replaces the list of those hosts that may not write.
	ReadOnlyHosts *[]string `json:"read_only_hosts,omitempty"`
	// NoHosts ends the access of all hosts, so that only the initiators are left.
	NoHosts bool `json:"no_hosts,omitempty"`
	// OnlyHosts ends the access of all initiators that belong to none of the export's hosts.
	OnlyHosts bool `json:"only_hosts,omitempty"`
	// UnlessInUse refuses the change if a logged-in host would lose its access to the volume, or its right to write.
	UnlessInUse bool `json:"unless_in_use,omitempty"`
}

// NewPool is the body of POST /v1/pools.
type NewPool struct {
	Node string `json:"node" required:"false"` // name; empty: the node that is asked
	Path string `json:"path"`
	// Class is the pool's class. If it is absent or "auto", it is taken from the node's configuration, or detected from
	// the disk.
	Class string `json:"class,omitempty" empty:"refused"`
}

// Resync is the body of POST /v1/volumes/{name}/resync.
type Resync struct {
	Node string `json:"node" required:"false"` // absent: all replicas that are not in sync
}

// Transfer is the body of POST /v1/leader/transfer.
type Transfer struct {
	To string `json:"to" required:"false"` // a node's name; empty: the node that can serve the most volumes
}
