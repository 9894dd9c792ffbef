package catalog

import (
	"cmp"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/fault"
)

// Limits of Tunables.
const (
	MaxTunables = 2048
	maxTunable  = 24 * time.Hour
)

// ErrTunablesChanged is returned when the timeouts were changed after the version that the command is based on.
var ErrTunablesChanged = fault.New(fault.Conflict, "the timeouts were changed meanwhile", "pmsapp tune show")

// Tunables has the timeouts that admins have set for the whole cluster. For all other timeouts, each node uses its
// configuration file. The catalog does not check which keys exist and which values they may have: the proposer does,
// and a node ignores keys that it does not know.
type Tunables struct {
	Version uint64    `json:"Version"`           // grows with each change; 0: no timeout was ever set
	Profile string    `json:"Profile,omitempty"` // the kind of hosts that use the cluster; empty: no admin has set it
	Set     []Tunable `json:"Set,omitempty"`     // sorted by Host and Key. Never changed in place
}

// Tunable is one timeout that an admin has set.
type Tunable struct {
	// Host is the name of the host or of the initiator that the timeout is for. If it is empty, the timeout is the
	// default for all hosts.
	Host  string        `json:"Host,omitempty"`
	Key   string        `json:"Key"` // the name in the [timeouts] section of the configuration file
	Value time.Duration `json:"Value"`
	By    string        `json:"By"`   // who has set the timeout
	Time  time.Time     `json:"Time"` // when it was set
}

// SetTunables changes timeouts of the whole cluster.
type SetTunables struct {
	// Seen is the Tunables.Version that the change is based on. The command fails with ErrTunablesChanged if there is a
	// newer one. If Seen is nil, any version will do.
	Seen    *uint64   `json:"Seen,omitempty"`
	Profile string    `json:"Profile,omitempty"` // empty: the profile does not change
	Set     []Tunable `json:"Set,omitempty"`     // timeouts to set; By and Time are taken from the command
	// timeouts to remove, by Host and Key, so that the configuration files apply again
	Reset     []Tunable `json:"Reset,omitempty"`
	By        string    `json:"By"`   // who changes the timeouts
	EventText string    `json:"Told"` // the text of the event about the change; empty: no event
}

func (b SetTunables) apply(s *State, c Command) (Result, error) {
	return Result{}, s.setTunables(c, b)
}

// Of returns the timeouts that were set for one host. If the host's name is empty, it returns the cluster-wide
// defaults.
func (t Tunables) Of(host string) []Tunable {
	from, _ := slices.BinarySearchFunc(t.Set, host, func(x Tunable, h string) int { return cmp.Compare(x.Host, h) })
	to := from
	for to < len(t.Set) && t.Set[to].Host == host {
		to++
	}
	return t.Set[from:to:to]
}

func (t Tunable) compare(o Tunable) int {
	return cmp.Or(cmp.Compare(t.Host, o.Host), cmp.Compare(t.Key, o.Key))
}

// With returns the timeouts as they are after the change b.
func (t Tunables) With(b SetTunables) Tunables {
	gone := func(x Tunable) bool {
		same := func(o Tunable) bool { return x.compare(o) == 0 }
		return slices.ContainsFunc(b.Set, same) || slices.ContainsFunc(b.Reset, same)
	}
	t.Set = append(slices.DeleteFunc(slices.Clone(t.Set), gone), b.Set...)
	slices.SortFunc(t.Set, Tunable.compare)
	if len(t.Set) == 0 {
		t.Set = nil
	}
	t.Profile = cmp.Or(b.Profile, t.Profile)
	t.Version++
	return t
}

func (s *State) setTunables(c Command, b SetTunables) error {
	if b.Seen != nil && *b.Seen != s.Tunables.Version {
		return ErrTunablesChanged
	}
	if len(b.By) > MaxText || len(b.Profile) > 63 || len(b.Set) > MaxTunables || len(b.Reset) > MaxTunables {
		return invalid("%d timeouts", len(b.Set))
	}
	b.Set = slices.Clone(b.Set)
	for i, x := range b.Set {
		if x.Key == "" || len(x.Key) > 63 || len(x.Host) > 223 || x.Value < 0 || x.Value > maxTunable ||
			slices.ContainsFunc(b.Set[:i], func(o Tunable) bool { return x.compare(o) == 0 }) {
			return invalid("the timeout %.63q of %v", x.Key, x.Value)
		}
		b.Set[i].By, b.Set[i].Time = b.By, c.Time
	}
	next := s.Tunables.With(b)
	if len(next.Set) > MaxTunables {
		return invalid("more than %d timeouts", MaxTunables)
	}
	s.Tunables = next
	if b.EventText == "" {
		return nil
	}
	return s.addEvents([]Event{{Time: c.Time, Kind: "timeouts-changed", Text: b.EventText,
		Args: s.encodeEventArgs(map[string]any{"by": b.By})}})
}

// endTunables removes the timeouts of a host that was removed, because another host may get its name.
func (s *State) endTunables(host string) {
	if own := s.Tunables.Of(host); len(own) > 0 {
		s.Tunables = s.Tunables.With(SetTunables{Reset: own})
	}
}
