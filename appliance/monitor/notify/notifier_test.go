package notify

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/looptest"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// world is a cluster of two nodes with one receiver. It applies commands to its catalog as a real node does.
type world struct {
	t *testing.T

	mu       sync.Mutex // guards what follows
	st       *catalog.State
	leads    string // the name of the node that leads; "": no node leads
	troubles []warning.Warning
	written  int // how many commands the notifiers have proposed

	inbox []Message
	tries int
	down  error  // the error of each attempt to send; nil: messages arrive
	hook  func() // called after each attempt to send
}

// node is a node of the world. It implements Cluster.
type node struct {
	*world
	name string
}

func (n node) Leads() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.leads == n.name
}

func (w *world) State() *catalog.State {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.st
}

func (n node) Propose(_ context.Context, b catalog.Body) error {
	if !n.Leads() {
		return errors.New("this node does not lead")
	}
	n.mu.Lock()
	n.written++
	n.mu.Unlock()
	return n.apply(b)
}

func (w *world) apply(b catalog.Body) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	entry, err := w.st.Encode(catalog.Command{Time: time.Now(), Body: b})
	if err != nil {
		return err
	}
	next, _, err := catalog.Apply(w.st, w.st.Index+1, entry)
	w.st = next
	return err
}

func (w *world) must(b catalog.Body) {
	w.t.Helper()
	if err := w.apply(b); err != nil {
		w.t.Fatalf("%T: %v", b, err)
	}
}

func (w *world) Health(context.Context) (Health, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return Health{Warnings: w.troubles, Words: health.Facts{State: w.st, Nodes: []health.Node{{Name: "node1",
		State: health.Alive}}}}, nil
}

func (w *world) send(_ context.Context, _ catalog.Receiver, m Message) error {
	w.mu.Lock()
	w.tries++
	down, hook := w.down, w.hook
	if down == nil || isUnconfirmed(down) {
		w.inbox = append(w.inbox, m)
	}
	w.mu.Unlock()
	if hook != nil {
		hook()
	}
	return down
}

func (w *world) set(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) event(kind string, texts ...string) {
	w.t.Helper()
	var all []catalog.Event
	for _, text := range texts {
		all = append(all, catalog.Event{Time: time.Now(), Kind: kind, Text: text})
	}
	w.must(catalog.AddEvents{Events: all})
}

// newWorld returns a cluster that node a leads.
func newWorld(t *testing.T) *world {
	w := &world{t: t, st: catalog.Empty(), leads: "a"}
	w.must(catalog.Bootstrap{Cluster: ids.NewCluster(), Lineage: ids.NewLineage(), Admin: make([]byte, 32)})
	w.must(catalog.PutNode{Node: catalog.Node{ID: ids.NewNode(), Name: "node1", Version: catalog.Version}})
	w.must(catalog.FinishUpgrade{To: catalog.Version})
	return w
}

// begin runs a Notifier on each of the nodes a and b.
func begin(t *testing.T, least string) *world {
	w := newWorld(t)
	w.must(catalog.PutReceiver{Receiver: catalog.Receiver{Name: "ops", Form: "webhook", URL: "https://x",
		MinLevel: least}})
	ctx, cancel := context.WithCancel(t.Context())
	var work sync.WaitGroup
	for _, name := range []string{"a", "b"} {
		n := New(Config{Cluster: node{w, name}, Sender: name, Log: slog.New(slog.DiscardHandler), Send: w.send})
		work.Go(func() { looptest.Run(ctx, n.Loops()) })
	}
	t.Cleanup(func() { cancel(); work.Wait() })
	return w
}

// got returns how many events the receiver was told of.
func (w *world) got() (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range w.inbox {
		for _, i := range m.Items {
			n += i.Count
		}
	}
	return n
}

// wait lets the time d pass on the test's virtual clock, and then waits until all goroutines are idle.
func wait(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// TestFlood: 10,000 events within a minute lead to few messages and few writes. The receiver is told of all of them,
// although the event log keeps only 2,000.
func TestFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, "warning")
		for i := range 500 {
			var texts []string
			for j := range 20 {
				texts = append(texts, fmt.Sprint("sector ", 20*i+j))
			}
			w.event("disk-error", texts...)
			w.event("volume-served", "that interests nobody")
			time.Sleep(120 * time.Millisecond)
		}
		wait(20 * time.Minute)
		if n := w.got(); n != 10_000 {
			t.Errorf("the receiver was told of %d events", n)
		}
		if len(w.inbox) > 4 || w.written > 40 {
			t.Errorf("%d messages, %d writes", len(w.inbox), w.written)
		}
		last := w.inbox[len(w.inbox)-1]
		if text := last.Text(); len(text) > 4000 || !strings.Contains(text, "sector 9999") {
			t.Errorf("%s", text)
		}

		// While new events keep coming, messages become rare.
		had := len(w.inbox)
		for range 4 * 60 {
			w.event("disk-error", "again")
			time.Sleep(30 * time.Second)
		}
		wait(maxGap)
		if n := len(w.inbox) - had; n > 13 || w.got() != 10_000+4*60 {
			t.Errorf("%d messages in two hours, %d events", n, w.got())
		}

		// Events that the receiver does not want cause no writes.
		before := w.written
		for range 500 {
			w.event("volume-served", "")
			time.Sleep(time.Second)
		}
		wait(5 * time.Minute)
		if w.written != before {
			t.Errorf("%d writes for what nobody wants to hear", w.written-before)
		}
	})
}

// TestReceiverOffline: a receiver that is out of reach for a day gets all events in one message afterwards. Until then
// a warning says that it is out of reach.
func TestReceiverOffline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, "warning")
		n := New(Config{Cluster: node{w, "c"}, Sender: "c", Log: slog.New(slog.DiscardHandler), Send: w.send})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go looptest.Run(ctx, n.Loops())
		ops := func() DeliveryStatus { return n.DeliveryStatusOf(w.State().Receivers["ops"]) }
		if c := ops(); c != (DeliveryStatus{}) {
			t.Errorf("nobody has tried it: %+v", c)
		}
		w.set(func() { w.leads, w.down = "c", errors.New("no route\r\nto host") })
		for i := range 24 {
			w.event("disk-error", fmt.Sprint("hour ", i))
			wait(time.Hour)
			if all := warning.Texts(n.Warnings()); len(all) != 1 || !strings.Contains(all[0], "receiver ops ") ||
				strings.Contains(all[0], "\n") {
				t.Fatalf("%q", all)
			}
		}
		if w.tries > 200 || w.written > 200 {
			t.Errorf("%d tries, %d writes", w.tries, w.written)
		}
		w.set(func() { w.down = nil })
		wait(maxRetry)
		if len(w.inbox) != 1 || w.got() != 24 || len(n.Warnings()) != 0 {
			t.Fatalf("%d messages of %d events, %v", len(w.inbox), w.got(), n.Warnings())
		}
		if c := ops(); c.Err != nil || !c.Failing.IsZero() || time.Since(c.Reached) > maxRetry {
			t.Errorf("%+v", c)
		}
		// After a change of the settings, the next attempt is made at once.
		w.set(func() { w.down = errors.New("password") })
		w.event("disk-error", "again")
		wait(3 * time.Hour)
		if c := ops(); c.Err == nil || c.Failing.IsZero() || c.Reached.IsZero() {
			t.Errorf("%+v", c)
		}
		w.set(func() { w.down = nil })
		w.must(catalog.PutReceiver{Change: true, Receiver: catalog.Receiver{Name: "ops", Form: "webhook",
			URL: "https://y", MinLevel: "warning"}})
		wait(batchDelay + 3*time.Second)
		if len(w.inbox) != 2 {
			t.Fatal("nobody has tried the new settings")
		}
		// As soon as a test message has arrived, the receiver gets the events that it lacks.
		w.set(func() { w.down = errors.New("password") })
		w.event("disk-error", "once more")
		wait(3 * time.Hour)
		w.set(func() { w.down = nil })
		if err := n.SendTest(ctx, w.State().Receivers["ops"], Message{ID: "test"}); err != nil {
			t.Fatal(err)
		}
		wait(batchDelay + 3*time.Second)
		if len(w.inbox) != 4 || w.inbox[3].Items[0].Text != "once more" {
			t.Fatalf("%+v", w.inbox[2:])
		}
	})
}

// TestNeverAnswers: a receiver that takes messages but never confirms them is still told of new events.
func TestNeverAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, "warning")
		w.set(func() { w.down = unconfirmedError{errors.New("no answer")} })
		w.event("disk-error", "one")
		wait(time.Minute)
		w.event("pool-full", "two")
		wait(time.Hour)
		last := w.inbox[len(w.inbox)-1]
		if text := last.Text(); !strings.Contains(text, "one") || !strings.Contains(text, "two") ||
			w.inbox[0].ID != w.inbox[1].ID || last.ID == w.inbox[0].ID || w.tries > 20 {
			t.Errorf("%d tries, the last one of: %s", w.tries, text)
		}
	})
}

// TestLeaderDies: the leader dies after a message has arrived, but before the catalog has recorded that. The next
// leader sends the same message under the same id, and the newer event in a message of its own. A leader that knows of
// the delivery repeats nothing.
func TestLeaderDies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, "warning")
		w.event("disk-error", "one")
		w.set(func() { w.hook = func() { w.set(func() { w.leads, w.hook = "", nil }) } })
		wait(time.Minute)
		w.event("disk-error", "two")
		w.set(func() { w.leads = "b" })
		wait(10 * time.Minute)
		if len(w.inbox) != 3 {
			t.Fatalf("%d messages", len(w.inbox))
		}
		a, b, c := w.inbox[0], w.inbox[1], w.inbox[2]
		if a.ID != b.ID || len(b.Items) != 1 || a.Items[0] != b.Items[0] || b.Sender != "b" {
			t.Errorf("%+v\n%+v", a, b)
		}
		if c.ID == a.ID || len(c.Items) != 1 || c.Items[0].Text != "two" {
			t.Errorf("%+v", c)
		}
		w.set(func() { w.leads = "a" })
		wait(time.Hour)
		if len(w.inbox) != 3 {
			t.Errorf("%d messages after a leader that knew of all", len(w.inbox))
		}
		if at := w.State().Receivers["ops"].Reached; at.IsZero() {
			t.Error("the next leader does not know that the receiver was reached")
		}
	})
}

// TestUnconfirmed: a message whose confirmation was lost is sent again unchanged, until it is confirmed.
func TestUnconfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, "warning")
		w.set(func() { w.down = unconfirmedError{errors.New("timeout")} })
		w.event("disk-error", "one")
		wait(15 * time.Second)
		w.event("disk-error", "two")
		wait(time.Minute)
		w.set(func() { w.down = nil })
		wait(5 * time.Minute)
		for i, m := range w.inbox[:len(w.inbox)-1] {
			if m.ID != w.inbox[0].ID || len(m.Items) != 1 {
				t.Errorf("try %d: %+v", i, m)
			}
		}
		if last := w.inbox[len(w.inbox)-1]; len(w.inbox) < 3 || last.Items[0].Text != "two" {
			t.Errorf("%+v", last)
		}
	})
}

// TestRestartNotifiesNobody: people are not told of a node that is offline for a few minutes, as during a restart. If
// it stays offline, they get one message about the node and all volumes that lack a replica, and one when it is back,
// even if the leader has changed.
func TestRestartNotifiesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, "warning")
		away := []warning.Warning{warning.NodeOffline.About(warning.Node("node1"), warning.Absence{})}
		for i := range 20 {
			away = append(away, inSync(fmt.Sprint("v", i), 1))
		}
		for _, kind := range []string{"took-over", "node-fenced", "members-removed", "resync-started", "resync-done"} {
			w.event(kind, "a restart")
		}
		for range 3 {
			w.set(func() { w.troubles = away })
			wait(4 * time.Minute)
			w.set(func() { w.troubles = nil })
			wait(2 * time.Minute)
		}
		if len(w.inbox) != 0 || len(w.st.Alarms) != 0 {
			t.Fatalf("%+v", w.inbox)
		}

		w.set(func() { w.troubles = away })
		wait(10 * time.Minute)
		if len(w.inbox) != 1 || len(w.inbox[0].Items) != 2 || len(w.st.Alarms) != 21 {
			t.Fatalf("%+v, %d alarms", w.inbox, len(w.st.Alarms))
		}
		if m := w.inbox[0]; m.Items[0].Node != "node1" || m.Title != "Node node1 is offline (and 1 more)" {
			t.Errorf("%+v", m)
		}
		w.set(func() { w.troubles = nil })
		wait(clearDelay / 2)
		w.set(func() { w.leads, w.troubles = "b", away })
		wait(time.Hour)
		if len(w.inbox) != 1 {
			t.Fatalf("another leader tells it again: %+v", w.inbox[1])
		}
		w.set(func() { w.troubles = nil })
		wait(3 * time.Minute)
		if len(w.inbox) != 2 || w.inbox[1].Items[0].Kind != over || !strings.HasPrefix(w.inbox[1].Title,
			"resolved: node node1 is online again") {
			t.Fatalf("%+v", w.inbox)
		}
	})
}
