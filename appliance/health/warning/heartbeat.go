package warning

import "fmt"

// HeartbeatFails warns that the calls of the heartbeat URL fail. Its subject is the cluster.
var HeartbeatFails = declare(declaration[DeliveryFailure]{
	Kind: "heartbeat", Level: Warn, Delay: 5, View: "settings", Topic: inProgress, Cases: []Case{
		{"The calls of the heartbeat URL have failed for 5 minutes.", "`pmsapp heartbeat show`"}},
	Note: "The warning stays until a call succeeds, or the URL is removed.",
	brief: func(Subject, DeliveryFailure) Brief {
		return NewBrief("does not reach the monitoring service", "Check that service, and the heartbeat URL.",
			"pmsapp heartbeat show").WithSubject("the heartbeat")
	},
	text: func(_ Subject, a DeliveryFailure) string {
		return fmt.Sprintf("the heartbeat has failed since %s: %s; the monitoring service cannot tell whether the "+
			"cluster serves; if the URL is wrong, run pmsapp heartbeat set URL", second(a.Since), a.Error)
	},
	effect:   "None. The monitoring service cannot tell whether the cluster runs.",
	resolved: "the heartbeat no longer fails",
	buttons: func(Subject, DeliveryFailure) []Button {
		return []Button{viewButton("Show the heartbeat", "settings")}
	},
})
