package warning

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// ShareLevel has the arguments of ShareLow and ShareFull.
type ShareLevel FillLevel

const shareRemedy = "Enlarge it with `pmsapp share resize`, or delete files."

// ShareFull warns that the files of a share take all or almost all of its size. Its subject is a volume.
var ShareFull = declare(declaration[ShareLevel]{
	Kind: "share-full", Level: Critical, Delay: 1, View: "shares", Topic: disks, Cases: []Case{
		{"Less than 2 % of a share is free.", shareRemedy}},
	Note:     "The warning ends when 4 % are free.",
	brief:    shareLevelBrief,
	text:     shareLevelText,
	effect:   whenShareFull,
	resolved: "%s is no longer almost full",
	buttons:  func(Subject, ShareLevel) []Button { return []Button{volumeButton()} },
})

// ShareLow warns that a share is low on space, before it is almost full. Its subject is a volume.
var ShareLow = declare(declaration[ShareLevel]{
	Kind: "share-low", Level: Warn, Delay: 5, View: "shares", Topic: disks, Cases: []Case{
		{"A share is at least 85 % full.", shareRemedy}},
	Note:     "The warning ends below 83 %.",
	brief:    shareLevelBrief,
	text:     shareLevelText,
	effect:   noneSoFar + whenShareFull,
	resolved: "%s has more free space again",
	causes:   func(s Subject, _ ShareLevel, _ Dependencies) []ID { return []ID{ShareFull.ID(s)} },
	buttons:  func(Subject, ShareLevel) []Button { return []Button{volumeButton()} },
})

func shareLevelBrief(s Subject, a ShareLevel) Brief {
	return NewBrief(fmt.Sprintf("is %d %% full", a.Percent), "Enlarge the share, or delete files in it.",
		"pmsapp share resize", s.Name, "SIZE").WithSubject("share " + s.Name)
}

func shareLevelText(s Subject, a ShareLevel) string {
	return fmt.Sprintf("share %s is %d %% full: %s are free; delete files, or run pmsapp share resize %s SIZE", s.Name,
		a.Percent, humanize.FewBytes(a.Free), s.Name)
}
