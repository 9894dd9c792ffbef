package event

// Case distinguishes the variants of one kind of event. It is empty for the usual variant. Programs rely on the names,
// so they never change.
type Case string

// The cases.
const (
	Ended            Case = "ended"          // what the kind reports is over, or a session or a mirror has ended
	Failed           Case = "failed"         // an attempt has failed
	More             Case = "more"           // a summary for further volumes that got no event of their own
	InSnapshot       Case = "in-snapshot"    // the event is about snapshots, and not the live data
	WhileCopied      Case = "while-copied"   // the fault was found while a snapshot was copied to a node
	WholeSnapshot    Case = "whole-snapshot" // no node has all of a snapshot
	BySnapshots      Case = "by-snapshots"   // snapshots use the space
	Slow             Case = "slow"           // a disk is far slower than the others
	NotRepaired      Case = "not-mended"     // a disk has refused a repair
	Full             Case = "full"           // a replica is copied from its beginning
	FromSource       Case = "from-source"    // a replica begins as the source of its clone
	OtherHistory     Case = "other-history"  // a second replica on a node has another lineage
	GivenUp          Case = "given-up"       // a second replica on a node, or a backup, was given up
	NotMoved         Case = "not-moved"      // there is no place to which a replica could move
	NotMade          Case = "not-made"       // there is no place for a missing replica
	Pools            Case = "pools"          // whole pools are out of reach
	Reverted         Case = "reverted"       // a pool was reverted to an earlier state
	ByWitness        Case = "by-witness"     // a witness hands over the leadership
	InTrash          Case = "in-trash"       // a deleted volume is in the trash
	ForClones        Case = "for-clones"     // a deleted volume is or was kept for its clones
	WithExports      Case = "with-exports"   // a volume was deleted with its exports
	ForcedNewCluster Case = "survived"       // the last survivor has started a new cluster
	Adopted          Case = "adopted"        // a volume was found that a restored catalog did not know
	Expired          Case = "expired"        // a volume's time in the trash is over
	ForSpace         Case = "for-space"      // a pool needs the space
	BySchedule       Case = "by-schedule"    // a schedule has made or deleted the snapshots
	BeforeRestore    Case = "before-restore" // the snapshot was made before files were restored
	AllOff           Case = "all-off"        // all nodes were off
	NoQuorum         Case = "no-majority"    // too many nodes were offline
	LeaderOffline    Case = "leader-away"    // the leader was offline
	NoElection       Case = "no-election"    // the nodes ran, and had no leader
	AtLimit          Case = "at-limit"       // an iSCSI connection or login has exceeded a limit (see Args.Why)
	AllClients       Case = "all-clients"    // the NFS connection limit of all known clients together
	Strangers        Case = "strangers"      // the NFS connection limit of clients without an export
	LetIn            Case = "let-in"         // the console has made somebody an admin
	WrongSecret      Case = "wrong-secret"   // an iSCSI initiator has failed to authenticate
	WrongCodes       Case = "wrong-codes"    // the password was right, and the second factor was not
	Login            Case = "login"          // about the node's login at the NUT server of the UPS
	Silent           Case = "silent"         // a node does not answer
	Unfit            Case = "unfit"          // a node is about to stop, or its network has a fault
	InMaintenance    Case = "in-maintenance" // a node is in maintenance
	Older            Case = "older"          // about backups that are not the newest of their volumes
	Partitioned      Case = "separated"      // no link between two nodes works
	Deleted          Case = "deleted"        // a person has deleted backups
	KeepsLess        Case = "keeps-less"     // a rule of a schedule keeps fewer backups
	OtherTimes       Case = "other-times"    // a schedule makes its backups at other times
	Paused           Case = "paused"         // a schedule is paused
	NotTaken         Case = "not-taken"      // a schedule does not cover some volumes any more
	Displaced        Case = "displaced"      // a manual run displaces the backups of earlier ones
	Attached         Case = "attached"       // a schedule that has made backups before gets a repository again
	Forced           Case = "forced"         // NUT has set the UPS's flag FSD, or a promotion was forced
	Diverged         Case = "diverged"       // a replica has writes that `volume force` has left behind
	NotRescued       Case = "not-rescued"    // no snapshot can keep the writes of a diverged replica yet
	TwoReplicas      Case = "two-replicas"   // no snapshot can keep lost writes, because their node has another replica
	OfState          Case = "of-state"       // it is about the state directory of a node, and not a pool
	OfBackups        Case = "of-backups"     // it is about backups, copies of the catalog, or recovery points
	OfLocks          Case = "of-locks"       // it is about the locks of snapshots
	OfAlerts         Case = "of-alerts"      // it is about notifications, or the heartbeat
)
