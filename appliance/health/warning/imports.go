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
	Kind: "import-stalled", Level: Warn, Delay: 15, View: "volumes", Topic: disks, Cases: []Case{
		{"The import of a disk image has made no progress for an hour.",
			"Repeat the command or the upload, or run `pmsapp volume delete NAME`."}},
	brief: func(s Subject, _ StalledImport) Brief {
		return NewBrief("got only a part of an imported image", "Repeat the import, or delete the volume.",
			"pmsapp volume delete", s.Name)
	},
	text: func(s Subject, a StalledImport) string {
		return fmt.Sprintf("the import of %s has been at %d %% since %s, and no host can use the volume: repeat the "+
			"command or the upload to resume, or free its space with pmsapp volume delete %s", s.Name, a.Percent,
			minute(a.Since), s.Name)
	},
	effect:   stopsNone + "The volume takes space, and no guest can use it.",
	resolved: "the import of %s goes on, or has ended",
	buttons:  func(Subject, StalledImport) []Button { return []Button{volumeButton()} },
})
