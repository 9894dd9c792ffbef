package metrics

import "github.com/pmsapp/pmsapp/appliance/api"

var (
	siteRole      = desc("site_role", "The role of this site in a pair of sites; the value is 1.", "role")
	recoveryPoint = desc("recovery_point_timestamp_seconds", "The instant of the standby's newest recovery point.")
	wholePoint    = desc("whole_recovery_point_timestamp_seconds",
		"The instant of the standby's newest recovery point "+
			"that has all volumes.")
	standbyInterval = desc("standby_interval_seconds", "The interval between two runs of the standby.")
	twoPrimaries    = desc("two_primaries", "Whether hosts can write at both sites.")
)

// collectStandby adds the metrics about a pair of sites. A timestamp is omitted until there is such a point.
func collectStandby(gauge gauges, s *api.Standby) {
	if s == nil {
		return
	}
	gauge(siteRole, 1, s.Role)
	gauge(twoPrimaries, boolValue(s.TwoPrimaries))
	if s.EverySeconds > 0 {
		gauge(standbyInterval, float64(s.EverySeconds))
	}
	if !s.Point.IsZero() {
		gauge(recoveryPoint, float64(s.Point.Unix()))
	}
	if !s.WholePoint.IsZero() {
		gauge(wholePoint, float64(s.WholePoint.Unix()))
	}
}
