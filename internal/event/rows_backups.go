package event

import (
	"cmp"
	"fmt"
)

// The kinds of this section. Their rows say what they mean.
const (
	BackupDone        Kind = "backup-done"
	BackupFailed      Kind = "backup-failed"
	BackupBad         Kind = "backup-bad"
	BackupDiffered    Kind = "backup-differed"
	BackupRestored    Kind = "backup-restored"
	BackupsReduced    Kind = "backups-reduced"
	ProtectionReduced Kind = "protection-reduced"
	ReductionsSeen    Kind = "reductions-acknowledged"
	WarningMuted      Kind = "warning-muted"
	SheetRead         Kind = "sheet-read"
	RepositoryChanged Kind = "repository-changed"
)

// backupRows returns the rows of the event table for the section "Backups and repositories". In these events, Args.Name
// is the name of the repository. In ProtectionReduced it is the name of the receiver that was changed, if any.
func backupRows() []Row {
	return []Row{{
		Kind: BackupDone, Level: Info, IsFromCatalog: true,
		Means: "A run is complete. Schedules that run more than once a day leave this out.",
		Text: func(a Args) string {
			return fmt.Sprintf("run %s is complete in repository %s, with %s", a.Snapshot, a.Name,
				count(a.Count, "new backup")) + when(a.Others > 0, fmt.Sprintf("; %d could not be made", a.Others))
		},
	}, {
		Kind: BackupFailed, Level: Warning, IsFromCatalog: true,
		Warnings: []string{"backup-fails", "backup-overdue"},
		Means:    "A backup was given up after three attempts.",
		Advice:   "The next run tries again.",
		Text: func(a Args) string {
			return fmt.Sprintf("backup %s of volume %s to repository %s was given up", a.Snapshot, a.Volume, a.Name) +
				prefixed(": ", a.Error)
		},
		Guidance: func(a Args) Guidance {
			return Guidance{"the backup of " + a.guest() + " to " + a.Name + " has failed three times",
				stopsNone + "This guest's newest data has no backup there until the next run.",
				"Fix the error that the details name, and back it up again.",
				"pmsapp backup create " + a.Volume + " --to " + a.Name}
		},
	}, {
		Kind: BackupBad, Level: Critical, IsFromCatalog: true,
		Warnings: []string{"backup-check", "backup-older"},
		Means:    "A backup has failed its check. The newest is made again.",
		Advice:   "Check the disks of the repository.",
		Text: func(a Args) string {
			if a.Case == Older {
				return fmt.Sprintf("a check has found corruption in %s in repository %s: pmsapp backup list marks them",
					count(a.Others+1, "older backup"), a.Name)
			}
			if a.Volume == "" {
				return fmt.Sprintf("the newest run in repository %s has failed its check%s: the next run replaces it",
					a.Name, when(a.Others > 0, ", like "+count(a.Others, "backup")))
			}
			return fmt.Sprintf("a backup of volume %s in repository %s has failed its check%s: it is made again "+
				"if its snapshot exists, and older backups may be corrupt, too", a.Volume, a.Name,
				when(a.Others > 0, ", like "+count(a.Others, "other backup")))
		},
		Guidance: func(a Args) Guidance {
			return Guidance{"a check has found a corrupt backup in repository " + a.Name,
				stopsNone + "That backup cannot be restored completely.",
				"Check the disks of the repository, and see which backups are marked as corrupt.", "pmsapp backup list"}
		},
	}, {
		Kind: BackupDiffered, Level: Critical, IsFromCatalog: true,
		WhyNoWarning: "The backup was made again from all data, so the newest one is right.",
		Means:        "A backup was repeated from all data, and differed.",
		Advice:       "Distrust older backups, and report it.",
		Text: func(a Args) string {
			return fmt.Sprintf("backup %s of volume %s in repository %s differed from its snapshot, and was replaced: "+
				"the backups of the month before it may be wrong, too", a.Snapshot, a.Volume, a.Name)
		},
		Guidance: func(a Args) Guidance {
			return Guidance{"a backup of " + a.guest() + " in " + a.Name + " was wrong, and has been replaced",
				stopsNone + "This guest's backups of the last month may be wrong, too.",
				"Do not rely on these older backups. Report it, with a support bundle.", "pmsapp support"}
		},
	}, {
		Kind: BackupRestored, Level: Info, IsFromCatalog: true,
		Means: "A volume is restored from a backup, and can be used.",
		Text: func(a Args) string {
			return fmt.Sprintf("volume %s is restored from backup %s in repository %s", a.Volume, a.Snapshot, a.Name) +
				when(a.Unreadable > 0, fmt.Sprintf(", with zeros in place of %d corrupt bytes", a.Unreadable)) +
				when(a.Case == Failed, ", but some of its former exports are not possible any more: export it again")
		},
		Guidance: func(a Args) Guidance {
			if a.Unreadable > 0 {
				return Guidance{"", "The guest reads zeros where the backup was corrupt, so its files may be corrupt.",
					"Check its file systems before you use it, or restore another backup.", "pmsapp backup list"}
			} else if a.Case == Failed {
				return Guidance{"", "Some hosts cannot use the volume.", "Export it to them again.",
					"pmsapp volume show " + a.Volume}
			}

			return Guidance{}
		},
	}, {
		Kind: BackupsReduced, Level: Warning, IsFromCatalog: true,
		WhyNoWarning: reportsAdminAction,
		Means:        "Somebody has deleted backups, or weakened a schedule.",
		Advice:       "If nobody meant to, suspect an intruder.",
		Text:         reducedText,
		Guidance: func(Args) Guidance {
			return Guidance{"", stopsNone + "They have fewer backups than before, or will have.", suspectIntruder,
				showAuditLog}
		},
	}, {
		Kind: ProtectionReduced, Level: Warning,
		Warnings: []string{"protection-reduced"},
		Means:    "Says who has stopped or reduced backups, locking or notifications.",
		Advice:   "If nobody meant to, suspect an intruder.",
		Text: func(a Args) string {
			what := map[Case]string{OfBackups: "backups", OfLocks: "locking", OfAlerts: "notifications"}[a.Case]

			return fmt.Sprintf("%s has reduced %s", a.By, cmp.Or(what, "the protection")) + prefixed(": ", a.Why)
		},
		Guidance: func(Args) Guidance {
			return Guidance{"", stopsNone + "Their data is less protected than before.", suspectIntruder, showAuditLog}
		},
	}, {
		Kind: ReductionsSeen, Level: Info,
		Means: "An admin has acknowledged the warning `protection-reduced`.",
		Text:  func(a Args) string { return a.By + " has acknowledged the reductions of protection" },
	}, {
		Kind: WarningMuted, Level: Warning,
		WhyNoWarning: reportsAdminAction,
		Means:        "An admin has muted a warning.",
		Advice:       "If no admin did, suspect an intruder.",
		Text: func(a Args) string {
			return fmt.Sprintf("%s has muted the warning %s until %s", a.By, a.Name,
				a.Until.UTC().Format("2006-01-02 15:04 UTC")) + prefixed(": ", a.Why)
		},
		Guidance: func(Args) Guidance {
			return Guidance{"", stopsNone + "The cause of the warning remains.", suspectIntruder, showAuditLog}
		},
	}, {
		Kind: SheetRead, Level: Info,
		Means: "Somebody has read a recovery sheet, which has the passphrase.",
		Text: func(a Args) string {
			return fmt.Sprintf("%s has read the recovery sheet of repository %s", a.By, a.Name)
		},
	}, {
		Kind: RepositoryChanged, Level: Warning, IsFromCatalog: true,
		WhyNoWarning: reportsAdminAction,
		Means:        "A repository was changed, removed or taken over.",
		Advice:       "If no admin did, suspect an intruder.",
		Text: func(a Args) string {
			switch a.Case {
			case Ended:
				return fmt.Sprintf("repository %s was removed from the cluster, and gets no more backups", a.Name)
			case Adopted:
				return fmt.Sprintf("repository %s was taken over: this cluster writes and deletes there", a.Name)
			}
			return fmt.Sprintf("repository %s was changed", a.Name) + prefixed(": ", a.Why)
		},
		Guidance: func(Args) Guidance {
			return Guidance{"", stopsNone + "Their backups may go elsewhere, or be less protected.", suspectIntruder,
				showAuditLog}
		},
	}}
}

// reducedText is the text of BackupsReduced. Args.From is the schedule.
func reducedText(a Args) string {
	it := "schedule " + a.From
	switch a.Case {
	case KeepsLess:
		return fmt.Sprintf("%s keeps fewer backups in repository %s from now on, and deletes the others", it, a.Name)
	case OtherTimes:
		return fmt.Sprintf("%s makes its backups in repository %s at other times, which changes what it keeps", it,
			a.Name)
	case Paused:
		return fmt.Sprintf("%s was paused, and makes no backups in repository %s", it, a.Name)
	case Ended:
		return fmt.Sprintf("%s makes no more backups in repository %s", it, a.Name)
	case NotTaken:
		return fmt.Sprintf("%s makes no more backups of %s in repository %s", it, cmp.Or(a.Volume, "some volumes"),
			a.Name)
	case GivenUp:
		return fmt.Sprintf("backups of %s to repository %s were cancelled", it, a.Name)
	case Attached:
		return fmt.Sprintf("%s makes backups again, and its present rules may delete its older ones in repository %s",
			it, a.Name)
	case Displaced:
		return fmt.Sprintf("%s was run by hand, which may displace the backups of earlier runs by hand in "+
			"repository %s", it, a.Name)
	}
	return fmt.Sprintf("somebody has asked to delete %s%s in repository %s for good", count(a.Count, "backup"),
		prefixed(" of ", a.Volume), a.Name)
}
