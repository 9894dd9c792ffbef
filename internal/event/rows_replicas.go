package event

import (
	"cmp"
	"fmt"
)

// The kinds of this section. Their rows say what they mean.
const (
	ResyncStarted   Kind = "resync-started"
	ResyncDone      Kind = "resync-done"
	MemberAdded     Kind = "member-added"
	ResyncFailed    Kind = "resync-failed"
	ReplicaAdded    Kind = "replica-added"
	PoolMove        Kind = "pool-move"
	PoolMoveFailed  Kind = "pool-move-failed"
	ReplicaRemoved  Kind = "replica-removed"
	ReplicaDeleted  Kind = "replica-deleted"
	ReplicaLeaves   Kind = "replica-leaves"
	ReplicaLost     Kind = "replica-lost"
	ReplicaStuck    Kind = "replica-stuck"
	MembersRemoved  Kind = "members-removed"
	MemberStale     Kind = "member-stale"
	MemberForeign   Kind = "member-foreign"
	MemberRestarted Kind = "member-restarted"
	Reconciling     Kind = "reconciling"
	Leftover        Kind = "leftover-replica"
)

// replicaRows returns the rows of the event table for the section "Replicas".
func replicaRows() []Row {
	return []Row{{
		Kind: ResyncStarted, Level: Info,
		Means: "A resync or rebuild of a replica has begun.",
		Text: func(a Args) string {
			switch a.Case {
			case Full:
				return fmt.Sprintf("all of volume %s is being copied to an empty replica on node %s: %s%s", a.Volume,
					a.Node,
					a.Why, a.lostSnapshots())
			case FromSource:
				return fmt.Sprintf("what the clone %s has written is being copied to a new replica on node %s: %s%s",
					a.Volume, a.Node, a.Why, a.lostSnapshots())
			}
			return fmt.Sprintf("volume %s is being copied to node %s", a.Volume, a.Node)
		},
		MayMerge: always,
	}, {
		Kind: ResyncDone, Level: Info,
		Means: "A resync or rebuild has ended, and the replica is in sync.",
		Text: func(a Args) string {
			return fmt.Sprintf("the replica of volume %s on node %s is in sync", a.Volume, a.Node) + when(a.Total > 0,
				fmt.Sprintf(": %d KiB written of %d in %.1f s", a.Bytes>>10, a.Total>>10, a.Seconds))
		},
		MayMerge: always,
	}, {
		Kind: MemberAdded, Level: Info, IsTechnical: true,
		Means:    "A replica has joined the in-sync set: it has all acknowledged writes.",
		Text:     func(Args) string { return "the replica is in sync" },
		MayMerge: always,
	}, {
		Kind: ResyncFailed, Level: Warning,
		Warnings: []string{"resync-stuck", "replica-missing"},
		Means:    "A resync or rebuild failed, and is tried again.",
		Advice: "If the pool is full, free some space. If no replica can read some bytes, the copy ends when a guest " +
			"has overwritten them.",
		Text: func(a Args) string {
			return fmt.Sprintf("copying volume %s to node %s has failed: %s", a.Volume, a.Node, a.Error)
		},
		Remedy: func(a Args) Remedy {
			return Remedy{Label: "Try again now", Effect: "The resync begins without waiting for its pause.",
				Command: "pmsapp volume resync " + a.Volume, Path: "/v1/volumes/" + a.Volume + "/resync"}
		},
		Guidance: func(a Args) Guidance {
			return Guidance{"the resync of " + a.guest() + " to " + a.Node + " has failed, and is tried again",
				oneReplicaLess,
				"If it fails again, check the disks and the network of " + a.Node + ".",
				"pmsapp volume show " + a.Volume}
		},
		MayMerge: always,
	}, {
		Kind: ReplicaAdded, Level: Info,
		Means: "A volume gets one more replica.",
		Text: func(a Args) string {
			return fmt.Sprintf("volume %s gets a replica on node %s", a.Volume, a.Node) +
				prefixed(" instead of that on node ", a.From)
		},
		MayMerge: always,
	}, {
		Kind: PoolMove, Level: Info,
		Means: "A replica begins to move to another pool of its node, has arrived there, or was found there.",
		Text: func(a Args) string {
			from, to := a.pool(a.From), a.pool(a.To)
			if a.Case == Reverted {
				return fmt.Sprintf("node %s has %s in %s instead of %s, as after a rollback of its disks; "+
					"the replica is resynced there", a.Node, a.movingReplicas(), to, from)
			}
			if a.Case != Ended {
				return fmt.Sprintf("node %s moves %s from %s to %s", a.Node, a.movingReplicas(), from, to) +
					prefixed(", because ", a.Why)
			}
			text := fmt.Sprintf("node %s has moved %s from %s to %s", a.Node, a.movingReplicas(), from, to)
			if a.Others > 0 {
				text += fmt.Sprintf(", together with %d more that share data with it", a.Others)
			}
			return text
		},
		MayMerge: always,
	}, {
		Kind: PoolMoveFailed, Level: Warning,
		Warnings: []string{"draining", "pool-failed", "pool-low"},
		Means:    "A replica could not move to another pool of its node. It stays where it was.",
		Text: func(a Args) string {
			return fmt.Sprintf("node %s cannot move %s from %s to %s", a.Node, a.movingReplicas(), a.pool(a.From),
				a.pool(a.To)) + prefixed(": ", a.Why)
		},
		Guidance: func(a Args) Guidance {
			return Guidance{"data could not move to another disk of " + a.Node,
				"None: the data stays where it was.", "Check that both disks work, and that the new one has space.",
				"pmsapp pool list"}
		},
		MayMerge: always,
	}, {
		Kind: ReplicaRemoved, Level: Info,
		Means: "A volume has one replica less.",
		Text: func(a Args) string {
			return fmt.Sprintf("the replica of volume %s on node %s was removed%s", a.Volume, a.Node, a.lostSnapshots())
		},
		MayMerge: always,
	}, {
		Kind: ReplicaDeleted, Level: Info, IsTechnical: true,
		Means: "A node has deleted the data of a former replica.",
		Text: func(a Args) string {
			switch a.Case {
			case OtherHistory:
				return fmt.Sprintf("another replica of the volume, of another history, was in %s of node %s, "+
					"in addition to the one in use: it is deleted", a.pool(a.Pool), a.Node)
			case GivenUp:
				return fmt.Sprintf("another replica of the volume, which had been given up, was in %s of node "+
					"%s, in addition to the one in use: it is deleted", a.pool(a.Pool), a.Node)
			}
			return fmt.Sprintf("what was left of volume %s on node %s is deleted", a.Volume, a.Node)
		},
		MayMerge: always,
	}, {
		Kind: ReplicaLeaves, Level: Info, IsTechnical: true,
		Means: "A replica is being removed from its volume.",
		Text: func(a Args) string {
			return fmt.Sprintf("the replica of volume %s on node %s is being removed", a.Volume, a.Node)
		},
		MayMerge: always,
	}, {
		Kind: ReplicaLost, Level: Warning,
		Warnings: []string{"replica-missing", "node-away", "pool-failed"},
		Means:    "A replica was out of reach for the time `replace_after`.",
		Advice:   "It is rebuilt elsewhere. Look at the node, or remove it.",
		Text: func(a Args) string {
			where := "in another pool there"
			if a.To != "" {
				where = "on node " + a.To
			}
			return fmt.Sprintf("the replica of volume %s on node %s is out of reach for %v: it is rebuilt %s%s",
				a.Volume, a.Node, duration(a.Seconds), where, a.lostSnapshots())
		},
		Guidance: func(a Args) Guidance {
			return Guidance{a.disk() + " is out of reach, so " + a.guest() + " gets a new replica elsewhere",
				oneReplicaLess,
				"Bring " + a.Node + " and its disk back. If one of them is dead, replace it.", showStatus}
		},
		MayMerge: always,
	}, {
		Kind: ReplicaStuck, Level: Warning,
		Warnings: []string{"replica-missing", "draining", "snapshot-copies"},
		Means:    "A replica cannot be moved or made.",
		Advice: "Add a pool or a node, or run `pmsapp volume replica remove V --missing`. If only this replica " +
			"has some snapshots, free some space for them elsewhere, or delete them.",
		Text: func(a Args) string {
			nowhere := fmt.Sprintf("no other node without one is reachable, is not being drained, and has %d bytes "+
				"free", a.Bytes)
			switch a.Case {
			case NotMoved:
				return fmt.Sprintf("the replica of volume %s on node %s cannot be moved: %s", a.Volume, a.Node, nowhere)
			case NotMade:
				return fmt.Sprintf("volume %s has %s and is to have %d, and gets no other: %s", a.Volume,
					count(a.Count, "replica"), a.Wanted, nowhere)
			}
			return a.Why
		},
		Guidance: func(a Args) Guidance {
			if a.Case == "" {
				return Guidance{"a replica of " + a.guest() + " has to stay on " + a.Node + " because of its snapshots",
					stopsNone + "The move or the rebuild of this replica waits.",
					"Free some space for these snapshots on another node, or delete them.",
					"pmsapp volume show " + a.Volume}
			}

			return Guidance{"no node has space for a new replica of " + a.guest(),
				stopsNone + "The move or the rebuild of this replica waits.",
				"Add the disk or the node that the status names.", showStatus}
		},
		MayMerge: func(a Args) bool { return a.Case == NotMoved || a.Case == NotMade },
	}, {
		Kind: MembersRemoved, Level: Info,
		Means:    "A new leader removed replicas that it cannot reach from in-sync sets.",
		Advice:   "Bring the node back.",
		Text:     removedText,
		Guidance: lostMemberGuidance,
		MayMerge: always,
	}, {
		Kind: MemberStale, Level: Info,
		Means: "A replica lacks acknowledged writes, and is brought up to date.",
		Advice: "Never put a disk back to an earlier state: see [A disk went back in " +
			"time](RECOVERY.md#a-disk-went-back-in-time).",
		Text: func(a Args) string {
			if a.Case == Reverted {
				return "a disk of node " + a.Node + " was reverted to an earlier state, so its replicas are checked"
			}
			return expelledText(a)
		},
		Guidance: lostMemberGuidance,
		MayMerge: always,
	}, {
		Kind: MemberForeign, Level: Warning,
		Warnings: []string{"replica-missing"},
		Means:    "A replica is corrupt, or does not belong to the volume's present history.",
		Advice:   "Check the disk.",
		Text:     expelledText,
		Guidance: func(a Args) Guidance {
			return Guidance{a.disk() + " has a corrupt or foreign replica of " + a.guest(), oneReplicaLess,
				"Check the health of that disk, and whether somebody has swapped or restored it.", "pmsapp disk list"}
		},
	}, {
		Kind: MemberRestarted, Level: Info,
		Means:    "A replica of a `memory` volume restarted or failed to flush.",
		Advice:   "Nothing, unless its disk failed.",
		Text:     expelledText,
		Guidance: lostMemberGuidance,
		MayMerge: always,
	}, {
		Kind: Reconciling, Level: Info, IsTechnical: true,
		Means: "After a crash, replicas are compared where hosts wrote last, and made equal.",
		Text: func(a Args) string {
			switch a.Case {
			case Ended:
				return "all in-sync replicas are equal"
			case Failed:
				return fmt.Sprintf("the in-sync replicas could not be made equal at byte %d", a.Offset) + prefixed(": ",
					a.Error)
			}
			return fmt.Sprintf("%d regions are compared", a.Count)
		},
		MayMerge: func(a Args) bool { return a.Case != Failed },
	}, {
		Kind: Leftover, Level: Info,
		Means:  "A node has a replica of a deleted volume.",
		Advice: "Nothing; the replica only takes space.",
		Text: func(a Args) string {
			return fmt.Sprintf("node %s holds a replica of volume %s that the catalog does not list; it is left alone",
				a.Node, a.Volume)
		},
		MayMerge: always,
	}}
}

func expelledText(a Args) string {
	return fmt.Sprintf("volume %s goes on without its replica on node %s, which gets what it misses later: %s",
		a.Volume,
		a.Node, cmp.Or(a.Why, a.Error, "it has failed"))
}

func removedText(a Args) string {
	switch {
	case a.Case != Pools:
		return expelledText(a)
	case a.Others > 0:
		return fmt.Sprintf("pools are out of reach (%d), and %d of their volumes have no replica in sync at hand: "+
			"hosts wait for these until such a replica answers. pmsapp status shows which nodes and disks to look at",
			a.Count, a.Others)
	case a.Count > 1:
		return fmt.Sprintf("%d pools are out of reach: their volumes go on with their other replicas, and the pools "+
			"get what they miss when they are back", a.Count)
	}
	return "a pool is out of reach: its volumes go on with their other replicas, and it gets what it misses when it " +
		"is back"
}

// movingReplicas returns the phrase for what moves between two pools: the replica of one volume, or all replicas.
func (a Args) movingReplicas() string {
	if a.Volume == "" {
		return "all replicas"
	}
	return "the replica of volume " + a.Volume
}

func lostMemberGuidance(Args) Guidance {
	return Guidance{"", "Guests go on with their other replicas. A guest without another replica has to wait.",
		"If a node or a disk is missing, bring it back. Its replicas then resync by themselves.", showStatus}
}
