package catalog

// ReplicaTLS says whether the sessions with replicas on other nodes are encrypted (docs/adr/encrypted-replicas.md).
type ReplicaTLS struct {
	Unencrypted bool `json:"Plain,omitempty"` // an admin has switched the encryption off
	// CompressesGuests says that an admin allows encrypted sessions to compress the writes and reads of guests.
	CompressesGuests bool `json:"CompressesGuests,omitempty"`
	// Outdated says why the present sessions have to be replaced. The leader replaces them by a new take-over, which
	// resets this field.
	Outdated OutdatedReason `json:"Outdated,omitempty"`
}

// OutdatedReason names a change that the sessions of the present epoch may not reflect yet. Zero means that there is no
// such change.
type OutdatedReason uint8

// These are the changes that need new sessions.
const (
	BySwitch OutdatedReason = iota + 1 // the encryption was switched on or off
	ByKeys                             // the nodes have got new keys
)

// SetReplicaTLS switches the encryption of the sessions between replicas on or off.
type SetReplicaTLS struct {
	Encrypt bool `json:"Encrypt"`
}

func (b SetReplicaTLS) apply(s *State, _ Command) (Result, error) {
	if b.Encrypt != s.EncryptsReplicaTraffic() {
		s.ReplicaTLS.Unencrypted, s.ReplicaTLS.Outdated = !b.Encrypt, BySwitch
	}
	return Result{}, nil
}

// SetGuestCompression sets ReplicaTLS.CompressesGuests. It also applies to the present sessions.
type SetGuestCompression struct {
	On bool `json:"On"`
}

func (b SetGuestCompression) apply(s *State, _ Command) (Result, error) {
	s.ReplicaTLS.CompressesGuests = b.On
	return Result{}, nil
}

// EncryptsReplicaTraffic tells whether new sessions with replicas on other nodes must use TLS.
func (s *State) EncryptsReplicaTraffic() bool {
	return s.Upgraded >= ReplicaTLSSince && !s.ReplicaTLS.Unencrypted
}

// outdateSessions notes that the leader has to replace its sessions, if they are to be encrypted. Before the first
// take-over there are no sessions, so it does nothing.
func (s *State) outdateSessions(by OutdatedReason) {
	if s.EncryptsReplicaTraffic() && !s.Leader.IsZero() {
		s.ReplicaTLS.Outdated = by
	}
}
