package notify

import (
	"github.com/pmsapp/pmsapp/appliance/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Level says how serious an event or a warning is. Each receiver has a lowest level from which it is told.
type Level = warning.Level

// ParseLevel reads a level's name.
func ParseLevel(name string) (Level, error) { return warning.ParseLevel(name) }

// These are the levels.
const (
	Info     = warning.Info
	Warning  = warning.Warn
	Critical = warning.Critical
)

// levels returns the levels of events by their kinds. All other kinds are Info, also those that belong to every
// restart of a node: if the node does not come back, a warning says so.
func levels() map[string]Level {
	return map[string]Level{
		"unflushed-lost": Critical, "data-unreadable": Critical, "power-ending": Critical, "pool-full": Critical,
		"no-leader": Critical, "volume-stale": Critical, "replicas-differ": Critical,

		"member-foreign": Warning, "resync-failed": Warning, "replica-lost": Warning, "replica-stuck": Warning,
		"admin-token-changed": Warning, "password-refused": Warning, "copy-refused": Warning,
		"power-battery": Warning, "power-unknown": Warning, "volume-forced": Warning, "catalog-restored": Warning,
		"join-token-used": Warning, "disk-error": Warning, "pool-filling": Warning, "replica-mended": Warning,
		"drill-failed": Warning, "going-back": Warning, "events-left-out": Warning,
		"link-narrow": Warning, "trash-gave-way": Warning,
		catalog.OtherKinds: Warning, // some of them may be serious
	}
}

// LevelOf returns the level of an event. An event about a warning has the level of that warning.
func LevelOf(e catalog.Event) Level {
	if e.Warning != "" {
		return warning.Kind(e.Warning).Row().Level
	}
	return levels()[e.Kind]
}
