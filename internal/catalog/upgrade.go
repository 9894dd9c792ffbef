package catalog

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// FinishUpgrade allows the cluster to use the commands and formats of the catalog version in the field To. It is
// rejected as long as a node knows only an older version. Beyond Floor it is proposed only when an admin asks for it,
// because afterwards no node can return to an older program. If the command is repeated, it succeeds again.
type FinishUpgrade struct {
	To int `json:"To"`
}

func (b FinishUpgrade) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.finishUpgrade(b)
}

// MayWrite returns nil if the cluster may write formats that need this version. ErrOldNode names the nodes that do not
// know the version. ErrUnfinished means that an admin has not finished the upgrade yet. Versions up to BaseVersion need
// no finished upgrade.
func (s *State) MayWrite(version int) error {
	if old := s.NodesOlderThan(version); len(old) > 0 {
		return fmt.Errorf("%w, version %d: %s", ErrOldNode, version, strings.Join(old, ", "))
	}
	if version > max(BaseVersion, s.Upgraded) {
		return ErrUnfinished
	}
	return nil
}

// NodesOlderThan returns the names of the nodes that do not know a version, sorted.
func (s *State) NodesOlderThan(version int) (names []string) {
	for _, n := range s.Nodes {
		if n.Version < version {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return names
}

func (s *State) finishUpgrade(b FinishUpgrade) error {
	if b.To < finishSince || b.To > Version {
		return invalid("an upgrade to version %d", b.To)
	}
	if old := s.NodesOlderThan(b.To); len(old) > 0 {
		return fmt.Errorf("%w, version %d: %s", ErrOldNode, b.To, strings.Join(old, ", "))
	}
	s.migrate(b.To)
	return nil
}

// migrate raises the state to a version, and fills in what that version expects of it.
func (s *State) migrate(to int) {
	if s.Upgraded < SpaceSince && to >= SpaceSince {
		s.pinTokenHosts()
	}
	if s.Upgraded < IdentitiesSince && to >= IdentitiesSince {
		s.beginLUNHistory()
		s.beginTargetHistory()
	}
	encrypted := s.EncryptsReplicaTraffic()
	s.Upgraded = max(s.Upgraded, to)
	if !encrypted {
		s.outdateSessions(BySwitch)
	}
	s.beginWanted()
	s.beginTokenCountdowns()
}

// checkSupportsUpgraded returns an error if a node does not know the version that the cluster's upgrade was finished
// to.
func (s *State) checkSupportsUpgraded(n Node) error {
	if n.Version < s.Upgraded {
		return fmt.Errorf("%w, version %d, to which its upgrade was finished: %s needs a newer release", ErrOldNode,
			s.Upgraded, n.Name)
	}
	return nil
}

// A command that needs a newer version than BaseVersion is "sealed", which means that it is stored with a version
// header. It consists of the byte sealedForm, the version that it needs (1 byte), and the command's JSON. A store of
// log entries uses SealedVersion to keep such an entry from programs that do not know the version.
const sealedForm = 2

// minVersion returns the version that a program must know to read the command b. The parameter since is the first
// catalog version that has commands of this kind.
func minVersion(b Body, since int) int {
	since = max(since, nameMinVersion(b), spaceMinVersion(b), sourcesMinVersion(b), paddingMinVersion(b),
		eventsMinVersion(b))
	since = max(since, classMinVersion(b), linksMinVersion(b), backupsMinVersion(b), destinationsMinVersion(b))
	since = max(since, freezesMinVersion(b), standbyMinVersion(b), makerMinVersion(b))
	since = max(since, discardMinVersion(b))
	switch b := b.(type) {
	case FinishUpgrade:
		return b.To
	case Batch:
		return b.MinVersion()
	case DropSnapshot:
		if b.ForSpace {
			since = max(since, IncidentsSince)
		}
	case CheckpointImport:
		if b.Hash != 0 {
			since = max(since, DurableChecksumsSince)
		}
	case OpenTarget:
		if b.Fence != 0 {
			since = max(since, HostFenceSince)
		}
	case BackupsChecked:
		if !b.Expires.IsZero() {
			since = max(since, BucketExpirySince)
		}
	case RecordScrub:
		if len(b.Report.Pools) > 0 {
			since = max(since, CursorsSince)
		}
	case BackupsDeleted:
		if len(b.Remaining) > 0 {
			since = max(since, RemainingBackupsSince)
		}
	case RecordRevocations:
		if b.AreLifted {
			since = max(since, LiftedRevocationsSince)
		}
	case PutRemoval:
		if b.Removal.Keep {
			since = max(since, TaskResultsSince)
		}
		if b.Removal.Consent != nil {
			since = max(since, RemovalConsentSince)
		}
	case SetNodeEncryption:
		since = max(since, b.Lock.minVersion())
	case PutSchedule:
		if b.Schedule.LockDays != 0 {
			since = max(since, ScheduleLocksSince)
		}
	case SetSnapshot:
		if b.LockSeconds != 0 {
			since = max(since, CountdownsSince)
		}
	case PutReceiver:
		since = max(since, b.Receiver.MinVersion())
	case SetAlarms:
		if slices.ContainsFunc(b.Begin, func(a Alarm) bool { return a.Severity != 0 }) {
			since = max(since, SeveritySince)
		}
	case ExportShare:
		for _, r := range b.Export.Rules {
			since = max(since, r.MinVersion())
		}
	case CreateVolume:
		if b.Volume.Source != nil {
			since = max(since, ClonesSince)
		}
		if b.Tree != (StagedTreeRef{}) {
			since = max(since, ShareClonesSince)
		}
		since = max(since, b.Volume.Restoring.minVersion())
		if b.Volume.Restoring.IsImport() {
			since = max(since, ImportsSince)
		}
	case RecordServed:
		if slices.ContainsFunc(b.Volumes, func(w VolumeVersion) bool { return !w.Server.IsZero() }) {
			since = max(since, ServersSince)
		}
		if slices.ContainsFunc(b.Volumes, func(w VolumeVersion) bool { return w.NextIntentSeq != 0 }) {
			since = max(since, AheadSince)
		}
	case ForceVolume:
		if b.NextIntentSeq != 0 {
			since = max(since, DivergedSince)
		}
		if !b.Listed.IsZero() {
			since = max(since, RelocationsSince)
		}
		if b.FormerLineage || b.KeepContent {
			since = max(since, RejoinSince)
		}
		if b.Proof.Clock != 0 || b.Proof.Files != nil {
			since = max(since, UncertainFilesSince)
		}
		if b.Tree != (StagedTreeRef{}) {
			since = max(since, NewerTreesSince)
		}
	case BeginCopy:
		if b.Rejoins {
			since = max(since, RejoinSince)
		}
	case RecallReplica:
		if b.Diverged {
			since = max(since, DivergedSince)
		}
	case SetServer:
		if b.WithLeader {
			since = max(since, FollowingSince)
		}
	case ChangeOutcomes:
		if b.Serving != 0 {
			since = max(since, ServersSince)
		}
	case PurgeVolume:
		if b.Flatten {
			since = max(since, ClonesSince)
		}
	case TakeSnapshot:
		if b.Due != nil {
			since = max(since, SchedulesSince)
		}
		if slices.ContainsFunc(b.Points, func(x SettledPoint) bool { return x.Files != nil }) {
			since = max(since, ShareSnapshotsSince)
		}
	}
	return since
}

// SealedVersion returns the version of the commands that an entry of the log needs, or 0 if every supported program can
// read the entry.
func SealedVersion(entry []byte) int {
	if len(entry) < 2 || entry[0] != sealedForm {
		return 0
	}
	return int(entry[1])
}

// WriteBackup writes a state as a backup. The format is that of a snapshot, but each Node.Version is capped at the
// catalog version that the state itself needs. So any program that knows all formats in the state can read the backup,
// even if the nodes run a newer program. After a restore the nodes register with their true versions.
func WriteBackup(w io.Writer, s *State) error {
	s = s.clone()
	s.SecondFactors = nil // a restore drops them, so their keys need not leave the cluster
	s.Pairing.dropTokens()
	s.Nodes = maps.Clone(s.Nodes)
	for id, n := range s.Nodes {
		n.Version = min(n.Version, max(BaseVersion, s.Upgraded))
		s.Nodes[id] = n
	}
	return WriteSnapshot(w, s)
}

// SupportsBypass tells whether storage nodes connect through a third node while no link between them works.
func (s *State) SupportsBypass() bool { return s.Upgraded >= bypassSince }
