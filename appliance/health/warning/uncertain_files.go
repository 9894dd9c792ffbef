package warning

import "fmt"

// FileCount has the arguments of the warning UncertainFiles.
type FileCount struct {
	Files int `json:"files"`
}

// UncertainFiles warns that files of a share may be corrupt, or have bytes of other files. Its subject is the
// share's volume.
var UncertainFiles = declare(declaration[FileCount]{
	Kind: "uncertain-files", Level: Critical, Delay: 1, Topic: service,
	Means: "[Files of a forced share](RECOVERY.md#uncertain-files) give I/O errors.",
	describe: func(s Subject, a FileCount) description {
		return description{
			summary: "has files that give I/O errors",
			text: fmt.Sprintf("%s was forced, and %d of its files may be corrupt, or have bytes of other files", s,
				a.Files),
			steps: []Step{
				advise("List the files, and restore them from a snapshot or a backup, or delete them",
					"pmsapp share uncertain-files "+s.Name),
				detail("If their users may see any data of the share, you can accept the rest as they are",
					"pmsapp share accept-files "+s.Name+" /"),
			},
		}
	},
	effect: "Guests and users get I/O errors from these files, and backups lack their content. The share does not " +
		"reuse space that may have their newer blocks.",
	resolved: "%s has no uncertain files any more",
})
