package warning

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// QuotaLevels has the arguments of QuotaNear.
type QuotaLevels struct {
	First []QuotaLevel `json:"users"` // the first ten, the fullest first
	Count int          `json:"count"`
	Full  int          `json:"full"` // how many of them have reached their limits
}

// QuotaLevel is how much of their quota a user has used.
type QuotaLevel struct {
	UID     uint32 `json:"uid"`
	Percent int64  `json:"percent"`
	Limit   int64  `json:"limit"`
	AtLimit bool   `json:"at_limit,omitempty"` // the user's writes are refused
}

func (a QuotaLevels) summary() string {
	first := slices.IndexFunc(a.First, func(u QuotaLevel) bool { return u.AtLimit })

	switch {
	case a.Full == 1 && first >= 0:
		return fmt.Sprintf("refuses the writes of user %d, who is at the quota", a.First[first].UID)
	case a.Full > 1:
		return fmt.Sprintf("refuses the writes of %d users, who are at their quotas", a.Full)
	case a.Count > 1:
		return fmt.Sprintf("has %d users near their quotas", a.Count)
	}

	return fmt.Sprintf("has user %d near the quota", a.First[0].UID)
}

// QuotaNear warns that users of a share have used all or most of their quotas. Its subject is a volume.
var QuotaNear = declare(declaration[QuotaLevels]{
	Kind: "share-quota", Level: Warn, Delay: 5, View: "shares", Topic: disks,
	Means: "A user has used 90 % of a quota.", Example: QuotaLevels{First: []QuotaLevel{{UID: 1000}}, Count: 1},
	Worse:    "More users are near their limits, or at them.",
	severity: func(a QuotaLevels) int { return a.Count + a.Full },
	describe: func(s Subject, a QuotaLevels) description {
		var users []string
		for _, u := range a.First {
			users = append(users, fmt.Sprintf("user %d has used %d %% of %s", u.UID, u.Percent, humanize.Size(u.Limit))+
				textIf(u.AtLimit, " (writes are refused)", ""))
		}

		return description{
			summary: a.summary(),
			who:     "share " + s.Name,
			text:    "in share " + s.Name + ", " + humanize.Abridged(users, a.Count),
			steps: []Step{
				advise("Have files deleted, or raise the quota",
					fmt.Sprintf("pmsapp share quota %s SIZE --user %d", s.Name, a.First[0].UID)),
			},
		}
	},
	effect:   "At the limit, these people cannot save new data. The others go on.",
	resolved: "no user of %s is near a quota any more",
	buttons:  func(Subject, QuotaLevels) []Button { return []Button{volumeButton()} },
})
