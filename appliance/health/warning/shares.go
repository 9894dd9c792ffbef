package warning

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// ShareLevel has the arguments of ShareLow and ShareFull.
type ShareLevel FillLevel

// ShareFull warns that the files of a share take all or almost all of its size. Its subject is a volume.
var ShareFull = declare(declaration[ShareLevel]{
	Kind: "share-full", Level: Critical, Delay: 1, View: "shares", Topic: disks,
	Means:    "Less than 2 % of a share is free.",
	Note:     "It ends at 4 %.",
	describe: describeShareLevel,
	effect:   whenShareFull,
	resolved: "%s is no longer almost full",
	buttons:  func(Subject, ShareLevel) []Button { return []Button{volumeButton()} },
})

// ShareLow warns that a share is low on space, before it is almost full. Its subject is a volume.
var ShareLow = declare(declaration[ShareLevel]{
	Kind: "share-low", Level: Warn, Delay: 5, View: "shares", Topic: disks,
	Means:    "A share is at least 85 % full.",
	Note:     "It ends below 83 %.",
	describe: describeShareLevel,
	effect:   noneSoFar + whenShareFull,
	resolved: "%s has more free space again",
	causes:   func(s Subject, _ ShareLevel, _ Dependencies) []ID { return []ID{ShareFull.ID(s)} },
	buttons:  func(Subject, ShareLevel) []Button { return []Button{volumeButton()} },
})

func describeShareLevel(s Subject, a ShareLevel) description {
	summary := fmt.Sprintf("is %d %% full", a.Percent)

	return description{
		summary: summary,
		who:     "share " + s.Name,
		text:    fmt.Sprintf("share %s %s: %s are free", s.Name, summary, humanize.FewBytes(a.Free)),
		steps:   []Step{advise("Delete files, or enlarge it", "pmsapp share resize "+s.Name+" SIZE")},
	}
}
