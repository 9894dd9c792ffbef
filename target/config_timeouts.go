package target

import (
	"fmt"
	"strings"
	"time"
)

// Tunables are the timeouts that can be changed while a server runs (INVARIANTS.md, "Timeouts"). A change also
// applies to existing sessions.
type Tunables struct {
	LoginTimeout  time.Duration // how long a login may take
	LogoutTimeout time.Duration // how long to wait for an initiator that was asked to log out
	NoopInterval  time.Duration // an initiator that has sent nothing for this time is probed with a NOP-In; 0: never
	NoopTimeout   time.Duration // a session ends if its initiator does not answer a probe within this time
	// Recovery is how long an initiator that has commands in flight may be silent. After half of this time it is probed
	// with a NOP-In, so that a live initiator can answer before its session is dropped. If Recovery or NoopInterval is
	// 0, a session with commands in flight is treated like an idle one.
	Recovery time.Duration
}

// DefaultTunables returns the defaults of ESXi.
func DefaultTunables() Tunables {
	return Tunables{LoginTimeout: 5 * time.Second, LogoutTimeout: 15 * time.Second,
		NoopInterval: 15 * time.Second, NoopTimeout: 10 * time.Second, Recovery: 10 * time.Second}
}

// Validate checks that no timeout is negative, and that those that must be above zero are.
func (t Tunables) Validate() error {
	if t.LoginTimeout <= 0 || t.LogoutTimeout < 0 || t.NoopInterval < 0 || t.NoopInterval > 0 && t.NoopTimeout <= 0 ||
		t.Recovery < 0 {
		return fmt.Errorf("%w: timeouts must be above zero", ErrConfig)
	}
	return nil
}

// Tune changes the tunables of the server at once. The map own contains overrides for single initiators, keyed by iSCSI
// name (case-insensitive). Each call replaces the overrides of earlier calls.
func (s *Server) Tune(t Tunables, own map[string]Tunables) error {
	all := &tunablesSnapshot{all: t}
	if len(own) > 0 {
		all.perInitiator = make(map[string]*Tunables, len(own))
	}
	for name, o := range own {
		if err := o.Validate(); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		all.perInitiator[strings.ToLower(name)] = &o
	}
	if err := t.Validate(); err != nil {
		return err
	}
	s.tuned.Store(all)
	return nil
}

// tunablesSnapshot has the tunables of a server for all its initiators. It is never changed after it was stored.
type tunablesSnapshot struct {
	all          Tunables
	perInitiator map[string]*Tunables // by the initiator's name in lower case
}

// of returns the tunables for an initiator, whose name must be in lower case.
func (t *tunablesSnapshot) of(initiator string) *Tunables {
	if t.perInitiator != nil { // Usually perInitiator is nil. The check avoids a look-up for each batch of responses.
		if o := t.perInitiator[initiator]; o != nil {
			return o
		}
	}
	return &t.all
}

func (s *session) tunables() *Tunables { return s.srv.tuned.Load().of(s.port.initiator) }
