package catalog

// This file is the table of catalog versions. A catalog version numbers the formats of the commands and of the state,
// and everything else on which nodes must agree (DESIGN.md). Each feature has a constant here, under the version that
// has added it, and code that may run before that version is finished asks State.MayWrite with that constant. The
// number of a released feature never changes.
// The comment of each version names the first release that supports it, and says what it has brought.

// Version is the newest catalog version that this program supports. A new format gets this version. If a program with
// this version may be in use already, raise the version first.
const Version = 29

// BaseVersion is the version of the commands and of all other formats that a cluster writes until an admin finishes an
// upgrade.
const BaseVersion = 3

// Version 1 (release 0.1.0) has the commands that every program knows: nodes, pools, volumes, hosts and exports.
const firstVersion = 1

// Version 2 (release 0.1.0) makes the changes of file trees smaller.
const (
	// binarySince adds the binary form of changes of file trees.
	binarySince = 2
)

// Version 3 (release 0.1.0) lets a catalog be restored from a backup, and a volume that cannot be served be taken away
// from its hosts.
const (
	// restoredSince is the version of the commands that every node of a restored catalog must know. An older program
	// would trust the in-sync sets in it.
	restoredSince = 3
	// withdrawSince adds Withdraw, which ends the exports and reservations of a volume that the leader cannot serve.
	withdrawSince = 3
)

// Version 4 (release 0.2.0) brings upgrades that an admin finishes, and a catalog that is stored as a journal.
const (
	// AdminSince adds SetAdmin, which replaces the cluster's admin token.
	AdminSince = 4
	// finishSince adds FinishUpgrade, by which an admin allows the formats of a newer version.
	finishSince = 4
	// From JournalSince on, nodes use the journal and incremental snapshots. Older programs would report the catalog of
	// such a node as corrupt.
	JournalSince = 4
	// From NamesSince on, Apply refuses a name that is equal to another one except for case (DESIGN.md). It also adds
	// RenameVolume.
	NamesSince = 4
	// ruleSince adds the rules of a share that demand a privileged port, or let the node look up a user's groups.
	ruleSince = 4
	// From wantedSince on, the catalog records how many replicas each volume is to have.
	wantedSince = 4
)

// Version 5 (release 0.2.0) brings snapshots, users and notifications.
const (
	// LabelsSince adds labels, the keys and values that admins and programs attach to volumes.
	LabelsSince = 5
	// NotifySince adds the receivers of mails and webhooks, and the alarms of which they are told.
	NotifySince = 5
	// From RequestDigestsSince on, request ids have a digest of the call. An older leader recognizes a repeated call by
	// its key alone, so a recorded key without a digest matches any call with that key.
	RequestDigestsSince = 5
	// SnapshotsSince adds snapshots of block volumes.
	SnapshotsSince = 5
	// TunablesSince adds SetTunables, which changes the timeouts of the whole cluster.
	TunablesSince = 5
	// UsersSince adds users and their tokens.
	UsersSince = 5
)

// Version 6 (release 0.2.0) protects snapshots and nodes against an intruder with an admin's token.
const (
	// endLocksSince adds EndLocks. Before the upgrade to that version is finished, a lock's date is compared with the
	// time in each command, which is the wall clock of the proposing leader.
	endLocksSince = 6
	// From eventCategoriesSince on, the event log limits the number of events separately for each eventCategory.
	eventCategoriesSince = 6
	// KeysSince adds Keys, the public keys with which nodes prove that they belong to the cluster.
	KeysSince = 6
	// From LongLinksSince on, the catalog allows symbolic links of more than filetree.OldTarget bytes.
	LongLinksSince = 6
	// From makersSince on, the catalog records who made a token.
	makersSince = 6
	// reachSince adds Receiver.Reached, the time at which a message last arrived.
	reachSince = 6
	// RulesSince adds SetRules, which limits who may purge the trash, and for how long a snapshot may be locked.
	RulesSince = 6
)

// Version 7 (release 0.2.0) brings clones, schedules, and snapshots of shares.
const (
	// ClonesSince adds clones: writable volumes that begin with the contents of a snapshot.
	ClonesSince = 7
	// LeaderAffinitySince lets an admin say which nodes should lead.
	LeaderAffinitySince = 7
	// longNamesSince adds names of volumes with _ and ., and names of volumes and snapshots with more than 63
	// characters. Programs for hypervisors and containers use such names.
	longNamesSince = 7
	// oauthSince adds OAuth 2 for mail servers.
	oauthSince = 7
	// From othersLeaveSince on, `volume force` on a restored catalog keeps a volume's surplus replicas until their
	// snapshots are safe, instead of deleting them at once (letOthersLeave).
	othersLeaveSince = 7
	// SchedulesSince adds schedules for snapshots.
	SchedulesSince = 7
	// ShareSnapshotsSince adds snapshots of shares.
	ShareSnapshotsSince = 7
)

// Version 8 (release 0.2.0) lets other nodes than the leader serve volumes.
const (
	// ServersSince adds delegating a volume to another node than the leader.
	ServersSince = 8
)

// Version 9 (release 0.3.0) saves writes that only one replica has.
const (
	// From AheadSince on, the catalog can detect and rescue a replica that is ahead of the members.
	AheadSince = 9
)

// Version 10 (release 0.3.0) brings access by address, limits on space, and reports.
const (
	// AddressesSince adds source addresses, address groups, and exports that are read-only.
	AddressesSince = 10
	// From EventArgsSince on, events have arguments.
	EventArgsSince = 10
	// PaddingSince adds Volume.Padding, the bytes at the end of a volume that hosts do not see.
	PaddingSince = 10
	// From SeveritySince on, an alarm has a severity.
	SeveritySince = 10
	// SpaceSince adds SpaceSettings, scratch volumes, provisioning limits that do not count the trash, and the quotas
	// and host lists of API tokens.
	SpaceSince = 10
	// WeeklySince adds weekly reports.
	WeeklySince = 10
)

// Version 11 (release 0.3.0) brings the maintenance of nodes, and pools that have classes and can grow.
const (
	// BatchSince adds Batch, which applies several commands atomically, and the commands ActivateTrashed and
	// ForgetPool.
	BatchSince = 11
	// ClassesSince adds the classes of pools and of volumes.
	ClassesSince = 11
	// From LinksSince on, the catalog records a node's addresses on direct cables (Node.Links).
	LinksSince = 11
	// MaintenanceSince adds the maintenance of a node, and the commands of two_node_votes.go.
	MaintenanceSince = 11
	// From PoolGrowthSince on, releases can open a pool that has grown with its block device.
	PoolGrowthSince = 11
	// PoolMovesSince adds moves between the pools of one node.
	PoolMovesSince = 11
	// From ReplicaTLSSince on, the sessions between replicas are encrypted.
	ReplicaTLSSince = 11
)

// Version 12 (release 0.3.0) brings backups of volumes.
const (
	// BackupsSince adds repositories and backups (DESIGN.md, "Backups").
	BackupsSince = 12
)

// Version 13 (release 0.3.0) lets a volume be served where its hosts are.
const (
	// FollowingSince adds leases, relays, home addresses, and volumes that follow their hosts (docs/adr/following.md).
	FollowingSince = 13
)

// Version 14 (release 0.3.0) brings the upkeep of repositories, and a way around a broken link between two nodes.
const (
	// From anyBatchSince on, a Batch may have commands that are newer than BatchSince.
	anyBatchSince = 14
	// From bypassSince on, a node can act as a bypass, forwarding probes and connections between two other nodes.
	bypassSince = 14
	// CorruptMarksSince adds marks on corrupt backups (CorruptMark), warnings of commands that lead to fewer backups
	// (BackupReduction), and a repository's size and traffic (RepositoryUsage).
	CorruptMarksSince = 14
	// RemovalsSince adds removals which the leader finishes.
	RemovalsSince = 14
)

// Version 15 (release 0.3.0) brings encrypted disks, backups of guests, and several repositories for a schedule.
const (
	// From DeclinedSince on, an admin can dismiss items of the protection checklist.
	DeclinedSince = 15
	// From DestinationsSince on, a schedule can have several repositories, and a repository has DownloadLimit and
	// RepositoryUpkeep.Unexpired.
	DestinationsSince = 15
	// DiskEncryptionSince adds the encryption of disks.
	DiskEncryptionSince = 15
	// GuestsSince adds the configuration of the guest that a volume belongs to (Volume.Guest), and the backup from
	// which a volume was restored (Volume.RestoredFrom).
	GuestsSince = 15
	// From homeWithoutPoolsSince on, a node without pools keeps its home address when it rejoins under a new identity.
	homeWithoutPoolsSince = 15
	// From ListeningSince on, NFS and direct cables between nodes can be configured in the catalog, and not only in the
	// configuration files.
	ListeningSince = 15
	// From PoolPartitionSince on, releases can open a pool that has written a partition table.
	PoolPartitionSince = 15
)

// Version 16 (release 0.3.0) lets a cluster in use be encrypted.
const (
	// SparesSince adds spare disks for the encryption.
	SparesSince = 16
)

// Version 17 (release 0.3.0) guards against confusing one replica, cluster, LUN or host with another.
const (
	// From DivergedSince on, the catalog records the data for detecting a diverged replica.
	DivergedSince = 17
	// IdentitiesSince adds the record of former LUN mappings and targets (LUNHistory, TargetHistory and OpenTarget), so
	// that a host does not take a new volume for an old one.
	IdentitiesSince = 17
	// From LineageKeysSince on, nodes can be notified that they are superseded, and backups of the catalog have the
	// keys for that (internal/lineage/DESIGN.md).
	LineageKeysSince = 17
	// From RelocationsSince on, the catalog can record a misplaced replica in the pool where it was found
	// (RelocateReplica).
	RelocationsSince = 17
	// RenewalSince adds the record of which secrets of the disk encryption a former recovery key reveals
	// (DiskEncryption.ExposedSecrets, and Stale, Leaked, Exposed and From of NodeEncryption).
	RenewalSince = 17
	// From RepairedPoolsSince on, nodes record which pools were repaired.
	RepairedPoolsSince = 17
)

// Version 18 (release 0.3.0) lets a cluster be watched from outside.
const (
	// ClusterNameSince adds a name for the cluster.
	ClusterNameSince = 18
	// HeartbeatSince adds a heartbeat URL.
	HeartbeatSince = 18
)

// Version 19 (release 0.3.0) brings the audit log and second factors, and works with hypervisors.
const (
	// AuditLogSince adds an audit log apart from the event log.
	AuditLogSince = 19
	// ConnectorsSince adds the reports of connectors, the programs that start a hypervisor's guests after a power cut.
	ConnectorsSince = 19
	// From ExtendedNAASince on, new volumes have an NAA designator of type 6. A node of an earlier version would report
	// another designator for such a volume than the other nodes do.
	ExtendedNAASince = 19
	// From FreezesSince on, a schedule can freeze guests.
	FreezesSince = 19
	// SecondFactorSince adds a second factor to the login of users.
	SecondFactorSince = 19
	// From userNamesSince on, the names of users may contain dots, underscores and @.
	userNamesSince = 19
	// WebCertificateSince lets an admin upload the certificate of the API and the web interface.
	WebCertificateSince = 19
)

// Version 20 (release 0.3.0) brings the standby site, and resyncs that copy less.
const (
	// From CursorsSince on, the catalog records how far long work has come, and when scrubs are overdue.
	CursorsSince = 20
	// From DigestsSince on, nodes compare replicas by digests, and record which blocks of a region an absent replica
	// has missed.
	DigestsSince = 20
	// StandbySince adds a standby: another site that keeps copies of this one's volumes, and can take its place.
	StandbySince = 20
)

// Version 21 (release 0.4.0) brings the failback from a standby, imports, rolling updates, and clones of shares.
const (
	// From CommitIndexSince on, a node stores how far its log is committed.
	CommitIndexSince = 21
	// From DiscardSince on, a rollback can discard the present state.
	DiscardSince = 21
	// EligibilitySince records that no host has read or written without a replica that has left the in-sync set, so
	// that it may be readmitted.
	EligibilitySince = 21
	// From FailbackSince on, a promotion carries the changes and removals of the other site to this one.
	FailbackSince = 21
	// From ImportsSince on, a client can fill a new volume from a disk image.
	ImportsSince = 21
	// IncidentsSince adds Incident, which keeps what has happened to a volume until an admin has acknowledged it.
	IncidentsSince = 21
	// From ManySubdirsSince on, a directory may have any number of subdirectories.
	ManySubdirsSince = 21
	// From PoolMetadataSince on, pools have a copy of the metadata of their volumes. Earlier releases would not keep it
	// up to date.
	PoolMetadataSince = 21
	// PunchHolesSince adds filetree.PunchHoles, which frees the blocks of a file that a client fills with zeros.
	PunchHolesSince = 21
	// ReadSnapshotsSince adds State.ReadSnapshots, the snapshots that were being read while a pool was almost full.
	ReadSnapshotsSince = 21
	// From RejoinSince on, a replica of a former lineage keeps its data when it returns, and a forced quorum records
	// the catalog that it continues (Ancestor).
	RejoinSince = 21
	// From ScheduleLocksSince on, a schedule can lock its snapshots.
	ScheduleLocksSince = 21
	// From ShareClonesSince on, a share can be cloned, or rolled back as a whole.
	ShareClonesSince = 21
)

// Version 22 (release 0.5.0) keeps track of corruption, and makes locks independent of wrong clocks.
const (
	// CountdownsSince adds Countdown, by which locks of schedules, tokens and others end in running time.
	CountdownsSince = 22
	// CorruptionSince adds the Corruption of volumes and snapshots, and State.Repairs.
	CorruptionSince = 22
	// From ImageIndexSince on, a TreeImageLocation may lead to an index of the image.
	ImageIndexSince = 22
	// From PoolCopiesSince on, pools keep second copies of their superblocks and epochs.
	PoolCopiesSince = 22
	// ReplyExpirySince adds filetree.ExpireReplies, which drops the old replies that a share keeps for repeated NFS
	// calls.
	ReplyExpirySince = 22
	// ShareClockSince adds ResetShareClock, which sets a share's clock back after it has run ahead.
	ShareClockSince = 22
	// TokenUseSince adds APIToken.LastUsed, and the renewal of tokens.
	TokenUseSince = 22
)

// Version 23 (release 0.5.0) marks corrupt blocks in replicas, and lets the catalog override configuration files.
const (
	// From CorruptionMarksSince on, the checksums of replicas may have corruption marks.
	CorruptionMarksSince = 23
	// OverridesSince adds Overrides, the values that admins set in place of sections of the nodes' configuration files.
	OverridesSince = 23
	// From returnedSnapshotsSince on, the accepted loss of a whole snapshot ends when a replica has it again.
	returnedSnapshotsSince = 23
)

// Version 24 (release 0.5.0) commits commands sooner.
const (
	// From ParallelAppendsSince on, the leader sends entries of Raft's log before they are on its own disk.
	ParallelAppendsSince = 24
)

// Version 25 (release 0.5.0) makes the first write after a snapshot cheaper.
const (
	// From ScrambledLogsSince on, undo logs may be scrambled, so that their space need not be zeroed before it is used.
	ScrambledLogsSince = 25
)

// Version 26 (release 0.6.0) keeps the replicas of a volume in different rooms.
const (
	// RoomsSince adds SetRoom and Node.Room, the failure domain of a node.
	RoomsSince = 26
)

// Version 27 (release 0.7.0) makes the checksum of a write as durable as the write, fences hosts after a rollback, and
// holds uncertain files back.
const (
	// From DurableChecksumsSince on, replicas keep a checksum log, and the checksums of blocks are hashes.
	DurableChecksumsSince = 27
	// CallRecordsSince adds RecordCall and State.Calls, which remember calls that destroy something for a day.
	CallRecordsSince = 27
	// From HostFenceSince on, hosts must open a volume again after its content has gone back (HostFence, LiftBar).
	HostFenceSince = 27
	// LoginChangesSince adds SetHostLogin and SetUserRole.
	LoginChangesSince = 27
	// GuestCompressionSince adds SetGuestCompression.
	GuestCompressionSince = 27
	// From mountGuardSince on, new volumes get Volume.GuardsMounts.
	mountGuardSince = 27
	// From BucketExpirySince on, a check records RepositoryUpkeep.Expires.
	BucketExpirySince = 27
	// From PendingPurgesSince on, a purge is remembered until its pools confirm it (PendingPurges, ConfirmPurges).
	PendingPurgesSince = 27
	// From HeirsSince on, the catalog and site.json say where a restored volume has come from.
	HeirsSince = 27
	// From UncertainFilesSince on, ForceVolume marks the files of a share that its Proof lacks as uncertain.
	UncertainFilesSince = 27
	// From receiverTrialSince on, new receivers get Receiver.Trial.
	receiverTrialSince = 27
	// From SectorSizeSince on, the superblock of a new replica has the logical block size of its volume.
	SectorSizeSince = 27
)

// Version 28 (release 0.8.0) keeps both versions of a doubtful block or file, gives exports to hosts, and bounds
// directory pools.
const (
	// TaskResultsSince adds State.Tasks with its commands, Removal.Keep and Volume.RolledBackTo.
	TaskResultsSince = 28
	// FileRestoresSince adds Volume.FileRestore with its commands.
	FileRestoresSince = 28
	// From GrowingChecksumLogsSince on, a checksum log starts small, and grows with the writes.
	GrowingChecksumLogsSince = 28
	// From SealedSecretsSince on, backups of the catalog have their secrets sealed (SetCatalogKey).
	SealedSecretsSince = 28
	// SecretMakersSince adds the makers of join tokens, invitations and pairs, and RecordAdminTokenNodes.
	SecretMakersSince = 28
	// RevocationsSince adds RecordRevocations and State.Revocations.
	RevocationsSince = 28
	// From KeptBlocksSince on, the bytes that a returning replica has of an unreadable block are kept for the admin.
	KeptBlocksSince = 28
	// From NewerTreesSince on, ForceVolume can take a share's file tree from the pool's copy.
	NewerTreesSince = 28
	// ReductionsSince adds the record of the reductions of protection (OpenReductions).
	ReductionsSince = 28
	// From manualRunsSince on, the manual run of a schedule replaces no scheduled backup that waits.
	manualRunsSince = 28
	// RestoreModesSince adds the modes of restores, the record of a site's restore, and Volume.RestoredBackup.
	RestoreModesSince = 28
	// ExportHostsSince adds exports that name hosts, whose initiators, CHAP secrets and addresses then hold for them.
	// It also adds SetMapReadOnly.
	ExportHostsSince = 28
	// UserQuotasSince adds SetUserQuotas.
	UserQuotasSince = 28
	// PoolBoundsSince adds the size and the reserve of a directory pool.
	PoolBoundsSince = 28
	// ProgressMarksSince adds RecordProgress, and the ProgressMark of volumes and of their stale replicas.
	ProgressMarksSince = 28
	// LateContactSince adds AwaitContact, HoldServedVolumes and Invitation.AwaitsContact.
	LateContactSince = 28
)

// Version 29 (release 0.9.0) lets pools size themselves, and stops a replaced site whenever its standby calls.
const (
	// From DiskSpeedsSince on, all nodes report the speed of their disks with their answers to writes.
	DiskSpeedsSince = 29
	// AutomaticSizesSince adds the automatic size of a pool that shares its space.
	AutomaticSizesSince = 29
	// LiftedRevocationsSince adds RecordRevocations.AreLifted.
	LiftedRevocationsSince = 29
	// RemainingBackupsSince adds BackupsDeleted.Remaining and LastBackup.Remaining.
	RemainingBackupsSince = 29
	// From untimedContactSince on, Invitation.AwaitsContact never runs out.
	untimedContactSince = 29
	// From DegradedCreationSince on, any volume may begin with missing replicas, and these count as provisioned.
	DegradedCreationSince = 29
	// MutesSince adds State.Mutes and SetMutes.
	MutesSince = 29
	// RemovalConsentSince adds Removal.Consent.
	RemovalConsentSince = 29
)
