// Package unattended says at which cautions of health.Readiness a restart waits if nobody reads them, as under apt. It
// is apart from package health because the command line applies it: during an upgrade the leader has the older
// release. "Readiness" in ../DESIGN.md gives the reasons.
package unattended

// Redundancy is what the cluster has by design, whether or not it works at present.
type Redundancy struct {
	Voters       int
	OtherStorage int // the storage nodes besides the one that restarts
	Replicas     int // the most that any volume of the caution has
}

// Rules has a rule for each health.ObstacleKind that is a caution for a restart. It tells whether the restart waits.
var Rules = map[string]func(Redundancy) bool{
	"maintenance":     always,
	"address-lost":    always,
	"no-majority":     func(r Redundancy) bool { return r.Voters > 2 && r.OtherStorage > 0 },
	"no-successor":    func(r Redundancy) bool { return r.OtherStorage > 0 },
	"only-copy":       func(r Redundancy) bool { return r.Replicas > 1 },
	"replica-missing": never,
	"stays-locked":    never,
}

func always(Redundancy) bool { return true }
func never(Redundancy) bool  { return false }

// Waits tells whether an unattended restart waits for the end of a caution. Otherwise it prints the caution, as it does
// with a kind that only a later release knows.
func Waits(kind string, r Redundancy) bool {
	rule, known := Rules[kind]
	return known && rule(r)
}
