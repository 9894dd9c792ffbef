package peer

import "time"

// Class says why a command is sent, and so how its node paces it (replication/diskqueue/DESIGN.md). Background work may
// arrive for hundreds of volumes at once. So on a disk that hosts use, only a few commands of each background class run
// at a time.
type Class uint8

const (
	// ClassPrompt commands are not paced: either hosts wait for them, or they are few and do not write to the disk.
	ClassPrompt Class = iota
	// ClassOpen commands open a volume, or record a change of its in-sync set. The I/O of the volume's hosts may be
	// waiting for these commands.
	ClassOpen
	// ClassCopy commands copy and compare bytes: resyncs, reconciliation in the background, scrubs, flattening.
	ClassCopy
	// ClassMetadata commands make small records durable: about write-intent bits, missed regions and snapshot points.
	ClassMetadata
	// ClassUndoMaintenance commands create the files of undo logs, preallocate their space, and free it.
	ClassUndoMaintenance
	// ClassProvision commands make, enlarge, complete and free replicas and snapshot points. A pool executes one at a
	// time, in the order of arrival.
	ClassProvision

	// NumClasses is the number of classes.
	NumClasses = iota
)

// Class returns the class of the command.
func (c *Command) Class() Class {
	switch c.Kind {
	case Read, Write, Zero, Digests, CheckBlocks, ReadSnapshot:
		if c.KeepReserve || c.Background {
			return ClassCopy
		}
	case ReadIntents, SetOthers:
		return ClassOpen
	case Checksums, Reserve, Flatten, FillSnapshotCopy, SnapshotChecksums, SnapshotDigests, PatchSnapshotCopy,
		ContinueSnapshotCopy, Poison:
		return ClassCopy
	case ClearIntents, AddMissed, DropMissed, PersistSnapshot, LabelSnapshot:
		return ClassMetadata
	case PrepareSnapshot:
		return ClassUndoMaintenance
	case Prune, EstimateRollback: // hosts wait for them, and they would occupy a turn for too long
	default:
		if c.Kind.HasNoTimeout() {
			return ClassProvision
		}
	}
	return ClassPrompt
}

// DiskProgress is an optional interface of a node's session with itself. It reports whether the node's disks still
// complete commands.
type DiskProgress interface {
	// Stalled returns for how long a disk has made no progress although commands of the session wait for it. If there
	// are several such disks, the longest time counts. The result waits is false if no command waits for a disk.
	// Stalled itself never blocks on disk I/O.
	Stalled() (d time.Duration, waits bool)
}
