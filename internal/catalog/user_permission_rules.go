package catalog

// Limits for locks on snapshots that operators and plugins make, in days.
const (
	// MaxLockDays is the largest value of PermissionRules.LockDays.
	MaxLockDays = 36500
	// unsetLockDays is used while no admin has set a limit. It is longer than anybody has to keep records.
	unsetLockDays = 3653
	// newLockDays is the limit in a new cluster.
	newLockDays = 30
)

// PermissionRules are limits that an admin has set for the rights of users and tokens in the whole cluster. The leader
// checks them when it gets a request; the state machine does not apply them to commands. The zero value is for clusters
// in which no admin has set a rule. There, everybody keeps the rights from before rules existed.
type PermissionRules struct {
	// AdminsPurge allows only admins to delete a volume for good. What operators and plugins delete goes to the
	// trash, and stays there for the usual time.
	AdminsPurge bool `json:"AdminsPurge,omitempty"`
	// LockDays is the longest time for which operators and plugins can lock a snapshot, in days; 0: no admin has set
	// it.
	LockDays int `json:"LockDays,omitempty"`
	// SecondFactor says that all users need a second factor. Unlike the other rules, the state machine enforces it.
	SecondFactor bool `json:"SecondFactor,omitempty"`
}

// LongestLock returns the longest time for which operators and plugins can lock a snapshot, in days.
func (r PermissionRules) LongestLock() int {
	if r.LockDays == 0 {
		return unsetLockDays
	}
	return r.LockDays
}

// SetRules changes the rules. A field that is nil leaves its rule as it is.
type SetRules struct {
	AdminsPurge *bool `json:"AdminsPurge,omitempty"`
	LockDays    *int  `json:"LockDays,omitempty"` // 1 to MaxLockDays
}

// NewRules returns the command that sets the rules of a new cluster. They can be strict there, because nobody relies
// yet on the rights that they take away.
func NewRules() SetRules { return SetRules{AdminsPurge: new(true), LockDays: new(newLockDays)} }

func (b SetRules) apply(s *State, _ Command) (Result, error) {
	if b.LockDays != nil {
		if *b.LockDays < 1 || *b.LockDays > MaxLockDays {
			return Result{}, invalid("the longest lock cannot have %d days, only 1 to %d", *b.LockDays, MaxLockDays)
		}
		s.Rules.LockDays = *b.LockDays
	}
	if b.AdminsPurge != nil {
		s.Rules.AdminsPurge = *b.AdminsPurge
	}
	return Result{}, nil
}
