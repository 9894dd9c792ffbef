// Package unattended decides which cautions (the non-blocking obstacles that health.Readiness reports) delay an
// unattended restart, such as one by apt. The CLI applies these rules, and not the leader, because during an upgrade
// the leader still runs the older release. The rules are therefore not in package health. "Readiness" in ../DESIGN.md
// gives the reasons.
package unattended

// Redundancy is the configured redundancy of the cluster. It includes nodes and replicas that are down at present.
type Redundancy struct {
	Voters       int
	OtherStorage int // the storage nodes besides the one that restarts
	Replicas     int // the highest replica count among the caution's volumes
}

// Rules maps each health.ObstacleKind that is a caution for a restart to a function, which returns true if the restart
// must wait.
var Rules = map[string]func(Redundancy) bool{
	"maintenance":     always,
	"address-lost":    always,
	"odd-successor":   always,
	"odd-leader":      always,
	"key-missing":     always,
	"no-majority":     func(r Redundancy) bool { return r.Voters > 2 && r.OtherStorage > 0 },
	"no-successor":    func(r Redundancy) bool { return r.OtherStorage > 0 },
	"only-copy":       func(r Redundancy) bool { return r.Replicas > 1 },
	"replica-missing": never,
	"path-lost":       never,
	"stays-locked":    never,
}

func always(Redundancy) bool { return true }
func never(Redundancy) bool  { return false }

// Waits tells whether an unattended restart must wait until a caution of the given kind is gone. If the result is
// false, the restart only prints the caution. The result is false for a kind that this release does not know.
func Waits(kind string, r Redundancy) bool {
	rule, known := Rules[kind]
	return known && rule(r)
}
