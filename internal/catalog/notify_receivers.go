package catalog

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/fault"
)

// This file has the receivers of notifications about events and warnings, and how far the delivery to each one has
// come. Package notify explains why no event is lost.

// Limits of receivers.
const (
	MaxReceivers = 16
	maxMissed    = 64 // how many kinds of events a receiver's summary distinguishes
	// OtherKinds is the kind under which a summary of missed events counts all kinds that exceed maxMissed.
	OtherKinds = "other"
)

// ErrNoReceiver is returned for a receiver that does not exist, or that was replaced by another one with its name.
var ErrNoReceiver = fault.New(fault.NotFound, "no such receiver", "pmsapp notify list shows them")

// Receiver is a destination for notifications about events and warnings: a mailbox, or an address that accepts them
// by HTTP.
type Receiver struct {
	Name     string      `json:"Name"`
	Form     string      `json:"Form"`             // "mail", "webhook", "slack", "ntfy" or "matrix"
	URL      Secret      `json:"URL"`              // smtp://, smtps://, http:// or https://; it may have secrets
	From     string      `json:"From,omitempty"`   // of mail
	To       string      `json:"To,omitempty"`     // a mailbox, or a room
	User     string      `json:"User,omitempty"`   // for the mail server
	Secret   SecretBytes `json:"Secret,omitempty"` // a password, a token, or the key that signs
	CA       []byte      `json:"CA,omitempty"`     // the trusted certificates (PEM); empty: those of the system
	MinLevel string      `json:"Least"`            // the lowest level that is delivered

	// TokenURL is the server that gives access tokens for a mail server (OAuth 2); empty: Secret is a password. If it
	// is set, ClientID and Secret are those of a registered application, and Refresh is a refresh token, if one is
	// needed.
	TokenURL string      `json:"TokenURL,omitempty"`
	ClientID string      `json:"ClientID,omitempty"`
	Refresh  SecretBytes `json:"Refresh,omitempty"`

	Weekly bool `json:"Weekly,omitempty"` // it gets a report each week, even if the cluster is healthy

	// Added is the index of the command that added the receiver. It distinguishes receivers that had the same name at
	// different times.
	Added uint64 `json:"Added"`
	// Delivered is the log index up to which the receiver has got all events. Until is the log index of the last event
	// in the message that is being sent. They are equal while no message is in progress.
	Delivered uint64 `json:"Told"`
	Until     uint64 `json:"Until"`
	// Missed and Later summarize events that have left the event log before the receiver got them. Missed belongs to
	// the message in progress, Later to the one after it. The slices are never changed in place.
	Missed []MissedEvents `json:"Missed,omitempty"`
	Later  []MissedEvents `json:"Later,omitempty"`
	// Reached is when a message last arrived, by the clock of the leader at that time. It is recorded only once in a
	// while (SetReceiverReached). It is zero if no message has arrived since the settings were changed, or if the
	// upgrade is not finished.
	Reached time.Time `json:"Reached,omitzero"`
	// Trial is set until the first message has arrived, with any settings.
	Trial ReceiverTrial `json:"Trial,omitempty"`
	// Report is the latest weekly report. It is zero unless Weekly is set.
	Report WeeklyReport `json:"Report,omitzero"`
}

// ReceiverTrial says what is known of a receiver that no message has reached yet.
type ReceiverTrial string

// These are the states of a trial.
const (
	TrialPending ReceiverTrial = "pending" // no message has been tried with the present settings
	TrialFailed  ReceiverTrial = "failed"  // one has been tried, and has not arrived
)

// MissedEvents summarizes the events of one kind that have left the event log.
type MissedEvents struct {
	Kind    string    `json:"Kind"`              // the kind of the events
	Warning string    `json:"Warning,omitempty"` // the kind of the warnings that began or ended
	Count   int       `json:"Count"`
	First   time.Time `json:"First"`
	Last    time.Time `json:"Last"`
	Text    string    `json:"Text"` // the text of the latest event
}

type (
	// PutReceiver adds a receiver, which gets all events from then on. With Change it changes the settings of an
	// existing receiver, which still gets every event once.
	PutReceiver struct {
		Receiver Receiver `json:"Receiver"` // the fields after Weekly are ignored
		Change   bool     `json:"Change"`
	}
	// RemoveReceiver removes a receiver. Events that were not delivered to it yet are dropped.
	RemoveReceiver struct {
		Name string `json:"Name"`
	}
	// RecordDelivery records that a receiver has got everything up to Delivered, and that its next message contains all
	// events up to Until. It is committed before that message is sent, so a new leader sends the same message again,
	// with the same id.
	RecordDelivery struct {
		Name      string `json:"Name"`
		Added     uint64 `json:"Added"`
		Delivered uint64 `json:"Told"`
		Until     uint64 `json:"Until"`
	}
	// SetReceiverReached records when a message arrived at a receiver, so that a new leader can show it. Without
	// a time it records that a message has failed, which matters only during the receiver's trial.
	SetReceiverReached struct {
		Name  string    `json:"Name"`
		Added uint64    `json:"Added"`
		At    time.Time `json:"At"`
	}
)

func (b PutReceiver) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.putReceiver(b)
}

func (b RemoveReceiver) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.removeReceiver(b.Name)
}

func (b RecordDelivery) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.recordDelivery(b)
}

func (b SetReceiverReached) apply(s *State, _ Command) (Result, error) {
	r, ok := s.Receivers[b.Name]
	if !ok || r.Added != b.Added {
		return Result{}, ErrNoReceiver
	}
	switch {
	case !b.At.IsZero():
		r.Reached, r.Trial = b.At, ""
	case r.Trial == TrialPending:
		r.Trial = TrialFailed
	}
	s.setReceiver(r)
	return Result{}, nil
}

// MinVersion is the first catalog version that supports all settings of a receiver.
func (r Receiver) MinVersion() int {
	if r.Weekly || r.Report != (WeeklyReport{}) {
		return WeeklySince
	}
	if r.TokenURL != "" || r.ClientID != "" || len(r.Refresh) > 0 {
		return oauthSince
	}
	return NotifySince
}

func (s *State) putReceiver(b PutReceiver) error {
	r := b.Receiver
	switch {
	case r.Name == "" || len(r.Name) > 63:
		return invalid("a receiver's name cannot have %d bytes", len(r.Name))
	case r.Form == "" || r.URL == "" || len(r.Form)+len(r.URL)+len(r.From)+len(r.To)+len(r.User)+
		len(r.MinLevel) > 8<<10,
		len(r.TokenURL)+len(r.ClientID) > 8<<10, len(r.Secret) > 8<<10, len(r.Refresh) > 8<<10, len(r.CA) > 256<<10:
		return invalid("receiver %s has no form or address, or a setting that is too long", r.Name)
	}
	old, had := s.Receivers[r.Name]
	switch {
	case had && !b.Change:
		return fmt.Errorf("a receiver named %s: %w", r.Name, ErrNameTaken)
	case !had && b.Change:
		return ErrNoReceiver
	case !had && len(s.Receivers) >= MaxReceivers:
		return fmt.Errorf("%w receivers: at most %d are allowed", ErrLimit, MaxReceivers)
	case !had:
		old = Receiver{Added: s.Index, Delivered: s.Index, Until: s.Index}
	}
	r.Added, r.Delivered, r.Until, r.Missed, r.Later = old.Added, old.Delivered, old.Until, old.Missed, old.Later
	r.Reached = time.Time{} // it was reached with the former settings
	r.Trial = ""
	if old.Trial != "" || !had && s.Upgraded >= receiverTrialSince {
		r.Trial = TrialPending
	}
	r.Report = WeeklyReport{}
	if r.Weekly {
		r.Report = old.Report
	}
	s.setReceiver(r)
	return nil
}

func (s *State) removeReceiver(name string) error {
	if _, ok := s.Receivers[name]; !ok {
		return ErrNoReceiver
	}
	s.Receivers = maps.Clone(s.Receivers)
	delete(s.Receivers, name)
	return nil
}

func (s *State) recordDelivery(b RecordDelivery) error {
	r, ok := s.Receivers[b.Name]
	switch {
	case !ok || r.Added != b.Added:
		return ErrNoReceiver
	case r.Delivered == b.Delivered && r.Until == b.Until:
		return nil
	case b.Delivered != r.Delivered && b.Delivered != r.Until || b.Until < r.Until:
		return invalid("receiver %s was notified up to %d, with a message up to %d", r.Name, r.Delivered, r.Until)
	}
	if b.Delivered != r.Delivered { // the message has arrived
		r.Missed = nil
	}
	if b.Until > r.Until {
		for _, m := range r.Later {
			r.Missed = addMissed(r.Missed, m)
		}
		r.Later = nil
	}
	r.Delivered, r.Until = b.Delivered, b.Until
	s.setReceiver(r)
	return nil
}

func (s *State) setReceiver(r Receiver) {
	s.Receivers = maps.Clone(s.Receivers)
	if s.Receivers == nil {
		s.Receivers = map[string]Receiver{}
	}
	s.Receivers[r.Name] = r
}

// withMissed returns the receiver updated for events that were evicted from the event log (the parameter gone). Those
// that it has not got yet are summarized in its field Missed or Later.
func (r Receiver) withMissed(gone []Event) Receiver {
	for _, e := range gone {
		m := MissedEvents{Kind: e.Kind, Warning: e.Warning, Count: 1, First: e.Time, Last: e.Time, Text: e.Text}
		switch {
		case e.Index <= r.Delivered:
		case e.Index <= r.Until:
			r.Missed = addMissed(r.Missed, m)
		default:
			r.Later = addMissed(r.Later, m)
		}
	}
	return r
}

// addMissed returns a copy of a summary of missed events, with m merged into it. The kinds stay in the order of their
// first occurrence.
func addMissed(all []MissedEvents, m MissedEvents) []MissedEvents {
	at := func() int {
		return slices.IndexFunc(all, func(o MissedEvents) bool { return o.Kind == m.Kind && o.Warning == m.Warning })
	}
	i := at()
	if i < 0 && len(all) >= maxMissed-1 {
		m.Kind, m.Warning = OtherKinds, ""
		i = at()
	}
	if i < 0 {
		return append(slices.Clip(all), m)
	}
	all = slices.Clone(all)
	all[i].Count += m.Count
	all[i].Last, all[i].Text = m.Last, m.Text
	return all
}
