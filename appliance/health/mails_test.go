package health

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/base/looptest"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/appliance/monitor/notify"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// mailbox runs the real notifier for a site in virtual time, and has the messages that it sends. It implements
// notify.Cluster.
type mailbox struct {
	t *testing.T

	mu     sync.Mutex // guards what follows
	site   *site
	health notify.Health // of the site after its latest change
	inbox  []notify.Message
}

func newMailbox(t *testing.T, s *site) *mailbox {
	b := &mailbox{t: t, site: s}
	b.judge(s.facts())
	if err := b.Propose(t.Context(), catalog.PutReceiver{Receiver: catalog.Receiver{Name: "admin", Form: "webhook",
		URL: "https://x", MinLevel: "info"}}); err != nil {
		t.Fatal(err)
	}
	n := notify.New(notify.Config{Cluster: b, Sender: s.node(0).Name, Log: slog.New(slog.DiscardHandler),
		Send: func(_ context.Context, _ catalog.Receiver, m notify.Message) error {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.inbox = append(b.inbox, m)
			return nil
		}})
	var work sync.WaitGroup
	work.Go(func() { looptest.Run(t.Context(), n.Loops()) })
	t.Cleanup(work.Wait)
	synctest.Wait()
	return b
}

// Leads is false only while a walk through a repair has no leader. Other tests want to see the mail of each warning.
func (b *mailbox) Leads() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.site.t == nil || b.site.Leading
}

func (b *mailbox) State() *catalog.State {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.site.State
}

func (b *mailbox) Propose(_ context.Context, body catalog.Body) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	st := b.site.State
	entry, err := st.Encode(catalog.Command{Time: time.Now(), Body: body})
	if err == nil {
		b.site.State, _, err = catalog.Apply(st, st.Index+1, entry)
	}
	if _, isAboutAlarms := body.(catalog.SetAlarms); isAboutAlarms { // some rules depend on what was notified
		b.judge(b.site.Facts)
	}
	return err
}

func (b *mailbox) Health(context.Context) (notify.Health, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.health, nil
}

// judge evaluates the site as package admin does.
func (b *mailbox) judge(f Facts) {
	f.FormerDiskNames = f.DiskNames()
	b.site.FormerDiskNames = f.FormerDiskNames
	all := Warnings(f)
	b.health = notify.Health{Warnings: all, Problems: f.Judge(all).Problems, Words: f}
}

// after changes the site, and waits for longer than any warning is held back. It returns the messages and the texts of
// the events of that time, and checks what holds for all of them.
func (b *mailbox) after(change func(*site)) (mails []notify.Message, logged []string) {
	b.t.Helper()
	b.mu.Lock()
	had := len(b.site.State.Events)
	change(b.site)
	b.judge(b.site.facts())
	b.inbox = nil
	b.mu.Unlock()
	time.Sleep(35 * time.Minute) // the longest delay of a warning, and the longest pause between messages
	synctest.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.site.State.Events[had:] {
		text := events.TextWithGuest(e, events.Named(b.site.State, e, b.health.Words))
		if logged = append(logged, text); strings.Contains(text, "/dev/") {
			b.t.Errorf("an event has the path of a device: %s", text)
		}
	}
	for _, m := range b.inbox {
		b.check(m)
	}
	return b.inbox, logged
}

// compareCatalogs begins or ends the alarm that only a comparison of the catalogs changes. The caller holds mu.
func (b *mailbox) compareCatalogs(differ bool) {
	st, words := b.site.State, func() notify.Words { return b.site.facts() }

	var odd []warning.Warning
	equal := []warning.Warning{warning.CatalogDiffers.About(warning.Node(b.site.node(1).Name), warning.None{})}
	if differ {
		odd, equal = equal, nil
	}

	change, isNeeded := notify.SetAlarmsNow(st, words, odd, equal, time.Now())
	if !isNeeded {
		return
	}

	var err error
	if b.site.State, err = st.After(time.Now(), change); err != nil {
		b.t.Fatal(err)
	}
}

// check makes sure that a message has good news or a report, and that each report of a warning says what the
// headline says.
func (b *mailbox) check(m notify.Message) {
	b.t.Helper()
	text := m.Text()
	if len(m.Reports)+len(m.Resolved) == 0 || strings.Contains(m.Title, "/dev/") || strings.Contains(text, "%!") {
		b.t.Errorf("%s\n%s", m.Title, text)
	}
	for _, r := range m.Reports {
		isPresent := slices.ContainsFunc(b.health.Problems, func(p *warning.Problem) bool {
			return p.Text == r.Text && p.Do == r.Todo && p.Command == r.Command &&
				strings.HasSuffix(r.Manual, "#warning-"+string(p.Cause.Kind))
		})
		isEvent := strings.Contains(r.Manual, "#event-") // an event has its own guidance, and no problem
		for _, part := range []string{r.Text, r.Effect, r.Todo, r.Link, r.Manual} {
			if !isPresent && !isEvent || part == "" || !strings.Contains(text, part) {
				b.t.Fatalf("this lacks an effect, the headline's next step or a link: %+v\n%s", r, text)
			}
		}
	}
}

// TestEveryWarningIsMailed: each kind of warning leads to a message with its effect, its next step and links, and its
// end to good news.
func TestEveryWarningIsMailed(t *testing.T) {
	mailed := map[string]bool{}
	for _, c := range allStates() {
		synctest.Test(t, func(t *testing.T) {
			s := realSite()
			c.change(s)
			isOdd := slices.ContainsFunc(s.Nodes, func(n Node) bool { return warning.HasOddCatalog(s.State, n.ID) })
			if isOdd {
				s.State.Alarms = nil // The comparison below begins it.
			}
			if s.State.Cluster.IsZero() || len(s.State.Alarms) > 0 { // nothing can be sent, or it was sent before
				return
			}
			b := newMailbox(t, s)
			mails, _ := b.after(func(s *site) {
				if isOdd {
					b.compareCatalogs(true)
				}
			})
			for _, m := range mails {
				for _, i := range m.Items {
					mailed[i.Kind+" "+i.Warning] = len(m.Reports) > 0
				}
			}
			mails, _ = b.after(func(s *site) {
				old := s.State
				*s = *realSite()
				for i := range 2 { // without a forecast the former one would stay
					s.pool(i).Growth, s.pool(i).DaysLeft = new(int64(0)), new(int64(-1))
				}
				s.State.Index, s.State.Alarms, s.State.Events, s.State.Receivers = old.Index, old.Alarms, old.Events,
					old.Receivers
				b.compareCatalogs(false)
			})
			for _, m := range mails {
				if !strings.HasPrefix(m.Title, "resolved: ") || !strings.HasPrefix(m.Text(), "Good news:") ||
					strings.Contains(m.Text(), "pmsapp ") {
					t.Errorf("%s: this is no good news: %s\n%s", c.name, m.Title, m.Text())
				}
				for _, i := range m.Items {
					mailed[i.Kind+" "+i.Warning] = true
				}
			}
		})
	}
	for _, row := range warning.Table() {
		if k := row.Kind; !strings.HasSuffix(k.Effect(), ".") || k.Resolved("it") == "" {
			t.Errorf("the kind %s needs its effect and its good news in its row", k)
		}
		if k := string(row.Kind); !mailed["warning "+k] || !mailed["warning-over "+k] {
			t.Errorf("no message reports the beginning and the end of a warning of the kind %s", k)
		}
	}
}

// TestGoodNewsIsTrue: a warning that ends because its subject is gone, or out of reach, is not told as a recovery.
func TestGoodNewsIsTrue(t *testing.T) {
	offline := warning.NodeOffline.About(warning.Node(nodeB), warning.Absence{})
	full := warning.PoolFull.About(warning.Pool(realDisk, nodeB), warning.FreeSpace{})
	degraded := warning.ReplicaMissing.About(warning.Volume("vm1"), warning.Copies{Cause: warning.CopyBehind})
	for _, c := range []struct {
		ended  warning.Warning
		change func(*site)
		want   string
	}{
		{offline, func(*site) {}, "is online again"},
		{offline, mishaps()["node"], "is no longer raised"},
		{offline, func(s *site) { s.Nodes = s.Nodes[:1] }, "is removed from the cluster"},
		{full, func(*site) {}, "is no longer almost full"},
		{full, mishaps()["node"], "is no longer raised"},
		{full, mishaps()["disk"], "is no longer raised"},
		{degraded, func(*site) {}, "is no longer degraded"},
		{degraded, mishaps()["node"], "is no longer raised"},
		{degraded, func(s *site) { s.Volumes = nil }, "is deleted or renamed"},
		{warning.ConnectorSilent.About(warning.Connector("w"), warning.ConnectorSilence{}), func(*site) {},
			"is removed from the cluster"},
	} {
		s := realSite()
		s.volume("vm1", InSync, InSync)
		c.change(s)
		if got := s.facts().GoodNews(c.ended); !strings.HasSuffix(got, c.want) {
			t.Errorf("%q does not end with %q", got, c.want)
		}
	}
}
