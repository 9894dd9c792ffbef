package warning

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file defines the warnings about repositories and the backups in them.

// Volumes names some volumes in the arguments of a warning.
type Volumes struct {
	Count int      `json:"count"`
	First []string `json:"volumes"` // the first three
}

// VolumesOf summarizes a list of volume names for the arguments of a warning: their count, and the first few names.
func VolumesOf(names []string) Volumes {
	return Volumes{len(names), names[:min(len(names), maxNamedVolumes)]}
}

func (v Volumes) describe() string { return humanize.Abridged(v.First, v.Count) }

// LateBackups has the arguments of the warning BackupOverdue.
type LateBackups struct {
	Volumes
	Due      time.Time  `json:"due"`                  // the time of the oldest backup that is missing
	ForAWeek bool       `json:"for_a_week,omitempty"` // the warning has been there for a week
	Missing  *Directory `json:"missing,omitempty"`    // the repository's directory, if the repository is not there
}

// Directory says where a node looks for a repository on a disk.
type Directory struct {
	Node string `json:"node"`
	Path string `json:"path"`
}

func (d Directory) plugIn() string { return "Plug its disk into " + d.Node + ", and mount it" }

// OnOtherDisk returns the Brief of a repository in whose place another disk is mounted.
func (d Directory) OnOtherDisk() Brief {
	return NewBrief("gets no backups, because "+d.Node+" has mounted another disk in its place",
		"Mount the disk with the backups. If it is gone, add the new disk as a repository, and let the schedules "+
			"back up to that.",
		"pmsapp repository add NAME", humanize.Word(d.Path), "--node", d.Node)
}

// BackupOverdue warns that scheduled backups are late. Its subject is a repository.
var BackupOverdue = declare(declaration[LateBackups]{
	Kind: "backup-overdue", Level: Warn, Delay: 5, View: "backups", Topic: backups,
	Means:    "Backups are late by one interval; on a removable disk, by 8 days.",
	Example:  LateBackups{Volumes: VolumesOf([]string{"VOLUME"})},
	Worse:    "They are late by another week.",
	severity: func(a LateBackups) int { return severityIf(a.ForAWeek) },
	describe: func(s Subject, a LateBackups) description {
		steps := []Step{advise("See what its jobs wait for", "pmsapp repository show "+s.Name)}
		if a.Missing != nil {
			steps = append([]Step{advise(a.Missing.plugIn())}, steps...)
		}

		return description{
			summary: "lacks the backups since " + minute(a.Due),
			text: fmt.Sprintf("%s lacks the backups of %s that have been due since %s", s, a.describe(),
				minute(a.Due)),
			steps: steps,
		}
	},
	effect:   noBackups,
	resolved: "no backup in %s is overdue any more",
	causes:   func(s Subject, _ LateBackups, d Dependencies) []ID { return d.FaultsOfRepository(s.Name) },
	buttons: func(s Subject, _ LateBackups) []Button {
		return []Button{repositoryButton(s.Name), backUpButton("", s.Name)}
	},
})

// JobFailure has the arguments of the warnings about jobs that fail.
type JobFailure struct {
	Repository string               `json:"repository"`
	Job        catalog.JobKind      `json:"job,omitempty"`
	Cause      catalog.FailureCause `json:"cause,omitempty"`
	Error      string               `json:"error,omitempty"`     // includes advice on what to do
	NodeGone   string               `json:"node_gone,omitempty"` // the repository's node, if that was removed
	Missing    *Directory           `json:"missing,omitempty"`   // the repository's directory, if the repository is not there
	// Needs has the flags of repository set for the secrets that a restored catalog lacks.
	Needs string `json:"needs,omitempty"`
}

// MissingSecrets describes a repository whose secrets were left out of the backup of the catalog.
func MissingSecrets(r catalog.Repository) JobFailure {
	a := JobFailure{Repository: r.Name, Needs: "--passphrase-file -"}
	if strings.HasPrefix(r.Address, "s3") {
		a.Needs += " --key-file FILE"
	}

	return a
}

// Describe says what has failed, why, and what to do.
func (a JobFailure) Describe() string { return a.describe().fullText() }

// describe describes the failure without the name of the repository.
func (a JobFailure) describe() description {
	if a.Needs != "" {
		return description{
			summary: "needs its passphrase, because the catalog was restored",
			text:    "its jobs wait for the passphrase on its recovery sheet, which the restored catalog lacks",
			steps: []Step{
				advise("Enter the passphrase of its recovery sheet", "pmsapp repository set "+a.Repository+" "+a.Needs),
			},
		}
	}

	if a.NodeGone != "" {
		return description{
			summary: "has no node, because its node was removed",
			text:    "its jobs are to run on " + a.NodeGone + ", which is no storage node of the cluster",
			steps: []Step{
				detail("If it is on a disk, plug that into another node"),
				advise("Name another node", "pmsapp repository set "+a.Repository+" --node NODE"),
			},
		}
	}

	job := map[catalog.JobKind]string{catalog.JobBackup: "a backup", catalog.JobCheck: "a check",
		catalog.JobRun: "the end of a run", catalog.JobPrune: "the search for old backups",
		catalog.JobDelete: "a deletion", catalog.JobClean: "the garbage collection",
		catalog.JobLocks:   "the extension of locks",
		catalog.JobRestore: "the restore"}[a.Job]
	summary, steps := a.cause()

	return description{
		summary: summary + ", so backups fail",
		text:    job + " has failed: " + cmp.Or(a.Error, string(a.Cause)),
		steps:   append(steps, briefly("Then see how its jobs go", "pmsapp repository show "+a.Repository)),
	}
}

// cause says in few words what is wrong with the repository. The error has more exact advice than its steps.
func (a JobFailure) cause() (summary string, steps []Step) {
	if a.Missing != nil {
		return "is not there", []Step{briefly(a.Missing.plugIn()),
			detail("If the repository has moved, name its new address in its settings")}
	}

	switch a.Cause {
	case catalog.CauseNotThere:
		return "is not there", []Step{briefly("Check its address, and that its server still has it")}
	case catalog.CauseUnreachable:
		return "cannot be reached", []Step{briefly("Check that its server runs, and that the nodes reach it")}
	case catalog.CauseDenied:
		return "refuses access", []Step{
			briefly("Check that its server still accepts the access key or SSH key, and lets it write"),
			detail("New keys go into the settings of the repository")}
	case catalog.CauseFull:
		return "is full", []Step{briefly("Give it more space"),
			detail("Deleted backups free their space only after three to six weeks")}
	case catalog.CausePassphrase:
		return "does not work", []Step{briefly("Remove it, and add it again with its current passphrase")}
	case catalog.CauseClock:
		return "does not work", []Step{
			briefly("Let the nodes and the server set their clocks by NTP", "timedatectl set-ntp true")}
	}

	return "does not work", []Step{briefly("Fix what the warning names"), readLogStep("the node that runs its jobs")}
}

// RepositoryFails warns that the jobs in a repository fail. Its subject is a repository.
var RepositoryFails = declare(declaration[JobFailure]{
	Kind: "repository", Level: Warn, Delay: 15, View: "backups", Topic: backups,
	Means: "Jobs in a repository fail, and are tried again.", Example: None{},
	Or: []Case{
		{"Its node was removed.", JobFailure{Repository: "NAME", NodeGone: "OLD"}},
		{"A restored catalog lacks its passphrase.", MissingSecrets(catalog.Repository{Name: "NAME"})},
	},
	describe: func(s Subject, a JobFailure) description {
		d := a.describe()
		d.text = s.String() + ": " + d.text

		return d
	},
	isByHand: true,
	effect:   noBackups,
	resolved: "the jobs in %s no longer fail",
	causes:   func(_ Subject, a JobFailure, d Dependencies) []ID { return d.FaultsOfRepository(a.Repository) },
	buttons:  func(s Subject, _ JobFailure) []Button { return []Button{repositoryButton(s.Name)} },
})

// BackupFails warns that the latest backup of a volume has failed. Its subject is a volume that a schedule backs up.
var BackupFails = declare(declaration[JobFailure]{
	Kind: "backup-fails", Level: Warn, Delay: 5, View: "backups", Topic: backups,
	Means: "The latest backup of a volume was given up.", Example: JobFailure{Repository: "REPOSITORY"},
	part: func(a JobFailure) string { return a.Repository },
	describe: func(s Subject, a JobFailure) description {
		return description{
			summary: "has no new backup in " + a.Repository,
			text:    fmt.Sprintf("%s has no new backup in repository %s: %s", s, a.Repository, a.Describe()),
			steps:   []Step{advise("Back it up again", backUpCommand(s, a.Repository))},
		}
	},
	effect:   noBackups,
	resolved: "the backups of %s no longer fail",
	causes:   func(_ Subject, a JobFailure, d Dependencies) []ID { return d.FaultsOfRepository(a.Repository) },
	buttons: func(s Subject, a JobFailure) []Button {
		return []Button{backUpButton(s.Name, a.Repository), repositoryButton(a.Repository)}
	},
})

// RestoreFails warns that a restore from a backup fails. Its subject is a volume that is being restored from a backup.
var RestoreFails = declare(declaration[JobFailure]{
	Kind: "backup-restore", Level: Warn, Delay: 5, View: "backups", Topic: backups,
	Means: "A restore from a backup fails. It is tried again, unless the backup is corrupt.",
	describe: func(s Subject, a JobFailure) description {
		return description{
			summary: "cannot be restored from " + a.Repository + " at present",
			text:    fmt.Sprintf("%s is not restored from repository %s yet: %s", s, a.Repository, a.Describe()),
			steps:   []Step{briefly("See why", "pmsapp volume show "+s.Name)},
		}
	},
	effect:   "The guest cannot use this disk until the restore is complete.",
	resolved: "the restore of %s no longer fails",
	causes:   func(_ Subject, a JobFailure, d Dependencies) []ID { return d.FaultsOfRepository(a.Repository) },
	buttons: func(_ Subject, a JobFailure) []Button {
		return []Button{volumeButton(), repositoryButton(a.Repository)}
	},
})

// Corruption has the arguments of the warnings BackupFailedCheck and BackupUnreadable.
type Corruption struct {
	Repository string `json:"repository"`
	Bytes      int64  `json:"bytes,omitempty"` // how many bytes were unreadable on all replicas
}

func backUpCommand(volume Subject, repository string) string {
	return "pmsapp backup create " + volume.Name + " --to " + repository
}

// BackupFailedCheck warns that the last backup of a volume has failed a check. Its subject is a volume.
var BackupFailedCheck = declare(declaration[Corruption]{
	Kind: "backup-check", Level: Warn, Delay: 5, View: "backups", Topic: backups,
	Means: "The last backup of a volume has failed a check.", Example: Corruption{Repository: "REPOSITORY"},
	part: func(a Corruption) string { return a.Repository },
	describe: func(s Subject, a Corruption) description {
		return description{
			summary: "has a corrupt last backup in " + a.Repository,
			text: fmt.Sprintf("the last backup of %s in repository %s has failed a check, and is not replaced yet",
				s, a.Repository),
			steps: []Step{
				advise("Check the repository's disks, and back it up again",
					backUpCommand(s, a.Repository)).withRemedy(Remedy{
					Label: "Back up now", Path: "/v1/backups",
					Body:   Body{"volumes": []string{s.Name}, "repository": a.Repository},
					Effect: "A new backup is made, which stays until somebody deletes it."}),
			},
		}
	},
	effect:   stopsNone + "That backup cannot be restored completely.",
	resolved: "the warning about the corrupt backup of %s has ended",
	buttons: func(s Subject, a Corruption) []Button {
		return []Button{backUpButton(s.Name, a.Repository), repositoryButton(a.Repository)}
	},
})

// BackupUnreadable warns that a backup has zeros where no replica could be read. Its subject is a volume.
var BackupUnreadable = declare(declaration[Corruption]{
	Kind: "backup-damaged", Level: Warn, Delay: 5, View: "backups", Topic: backups,
	Means: "A backup has zeros where no replica could read.",
	part:  func(a Corruption) string { return a.Repository },
	describe: func(s Subject, a Corruption) description {
		return description{
			summary: "has data that no disk can read, so its last backup has gaps",
			text: fmt.Sprintf("the last backup of %s in repository %s has zeros in place of %d bytes that no "+
				"replica could read", s, a.Repository, a.Bytes),
			steps: []Step{
				advise("See what is lost", "pmsapp volume scrub "+s.Name),
				step("Restore the files that have these bytes from an older backup, which makes the next backup " +
					"complete"),
			},
		}
	},
	isByHand: true,
	effect:   "The guest gets I/O errors when it reads that data, and its last backup lacks it.",
	resolved: "the warning about gaps in the last backup of %s has ended",
	buttons:  func(Subject, Corruption) []Button { return []Button{volumeButton()} },
})

// OlderCorruption has the arguments of the warning OlderBackupsCorrupt.
type OlderCorruption struct {
	Count int `json:"count"` // how many backups and backup runs have failed a check
}

// OlderBackupsCorrupt warns that older backups have failed a check. Its subject is a repository.
var OlderBackupsCorrupt = declare(declaration[OlderCorruption]{
	Kind: "backup-older", Level: Warn, Delay: 5, View: "backups", Topic: backups,
	Means: "Older backups have failed a check.",
	describe: func(s Subject, a OlderCorruption) description {
		return description{
			summary: "has corrupt older backups",
			text:    fmt.Sprintf("%d of the older backups and runs in %s cannot be restored completely", a.Count, s),
			steps:   []Step{advise("Check its disks, and delete the backups that are marked", "pmsapp backup list")},
		}
	},
	effect:   stopsNone + "These older backups cannot be restored completely.",
	resolved: "%s has no corrupt older backups any more",
	buttons:  func(s Subject, _ OlderCorruption) []Button { return []Button{repositoryButton(s.Name)} },
})

// Unprotected warns that some volumes are not in any backup schedule. Its subject is the cluster. It appears only if
// the cluster has a writable repository.
var Unprotected = declare(declaration[Volumes]{
	Kind: "backup-missing", Level: Info, Delay: 15, View: "backups", Topic: backups,
	Means: "Some volumes are in no backup schedule, and lack the label `backup=none`.", Example: None{},
	describe: func(_ Subject, a Volumes) description {
		return description{
			summary: fmt.Sprintf("backs up %d of the volumes", a.Count),
			who:     "no schedule",
			text:    "no schedule backs up " + a.describe(),
			steps: []Step{
				advise("Add a schedule for them",
					"pmsapp schedule create NAME --volumes '*' --every 1d --keep-daily 14 --backup-to REPOSITORY"),
				step("Or mark a volume that needs no backup", "pmsapp volume set VOLUME --label backup=none"),
			},
		}
	},
	effect:   stopsNone + "A fire or ransomware would take the data that has no backup.",
	resolved: "no volume waits for a backup schedule any more",
	buttons: func(Subject, Volumes) []Button {
		return []Button{guideButton("Add a schedule…", "schedule-backups", nil)}
	},
})
