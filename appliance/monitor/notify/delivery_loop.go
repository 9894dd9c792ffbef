package notify

import (
	"context"
	"reflect"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// deliveryLoop sends one receiver its messages. It follows the write-ahead protocol that DESIGN.md explains. Before it
// sends a message, it records in the catalog which events the message contains. It sends the next message only after
// the catalog has recorded that the previous one arrived.
type deliveryLoop struct {
	*Notifier
	pace         rateLimiter      // says when the next message is due
	unconfirmed  bool             // the message up to Receiver.Until may have arrived, so it is sent again unchanged
	seen         uint64           // the log index up to which the events were scanned; 0: scan again
	more         bool             // whether the scanned events include some that the receiver is to get
	urgent       bool             // whether one of these events is critical, or reports a new kind of problem
	lastSettings catalog.Receiver // the receiver's settings at the last step
}

// step sends the next message to the receiver, if it is due.
func (s *deliveryLoop) step(ctx context.Context, r catalog.Receiver) {
	st := s.Cluster.State()
	// if an admin has changed the receiver's settings, reset the backoff: the new ones may work at once
	if set := settings(r); !reflect.DeepEqual(set, s.lastSettings) {
		s.lastSettings, s.seen, s.pace = set, 0, rateLimiter{}
	}
	if s.pace.tries > 0 && s.DeliveryStatusOf(r).Failing.IsZero() { // a test message has arrived since
		s.pace = rateLimiter{}
	}
	newest := r.Until
	if len(st.Events) > 0 {
		newest = max(newest, st.Events[len(st.Events)-1].Index)
	}
	if newest != s.seen {
		next := r
		next.Until, next.Missed = newest, slices.Concat(r.Missed, r.Later)
		m := compose(st, next, s.Sender)
		s.seen, s.more = newest, len(m.Items) > 0
		s.urgent = m.Level == Critical || s.pace.hasNew(time.Now(), topicsOf(m.Items))
	}
	now := time.Now()
	switch {
	case s.unconfirmed: // a new leader resends the message at once; later attempts back off exponentially
		if s.pace.tries > 0 && !s.pace.due(now, true, s.urgent) {
			return
		}
	case !s.pace.due(now, s.more, s.urgent):
		if !s.more && (r.Until > r.Delivered || len(r.Missed)+len(r.Later) > 0 ||
			len(eventsAfter(st.Events, r.Delivered)) > maxSkipped) {
			s.skip(ctx, r, newest)
		}
		return
	case newest > r.Until:
		if s.recordDelivered(ctx, r, r.Delivered, newest) != nil {
			return
		}
		var still bool
		if r, still = s.Cluster.State().Receivers[r.Name]; !still {
			return
		}
	}
	s.deliver(ctx, r)
}

// settings returns a copy of r without its delivery progress, so that only the fields that an admin sets remain.
func settings(r catalog.Receiver) catalog.Receiver {
	r.Delivered, r.Until, r.Missed, r.Later, r.Reached = 0, 0, nil, nil, time.Time{}
	r.Report, r.Trial = catalog.WeeklyReport{}, ""
	return r
}

// maxSkipped is how many unwanted events may accumulate after a receiver's position in the event log
// (Receiver.Delivered) before the position is advanced past them. Advancing it for each event would cost too many
// writes to the catalog.
const maxSkipped = catalog.MaxEvents / 2

// skip moves a receiver's position in the log past events that the receiver does not want.
func (s *deliveryLoop) skip(ctx context.Context, r catalog.Receiver, to uint64) {
	if to > r.Until && s.recordDelivered(ctx, r, r.Delivered, to) != nil {
		return
	}
	st := s.Cluster.State()
	if r = st.Receivers[r.Name]; len(compose(st, r, s.Sender).Items) > 0 {
		s.seen = 0 // events have left the log meanwhile, and their summary is to be sent
		return
	}
	s.recordDelivered(ctx, r, to, to)
}

// recordDelivered stores a receiver's delivery progress in the catalog, as two indexes of the event log. The parameter
// delivered is the index up to which the receiver has got all events. The parameter until is the index of the last
// event in its next message.
func (s *deliveryLoop) recordDelivered(ctx context.Context, r catalog.Receiver, delivered, until uint64) error {
	err := s.Cluster.Propose(ctx, catalog.RecordDelivery{Name: r.Name, Added: r.Added, Delivered: delivered,
		Until: until})
	if err != nil {
		s.Log.Debug("the progress of deliveries to a receiver was not recorded", "receiver", r.Name, "err", err)
	}
	return err
}

// maxResends is how many times a message is repeated unchanged because its delivery was not acknowledged. After these
// attempts the next message also includes the newer events. Otherwise a receiver that gets messages but never
// acknowledges them would not hear of anything new.
const maxResends = 5

// deliver sends the message with the events after r.Delivered and up to r.Until. If it arrives, deliver records that.
func (s *deliveryLoop) deliver(ctx context.Context, r catalog.Receiver) {
	m := compose(s.Cluster.State(), r, s.Sender)
	if len(m.Items) > 0 {
		s.explain(ctx, &m)
		if err := s.SendTest(ctx, r, m); err != nil {
			s.unconfirmed = (s.unconfirmed || isUnconfirmed(err)) && s.pace.tries < maxResends
			s.pace.failed(time.Now())
			return
		}
		s.Log.Info("a receiver was notified", "receiver", r.Name, "message", m.ID, "items", len(m.Items))
		s.pace.arrived(time.Now())
		s.pace.note(time.Now(), topicsOf(m.Items))
	}
	s.unconfirmed, s.seen = false, 0
	for s.recordDelivered(ctx, r, r.Until, r.Until) != nil && ctx.Err() == nil && s.Cluster.Leads() {
		select { // until that is recorded, the message would be sent again
		case <-ctx.Done():
		case <-time.After(checkEvery):
		}
		if now, ok := s.Cluster.State().Receivers[r.Name]; !ok || now.Added != r.Added {
			return
		}
	}
}
