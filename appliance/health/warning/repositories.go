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
	Kind: "repository-lock", Level: Warn, Delay: 15, View: "backups", Topic: backups,
	Means: "The locks of backups end sooner than is configured.",
	describe: func(s Subject, a Lock) description {
		return description{
			summary: "locks its backups only until " + minute(a.Until),
			text: fmt.Sprintf("the backups in %s are locked only until %s, and not for %d more days: the locks "+
				"have not been extended", s, minute(a.Until), a.Days),
			steps: []Step{
				advise("Allow its access key s3:GetObjectRetention and s3:PutObjectRetention"),
				advise("Then see how its jobs go", "pmsapp repository show "+s.Name),
			},
		}
	},
	isByHand: true,
	effect:   stopsNone + "An intruder could delete their backups sooner than you expect.",
	resolved: "%s locks its backups for as long as is configured",
	causes:   func(s Subject, _ Lock, d Dependencies) []ID { return d.FaultsOfRepository(s.Name) },
	buttons:  func(s Subject, _ Lock) []Button { return []Button{repositoryButton(s.Name)} },
})

// SheetUnconfirmed warns that nobody has confirmed the recovery sheet. Its subject is a repository.
var SheetUnconfirmed = declare(declaration[None]{
	Kind: "repository-sheet", Level: Warn, Delay: 15, View: "backups", Topic: backups,
	Means: "Nobody has confirmed the recovery sheet.",
	describe: func(s Subject, _ None) description {
		return description{
			summary: "is useless after a fire without its recovery sheet",
			text: "the recovery sheet of " + s.String() +
				" is not confirmed, and without it the backups are lost with the cluster",
			steps: []Step{
				advise("Print the sheet, keep it in another place, and confirm that",
					"pmsapp repository confirm "+s.Name),
			},
		}
	},
	effect:   stopsNone + "If the cluster is lost, nobody can open their backups without the sheet.",
	resolved: "the recovery sheet of %s is confirmed",
	buttons: func(s Subject, _ None) []Button {
		return []Button{guideButton("Print and confirm the sheet…", "sheet", choices{"repository": s.Name})}
	},
})

// Writer has the arguments of the warning OtherWriter.
type Writer struct {
	Who     string `json:"who"`             // describes the other writer
	IsTrial bool   `json:"trial,omitempty"` // this cluster is a trial of that one
}

// OtherWriter warns that another cluster has written to a repository. Its subject is a repository.
var OtherWriter = declare(declaration[Writer]{
	Kind: "repository-writer", Level: Warn, Delay: 1, View: "backups", Topic: backups,
	Means: "Somebody else has written there.",
	describe: func(s Subject, a Writer) description {
		next := advise("If no other cluster is to write there, take it over", "pmsapp repository take-over "+s.Name)
		if a.IsTrial {
			next = advise("This cluster is a trial, so leave the repository to the other one",
				"pmsapp repository remove "+s.Name)
		}

		return description{
			summary: "gets no backups, because another cluster has written there",
			text:    fmt.Sprintf("this cluster makes no backups in %s, because the last writer there was %s", s, a.Who),
			steps:   []Step{next},
		}
	},
	effect:   noBackups,
	resolved: "%s is no longer blocked by another cluster",
	buttons: func(s Subject, a Writer) []Button {
		return []Button{repositoryButton(s.Name), actionButton("take-over").onlyIf(!a.IsTrial)}
	},
})

// GarbageCollection has the arguments of the warning GCOverdue.
type GarbageCollection struct {
	Last time.Time `json:"last"` // the time of its last full garbage collection, or when it was added
}

// GCOverdue warns that a repository has had no garbage collection for weeks. Its subject is a repository.
var GCOverdue = declare(declaration[GarbageCollection]{
	Kind: "repository-cleaning", Level: Warn, Delay: 15, View: "backups", Topic: backups,
	Means: "A repository has had no garbage collection for 14 days, and only grows.",
	describe: func(s Subject, a GarbageCollection) description {
		return description{
			summary: "has had no garbage collection for weeks, and only grows",
			text: fmt.Sprintf("%s has had no garbage collection since %s, so it grows and becomes slow", s,
				minute(a.Last)),
			steps: []Step{advise("See what its jobs wait for", "pmsapp repository show "+s.Name)},
		}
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
	Kind: "repository-versions", Level: Info, Delay: 15, View: "backups", Topic: backups,
	Means: "A bucket keeps deleted backups as old versions, because it lacks a lifecycle rule.", Example: None{},
	describe: func(s Subject, a Versions) description {
		return description{
			summary: "keeps deleted backups, which may cost money",
			text: fmt.Sprintf("the bucket of %s keeps %d GiB of deleted backups as old versions; this is checked "+
				"weekly", s, a.Bytes>>30),
			steps: []Step{
				advise(fmt.Sprintf("Give the bucket a lifecycle rule that expires noncurrent versions after %d days",
					a.Days)),
			},
		}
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
	Kind: "repository-expiry", Level: Critical, Delay: 1, View: "backups", Topic: backups,
	Means: "A bucket's lifecycle rule will delete the backups.",
	describe: func(s Subject, a BucketExpiry) description {
		return description{
			summary: "loses its backups to a lifecycle rule from " + minute(a.From),
			text: fmt.Sprintf("a lifecycle rule of the bucket of %s deletes current objects from %s, which "+
				"destroys even the newest backups", s, minute(a.From)),
			steps: []Step{
				advise("Let the rule expire only noncurrent versions"),
				detail("If it does so already, allow the access key to read the rules (s3:GetLifecycleConfiguration)"),
				advise("Then check again", "pmsapp backup verify"),
			},
		}
	},
	isByHand: true,
	effect:   "Once the rule has deleted objects, the guests cannot be restored from that repository.",
	resolved: "the bucket of %s no longer announces the deletion of backups",
	buttons:  func(s Subject, _ BucketExpiry) []Button { return []Button{repositoryButton(s.Name)} },
})
