package event

import (
	"fmt"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// The kinds of this section. Their rows say what they mean.
const (
	VolumeWaits   Kind = "volume-waits"
	VolumeHolds   Kind = "volume-holds"
	Failover      Kind = "failover"
	Outage        Kind = "outage"
	NoLeader      Kind = "no-leader"
	UnflushedLost Kind = "unflushed-lost"
	VolumeStale   Kind = "volume-stale"
	Unreadable    Kind = "data-unreadable"
	VolumeForced  Kind = "volume-forced"
	PoolFull      Kind = "pool-full"
)

// hostRows returns the rows of the event table for the section "Hosts wait, or lost something".
func hostRows() []Row {
	return []Row{{
		Kind: VolumeWaits, Level: Info,
		Means:  "No in-sync replica can be reached, so I/O is paused.",
		Advice: "Bring back the node or disk that it names.",
		Text: func(a Args) string {
			switch a.Case {
			case More:
				return fmt.Sprintf("%d more volumes are unavailable: see status", a.Count)
			case Ended:
				return fmt.Sprintf("volume %s is unavailable for a moment: %s", a.Volume, a.Error) + when(a.Count > 0,
					fmt.Sprintf("; it is the %dth time in %v, and it is tried again in %v", a.Count,
						duration(a.Seconds),
						duration(a.Wait)))
			}
			return fmt.Sprintf("volume %s is unavailable: %s", a.Volume, a.Why)
		},
		Guidance: volumeWaitsGuidance,
		MayMerge: always,
	}, {
		Kind: VolumeHolds, Level: Info,
		Means:  "I/O of a volume in use pauses, or resumes.",
		Advice: "If I/O stays paused, look at the nodes.",
		Text: func(a Args) string {
			if a.Case == Ended {
				return "hosts can use volume " + a.Volume + " again"
			}
			return fmt.Sprintf("I/O is paused for volume %s: %s", a.Volume, a.Why)
		},
		Guidance: func(a Args) Guidance {
			if a.Case != Ended {
				return volumeWaitsGuidance(a)
			}

			return Guidance{}
		},
		MayMerge: always,
	}, {
		Kind: Failover, Level: Info,
		Means: "I/O paused for up to 10 s, until another node led.",
		Text:  outageText,
		Guidance: func(a Args) Guidance {
			return outageGuidance(Failover, a)
		},
	}, {
		Kind: Outage, Level: Warning,
		WhyNoWarning: "It is written when the pause is over.",
		Means:        "I/O paused for more than 10 s.",
		Advice:       "Look for errors in the guests. After a power cut its beginning may be half a minute too early.",
		Text:         outageText,
		Guidance: func(a Args) Guidance {
			return outageGuidance(Outage, a)
		},
	}, {
		Kind: NoLeader, Level: Critical,
		Warnings: []string{"no-leader"},
		Means:    "I/O paused, and there was no quorum for a minute or more.",
		Advice:   "Look at the nodes and their network.",
		Text:     outageText,
		Guidance: func(a Args) Guidance {
			return outageGuidance(NoLeader, a)
		},
	}, {
		Kind: UnflushedLost, Level: Critical,
		WhyNoWarning: "The replicas agree again, and only the guest can tell whether it misses the writes.",
		Means:        "A volume with durability `memory` may have lost writes.",
		Advice: "Hosts were notified (UNIT ATTENTION 29h/01h, or a new NFS write verifier). Look for errors in the " +
			"guests.",
		Text: func(a Args) string {
			return fmt.Sprintf("all replicas of volume %s have restarted or failed to flush: writes that were only "+
				"in memory may be lost", a.Volume)
		},
		Guidance: func(a Args) Guidance {
			return Guidance{a.guest() + " may have lost its last writes, because all its replicas have restarted",
				"Writes that were only in memory may be lost, as after a power cut.", checkGuest, a.listSnapshots()}
		},
	}, {
		Kind: VolumeStale, Level: Critical,
		Warnings: []string{"lost-writes"},
		Means:    "A volume went on from an earlier state, or was forced to another replica, and lacks writes.",
		Advice: "A snapshot may have them: see [A disk went back in time](RECOVERY.md#a-disk-went-back-in-time), or " +
			"after a force [Both storage nodes were down](RECOVERY.md#both-storage-nodes-were-down).",
		Text: staleText,
		Guidance: func(a Args) Guidance {
			g := Guidance{a.guest() + " went on with older data, and lacks writes that " + a.Node + " had",
				"The guest sees an earlier state of its disk, and its file systems may be corrupt.", checkGuest,
				a.listSnapshots()}
			if a.Snapshot != "" && !a.IsShare {
				g.Do = "Stop the guest. Then roll back to snapshot " + a.Snapshot + ", which has these writes, or " +
					"clone it and copy what is missing."
			}

			return g
		},
	}, {
		Kind: Unreadable, Level: Critical,
		Warnings: []string{"data-unreadable"},
		Means:    "No in-sync replica can read some bytes.",
		Advice: "Hosts get MEDIUM ERROR until they overwrite them. Restore the file that has them from a backup. " +
			"If the event names a snapshot, only that is affected.",
		Text: func(a Args) string {
			switch a.Case {
			case InSnapshot:
				return fmt.Sprintf("%s cannot be read from any replica; the volume itself is not affected",
					a.inSnapshot())
			case WhileCopied:
				return fmt.Sprintf("%s cannot be read from any replica; this one got all else, and the volume "+
					"itself is not affected", a.inSnapshot())
			case WholeSnapshot:
				return fmt.Sprintf("no node has all of snapshot %s of volume %s any more; the volume itself is not "+
					"affected", a.Snapshot, a.Volume)
			}
			return fmt.Sprintf("%s cannot be read from any in-sync replica: those of nodes %s", a.extent(),
				firstNames(a.Nodes))
		},
		Guidance: func(a Args) Guidance {
			if a.Case != "" {
				return Guidance{"snapshot " + a.Snapshot + " of " + a.guest() + " is corrupt on all replicas",
					stopsNone + "Their present data is intact, but this snapshot cannot be restored completely.",
					"Check the health of the disks, and use another snapshot or a backup in place of this one.",
					"pmsapp disk list"}
			}

			return Guidance{a.guest() + " has data that no disk can read",
				"The guest gets I/O errors when it reads these bytes, until it overwrites them.",
				"Check the health of the disks. Then read all files in the guest, and restore those that give errors " +
					"from a backup.",
				"pmsapp backup list"}
		},
	}, {
		Kind: VolumeForced, Level: Warning,
		Warnings: []string{"replica-missing", "lost-writes"},
		Means:    "An admin let a volume go on with one replica.",
		Advice:   "Check the file systems on it.",
		Text: func(a Args) string {
			if a.Case == Diverged {
				return fmt.Sprintf("volume %s goes on with the replica on %s, and without the writes that this one "+
					"lacks. If another replica has such writes, a snapshot keeps them before it is overwritten",
					a.Volume, a.Node)
			}
			return fmt.Sprintf("volume %s goes on with the replica on %s: what that lacks is lost; its other "+
				"replicas are rebuilt", a.Volume, a.Node)
		},
		Guidance: func(a Args) Guidance {
			return Guidance{"an admin has forced " + a.guest() + " to go on with its replica on " + a.Node,
				"The guest can use its disk again, without the writes that this replica lacks.", checkGuest,
				a.listSnapshots()}
		},
	}, {
		Kind: PoolFull, Level: Critical,
		Warnings: []string{"pool-full"},
		Means:    "A write found no space; nothing is lost.",
		Advice:   "The host got DATA PROTECT 27h/07h. [Free some space](RECOVERY.md#a-pool-is-full).",
		Text: func(a Args) string {
			if a.Case == BySnapshots {
				how := "nobody can delete them yet"
				if a.Snapshot != "" {
					how = "pmsapp snapshot delete " + humanize.Arguments("", a.Volume, a.Snapshot)
				}
				return fmt.Sprintf("the pool of node %s is full; pmsapp status shows what has filled it. These "+
					"snapshots are not deleted for space: %s (%s)", a.Node, a.spaceHolders(), how)
			}
			return "a write found no space in the pool, and the host got an error. Nothing is lost; pmsapp status " +
				"says what gives the pool more space"
		},
		Guidance: func(a Args) Guidance {
			if a.Case == BySnapshots {
				return Guidance{a.disk() + " is full, and snapshots take much of it",
					"Guests can write nothing new there.",
					"Add or free some space as the status advises.", showStatus}
			}

			return Guidance{"a write of " + a.guest() + " has failed, because a disk was full",
				"The guest got an I/O error, and may have stopped. What it had written before is safe.",
				"Add or free some space as the status advises. Then resume or restart the guest.", "pmsapp status"}
		},
	}}
}

const seeRecovery = `/usr/share/doc/pmsapp/RECOVERY.md has the steps, under "A disk went back in time"`

// divergedText returns the text of the event VolumeStale after `volume force` has left writes behind on another
// replica.
func divergedText(a Args) string {
	const see = `/usr/share/doc/pmsapp/RECOVERY.md has the steps, under "Both storage nodes were down"`
	text := fmt.Sprintf("volume %s was forced to another replica, and may lack writes that the one on node %s has. ",
		a.Volume, a.Node)
	switch {
	case a.Case == NotRescued:
		return text + "That replica stays unchanged, because a snapshot cannot keep them yet: " + a.Why
	case a.Snapshot == "":
		return text + "That replica is deleted without a snapshot. Check the data, or restore them from a backup"
	}
	advice := "Roll back to it (pmsapp snapshot rollback), or clone it and copy what is missing"
	if a.IsShare {
		advice = "It has the share's bytes, but no list of its files"
	}
	return text + fmt.Sprintf("Snapshot %s keeps the content of that replica. %s. To discard these writes, delete "+
		"the snapshot. %s", a.Snapshot, advice, see)
}

func staleText(a Args) string {
	if a.Case == Diverged || a.Case == NotRescued {
		return divergedText(a)
	}
	text := fmt.Sprintf("volume %s lacks writes that were acknowledged to hosts: it went on without node %s, on a "+
		"disk that was put back to an earlier state or that has lost flushed data. ", a.Volume, a.Node)
	switch {
	case a.Case == TwoReplicas:
		return text + "A snapshot cannot keep these writes yet: " + a.Why
	case a.Case == Failed:
		return text + fmt.Sprintf("The replica on node %s has these writes, but a snapshot cannot keep them yet: "+
			"%s. It stays unchanged and out of sync until its disk works, its pool has space, and the volume has "+
			"fewer than %d snapshots. %s", a.Node, a.Error, a.Count, seeRecovery)
	case a.Snapshot == "" && a.IsShare:
		return text + "What node " + a.Node + " has cannot be kept as a snapshot. Check the share's files, and " +
			"restore them from an older snapshot or a backup"
	case a.Snapshot == "":
		return text + "What node " + a.Node + " has cannot be kept as a snapshot. Check the file systems on the " +
			"volume, or restore it from a backup"
	}
	advice := "Stop the guests that use the volume. Then roll back to the snapshot (pmsapp snapshot rollback), or " +
		"clone it and copy what is missing"
	if a.IsShare {
		advice = "It has the share's bytes, but no list of its files. Check the files that were written before the " +
			"nodes were off, and restore them from an older snapshot or a backup"
	}
	return text + fmt.Sprintf("Snapshot %s has these writes, and none that were made since. %s. %s", a.Snapshot,
		advice, seeRecovery)
}

func outageText(a Args) string {
	from, to, end := a.Since.UTC(), a.Until.UTC(), time.DateTime
	if from.Format(time.DateOnly) == to.Format(time.DateOnly) {
		end = time.TimeOnly
	}
	return fmt.Sprintf("hosts waited for %s from %s to %s UTC (%v)", count(a.Count, "volume"),
		from.Format(time.DateTime), to.Format(end), a.pauseLength()) + prefixed(", because ", a.pauseCause()) +
		when(a.Others > 0, "; they still wait for "+count(a.Others, "other volume")) +
		when(a.IsDemoted, "; they are locked out of the paired volumes now")
}

// pauseLength returns how long an outage has lasted, rounded for people.
func (a Args) pauseLength() time.Duration {
	took := duration(a.Seconds).Round(100 * time.Millisecond)
	if took > 10*time.Second {
		return took.Round(time.Second)
	}
	return took
}

// pauseCause says why hosts had to wait in an outage, or returns "" if that is not known.
func (a Args) pauseCause() string {
	var why []string
	switch a.Case {
	case AllOff:
		why = append(why, "all nodes were off")
	case NoQuorum:
		why = append(why, "there was no quorum (offline: "+firstNames(a.Nodes)+")")
	case LeaderOffline:
		why = append(why, "the leader, "+firstNames(a.Nodes)+", failed or was stopped")
	case NoElection:
		why = append(why, "there was no leader: the nodes could not reach each other, or some of them hung")
	}
	if a.Why != "" {
		why = append(why, "volume "+a.Volume+" was unavailable: "+a.Why)
	}
	return strings.Join(why, ", and then ")
}

func volumeWaitsGuidance(Args) Guidance {
	return Guidance{"", "The guest's I/O waits until the volume is available again. Nothing is lost.",
		"If this lasts, bring back the node or the disk that the volume waits for.", showStatus}
}

func outageGuidance(k Kind, a Args) Guidance {
	g := Guidance{"I/O was paused" + when(a.Seconds > 0, fmt.Sprint(" for ", a.pauseLength())) +
		prefixed(", because ", a.pauseCause()),
		"Guests had to wait, and may have seen I/O errors. Their storage works again, and what was written is safe.",
		"Look for I/O errors and read-only file systems in the guests, and restart those that have any. Then find " +
			"out the cause in the logs of the nodes.", showNodeLog}
	if k == Failover {
		g.Effect = "Guests had to wait for a moment. Their storage works again, and what was written is safe."
		g.Do = "If nobody has stopped the former leader, read its log."
	}
	if a.Others > 0 {
		g.Effect = "I/O is still paused for " + count(a.Others, "volume") + ". The others work again."
		g.Do, g.Command = "Bring back the node or the disk that these volumes wait for.", showStatus
	}
	if a.IsDemoted {
		g.Effect = "Hosts are locked out of the paired volumes at this site, because the other site may serve them."
		g.Do, g.Command = "Look which site is the primary.", "pmsapp standby show"
	}
	return g
}
