package warning

import (
	"fmt"
	"time"
)

// StalledImport has the arguments of the warning ImportStalled.
type StalledImport struct {
	Percent int       `json:"percent"`
	Since   time.Time `json:"since"` // when the import last made progress
}

// ImportStalled warns of the volume that an abandoned import has left. Its subject is that volume.
var ImportStalled = declare(declaration[StalledImport]{
	Kind: "import-stalled", Level: Warn, Delay: 15, View: "volumes", Topic: disks,
	Means: "The import of a disk image has made no progress for an hour.",
	describe: func(s Subject, a StalledImport) description {
		return description{
			summary: "got only a part of an imported image",
			text: fmt.Sprintf("the import of %s has been at %d %% since %s, and no host can use the volume",
				s.Name, a.Percent, minute(a.Since)),
			steps: []Step{
				advise("Repeat the import to resume it, or delete the volume", "pmsapp volume delete "+s.Name),
			},
		}
	},
	effect:   stopsNone + "The volume takes space, and no guest can use it.",
	resolved: "the import of %s goes on, or has ended",
	buttons:  func(Subject, StalledImport) []Button { return []Button{volumeButton()} },
})
