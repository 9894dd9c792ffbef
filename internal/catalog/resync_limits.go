package catalog

// SetResync pauses resyncs and scrubs, or limits their bandwidth. The settings hold for all volumes and for every
// leader.
type SetResync struct {
	Resync ResyncLimits `json:"Resync"`
}

// ResyncLimits has an admin's settings that throttle resyncs and scrubs. The zero value sets no limit.
type ResyncLimits struct {
	Paused bool  `json:"Paused,omitempty"` // no new copy begins
	Limit  int64 `json:"Limit,omitempty"`  // bytes per second, for all copies together; 0: no limit
}

// MaxResync is the largest ResyncLimits.Limit, in bytes per second.
const MaxResync = 1 << 40

func (b SetResync) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.setResync(b)
}

func (s *State) setResync(b SetResync) error {
	if l := b.Resync.Limit; l < 0 || l > MaxResync {
		return invalid("a limit of %d bytes in a second", l)
	}
	s.Resync = b.Resync
	return nil
}
