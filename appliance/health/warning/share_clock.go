package warning

import (
	"fmt"
	"time"
)

// ShareDate has the arguments of the warning ShareClock.
type ShareDate struct {
	Date time.Time `json:"date"` // what the share's clock shows
	// IsExported says that the share has an export, which has to end before its clock can be reset.
	IsExported bool `json:"exported,omitempty"`
}

// ShareClock warns that a share dates its files in the future. Its subject is the share's volume.
var ShareClock = declare(declaration[ShareDate]{
	Kind: "share-clock", Level: Warn, Delay: 5, Topic: network,
	Means: "An exported share dates its files in the future.", Example: ShareDate{IsExported: true},
	Or: []Case{{Means: "It is not exported."}},
	describe: func(s Subject, a ShareDate) description {
		reset := "pmsapp share reset-clock " + s.Name
		d := description{
			summary: "dates its files in the future",
			text: fmt.Sprintf("%s dates all changes of files %s, because a clock was ahead or is behind now", s,
				minute(a.Date)),
			steps: []Step{detail("Check the clock of each node", "timedatectl status")},
		}

		if !a.IsExported {
			d.steps = append(d.steps, advise("If the nodes' clocks are right, reset its clock", reset))
			return d
		}

		d.steps = append(d.steps,
			detail("See the rules of its export", "pmsapp share show "+s.Name),
			advise("If the nodes' clocks are right, note its rules, unmount it, and unexport it",
				"pmsapp share unexport "+s.Name),
			step("Then reset its clock, and export it again", reset))

		return d
	},
	effect:   stopsNone + "Programs that compare the times of files, such as rsync, can miss changes.",
	resolved: "%s gives its files the right time again",
})
