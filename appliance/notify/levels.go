package notify

import (
	"fmt"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Level says how serious an event or a warning is. Each receiver has a lowest level from which it is told.
type Level uint8

// The levels.
const (
	Info     Level = iota // normal operation
	Warning               // somebody should look at it today
	Critical              // the I/O of hosts waits or soon will, or data is lost
)

func levelNames() []string { return []string{"info", "warning", "critical"} }

// ParseLevel reads a level's name.
func ParseLevel(name string) (Level, error) {
	for i, n := range levelNames() {
		if n == name {
			return Level(i), nil
		}
	}
	return 0, fmt.Errorf("%.40q is no level: %s", name, strings.Join(levelNames(), ", "))
}

func (l Level) String() string { return levelNames()[min(int(l), len(levelNames())-1)] }

// MarshalText implements encoding.TextMarshaler.
func (l Level) MarshalText() ([]byte, error) { return []byte(l.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (l *Level) UnmarshalText(b []byte) (err error) {
	*l, err = ParseLevel(string(b))
	return err
}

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
		return mannerOf(e.Warning).level
	}
	return levels()[e.Kind]
}

// manner says how people are told about warnings of one kind.
type manner struct {
	level Level         // the level of the messages
	after time.Duration // how long a warning must last before people are told; they never hear of one that ends sooner
}

// manners returns the manners of those kinds of warnings (docs/EVENTS.md) that differ from the default in mannerOf.
func manners() map[string]manner {
	now, settingUp, known := manner{Critical, minute}, manner{Warning, 15 * minute}, manner{Info, 15 * minute}
	return map[string]manner{
		"volume-waits": now, "pool-full": now, "state-disk": now, "host-path": now,
		"virtual-address": {Warning, minute}, "power": {Warning, minute}, "link": {Warning, minute},
		"two-voters": settingUp, "no-pool": settingUp, "target-name": settingUp,
		"snapshot-copies": {Warning, 15 * minute}, // it takes a while to copy them to a node that was away
		"pool-place":      known, "leftover-replica": known, "draining": known, "resync-held": known, "releases": known,
		"upgrade": known, "schedule-paused": known, "clone-chain": known,
		"volume-server": known,
	}
}

// mannerOf returns how people are told about warnings of a kind. The default delay is five minutes, because a node
// that restarts is away for some minutes, during which its volumes lack a replica.
func mannerOf(kind string) manner {
	if m, ok := manners()[kind]; ok {
		return m
	}
	return manner{Warning, 5 * minute}
}
