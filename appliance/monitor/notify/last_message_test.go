package notify

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/looptest"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

const formerAddress = "https://former"

// watchedReceiver is a world whose inbox has only what arrives at the first address of the receiver ops.
type watchedReceiver struct {
	*world
	notifier *Notifier
}

func newWatchedReceiver(t *testing.T, least string) watchedReceiver {
	w := newWorld(t)
	w.must(catalog.PutReceiver{Receiver: receiverAt(formerAddress, least)})

	n := New(Config{Cluster: node{w, "a"}, Sender: "a", Log: slog.New(slog.DiscardHandler),
		Send: func(ctx context.Context, r catalog.Receiver, m Message) error {
			if r.URL != formerAddress {
				return nil
			}

			return w.send(ctx, r, m)
		}})

	var work sync.WaitGroup
	work.Go(func() { looptest.Run(t.Context(), n.Loops()) })
	t.Cleanup(work.Wait)

	return watchedReceiver{w, n}
}

func receiverAt(address, least string) catalog.Receiver {
	return catalog.Receiver{Name: "ops", Form: "webhook", URL: catalog.Secret(address), MinLevel: least}
}

// change commits a command of the user boss, as a call does.
func (w watchedReceiver) change(command catalog.Body) {
	w.notifier.ExpectChange("ops")

	before := w.State()
	after, err := before.After(time.Now(), command)
	if err != nil {
		w.t.Fatal(err)
	}

	found := whatif.Protection{State: before, Facts: whatif.NoFacts{}}.Reductions(after)
	w.must(append(catalog.Batch{command}, requests.Announcement(before, "user boss", found)...))
}

func (w watchedReceiver) expectOneMessage(texts ...string) {
	w.t.Helper()

	w.mu.Lock()
	defer w.mu.Unlock()

	if len(w.inbox) != 1 || len(w.inbox[0].Items) != len(texts) {
		w.t.Fatalf("expected one message with the texts %q, got %+v", texts, w.inbox)
	}

	for i, text := range texts {
		if got := w.inbox[0].Items[i].Text; !strings.Contains(got, text) {
			w.t.Errorf("expected an item with %q, got %q", text, got)
		}
	}
}

func TestReceiverLearnsWhoHasRemovedOrChangedIt(t *testing.T) {
	for name, c := range map[string]struct {
		least   string
		command catalog.Body
	}{
		"removed":         {"warning", catalog.RemoveReceiver{Name: "ops"}},
		"a quiet one":     {"critical", catalog.RemoveReceiver{Name: "ops"}},
		"another address": {"warning", catalog.PutReceiver{Receiver: receiverAt("https://x", "info"), Change: true}},
		"a higher level":  {"info", catalog.PutReceiver{Receiver: receiverAt(formerAddress, "critical"), Change: true}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWatchedReceiver(t, c.least)
				w.change(c.command)
				wait(2 * time.Hour)
				w.expectOneMessage("user boss has reduced notifications")
			})
		})
	}
}

func TestLastMessageOutlastsLeadershipAndOutageOfReceiver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWatchedReceiver(t, "warning")
		w.set(func() { w.down = errors.New("the server is down") })
		w.event("disk-error", "it was not delivered yet")
		w.change(catalog.PutReceiver{Receiver: receiverAt("https://x", "warning"), Change: true})
		w.change(catalog.RemoveReceiver{Name: "ops"})
		w.set(func() { w.leads = "b" })

		wait(20 * time.Minute)
		w.set(func() { w.down = nil })
		wait(2 * time.Hour)

		w.expectOneMessage("it was not delivered yet", "receiver ops has another address")
	})
}

func TestLastMessageIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWatchedReceiver(t, "warning")
		w.set(func() { w.down = errors.New("the server is gone") })
		w.change(catalog.RemoveReceiver{Name: "ops"})
		wait(3 * time.Hour)

		w.set(func() {
			if w.tries != lastAttempts {
				t.Errorf("expected %d attempts, got %d", lastAttempts, w.tries)
			}
		})
	})
}
