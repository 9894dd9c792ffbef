package warning

// HeartbeatFails warns that the calls of the heartbeat URL fail. Its subject is the cluster.
var HeartbeatFails = declare(declaration[DeliveryFailure]{
	Kind: "heartbeat", Level: Warn, Delay: 5, View: "settings", Topic: inProgress,
	Means: "The calls of the heartbeat URL have failed for 5 minutes.",
	Note:  "The warning stays until a call succeeds, or the URL is removed.",
	describe: func(_ Subject, a DeliveryFailure) description {
		return description{
			summary: "does not reach the monitoring service",
			who:     "the heartbeat",
			text: "the heartbeat has failed since " + second(a.Since) + ": " + a.Error +
				"; the monitoring service cannot tell whether the cluster serves",
			steps: []Step{
				advise("Check that service, and the URL", "pmsapp heartbeat show"),
				step("If the URL is wrong, set another", "pmsapp heartbeat set URL"),
			},
		}
	},
	effect:   "None. The monitoring service cannot tell whether the cluster runs.",
	resolved: "the heartbeat no longer fails",
	buttons: func(Subject, DeliveryFailure) []Button {
		return []Button{viewButton("Show the heartbeat", "settings")}
	},
})
