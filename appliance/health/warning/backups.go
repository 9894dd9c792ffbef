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

// bringBack returns the Brief of a repository whose disk is not mounted.
func (d Directory) bringBack(summary string, s Subject) Brief {
	return NewBrief(summary, "Plug its disk into "+d.Node+", and mount it. Then see how its jobs go.",
		"pmsapp repository show", s.Name)
}

// OnOtherDisk returns the Brief of a repository in whose place another disk is mounted.
func (d Directory) OnOtherDisk() Brief {
	return NewBrief("gets no backups, because "+d.Node+" has mounted another disk in its place",
		"Mount the disk with the backups. If it is gone, add the new disk as a repository, and let the schedules "+
			"back up to that.",
		"pmsapp repository add NAME", humanize.Word(d.Path), "--node", d.Node)
}

// BackupOverdue warns that scheduled backups are late. Its subject is a repository.
var BackupOverdue = declare(declaration[LateBackups]{
	Kind: "backup-overdue", Level: Warn, Delay: 5, View: "backups", Topic: backups, Cases: []Case{
		{"Backups are late by one interval; on a removable disk, by 8 days.", "`pmsapp repository show NAME`"}},
	Worse:    "They are late by another week.",
	severity: func(a LateBackups) int { return severityIf(a.ForAWeek) },
	brief: func(s Subject, a LateBackups) Brief {
		summary := "lacks the backups since " + minute(a.Due)
		if a.Missing != nil {
			return a.Missing.bringBack(summary, s)
		}
		return NewBrief(summary, "Look up what its jobs wait for.", "pmsapp repository show", s.Name)
	},
	text: func(s Subject, a LateBackups) string {
		return fmt.Sprintf(
			"%s lacks the backups of %s that have been due since %s: pmsapp repository show %s shows why",
			s, a.describe(), minute(a.Due), s.Name)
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
func (a JobFailure) Describe() string {
	if a.Needs != "" {
		return fmt.Sprintf("its jobs wait for the passphrase on its recovery sheet, which the restored catalog "+
			"lacks: pmsapp repository set %s %s", a.Repository, a.Needs)
	}
	if a.NodeGone != "" {
		return fmt.Sprintf("its jobs are to run on %s, which is no storage node of the cluster: pmsapp repository "+
			"set %s --node NODE", a.NodeGone, a.Repository)
	}
	job := map[catalog.JobKind]string{catalog.JobBackup: "a backup", catalog.JobCheck: "a check",
		catalog.JobRun: "the end of a run", catalog.JobPrune: "the search for old backups",
		catalog.JobDelete: "a deletion", catalog.JobClean: "the garbage collection",
		catalog.JobLocks:   "the extension of locks",
		catalog.JobRestore: "the restore"}[a.Job]
	return job + " has failed: " + cmp.Or(a.Error, string(a.Cause))
}

// cause says in few words what is wrong with the repository, and what to do.
func (a JobFailure) cause() (summary, do string) {
	switch a.Cause {
	case catalog.CauseNotThere:
		return "is not there", "Check its address, and that its server still has it."
	case catalog.CauseUnreachable:
		return "cannot be reached", "Check that its server runs, and that the nodes reach it."
	case catalog.CauseDenied:
		return "refuses access", "Check that its server still accepts the access key or SSH key, and lets it write."
	case catalog.CauseFull:
		return "is full", "Give it more space."
	}
	return "does not work", "Fix what the warning names."
}

// RepositoryFails warns that the jobs in a repository fail. Its subject is a repository.
var RepositoryFails = declare(declaration[JobFailure]{
	Kind: "repository", Level: Warn, Delay: 15, View: "backups", Topic: backups, Cases: []Case{
		{"Jobs in a repository fail. They are tried again.", ""},
		{"The node of a repository was removed.", "`pmsapp repository set NAME --node NODE`"},
		{"A restored catalog lacks its passphrase.", "`pmsapp repository set NAME --passphrase-file -`"}},
	brief: func(s Subject, a JobFailure) Brief {
		if a.Needs != "" {
			return NewBrief("needs its passphrase, because the catalog was restored",
				"Give it the passphrase of its recovery sheet.", "pmsapp repository set", s.Name, a.Needs)
		}
		if a.NodeGone != "" {
			return NewBrief("has no node, because its node was removed", "Choose another node for it.",
				"pmsapp repository set", s.Name,
				"--node NODE")
		}
		if a.Missing != nil {
			return a.Missing.bringBack("is not there, so backups fail", s)
		}
		summary, do := a.cause()
		return NewBrief(summary+", so backups fail", do+" Then see how its jobs go.", "pmsapp repository show", s.Name)
	},
	text:     func(s Subject, a JobFailure) string { return s.String() + ": " + a.Describe() },
	effect:   noBackups,
	resolved: "the jobs in %s no longer fail",
	causes:   func(_ Subject, a JobFailure, d Dependencies) []ID { return d.FaultsOfRepository(a.Repository) },
	buttons:  func(s Subject, _ JobFailure) []Button { return []Button{repositoryButton(s.Name)} },
	steps: func(s Subject, a JobFailure) []Step {
		if a.Needs != "" {
			return []Step{step("Enter the passphrase of the recovery sheet in the settings of " + s.Name + ".")}
		}
		if a.NodeGone != "" {
			return []Step{step("Plug the disk into another node, and name that node in the settings of " + s.Name +
				".")}
		}

		switch a.Cause {
		case catalog.CauseUnreachable:
			return []Step{step("Check that the server runs, and that the nodes reach it.")}
		case catalog.CauseNotThere:
			return []Step{step("Plug the disk in, and mount it. If the repository has moved, name its new address " +
				"in its settings.")}
		case catalog.CauseDenied:
			return []Step{step("Check what the server allows this user or key. New keys go into the settings of the " +
				"repository.")}
		case catalog.CausePassphrase:
			return []Step{step("Remove " + s.Name + ", and add it again with its current passphrase.")}
		case catalog.CauseClock:
			return []Step{step("Let the nodes and the server set their clocks by NTP:", "timedatectl set-ntp true")}
		case catalog.CauseFull:
			return []Step{step("Give the repository more space. Deleted backups free theirs only after three to six " +
				"weeks.")}
		}

		return []Step{readLogStep("the node that runs its jobs")}
	},
})

// BackupFails warns that the latest backup of a volume has failed. Its subject is a volume that a schedule backs up.
var BackupFails = declare(declaration[JobFailure]{
	Kind: "backup-fails", Level: Warn, Delay: 5, View: "backups", Topic: backups, Cases: []Case{
		{"The latest backup of a volume was given up.", "Fix what the text says, and `pmsapp backup create`."}},
	part: func(a JobFailure) string { return a.Repository },
	brief: func(s Subject, a JobFailure) Brief {
		return NewBrief("has no new backup in "+a.Repository, "Back it up again.", "pmsapp backup create", s.Name,
			"--to", a.Repository)
	},
	text: func(s Subject, a JobFailure) string {
		return fmt.Sprintf("%s has no new backup in repository %s: %s", s, a.Repository, a.Describe())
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
	Kind: "backup-restore", Level: Warn, Delay: 5, View: "backups", Topic: backups, Cases: []Case{
		{"A restore from a backup fails. It is tried again.", ""},
		{"The backup is corrupt, so the restore stops.", "Delete the volume; restore with `--incomplete`."}},
	brief: func(s Subject, a JobFailure) Brief {
		return NewBrief("cannot be restored from "+a.Repository+" at present", "Look up why the restore fails.",
			"pmsapp volume show", s.Name)
	},
	text: func(s Subject, a JobFailure) string {
		return fmt.Sprintf("%s is not restored from repository %s yet: %s", s, a.Repository, a.Describe())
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

func (a Corruption) backUp(s Subject) *Remedy {
	return &Remedy{Label: "Back up now", Command: fmt.Sprintf("pmsapp backup create %s --to %s", s.Name, a.Repository),
		Path: "/v1/backups", Body: Body{"volumes": []string{s.Name}, "repository": a.Repository},
		Effect: "A new backup is made, which stays until somebody deletes it."}
}

// BackupFailedCheck warns that the last backup of a volume has failed a check. Its subject is a volume.
var BackupFailedCheck = declare(declaration[Corruption]{
	Kind: "backup-check", Level: Warn, Delay: 5, View: "backups", Topic: backups, Cases: []Case{
		{"The last backup of a volume has failed a check.", "Check the disks; `pmsapp backup create`."}},
	part:   func(a Corruption) string { return a.Repository },
	remedy: func(s Subject, a Corruption) *Remedy { return a.backUp(s) },
	brief: func(s Subject, a Corruption) Brief {
		return NewBrief("has a corrupt last backup in "+a.Repository, "Back it up again.", a.backUp(s).Command)
	},
	text: func(s Subject, a Corruption) string {
		return fmt.Sprintf("the last backup of %s in repository %s has failed a check, and is not replaced yet: check "+
			"the disks of the repository, and make a new one with %s", s, a.Repository, a.backUp(s).Command)
	},
	effect:   stopsNone + "That backup cannot be restored completely.",
	resolved: "the warning about the corrupt backup of %s has ended",
	buttons: func(s Subject, a Corruption) []Button {
		return []Button{backUpButton(s.Name, a.Repository), repositoryButton(a.Repository)}
	},
})

// BackupUnreadable warns that a backup has zeros where no replica could be read. Its subject is a volume.
var BackupUnreadable = declare(declaration[Corruption]{
	Kind: "backup-damaged", Level: Warn, Delay: 5, View: "backups", Topic: backups, Cases: []Case{
		{"A backup has zeros where no replica could read.", "`pmsapp volume scrub`; rewrite what is lost."}},
	part: func(a Corruption) string { return a.Repository },
	brief: func(s Subject, _ Corruption) Brief {
		return NewBrief("has data that no disk can read, so its last backup has gaps",
			"Scrub the volume to see what is lost.", "pmsapp volume scrub", s.Name)
	},
	text: func(s Subject, a Corruption) string {
		return fmt.Sprintf("the last backup of %s in repository %s has zeros in place of %d bytes that no replica "+
			"could read: pmsapp volume scrub %s shows what is lost; older backups may have it", s, a.Repository,
			a.Bytes, s.Name)
	},
	effect:   "The guest gets I/O errors when it reads that data, and its last backup lacks it.",
	resolved: "the warning about gaps in the last backup of %s has ended",
	buttons:  func(Subject, Corruption) []Button { return []Button{volumeButton()} },
	steps: func(s Subject, _ Corruption) []Step {
		return []Step{
			step("Scrub " + s.Name + " on its page, which shows what no replica can read."),
			step("Find out in the guest which files have these bytes, and restore them from an older backup. The " +
				"next backup is complete again."),
		}
	},
})

// OlderCorruption has the arguments of the warning OlderBackupsCorrupt.
type OlderCorruption struct {
	Count int `json:"count"` // how many backups and backup runs have failed a check
}

// OlderBackupsCorrupt warns that older backups have failed a check. Its subject is a repository.
var OlderBackupsCorrupt = declare(declaration[OlderCorruption]{
	Kind: "backup-older", Level: Warn, Delay: 5, View: "backups", Topic: backups, Cases: []Case{
		{"Older backups have failed a check.", "Check the disks; delete what `pmsapp backup list` marks."}},
	brief: func(Subject, OlderCorruption) Brief {
		return NewBrief("has corrupt older backups", "Check its disks, and delete the backups that are marked.",
			"pmsapp backup list")
	},
	text: func(s Subject, a OlderCorruption) string {
		return fmt.Sprintf("%d of the older backups and runs in %s cannot be restored completely: check the disks of "+
			"the repository; pmsapp backup list marks them, and the warning ends when they are deleted", a.Count, s)
	},
	effect:   stopsNone + "These older backups cannot be restored completely.",
	resolved: "%s has no corrupt older backups any more",
	buttons:  func(s Subject, _ OlderCorruption) []Button { return []Button{repositoryButton(s.Name)} },
})

// scheduleBackups is the command that gives all volumes daily backups.
const scheduleBackups = "pmsapp schedule create NAME --volumes '*' --every 1d --keep-daily 14 --backup-to REPOSITORY"

// Unprotected warns that some volumes are not in any backup schedule. Its subject is the cluster. It appears only if
// the cluster has a writable repository.
var Unprotected = declare(declaration[Volumes]{
	Kind: "backup-missing", Level: Info, Delay: 15, View: "backups", Topic: backups, Cases: []Case{
		{"No schedule backs some volumes up.", "Add them to one, or give them the label `backup=none`."}},
	brief: func(_ Subject, a Volumes) Brief {
		return NewBrief(fmt.Sprintf("backs up %d of the volumes", a.Count), "Add a schedule for them.",
			scheduleBackups).WithSubject("no schedule")
	},
	text: func(_ Subject, a Volumes) string {
		return fmt.Sprintf("no schedule backs up %s: make one with %s, or mark a volume that needs no backup with "+
			"pmsapp volume set VOLUME --label backup=none", a.describe(), scheduleBackups)
	},
	effect:   stopsNone + "A fire or ransomware would take the data that has no backup.",
	resolved: "no volume waits for a backup schedule any more",
	buttons: func(Subject, Volumes) []Button {
		return []Button{guideButton("Add a schedule…", "schedule-backups", nil)}
	},
})
