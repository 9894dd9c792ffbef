package warning

import (
	"fmt"
	"time"
)

// RecoveryLag has the arguments of the warning StandbyBehind.
type RecoveryLag struct {
	Site    string    `json:"site"`           // the other site
	Here    bool      `json:"here,omitempty"` // this site is the standby
	Point   time.Time `json:"point,omitzero"` // the newest whole recovery point; absent: there is none
	Trouble string    `json:"trouble,omitempty"`
}

// StandbyBehind warns that the standby site has no recent recovery point. Its subject is the cluster.
var StandbyBehind = declare(declaration[RecoveryLag]{
	Kind: "standby-behind", Level: Warn, Delay: 5, Topic: backups, Cases: []Case{
		{"The newest whole recovery point is older than three intervals, and than 30 minutes.",
			"`pmsapp standby show` at the standby"},
		{"The first copy fails, or has stopped.", "`pmsapp standby show` at the standby"}},
	brief: func(Subject, RecoveryLag) Brief {
		return byFirstStep("has no recent recovery point").WithSubject("the standby site")
	},
	text: func(_ Subject, a RecoveryLag) string {
		return fmt.Sprintf("%s %s%s; pmsapp standby show at the standby has the details",
			textIf(a.Here, "this standby of site "+a.Site, "the standby site "+a.Site),
			textIf(a.Point.IsZero(), "has no whole recovery point yet", "has no whole recovery point after "+
				minute(a.Point)), textIf(a.Trouble != "", ": "+a.Trouble, ""))
	},
	effect:   stopsNone + "If the primary site is lost, so are their writes since the recovery point.",
	resolved: "the standby site is no longer behind",
	buttons:  func(Subject, RecoveryLag) []Button { return []Button{standbyButton()} },
	steps: func(_ Subject, a RecoveryLag) []Step {
		return []Step{
			step("Read at "+textIf(a.Here, "this site", "the standby")+" why its runs fail:", "pmsapp standby show"),
			step("Check the VPN between the sites, and that each pool of the standby has more free space than its " +
				"reserve."),
		}
	},
})

// FailoverObstacles has the arguments of the warning FailoverBlocked.
type FailoverObstacles struct {
	Obstacles string `json:"obstacles"` // what they are, and how to remove them
}

// FailoverBlocked warns that the standby site could not be promoted now. Its subject is the cluster.
var FailoverBlocked = declare(declaration[FailoverObstacles]{
	Kind: "failover-blocked", Level: Warn, Delay: 5, Topic: backups, Cases: []Case{
		{"The standby could not be promoted: a name is taken, a copy is unavailable, or hosts wait for an export.",
			"`pmsapp standby show`"}},
	brief: func(Subject, FailoverObstacles) Brief {
		return NewBrief("could not take over", "Remove the obstacle before you need the standby.",
			"pmsapp standby show").WithSubject("the standby site")
	},
	text: func(_ Subject, a FailoverObstacles) string {
		return "a failover to the standby site would not work: " + a.Obstacles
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
	Kind: "two-primaries", Level: Critical, Delay: 1, Topic: service, Cases: []Case{
		{"The standby was promoted by force, and the former primary still serves.",
			"Stop the guests at one site, and pair it as the standby of the other."}},
	Note: "What the guests have written at that site stays in a recovery point.",
	brief: func(Subject, OtherPrimary) Brief {
		return NewBrief("both serve the same volumes",
			"Stop the guests at one site, and make it the standby of the other.",
			"pmsapp standby show").WithSubject("the two sites")
	},
	text: func(_ Subject, a OtherPrimary) string {
		return textIf(a.Promoted, "site "+a.Site+" was promoted by force, and this site still serves the same volumes",
			"this site was promoted by force, and site "+a.Site+" still serves the same volumes") +
			"; stop the guests at one site, run pmsapp standby invite at the other, and then pmsapp standby pair " +
			"at the first"
	},
	effect:   "Guests at the two sites see different data, and one side's writes will be given up.",
	resolved: "there is no longer a sign of two primary sites",
	buttons: func(Subject, OtherPrimary) []Button {
		return []Button{guideButton("Failback…", "standby-failback", nil), standbyButton()}
	},
	steps: func(Subject, OtherPrimary) []Step {
		return []Step{
			step("Choose the site whose data you want, and stop the guests at the other one."),
			step("At the site that you have chosen, make an invitation:", "pmsapp standby invite --replace"),
			step("Give it to the other site, which becomes the standby. A recovery point keeps what its guests have "+
				"written.", "pmsapp standby pair"),
		}
	},
})

// Suspension has the arguments of the warning SiteSuspended.
type Suspension struct {
	Role    string `json:"role"` // "demoted", "unconfirmed" or "promoting"
	Trouble string `json:"trouble,omitempty"`
}

// SiteSuspended warns that no host can use the paired volumes at this site. Its subject is the cluster.
var SiteSuspended = declare(declaration[Suspension]{
	Kind: "site-suspended", Level: Warn, Delay: 15, Topic: inProgress, Cases: []Case{
		{"This site is demoted.", "`pmsapp standby promote` at the standby, or `pmsapp standby demote --cancel`"},
		{"The catalog was restored or the quorum was forced, so the other site may be the primary by now.",
			"`pmsapp standby confirm`, or pair this site as the standby"},
		{"The standby was promoted, and this site has learnt that at its start.",
			"Pair this site as the standby, or `pmsapp standby confirm`"},
		{"The promotion of this site is not complete.", "`pmsapp standby show`"}},
	brief: func(_ Subject, a Suspension) Brief {
		switch a.Role {
		case "unconfirmed":
			return NewBrief("may not be the primary any more", "Look at the other site. If that is still the standby, "+
				"confirm this one.", "pmsapp standby confirm").WithSubject("this site")
		case "demoted":
			return NewBrief("is demoted", "Promote the standby, or cancel the demotion.",
				"pmsapp standby show").WithSubject("this site")
		}
		return byFirstStep("is being promoted").WithSubject("this site")
	},
	text: func(_ Subject, a Suspension) string {
		switch a.Role {
		case "unconfirmed":
			return "the paired volumes are not exported, because the other site may have become the primary; if it " +
				"has " +
				"not, run pmsapp standby confirm"
		case "demoted":
			return "this site is demoted, so no host can use the paired volumes; run pmsapp standby promote at the " +
				"standby, or pmsapp standby demote --cancel here"
		}
		return "the promotion of this site is not complete" + textIf(a.Trouble != "", ": "+a.Trouble, "") +
			"; pmsapp standby show has the details"
	},
	effect:   "Guests cannot use the paired volumes at this site.",
	resolved: "this site no longer waits for a change of its role",
	buttons: func(_ Subject, a Suspension) []Button {
		return []Button{
			guideButton("Continue the move…", "standby-move", nil).onlyIf(a.Role == "demoted"),
			actionButton("confirm-primary").onlyIf(a.Role == "unconfirmed"),
			standbyButton(),
		}
	},
	steps: func(_ Subject, a Suspension) []Step {
		if a.Role == "unconfirmed" {
			return []Step{
				step("Look at the role of the other site:", "pmsapp standby show"),
				step("If it has not become the primary, type here:", "pmsapp standby confirm"),
			}
		}

		if a.Role == "demoted" {
			return []Step{
				step("To complete the move, type at the standby:", "pmsapp standby promote"),
				step("To stay here, type:", "pmsapp standby demote --cancel"),
			}
		}

		return []Step{step("Read what the promotion waits for:", "pmsapp standby show")}
	},
})
