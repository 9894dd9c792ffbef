package warning

import (
	"fmt"
	"time"
)

// Lock has the arguments of the warning LockShort.
type Lock struct {
	Days  int       `json:"days"`  // as configured
	Until time.Time `json:"until"` // when the locks end
}

// LockShort warns that the object locks of backups end sooner than configured. Its subject is a repository.
var LockShort = declare(declaration[Lock]{
	Kind: "repository-lock", Level: Warn, Delay: 15, View: "backups", Topic: backups, Cases: []Case{
		{Means: "The locks of backups end sooner than is configured."}},
	brief: func(s Subject, a Lock) Brief {
		return NewBrief("locks its backups only until "+minute(a.Until),
			"Allow its access key to set the retention of objects.", "pmsapp repository show", s.Name)
	},
	text: func(s Subject, a Lock) string {
		return fmt.Sprintf("the backups in %s are locked only until %s, and not for %d more days: the locks have not "+
			"been extended; pmsapp repository show %s shows why", s, minute(a.Until), a.Days, s.Name)
	},
	effect:   stopsNone + "An intruder could delete their backups sooner than you expect.",
	resolved: "%s locks its backups for as long as is configured",
	causes:   func(s Subject, _ Lock, d Dependencies) []ID { return d.FaultsOfRepository(s.Name) },
	buttons:  func(s Subject, _ Lock) []Button { return []Button{repositoryButton(s.Name)} },
	steps: func(Subject, Lock) []Step {
		return []Step{step("Allow the access key to read and set the retention of objects (s3:GetObjectRetention " +
			"and s3:PutObjectRetention).")}
	},
})

// SheetUnconfirmed warns that nobody has confirmed the recovery sheet. Its subject is a repository.
var SheetUnconfirmed = declare(declaration[None]{
	Kind: "repository-sheet", Level: Warn, Delay: 15, View: "backups", Topic: backups, Cases: []Case{
		{"Nobody has confirmed the recovery sheet.", "Print it, and `pmsapp repository confirm NAME`."}},
	brief: func(s Subject, _ None) Brief {
		return NewBrief("is useless after a fire without its recovery sheet",
			"Print the sheet, keep it in another place, and confirm that.", "pmsapp repository confirm", s.Name)
	},
	text: func(s Subject, _ None) string {
		return fmt.Sprintf("the recovery sheet of %s is not confirmed, and without it the backups are lost with the "+
			"cluster: print it, keep it in another place, and run pmsapp repository confirm %s", s, s.Name)
	},
	effect:   stopsNone + "If the cluster is lost, nobody can open their backups without the sheet.",
	resolved: "the recovery sheet of %s is confirmed",
	buttons: func(s Subject, _ None) []Button {
		return []Button{guideButton("Print and confirm the sheet…", "sheet", choices{"repository": s.Name})}
	},
})

// Writer has the arguments of the warning OtherWriter.
type Writer struct {
	Who string `json:"who"` // describes the other writer
}

// OtherWriter warns that another cluster has written to a repository. Its subject is a repository.
var OtherWriter = declare(declaration[Writer]{
	Kind: "repository-writer", Level: Warn, Delay: 1, View: "backups", Topic: backups, Cases: []Case{
		{"Somebody else has written there.", "Find out who; `pmsapp repository take-over`."}},
	brief: func(s Subject, _ Writer) Brief {
		return NewBrief("gets no backups, because another cluster has written there",
			"If no other cluster is to write there, take it over.", "pmsapp repository take-over", s.Name)
	},
	text: func(s Subject, a Writer) string {
		return fmt.Sprintf("this cluster makes no backups in %s, because the last writer there was %s: if no other "+
			"cluster is to write there, run pmsapp repository take-over %s", s, a.Who, s.Name)
	},
	effect:   noBackups,
	resolved: "%s is no longer blocked by another cluster",
	buttons: func(s Subject, _ Writer) []Button {
		return []Button{repositoryButton(s.Name), actionButton("take-over")}
	},
})

// GarbageCollection has the arguments of the warning GCOverdue.
type GarbageCollection struct {
	Last time.Time `json:"last"` // the time of its last full garbage collection, or when it was added
}

// GCOverdue warns that a repository has had no garbage collection for weeks. Its subject is a repository.
var GCOverdue = declare(declaration[GarbageCollection]{
	Kind: "repository-cleaning", Level: Warn, Delay: 15, View: "backups", Topic: backups, Cases: []Case{
		{"A repository has had no garbage collection for 14 days, and only grows.", "`pmsapp repository show NAME`"}},
	brief: func(s Subject, _ GarbageCollection) Brief {
		return NewBrief("has had no garbage collection for weeks, and only grows", "Check what its jobs wait for.",
			"pmsapp repository show", s.Name)
	},
	text: func(s Subject, a GarbageCollection) string {
		return fmt.Sprintf("%s has had no garbage collection since %s, so it grows and becomes slow: pmsapp "+
			"repository show %s shows why", s, minute(a.Last), s.Name)
	},
	effect:   stopsNone + "Their backups become slow, and the repository may fill up.",
	resolved: "the garbage collection of %s is no longer overdue",
	causes:   func(s Subject, _ GarbageCollection, d Dependencies) []ID { return d.FaultsOfRepository(s.Name) },
	buttons:  func(s Subject, _ GarbageCollection) []Button { return []Button{repositoryButton(s.Name)} },
})

// Versions has the arguments of the warning VersionsKept.
type Versions struct {
	Bytes int64 `json:"bytes"`
	Days  int   `json:"days"` // the age at which a lifecycle rule should expire old versions
}

// VersionsKept warns that a bucket keeps deleted backups as old versions. Its subject is a repository.
var VersionsKept = declare(declaration[Versions]{
	Kind: "repository-versions", Level: Info, Delay: 15, View: "backups", Topic: backups, Cases: []Case{
		{"A bucket keeps deleted backups as old versions.", "Give it a lifecycle rule."}},
	brief: func(Subject, Versions) Brief {
		return NewBrief("keeps deleted backups, which may cost money", "Give its bucket a lifecycle rule.")
	},
	text: func(s Subject, a Versions) string {
		return fmt.Sprintf("the bucket of %s keeps %d GiB of deleted backups as old versions: give it a lifecycle "+
			"rule that expires noncurrent versions after %d days; this is checked weekly", s, a.Bytes>>30, a.Days)
	},
	effect:   "None. The bucket may cost more.",
	resolved: "%s no longer keeps deleted backups",
	buttons:  func(s Subject, _ Versions) []Button { return []Button{repositoryButton(s.Name)} },
})

// BucketExpiry has the arguments of the warning BucketExpires.
type BucketExpiry struct {
	From time.Time `json:"from"` // when the first object expires
}

// BucketExpires warns that a lifecycle rule deletes objects that the backups need. Its subject is a repository.
var BucketExpires = declare(declaration[BucketExpiry]{
	Kind: "repository-expiry", Level: Critical, Delay: 1, View: "backups", Topic: backups, Cases: []Case{
		{"A bucket's lifecycle rule will delete the backups.", "Change it; `pmsapp backup verify`."}},
	brief: func(_ Subject, a BucketExpiry) Brief {
		return NewBrief("loses its backups to a lifecycle rule from "+minute(a.From),
			"Let the bucket's rule expire only noncurrent versions, and check again.", "pmsapp backup verify")
	},
	text: func(s Subject, a BucketExpiry) string {
		return fmt.Sprintf("a lifecycle rule of the bucket of %s deletes current objects from %s, which destroys even "+
			"the newest backups: let it expire only noncurrent versions, and run pmsapp backup verify", s,
			minute(a.From))
	},
	effect:   "Once the rule has deleted objects, the guests cannot be restored from that repository.",
	resolved: "the bucket of %s no longer announces the deletion of backups",
	buttons:  func(s Subject, _ BucketExpiry) []Button { return []Button{repositoryButton(s.Name)} },
	steps: func(Subject, BucketExpiry) []Step {
		return []Step{
			step("At the provider, change the rule so that it expires only noncurrent versions. If it does so " +
				"already, allow the access key to read the rules (s3:GetLifecycleConfiguration)."),
			step("Check the repository's backups, which ends this warning."),
		}
	},
})
