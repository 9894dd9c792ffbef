package event

import "fmt"

// The kinds of this section. Their rows say what they mean.
const (
	StandbyPaired   Kind = "standby-paired"
	StandbyDiffered Kind = "standby-differed"
	SiteSwitched    Kind = "site-switched"
	SitePromoted    Kind = "site-promoted"
)

// standbyRows returns the rows of the event table for the section "The standby site". In these events, Args.Name is the
// name of the other site.
func standbyRows() []Row {
	return []Row{{
		Kind: StandbyPaired, Level: Warning,
		WhyNoWarning: reportsAdminAction,
		Means:        "Another site has used an invitation, and can copy the paired volumes from now on.",
		Advice:       "If no admin meant that, run `pmsapp standby remove`.",
		Text: func(a Args) string {
			return fmt.Sprintf("site %s has become the standby of this site", a.Name) + prefixed(", from ", a.Address)
		},
		Guidance: func(Args) Guidance {
			return Guidance{"", stopsNone + "That site gets a copy of their disks.",
				"If no admin has meant to do that, end the pair, and suspect an intruder.", "pmsapp standby show"}
		},
	}, {
		Kind: StandbyDiffered, Level: Critical,
		WhyNoWarning: "The comparison has repaired the copy, so the newest recovery point is right.",
		Means: "The monthly comparison has found a standby volume different from its original, and has " +
			"repaired it.",
		Advice: "Distrust the older recovery points of that volume, and report it.",
		Text: func(a Args) string {
			return fmt.Sprintf("the copy of volume %s differed from its original at site %s in up to %d bytes, and "+
				"was repaired: its recovery points of the last month may be wrong", a.Volume, a.Name, a.Bytes)
		},
		Guidance: func(a Args) Guidance {
			return Guidance{"the standby's copy of " + a.Volume + " was wrong, and has been repaired",
				stopsNone + "The recovery points of the last month may be wrong for that volume.",
				"Do not rely on these older points. Report it, with a support bundle.", "pmsapp support"}
		},
	}, {
		Kind: SiteSwitched, Level: Info,
		Means: "A planned move has made this site the standby.",
		Text: func(a Args) string {
			return fmt.Sprintf("site %s has become the primary, and this site its standby", a.Name)
		},
	}, {
		Kind: SitePromoted, Level: Info,
		Means: "This site has become the primary, or its promotion was given up.",
		Text: func(a Args) string {
			if a.Case == Failed {
				return "the promotion of this site was given up" + prefixed(": ", a.Error)
			}
			return fmt.Sprintf("this site has become the primary%s, with %s of recovery point %s",
				when(a.Case == Forced, " by force"), count(a.Count, "volume"), a.Snapshot)
		},
		Guidance: func(a Args) Guidance {
			if a.Case == Failed {
				return Guidance{"", "Guests cannot start at this site. It is still the standby.",
					"Fix what the details name, and promote it again.", "pmsapp standby show"}
			}

			return Guidance{}
		},
	}}
}
