package site

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// Each field of the catalog is in a row of package settings, or in one of the three lists below. A line of a list has a
// type, a colon, and fields of that type.

// restored has the fields that come back by the keys of site.json for volumes, exports, hosts and schedules.
// TestRoundTrip proves that they do.
const restored = `
	Volume: ID Name Share
	Export: Volume Initiators CHAPUser CHAPSecret Paths From ReadOnly Hosts
	ExportHost: Name ReadOnly
	SourceAddresses: Networks Groups
	Host: Name
	Mapping: Host LUN ReadOnly
	GroupMember: Name Initiator Networks
	ShareExport: Volume Rules
	ShareRule: Clients ReadOnly Squash AnonUID AnonGID Secure ManageGIDs
	Schedule: ID Name Volumes Times Keep BackupTo AlsoTo Freeze LockDays
	Times: Every At Zone
	Keep: Last Hourly Daily Weekly Monthly Yearly`

// named has the fields that do not come back, by a word of the closing notes that says so.
var named = map[string]string{
	"paused": `Schedule: Paused`,
	"Snapshots": `State: Snapshots
		Snapshot: Name LockedUntil Until Export Note Labels`,
	"trash":               `State: Trash`,
	"rooms":               `Node: Room`,
	"configuration files": `Node: Name Witness Address API Portal PeerPortal Links NFS Portmap`,
}

// state has the fields that no admin sets: what the cluster has found out, work under way, and the maps and structs
// that only hold other fields. The size and the block size of a volume are those of its backup. A hypervisor tells
// of its guests again when it has restored them.
const state = `
	APIToken: By From Made User
	Adoption: EarlierLineage EarlierPool Lineage NextIntentSeq Pool Previous Short Unrelated
	Alarm: Kind Severity Since Subject Text
	AuditBlock: Count Data First Last Newest Oldest
	AuditCategory: Blocks Evicted EvictedUntil Recent
	AuditEntry: Action Call Count First From Node Number Result Time Who
	AuditLog: Categories Last Writers
	AuditSerial: Serial Writer
	State: Audit
	CallRecord: Digest Done Key Object Steps Until
	State: Calls Tasks
	TaskLog: Last Records
	TaskRecord: Audit Began Call Details Event ID Key Kind Request State Title Volume Why
	AuditSubmission: AuditSerial Category Entry
	Removal: Keep
	Volume: FileRestore RolledBackTo
	FileRestore: Before Bytes Delete Ended Failure Name Original Path Repository Request Source Stayed To Until
	PoolArrival: Epoch Pool
	BackupStats: Changed Damaged Full Read Seconds Sent Size
	BackupID: Snapshot Volume
	BackupOrigin: BackupID Index Name Run Schedule Time
	StaleReplica: Ahead Copying Eligible Epoch MinSeq NextIntentSeq Pool ProgressMark Rejoins Synced Time
	Ancestor: Committed Lineage Snapshots
	State: Ancestors
	Volume: ScrubDue
	LeaderAffinity: Chosen PinnedFor PinnedAt
	CompleteRun: Ended BackupRun Volumes
	ScheduleSlot: At Schedule
	Connector: Faults Guests Reported
	ConnectorFault: Cause Detail Host
	Event: Args ByProgram Index Kind Node Text Time Volume Warning
	Export: LUN
	JobFailure: Cause Count First Job Last Text
	FormerLUN: Initiator LUN Volume
	Rollback: Before To Discard AcceptLoss
	Guest: Config Disks Firewall ID Name Prefix BootTest ReportIndex Type FreezeFailures
	FreezeFailures: Count Why
	Incident: AcceptedBytes Acknowledged Bytes Count Kind Since Snapshot Time UsualBytes Volume
	State: Incidents Reductions Repairs Mutes
	Mute: Severity Until
	OpenReductions: Count Since Text
	Corruption: Accepted Differing IsApproximate Unreadable
	Volume: Corruption
	Snapshot: Corruption
	PoolRepairs: Bytes Episodes
	RepairEpisode: Began Bytes Ranges
	APIToken: LastUsed
	Snapshot: Held
	GuestDisk: Key Optional Volume
	HiddenVolume: Purged Since Time Until
	HomeAddress: AtLeader
	TreeImageLocation: Clock Parts Size
	KeyChange: CA Nodes Since
	DiskEncryption: Changes Interrupt ExposedSecrets NodeStatus Spares ConvertingNode
	SpareDisk: Disk NewPath Node Path Pool RemovalStarted
	ServerKey: Advert ID
	NodeEncryption: BoundPolicy CleanedRound Exposed From Leaked RemainingKey UnencryptedPools Round Server Stale
		StateEncrypted
	Keys: CA Change Exposed Nodes
	LastBackup: BackupOrigin Bad Checked Compared Failure Figures DueSince Remaining
	LeavingReplica: For Node Why
	LUNHistory: Former Used
	State: Revocations
	Revocations: Hosts Users Volumes
	CorruptMark: BackupID Until
	MissedEvents: Count First Kind Last Text Warning
	Node: Draining Group ID Pools Release Version
	NodeKey: Admitted Digest
	Opener: ISID Initiator
	HostFence: Index Initiators Openers
	Volume: HostFence
	OtherWriter: Cluster Lineage Time Token
	Place: Node Pool
	Pool: Draining ID Path
	PoolMove: Cancelled Failed From Since To Volume Why
	Receiver: Added Later Missed Reached Report Delivered Until Trial
	Removal: By Closing Consent NewPath NewPool Node Path Pool Replace
	RemovalConsent: Drops Purges
	Repository: Added AsOf Changed Check Deletions Ended Failures ID Last LastRun CorruptMarks ReadOnly
		RepositorySettings Runs Upkeep Usage Wanted Writer
	RepositorySettings: Confirmed
	RepositoryUsage: Month Received Sent Stored
	Request: ID Result
	ImportState: Active Checksum Hash Source Writer
	RestoreState: Backup Began Export Failure Import Incomplete Maps Name Offset Repository Share Switched Zeros
	RestoreState: HasForeignID Predecessors Time
	RestoredBackup: HasZeros Name Predecessors Repository Time
	WithheldAccess: Export Maps Repository Share
	SiteRestore: Attempt Bytes Done Ended Failure Failures ID Incomplete Owed Run
	StepFailure: Step Why
	Repository: RestoreMode SiteRestore
	Volume: RestoredBackup Withheld
	Result: InSync Index Left Tree Version
	BackupRun: Closed Failure Good ID Lost Name Schedule Time
	Schedule: Changed Detached Done
	ScrubReport: Began Bytes Differing Ended Pools Repaired Request Seconds Unreadable
	ScrubCursor: Active Damaged Marks Rate Report
	ScrubMark: Birth Offset Pool Snapshot
	SnapshotDamage: Differing First Snapshot Unreadable
	Cursors: Rollback Scrub SnapshotScrub
	Volume: Cursors ScrubDeadline ProgressMark
	SecondFactor: Key LastStep RecoveryCodes
	Snapshot: BackupTo By Due Files Group Hidden ID Index Lineage Padding Size Time Unlocked Volume CompleteIn FrozenFor
	Snapshot: KeptBlocks
	SnapshotExport: Asked From Host Target
	CloneSource: Size Snapshot Volume
	BootTest: Result Succeeded Time Why
	State: APITokens AddressGroups Admin Alarms Base LeaderAffinity Classes Cluster ExpiryClock Deleted Epoch Events
		Exports Former Homes Hosts Index Keys LastGroup Leader Lineage Maintenance Maps Nodes Outcomes PoolMoves
		Receivers Removals Removed Repositories Requests Reservations Resync Rules Schedules Shares Space JoinTokens
		ReplicaTLS Trees DiskEncryption Listening Tunables Upgraded Users Volumes Votes Window
	State: ReadSnapshots Overrides PendingPurges Order
	VolumeOrder: keysOf
	PendingPurge: Pool Volume
	State: LineageKeys LUNHistory TargetHistory
	State: AdminTokenNodes CatalogKey SealedSecrets
	CatalogKey: Key Confirmed Needed
	SealedSecrets: Paths Data
	Maker: User Node Token Digest
	JoinToken: Maker
	Pairing: Maker
	State: SecondFactors
	State: Pairing
	Pairing: Invitation Demotion Unconfirmed Switched Primary Cut Points Sites Keep Limit Promotion Outcome Former Tree
	Pairing: Own Baseline Reserve KeepDeleted AskAtStart FailingBack
	RecoveryPoint: Trimmed PinnedAt
	PointVolume: Deleted
	CutVolume: Template
	OwnVolumes: Peer Volumes
	AccessBaseline: Own Peer
	Invitation: Excluded Countdown AwaitsContact
	StandbyVolume: RolledBack
	Promotion: WidenAccess IgnoreWaitingHosts
	PeerSite: Cluster Name Addresses Token
	PrimarySite: Peer Every Volumes Since
	FormerPrimary: Peer Serving
	Invitation: Digest Made Volumes Every Standby Token Cut CutTime CutDemotion Report
	StandbyReport: Point Whole Trouble Promoted
	SiteSwitch: Demotion Token
	SiteCut: ID Asked Demotion Site Volumes
	CutVolume: ID Name Share Logical Used Group Snapshot Why Common
	CommonSnapshot: Snapshot Origin Lineage
	SourceSnapshot: ID Cut Time Lineage Size Files Unreadable
	RecoveryPoint: ID Name Time Made Whole Cut Pinned Site Volumes
	PointVolume: Volume Name Snapshot
	Promotion: ID Stage Point Switched NoExports Addresses Token
	PromotionOutcome: Point Failure Notes
	StagedTree: ID Parts
	StandbyVolume: Source Name OwnName Share Copy Unsaved Verified VerifyAt
	StandbyCopy: Of Stage Base Reset Again Offset Received Why
	Snapshot: Origin VolumeLineage Unpruned TimedLock
	Countdown: Date End Over Pending
	APIToken: Countdown
	Volume: Standby Demoted HandleMask
	TargetHistory: Names Partial
	TargetUse: Disk Index Openers Reused
	JoinToken: By Countdown Digest Expires Used Witness
	TokenUse: From Key Name Time
	ReplicaTLS: Outdated
	TrashedVolume: Since Time Until Volume
	Tunable: By Time
	Tunables: Version
	RepositoryUpkeep: Answered AnsweredBad Bad CheckDue Checked Cleaned CleanedFully Locked LockedUntil PruneDue
		Expires Unexpired Verifications Verified
	UsedLUNs: Bits Index
	VolatileMember: Incarnation Pool
	Volume: Adopted Arrivals StaleReplicas Flatten Follows Forced Foreign Rollback Retired Hidden InSync LastServed
		Leaving Lineage Logical Losses Padding Region Replicas Restoring Scrub ServedBy ServedOn Servings Size
		Source Version Volatile Guest RestoredFrom Predecessor GuardsMounts
	Votes: Excluded ForcedQuorums Since Sole
	WantedBackup: BackupOrigin Failure Figures Offset Redo Stage Turn
	WantedCheck: AllData Index Percent
	WeeklyReport: Done Due
	MaintenanceWindow: Countdown Overdue Since Started Until
	WriterState: Next Other Saved TakingOver
	WriterToken: ID Number`

// listed returns the fields of a list, as in "Volume.Name".
func listed(list string) (fields []string) {
	of := ""
	for word := range strings.FieldsSeq(list) {
		if name, isType := strings.CutSuffix(word, ":"); isType {
			of = name
		} else {
			fields = append(fields, of+"."+word)
		}
	}
	return fields
}

// isRecord reports whether a type is a struct of the catalog. The file trees of shares, reservations and outcomes have
// packages of their own, and are what hosts have written.
func isRecord(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && (t.PkgPath() == reflect.TypeFor[catalog.State]().PkgPath() ||
		t.PkgPath() == reflect.TypeFor[schedule.Times]().PkgPath())
}

// addFields adds the fields of all records that a type has or leads to.
func addFields(t reflect.Type, all map[string]bool) {
	switch t.Kind() {
	case reflect.Map:
		addFields(t.Key(), all)
		fallthrough
	case reflect.Pointer, reflect.Slice, reflect.Array:
		addFields(t.Elem(), all)
	}
	if !isRecord(t) {
		return
	}
	for f := range t.Fields() {
		if name := t.Name() + "." + f.Name; !all[name] {
			all[name] = true
			addFields(f.Type, all)
		}
	}
}

// TestEachFieldHasAFate: nobody adds a field to the catalog without saying what becomes of it in a restored site.
func TestEachFieldHasAFate(t *testing.T) {
	known := slices.Concat(listed(restored), listed(state))
	for _, row := range settings.Table() {
		known = append(known, strings.Fields(row.Fields)...)
	}
	notes := strings.Join(Notes([]api.SiteStep{{Kind: "schedule"}}, api.Repository{}), "\n")
	for word, list := range named {
		if known = append(known, listed(list)...); !strings.Contains(notes, word) {
			t.Errorf("the closing notes do not have %q", word)
		}
	}
	all := map[string]bool{}
	addFields(reflect.TypeFor[catalog.State](), all)
	for _, field := range known {
		if !all[field] {
			t.Errorf("%s is listed twice, or the catalog does not have it", field)
		}
		delete(all, field)
	}
	for field := range all {
		t.Errorf("%s: if an admin sets it, it needs a row in appliance/settings. If not, add it to the list state",
			field)
	}
}
