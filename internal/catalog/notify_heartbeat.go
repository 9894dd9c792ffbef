package catalog

// Heartbeat is the monitoring service that the leader calls while the cluster serves (docs/adr/heartbeat.md). The zero
// value means that there is none.
type Heartbeat struct {
	URL Secret `json:"URL"`          // secret, because calls to it suppress the service's alarm
	CA  string `json:"CA,omitempty"` // certificates (PEM) that sign the server's; empty: those of the system
}

// IsSet tells whether there is a URL to call.
func (h Heartbeat) IsSet() bool { return h.URL != "" }

// SetHeartbeat replaces the heartbeat. The zero value removes it.
type SetHeartbeat struct {
	Heartbeat Heartbeat `json:"Heartbeat,omitzero"`
}

func (b SetHeartbeat) apply(s *State, _ Command) (Result, error) {
	switch h := b.Heartbeat; {
	case len(h.URL) > 8<<10 || len(h.CA) > 256<<10:
		return Result{}, invalid("the URL or the CA of the heartbeat is too long")
	case !h.IsSet() && h.CA != "":
		return Result{}, invalid("a heartbeat needs a URL")
	}
	s.Heartbeat = b.Heartbeat
	return Result{}, nil
}
