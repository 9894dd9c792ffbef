package warning

import "time"

// RecoveryLag has the arguments of the warning StandbyBehind.
type RecoveryLag struct {
	Site    string    `json:"site"`           // the other site
	Here    bool      `json:"here,omitempty"` // this site is the standby
	Point   time.Time `json:"point,omitzero"` // the newest whole recovery point; absent: there is none
	Trouble string    `json:"trouble,omitempty"`
}

// StandbyBehind warns that the standby site has no recent recovery point. Its subject is the cluster.
var StandbyBehind = declare(declaration[RecoveryLag]{
	Kind: "standby-behind", Level: Warn, Delay: 5, Topic: backups,
	Means: "The first copy fails or has stopped, or the newest whole recovery point is older than three intervals, " +
		"and than 30 minutes.",
	describe: func(_ Subject, a RecoveryLag) description {
		site := textIf(a.Here, "this standby of site ", "the standby site ") + a.Site
		since := textIf(a.Point.IsZero(), "yet", "after "+minute(a.Point))

		return description{
			summary: "has no recent recovery point",
			who:     "the standby site",
			text:    site + " has no whole recovery point " + since + textIf(a.Trouble != "", ": "+a.Trouble, ""),
			steps: []Step{
				advise("See why at "+textIf(a.Here, "this site", "the standby"), "pmsapp standby show"),
				detail("Check the VPN between the sites, and that each pool of the standby has more free space than " +
					"its reserve"),
			},
		}
	},
	isByHand: true,
	effect:   stopsNone + "If the primary site is lost, so are their writes since the recovery point.",
	resolved: "the standby site is no longer behind",
	buttons:  func(Subject, RecoveryLag) []Button { return []Button{standbyButton()} },
})

// FailoverObstacles has the arguments of the warning FailoverBlocked.
type FailoverObstacles struct {
	Obstacles string `json:"obstacles"` // what they are, and how to remove them
}

// FailoverBlocked warns that the standby site could not be promoted now. Its subject is the cluster.
var FailoverBlocked = declare(declaration[FailoverObstacles]{
	Kind: "failover-blocked", Level: Warn, Delay: 5, Topic: backups,
	Means: "The standby could not be promoted: a name is taken, a copy is unavailable, or hosts wait for an export.",
	describe: func(_ Subject, a FailoverObstacles) description {
		return description{
			summary: "could not take over",
			who:     "the standby site",
			text:    "a failover to the standby site would not work: " + a.Obstacles,
			steps:   []Step{briefly("Remove the obstacle before you need the standby", "pmsapp standby show")},
		}
	},
	effect:   stopsNone + "If the primary site is lost, they cannot start at the standby at once.",
	resolved: "nothing is known to block a failover any more",
	buttons:  func(Subject, FailoverObstacles) []Button { return []Button{standbyButton()} },
})

// OtherPrimary has the arguments of the warning TwoPrimaries.
type OtherPrimary struct {
	Site     string `json:"site"`
	Promoted bool   `json:"promoted,omitempty"` // the other site was promoted by force; otherwise this one was
}

// TwoPrimaries warns that hosts can write to the paired volumes at both sites. Its subject is the cluster.
var TwoPrimaries = declare(declaration[OtherPrimary]{
	Kind: "two-primaries", Level: Critical, Delay: 1, Topic: service,
	Means: "The standby was promoted by force, and the former primary still serves.",
	Note:  "What the guests have written at that site stays in a recovery point.",
	describe: func(_ Subject, a OtherPrimary) description {
		return description{
			summary: "both serve the same volumes",
			who:     "the two sites",
			text: textIf(a.Promoted, "site "+a.Site+" was promoted by force, and this site",
				"this site was promoted by force, and site "+a.Site) + " still serves the same volumes",
			steps: []Step{
				advise("Stop the guests at one site. At the other, invite that site as the standby",
					"pmsapp standby invite --replace"),
				step("Give the invitation to the first site, where a recovery point keeps what its guests have "+
					"written", "pmsapp standby pair"),
			},
		}
	},
	isByHand: true,
	effect:   "Guests at the two sites see different data, and one side's writes will be given up.",
	resolved: "there is no longer a sign of two primary sites",
	buttons: func(Subject, OtherPrimary) []Button {
		return []Button{guideButton("Failback…", "standby-failback", nil), standbyButton()}
	},
})

// Suspension has the arguments of the warning SiteSuspended.
type Suspension struct {
	Role    string `json:"role"` // "demoted", "unconfirmed" or "promoting"
	Trouble string `json:"trouble,omitempty"`
}

// SiteSuspended warns that no host can use the paired volumes at this site. Its subject is the cluster.
var SiteSuspended = declare(declaration[Suspension]{
	Kind: "site-suspended", Level: Warn, Delay: 15, Topic: inProgress,
	Means: "This site is demoted.", Example: Suspension{Role: "demoted"},
	Or: []Case{
		{"The other site may be the primary, after a restored catalog, a forced quorum or a failover.",
			Suspension{Role: "unconfirmed"}},
		{Means: "The promotion of this site is not complete."},
	},
	describe: func(_ Subject, a Suspension) description {
		switch a.Role {
		case "unconfirmed":
			return description{
				summary: "may not be the primary any more",
				who:     "this site",
				text:    "the paired volumes are not exported, because the other site may have become the primary",
				steps: []Step{
					detail("Look at the role of the other site", "pmsapp standby show"),
					advise("If the other site is still the standby, confirm this one", "pmsapp standby confirm"),
					step("Otherwise pair this site as its standby"),
				},
			}
		case "demoted":
			return description{
				summary: "is demoted",
				who:     "this site",
				text:    "this site is demoted, so no host can use the paired volumes",
				steps: []Step{
					advise("To complete the move, type at the standby", "pmsapp standby promote"),
					step("To stay here, type here", "pmsapp standby demote --cancel"),
				},
			}
		}

		return description{
			summary: "is being promoted",
			who:     "this site",
			text:    "the promotion of this site is not complete" + textIf(a.Trouble != "", ": "+a.Trouble, ""),
			steps:   []Step{advise("See what it waits for", "pmsapp standby show")},
		}
	},
	isByHand: true,
	effect:   "Guests cannot use the paired volumes at this site.",
	resolved: "this site no longer waits for a change of its role",
	buttons: func(_ Subject, a Suspension) []Button {
		return []Button{
			guideButton("Continue the move…", "standby-move", nil).onlyIf(a.Role == "demoted"),
			actionButton("confirm-primary").onlyIf(a.Role == "unconfirmed"),
			standbyButton(),
		}
	},
})
