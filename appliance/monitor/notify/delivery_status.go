package notify

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// DeliveryStatus is the result of the latest messages to a receiver, as far as this leader knows. A new leader knows
// only what the catalog has about it (Receiver.Reached). The zero value means that no message was sent yet.
type DeliveryStatus struct {
	Reached time.Time // when the latest message arrived; zero: none has arrived
	Failing time.Time // since when messages have failed to arrive; zero: the latest one arrived
	Err     error     // why the latest message failed
}

// deliveryRecord is a DeliveryStatus together with the receiver's settings with which the messages were sent. If an
// admin has changed the settings since, the DeliveryStatus is ignored.
type deliveryRecord struct {
	DeliveryStatus
	settings catalog.Receiver // the settings of the receiver at that time
}

// DeliveryStatusOf returns the result of the latest messages to a receiver with its present settings.
func (n *Notifier) DeliveryStatusOf(r catalog.Receiver) DeliveryStatus {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.deliveryStatusOf(r)
}

// deliveryStatusOf returns the result of the latest messages to a receiver with its present settings. The caller holds
// n.mu.
func (n *Notifier) deliveryStatusOf(r catalog.Receiver) DeliveryStatus {
	if k, ok := n.contacts[r.Name]; ok && reflect.DeepEqual(k.settings, settings(r)) {
		return k.DeliveryStatus
	}
	return DeliveryStatus{Reached: r.Reached}
}

// reachedEvery is the minimum time between two catalog commands that record that a receiver was reached.
const reachedEvery = 60 * minute

// SendTest sends a message to a receiver at once, and remembers whether it arrived (DeliveryStatusOf). Despite its
// name, it is also used for notifications and weekly reports.
func (n *Notifier) SendTest(ctx context.Context, r catalog.Receiver, m Message) error {
	m.ClusterName = n.Cluster.State().ClusterName
	err := n.Send(ctx, r, m)
	now := time.Now()
	n.mu.Lock()
	c := n.deliveryStatusOf(r)
	first := c.Failing.IsZero()
	switch {
	case err == nil:
		c = DeliveryStatus{Reached: now}
	case first:
		c.Failing, c.Err = now, err
	default:
		c.Err = err
	}
	n.contacts[r.Name] = deliveryRecord{c, settings(r)}
	n.mu.Unlock()
	if err != nil {
		n.recordFailedTrial(ctx, r)
	}
	switch {
	case err == nil && schedule.Age(r.Reached, now) >= reachedEvery:
		// If this catalog command fails, it is retried after the next message.
		note := catalog.SetReceiverReached{Name: r.Name, Added: r.Added, At: now.UTC()}
		if err := n.Cluster.Propose(ctx, note); err != nil {
			n.Log.Debug("a delivery to a receiver was not recorded", "receiver", r.Name, "err", err)
		}
	case err != nil && first:
		n.Log.Warn("a receiver of messages cannot be reached; it gets all events when it can be reached again",
			"receiver", r.Name, "err", err)
	}
	return err
}

// Warnings returns a warning for each receiver that could not be reached for a while.
func (n *Notifier) Warnings() (all []warning.Warning) {
	receivers := n.Cluster.State().Receivers
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(receivers)) {
		if c := n.deliveryStatusOf(receivers[name]); !c.Failing.IsZero() && time.Since(c.Failing) >= unreachableAfter {
			all = append(all, warning.ReceiverFails.About(warning.Receiver(name),
				warning.DeliveryFailure{Since: c.Failing, Error: singleLine(fault.ShortMessage(c.Err))}))
		}
	}
	return all
}

// recordFailedTrial records that a receiver which has never been reached does not work. Correcting it is then no
// reduction of protection.
func (n *Notifier) recordFailedTrial(ctx context.Context, tried catalog.Receiver) {
	r := n.Cluster.State().Receivers[tried.Name]
	if r.Trial != catalog.TrialPending || !reflect.DeepEqual(settings(r), settings(tried)) {
		return
	}

	// If this fails, it is retried after the next message.
	_ = n.Cluster.Propose(ctx, catalog.SetReceiverReached{Name: r.Name, Added: r.Added})
}
