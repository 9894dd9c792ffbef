package event

import (
	"fmt"
	"strings"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// The kinds of this section. Their rows say what they mean.
const (
	VolumeCreated      Kind = "volume-created"
	VolumeDeleted      Kind = "volume-deleted"
	VolumeGrown        Kind = "volume-grown"
	VolumeFlattened    Kind = "volume-flattened"
	VolumeServed       Kind = "volume-served"
	VolumeMoved        Kind = "volume-moved"
	VolumeRenamed      Kind = "volume-renamed"
	VolumeRestored     Kind = "volume-restored"
	VolumePurged       Kind = "volume-purged"
	SnapshotTaken      Kind = "snapshot-created"
	SnapshotDropped    Kind = "snapshot-deleted"
	TrashReclaimed     Kind = "trash-gave-way"
	SnapshotReclaimed  Kind = "snapshot-given-up"
	RollbackStarted    Kind = "going-back"
	FilesRestored      Kind = "files-restored"
	RestoreFailed      Kind = "restore-failed"
	RollbackDone       Kind = "went-back"
	RollbackIncomplete Kind = "rollback-incomplete"
	LocksFreed         Kind = "locks-freed"
	CatalogRestored    Kind = "catalog-restored"
)

// volumeRows returns the rows of the event table for the section "Volumes and snapshots".
func volumeRows() []Row {
	return []Row{{
		Kind: VolumeCreated, Level: Info,
		Means: "There is a new volume.",
		Text: func(a Args) string {
			return fmt.Sprintf("volume %s%s was created with %s", a.Volume, a.cloneOrigin(), count(a.Count, "replica"))
		},
	}, {
		Kind: VolumeDeleted, Level: Info,
		Means: "A volume was deleted.",
		Text: func(a Args) string {
			switch a.Case {
			case InTrash:
				return fmt.Sprintf("volume %s was deleted; it is in the trash", a.Volume)
			case ForClones:
				return fmt.Sprintf("volume %s was deleted; its replicas stay as long as clones read its snapshots",
					a.Volume)
			case WithExports:
				return fmt.Sprintf("volume %s was deleted with its exports. After a restore these commands make "+
					"them again: %s", a.Volume, strings.Join(a.Commands(a.Volume), "; "))
			}
			return fmt.Sprintf("volume %s was deleted", a.Volume)
		},
	}, {
		Kind: VolumeGrown, Level: Info,
		Means: "A volume is larger now.",
		Text: func(a Args) string {
			return fmt.Sprintf("volume %s has grown to %s", a.Volume, humanize.FewBytes(a.Bytes))
		},
	}, {
		Kind: VolumeFlattened, Level: Info,
		Means: "A clone has all its data itself, and needs its snapshot no more.",
		Text: func(a Args) string {
			return fmt.Sprintf("volume %s%s has all its data itself now", a.Volume, a.cloneOrigin())
		},
	}, {
		Kind: VolumeServed, Level: Info, IsTechnical: true,
		Means: "A leader has begun to serve a volume to hosts.",
		Text:  func(a Args) string { return fmt.Sprintf("the leader serves %s", count(a.Count, "volume")) },
	}, {
		Kind: VolumeMoved, Level: Info,
		Means:  "Another node serves a volume now.",
		Advice: "If you have chosen another one, the text says why.",
		Text: func(a Args) string {
			return fmt.Sprintf("volume %s is served by node %s", a.Volume, a.Node) + when(a.IsLeader, ", the leader") +
				when(a.Why != "", "; node "+a.To+" was chosen, but "+a.Why)
		},
		MayMerge: always,
	}, {
		Kind: VolumeRenamed, Level: Info,
		Means:  "A volume has a new name, and a new target.",
		Advice: "Log hosts in to the new target.",
		Text:   func(a Args) string { return fmt.Sprintf("volume %s was renamed to %s", a.From, a.Volume) },
	}, {
		Kind: VolumeRestored, Level: Info,
		Means: "A deleted or unknown volume came back.",
		Text: func(a Args) string {
			if a.Case == Adopted {
				return fmt.Sprintf("volume %s is known again: replicas of it were found that the backup of the "+
					"catalog did not have", a.Volume)
			}
			return fmt.Sprintf("volume %s was restored from the trash", a.Volume)
		},
	}, {
		Kind: VolumePurged, Level: Info,
		Means: "A volume is gone for good.",
		Text: func(a Args) string {
			why := "by command"
			switch a.Case {
			case ForClones:
				return fmt.Sprintf("volume %s, which was kept for its clones, is deleted", a.Volume)
			case Expired:
				why = "its time in the trash is over"
			case ForSpace:
				why = "a pool needs its space"
			}
			return fmt.Sprintf("volume %s and its data are deleted for good: %s", a.Volume, why) + when(a.IsRead,
				"; what its clones share with it stays until they do not need it any more")
		},
	}, {
		Kind: SnapshotTaken, Level: Info,
		Means: "There is a new snapshot.",
		Text: func(a Args) string {
			if a.Count > 1 {
				return fmt.Sprintf("snapshot %s of %s was made", a.Snapshot, count(a.Count, "volume"))
			}
			return fmt.Sprintf("snapshot %s of volume %s was made", a.Snapshot, a.Volume)
		},
	}, {
		Kind: SnapshotDropped, Level: Info,
		Means: "A snapshot was deleted, or a schedule deleted several of a volume at once.",
		Text: func(a Args) string {
			if a.Case == BySchedule {
				return fmt.Sprintf("schedule %s has deleted %d snapshots that its rules do not keep; the oldest was "+
					"of %s", a.Name, a.Count, a.Since.UTC().Format("2006-01-02 15:04 MST"))
			}
			return fmt.Sprintf("snapshot %s of volume %s was deleted", a.Snapshot, a.Volume)
		},
	}, {
		Kind: TrashReclaimed, Level: Warning,
		Warnings: []string{"pool-low", "pool-full"},
		Means:    "A deleted volume was purged before its time, because a pool was almost full.",
		Advice:   "Free some space.",
		Text: func(a Args) string {
			return fmt.Sprintf("%s of node %s is almost full, so the deleted volume %s was purged before its "+
				"time, which frees %s", a.pool(a.Pool), a.Node, a.Volume, humanize.Bytes(a.Bytes))
		},
		Guidance: func(a Args) Guidance {
			return Guidance{a.disk() + " was almost full, so the deleted volume " + a.Volume + " was purged early",
				stopsNone + "That volume cannot be restored from the trash any more.",
				"Add or free some space as the status advises.", showStatus}
		},
	}, {
		Kind: SnapshotReclaimed, Level: Warning,
		Warnings: []string{"snapshots-lost"},
		Means:    "A scheduled snapshot was deleted because space was needed.",
		Advice:   "Free some space, or keep fewer.",
		Text: func(a Args) string {
			made := "made before files were restored"
			if a.Case == BySchedule {
				made = "made by a schedule"
			}
			return fmt.Sprintf("snapshot %s of volume %s, %s, was deleted, because a pool of node %s needs the "+
				"space for what hosts write", a.Snapshot, a.Volume, made, a.Node)
		},
		Guidance: func(a Args) Guidance {
			return Guidance{a.disk() + " was short of space, so a snapshot of " + a.guest() + " was deleted",
				stopsNone + "This guest cannot be rolled back to that snapshot any more.",
				"Add space as the status advises, or let the schedules keep fewer snapshots.", showStatus}
		},
	}, {
		Kind: RollbackStarted, Level: Warning,
		Warnings: []string{"volume-waits", "data-unreadable"},
		Means:    "A rollback of a volume to a snapshot cannot go on.",
		Advice:   "If a part of the snapshot cannot be read, the volume returns to its state before the rollback.",
		Text: func(a Args) string {
			if a.Case == InSnapshot {
				return fmt.Sprintf("some of snapshot %s cannot be read on any node: the volume returns to its state "+
					"before the rollback, snapshot %s", a.Snapshot, a.To)
			}
			return fmt.Sprintf("the rollback of volume %s cannot go on, and is tried again: %s", a.Volume, a.Error)
		},
		Guidance: func(a Args) Guidance {
			if a.Case == InSnapshot {
				return Guidance{"the rollback of " + a.guest() + " has failed, because snapshot " + a.Snapshot +
					" is corrupt",
					"The guest's disk returns to its state before the rollback.",
					"Roll back to another snapshot, or restore a backup.", a.listSnapshots()}
			}

			return Guidance{"the rollback of " + a.guest() + " is held up",
				"The guest cannot use its disk until the rollback has ended.",
				"Look up what it waits for, and fix that. It then goes on by itself.", "pmsapp volume show " + a.Volume}
		},
	}, {
		Kind: FilesRestored, Level: Info,
		Means:  "Files of a snapshot were restored in a share.",
		Advice: "If files have stayed, the restore's result names them.",
		Text: func(a Args) string {
			return fmt.Sprintf("the restore of %s %s in share %s brought back %s", filesFrom(a), a.Snapshot, a.Volume,
				count(a.Count, "file")) + when(a.Deleted > 0, ", and deleted "+count(a.Deleted, "file")+
				" that the "+filesFrom(a)+" does not have") + when(a.Others > 0, "; clients were using "+
				count(a.Others, "file")+", which did not change")
		},
	}, {
		Kind: RestoreFailed, Level: Info,
		Means:  "Not all files came back to a share.",
		Advice: "Run the same command again; it skips the others.",
		Text: func(a Args) string {
			return fmt.Sprintf("not all files of %s %s came back to share %s; the same command goes on with "+
				"the others: %s", filesFrom(a), a.Snapshot, a.Volume, a.Error)
		},
		Guidance: func(Args) Guidance {
			return Guidance{"", "Some files of the share are not restored.",
				"Start the same restore again. It skips the files that are back.", ""}
		},
	}, {
		Kind: RollbackDone, Level: Info,
		Means: "A volume was rolled back to a snapshot, and is available.",
		Text: func(a Args) string {
			return fmt.Sprintf("volume %s was rolled back to snapshot %s", a.Volume,
				a.Snapshot)
		},
	}, {
		Kind: RollbackIncomplete, Level: Critical,
		WhyNoWarning: "An admin has accepted this loss, and only the guest can tell whether the blocks matter.",
		Means:        "A rollback with --accept-loss has skipped blocks of the snapshot that no node could read.",
		Advice:       "These blocks keep their newer content. Check the guest's file system, or restore a backup.",
		Text: func(a Args) string {
			return fmt.Sprintf("%d bytes of snapshot %s could not be read, so volume %s keeps newer data there: they "+
				"lie between the offsets %d and %d", a.Unreadable, a.Snapshot, a.Volume, a.Offset, a.Offset+a.Bytes)
		},
		Guidance: func(a Args) Guidance {
			return Guidance{"the rollback of " + a.guest() + " has skipped blocks that could not be read",
				"The guest's disk has newer data in these blocks than in the rest.",
				"Check the guest's file system, or restore a backup.", a.listSnapshots()}
		},
	}, {
		Kind: LocksFreed, Level: Info,
		Means: "An admin freed the locks of a client.",
		Text: func(a Args) string {
			return fmt.Sprintf("an admin has freed the locks of %s (%s) in share %s: %d", a.Address, a.Name, a.Volume,
				a.Count)
		},
	}, {
		Kind: CatalogRestored, Level: Warning, IsFromCatalog: true,
		Warnings: []string{"volume-waits", "node-away", "superseded"},
		Means:    "A new cluster was formed, by a forced quorum or from a backup of the catalog.",
		Advice:   "[Continue there](RECOVERY.md#most-catalogs-are-lost).",
		Text: func(a Args) string {
			if a.Case == ForcedNewCluster {
				return "the last survivor has forced quorum and formed a new cluster: the other nodes have to rejoin"
			}
			return fmt.Sprintf("the catalog was restored from a backup of its index %d: %d volumes wait for volume "+
				"force", a.Index, a.Count)
		},
		Guidance: func(a Args) Guidance {
			if a.Case == ForcedNewCluster {
				return Guidance{"an admin has forced quorum, so the last node runs alone",
					"New writes have only one copy until the other nodes have rejoined.",
					"Before you start another node, read its warning. It says how the node can rejoin safely.",
					showStatus}
			}

			return Guidance{"an admin has restored the catalog from a backup",
				"Guests cannot use a volume until you have chosen its replica.",
				"Let the other nodes rejoin, and choose a replica for each volume.", "pmsapp volume force VOLUME"}
		},
	}}
}

// filesFrom returns the word for the origin of restored files: "backup" if Args.From names a repository, and otherwise
// "snapshot".
func filesFrom(a Args) string {
	if a.From != "" {
		return "backup"
	}
	return "snapshot"
}
