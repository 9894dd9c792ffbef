package event

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// The kinds of this section. Their rows say what they mean.
const (
	DiskError       Kind = "disk-error"
	ReplicaRepaired Kind = "replica-mended"
	HeaderRestored  Kind = "header-restored"
	PoolFilling     Kind = "pool-filling"
	Scrubbed        Kind = "scrub-done"
	Differ          Kind = "replicas-differ"

	RepairedAfterCrash Kind = "repaired-after-crash"
	DifferedAfterCrash Kind = "differed-after-crash"
)

// diskRows returns the rows of the event table for the section "Disks and pools".
func diskRows() []Row {
	return []Row{{
		Kind: DiskError, Level: Warning,
		Warnings: []string{"pool-failed", "disk-failing", "replica-missing", "data-unreadable", "layer-full"},
		Means:    "A disk failed to read, write or flush, or is far too slow.",
		Advice: "Bad blocks are repaired from another replica. After other faults the volume goes on without the " +
			"replica on this disk, if another one is in sync. A slow replica (`slow_write`) comes back within an " +
			"hour. Check the disk (`smartctl -a`).",
		Text: func(a Args) string {
			switch a.Case {
			case Slow:
				return fmt.Sprintf("the disk of volume %s on node %s is far slower than the others': its replicas "+
					"are not used for %v", a.Volume, a.Node, duration(a.Wait))
			case NotRepaired:
				return fmt.Sprintf("%s are bad, and the disk does not take what they should be", a.extent()) +
					prefixed(": ", a.Error)
			}

			disk := cmp.Or(a.Disks[a.Pool], "the disk"+prefixed(" of pool ", a.Pool)) + " on node " + a.Node
			if a.isFailedRead() {
				return disk + " has unreadable or corrupt blocks of volume " + a.Volume
			}

			return disk + " has failed, and volume " + a.Volume + " has a replica there"
		},
		Guidance: func(a Args) Guidance {
			if a.isFailedRead() {
				return Guidance{a.disk() + " has unreadable or corrupt blocks",
					"Guests read them from another replica, which also repairs them. Without one, a guest gets a " +
						"read error.",
					"Check the disk's health with smartctl. If this happens again, replace the disk.", a.replaceDisk()}
			}

			what := " has had an I/O error"
			if a.Case == Slow {
				what = " is far slower than the other disks"
			}

			return Guidance{a.disk() + what,
				"Guests go on with their replicas on other nodes. A guest without another replica has to wait.",
				"Check the disk's cable, and its health with smartctl. If it is failing, replace it.", a.replaceDisk()}
		},
		MayMerge: func(a Args) bool { return a.Case != NotRepaired },
	}, {
		Kind: ReplicaRepaired, Level: Warning,
		Warnings: []string{"disk-failing"},
		Means:    "Bad bytes of a replica or snapshot were repaired.",
		Advice:   "If it happens again, replace the disk, or test the machine's memory.",
		Remedy: func(a Args) Remedy {
			return Remedy{Label: "Scrub the volume", Effect: "All replicas are read, and other bad bytes are " +
				"repaired.", Command: "pmsapp volume scrub " + a.Volume, Path: "/v1/volumes/" + a.Volume + "/scrub",
				Body: "{}"}
		},
		Text: func(a Args) string {
			if a.Case == InSnapshot {
				return fmt.Sprintf("%s could not be read on this replica, and have been repaired from another",
					a.inSnapshot())
			}
			return fmt.Sprintf("%s of this replica were bad, and have been repaired from another", a.extent())
		},
		Guidance: func(a Args) Guidance {
			return Guidance{a.disk() + " had corrupt data of " + a.guest() + ", which was repaired",
				"None: the correct data came from another replica.",
				"Scrub the volume, to find further corruption. If this happens again, replace the disk.",
				"pmsapp volume scrub " + a.Volume}
		},
	}, {
		Kind: RepairedAfterCrash, Level: Info,
		Means: "After a crash, blocks did not match their checksums, and were replaced by the intact version of " +
			"another replica.",
		Advice: "Usually they were being written at the crash, and the host had got no answer yet. Otherwise the " +
			"disk has corrupted them.",
		Text: func(a Args) string {
			return fmt.Sprintf("%d bytes of this replica, the first at %d, did not match their checksums after a "+
				"crash, and have been repaired from another", a.Bytes, a.Offset)
		},
	}, {
		Kind: DifferedAfterCrash, Level: Info,
		Means: "After a crash, blocks did not match their checksums, and no replica in reach could vouch for their " +
			"bytes. They are used as they are.",
		Advice: "Usually they were being written at the crash, which does no harm. If the disk has corrupted them " +
			"instead, the guest gets wrong data. If in doubt, check the guest's file system.",
		Text: func(a Args) string {
			return fmt.Sprintf("%d bytes of this replica, the first at %d, did not match their checksums after a "+
				"crash, and are used as they are", a.Bytes, a.Offset) + prefixed(": ", listRanges(a.Ranges))
		},
	}, {
		Kind: HeaderRestored, Level: Warning,
		WhyNoWarning: "The header is whole again. If data was overwritten, too, its repairs and losses are " +
			"counted.",
		Means: "The LUKS header of an encrypted pool or state was corrupt, and the node has restored it from its copy.",
		Advice: "Find out what has written there, such as `wipefs`, an installer or a failing disk. It may have " +
			"corrupted data, too, so scrub the volumes of the pool.",
		Text: func(a Args) string {
			if a.Case == OfState {
				return fmt.Sprintf("the LUKS header of the state of node %s was overwritten, and has been restored "+
					"from its copy: find out what has written to that file, and check the system disk", a.Node)
			}
			return fmt.Sprintf("the LUKS header of %s on node %s was overwritten, and has been restored from its "+
				"copy: find out what has written to that disk, and run pmsapp volume scrub for its volumes",
				a.pool(a.Pool), a.Node)
		},
		Guidance: func(a Args) Guidance {
			if a.Case == OfState {
				return Guidance{"the encryption header of the state of " + a.Node + " was overwritten, and is restored",
					stopsNone + "The node's system disk may be failing.",
					"Find out what has written to that file, and check the system disk.", "dmesg -T"}
			}

			return Guidance{"the encryption header of " + a.disk() + " was overwritten, and is restored",
				stopsNone + "Some of their data on this disk may be overwritten, too.",
				"Find out what has written to that disk. Then scrub its volumes.", "pmsapp volume scrub VOLUME"}
		},
	}, {
		Kind: PoolFilling, Level: Warning,
		Warnings: []string{"pool-fills", "pool-low", "pool-full"},
		Means:    "A pool is 75, 85 or 95 % full.",
		Advice:   "Hosts get UNIT ATTENTION 38h/07h. [Free some space](RECOVERY.md#a-pool-is-full).",
		Text: func(a Args) string {
			return fmt.Sprintf("%s of node %s has reached %d %%: %s are free", a.pool(a.Pool), a.Node, a.Percent,
				humanize.Bytes(a.Bytes))
		},
		Guidance: func(a Args) Guidance {
			return Guidance{fmt.Sprintf("%s is %d %% full", a.disk(), a.Percent),
				"None so far. When the disk is full, guests can write nothing new.",
				"From 85 % on, the status names the moves or the disk that it needs.", showStatus}
		},
	}, {
		Kind: Scrubbed, Level: Info,
		Means: "A scrub has ended, or was stopped.",
		Advice: "If `unreadable` is not 0, look for `data-unreadable`. Snapshots that only an offline node has " +
			"were not checked.",
		Text:     scrubText,
		MayMerge: always,
	}, {
		Kind: Differ, Level: Critical,
		Warnings: []string{"snapshot-differs"},
		Means:    "A scrub found replicas that differ.",
		Advice: "It made them equal to the majority, or else to the one that hosts were reading. Check the " +
			"guest's file systems and the machines' memory, and report it.",
		Text: func(a Args) string {
			if a.Case == InSnapshot {
				return fmt.Sprintf("%s differ between the replicas though each fits its checksum; they stay as they "+
					"are", a.inSnapshot())
			}
			return fmt.Sprintf("%s differed between the replicas of nodes %s though each fits its checksum; they "+
				"are made equal", a.extent(), firstNames(a.Nodes))
		},
		Guidance: func(a Args) Guidance {
			return Guidance{"a scrub has found that the replicas of " + a.guest() + " differ",
				stopsNone + "This guest may have read wrong data.",
				"Check the file systems in the guest, and test the memory of the nodes. Then report it, with a " +
					"support " +
					"bundle.", "pmsapp support"}
		},
	}}
}

// isFailedRead tells whether a DiskError is about blocks that could not be read, which the mirror goes on to repair. A
// failed write or flush has no length.
func (a Args) isFailedRead() bool { return a.Case == "" && a.Bytes > 0 }

func scrubText(a Args) string {
	if a.Case == InSnapshot {
		return fmt.Sprintf("snapshots scrubbed: %d bytes were read; repaired %d, unreadable %d, differing %d", a.Bytes,
			a.Repaired, a.Unreadable, a.Differing) + when(a.Others > 0, fmt.Sprintf("; %d cannot be read until a node "+
			"is back that may have them", a.Others))
	}
	how := "done"
	if a.Error != "" {
		how = "stopped (" + a.Error + ")"
	}
	return fmt.Sprintf("scrub %s: %d bytes were read in %.0f s; repaired %d, unreadable %d, differing %d", how, a.Bytes,
		a.Seconds, a.Repaired, a.Unreadable, a.Differing)
}

// listRanges returns the first and the last offset of each range.
func listRanges(ranges []Range) string {
	var texts []string
	for _, x := range ranges {
		texts = append(texts, fmt.Sprintf("%d-%d", x.Offset, x.Offset+x.Bytes-1))
	}

	return strings.Join(texts, ", ")
}
