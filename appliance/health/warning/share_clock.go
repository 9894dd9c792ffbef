package warning

import (
	"fmt"
	"time"
)

// ShareDate has the arguments of the warning ShareClock.
type ShareDate struct {
	Date time.Time `json:"date"` // what the share's clock shows
}

// ShareClock warns that a share dates its files in the future. Its subject is the share's volume.
var ShareClock = declare(declaration[ShareDate]{
	Kind: "share-clock", Level: Warn, Delay: 5, Topic: network, Cases: []Case{
		{Means: "A share dates its files in the future."}},
	brief: func(s Subject, _ ShareDate) Brief {
		return NewBrief("dates its files in the future", "Check the clocks, unexport the share, and reset its clock.",
			"pmsapp share reset-clock", s.Name)
	},
	text: func(s Subject, a ShareDate) string {
		return fmt.Sprintf("%s dates all changes of files %s, because a clock was ahead or is behind now; if the "+
			"nodes' clocks are right, unexport the share, and run pmsapp share reset-clock %s", s, minute(a.Date),
			s.Name)
	},
	effect:   stopsNone + "Programs that compare the times of files, such as rsync, can miss changes.",
	resolved: "%s gives its files the right time again",
	steps: func(s Subject, _ ShareDate) []Step {
		return []Step{
			step("Check on each node that its clock is right:", "timedatectl status"),
			step("Note the rules of its export, which the next step deletes:", "pmsapp share show "+s.Name),
			step("Unmount the share on all clients, and end its export:", "pmsapp share unexport "+s.Name),
			step("Reset its clock, and then export it again:", "pmsapp share reset-clock "+s.Name),
		}
	},
})
