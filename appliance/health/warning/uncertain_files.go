package warning

import "fmt"

// FileCount has the arguments of the warning UncertainFiles.
type FileCount struct {
	Files int `json:"files"`
}

// UncertainFiles warns that files of a share may be corrupt, or have bytes of other files. Its subject is the
// share's volume.
var UncertainFiles = declare(declaration[FileCount]{
	Kind: "uncertain-files", Level: Critical, Delay: 1, Topic: service, Cases: []Case{
		{"Files of a forced share give I/O errors.", "[Restore or accept them](RECOVERY.md#uncertain-files)."}},
	brief: func(s Subject, _ FileCount) Brief {
		return byFirstStep("has files that give I/O errors")
	},
	text: func(s Subject, a FileCount) string {
		return fmt.Sprintf("%s was forced, and %d of its files may be corrupt, or have bytes of other files; "+
			"pmsapp share uncertain-files %s has the list", s, a.Files, s.Name)
	},
	effect: "Guests and users get I/O errors from these files, and backups lack their content. The share does not " +
		"reuse space that may have their newer blocks.",
	resolved: "%s has no uncertain files any more",
	steps: func(s Subject, _ FileCount) []Step {
		return []Step{
			step("List the files. Restore them from a snapshot or a backup, or delete them:",
				"pmsapp share uncertain-files "+s.Name),
			step("If their users may see any data of the share, you can accept the rest as they are:",
				"pmsapp share accept-files "+s.Name+" /"),
		}
	},
})
