package monitor

import (
	"archive/zip"
	"bytes"
	"errors"
	"io/fs"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// TestIO: the counters of a volume go on when another node begins to serve it, and stay when that node dies. What the
// node had counted earlier is not added.
func TestIO(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		writes := func(n *node, bytes int64) {
			n.cfg.Counts.Of(s.vm.ID).Done(&block.Request{Op: block.Write, Len: bytes}, time.Millisecond)
		}
		has := func(want int64) {
			t.Helper()
			time.Sleep(time.Second)
			got, err := s.on[0].IO(t.Context())
			if err != nil || len(got.Volumes) != 1 || got.Volumes[0].Write.Bytes != want {
				t.Fatalf("want %d bytes: %+v, %v", want, got, err)
			}
		}
		writes(s.on[1], 1000)
		writes(s.on[0], 1)
		has(1)
		s.serveOn(s.on[1])
		has(1)
		writes(s.on[1], 20)
		has(21)
		s.Nodes[1].Kill()
		has(21)
	})
}

// TestTrace: the node that serves a volume traces it, for one caller at a time, and leaves no trace running.
func TestTrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		leader, server := s.on[0], s.on[1]
		s.serveOn(server)
		if _, err := leader.Trace(t.Context(), "vm1", maxTrace+1); !errors.Is(err, api.ErrInvalid) {
			t.Error("a trace that is too long:", err)
		}
		begun := time.Now()
		got, err := leader.Trace(t.Context(), "vm1", 0)
		if err != nil || got.Volume != "vm1" || time.Since(begun) != defaultTrace*time.Second ||
			leader.open.traces != 0 || server.open.traces != 1 {
			t.Errorf("%+v, %v after %v", got, err, time.Since(begun))
		}
		first := make(chan error)
		go func() {
			_, err := leader.Trace(t.Context(), "vm1", maxTrace)
			first <- err
		}()
		synctest.Wait()
		if _, err := leader.Trace(t.Context(), "vm1", 1); !errors.Is(err, api.ErrConflict) || server.traced == nil {
			t.Error("a second trace:", err)
		}
		close(server.open.ended)
		if err := <-first; !errors.Is(err, api.ErrConflict) || server.open.isTraced || server.traced != nil {
			t.Error("after the end of the mirror:", err)
		}
	})
}

// TestSupport: any node collects the parts of all nodes, and names the one that is dead. No secret is in them.
func TestSupport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		const password = "the password of the mailbox"
		if _, err := s.on[0].AddReceiver(t.Context(), api.NewRequest(), mailbox(password)); err != nil {
			t.Fatal(err)
		}
		s.on[0].cfg.Recent.Write([]byte("the server refused " + password + "\n"))
		s.Nodes[2].Kill()
		b, err := s.on[1].Support(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		z, err := zip.NewReader(bytes.NewReader(b), int64(len(b)))
		if err != nil {
			t.Fatal(err)
		}
		var all strings.Builder
		for _, f := range z.File {
			text, _ := fs.ReadFile(z, f.Name)
			all.WriteString("\n" + f.Name + "\n" + string(text))
		}
		for _, want := range []string{"node1/status.json", "node1/events.json", "node2/config.json",
			"node2/health.json", "node3/missing.txt", "the server refused "} {
			if !strings.Contains(all.String(), want) {
				t.Errorf("the file lacks %q", want)
			}
		}
		if strings.Contains(all.String(), password) {
			t.Error("the file has the password")
		}
	})
}

func mailbox(password string) api.NewReceiver {
	return api.NewReceiver{Name: "anna", Form: "mail", URL: "smtps://mail.example.com:465", To: "anna@example.com",
		From: "storage@example.com", User: "storage", Secret: password}
}

// TestReceivers: a receiver is added once although an answer is lost, the next leader knows it, and its password goes
// to no other server.
func TestReceivers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, request := newSite(t), api.NewRequest()
		s.LoseAnswers(1)
		r, err := s.on[0].AddReceiver(t.Context(), request, mailbox("secret"))
		if err != nil || r.State != api.Untried {
			t.Fatal(r, err)
		}
		s.Elect(s.Nodes[1])
		m := s.on[1]
		if _, err := m.AddReceiver(t.Context(), request, mailbox("secret")); err != nil {
			t.Error("the repeated call:", err)
		}
		change := mailbox("")
		change.Change, change.To = true, "ben@example.com"
		if _, err := m.AddReceiver(t.Context(), api.NewRequest(), change); err != nil {
			t.Error("another mailbox:", err)
		}
		change.URL = "smtps://other.example.com:465"
		if _, err := m.AddReceiver(t.Context(), api.NewRequest(), change); !errors.Is(err, api.ErrInvalid) {
			t.Error("another server:", err)
		}
		all, _ := m.Receivers(t.Context())
		if len(all) != 1 || all[0].To != change.To || all[0].URL == change.URL ||
			string(s.State().Receivers["anna"].Secret) != "secret" {
			t.Errorf("%+v", all)
		}
		if err := m.RemoveReceiver(t.Context(), api.NewRequest(), "anna"); err != nil {
			t.Error(err)
		}
		if err := m.TestReceiver(t.Context(), api.NewRequest(), "anna"); !errors.Is(err, catalog.ErrNoReceiver) {
			t.Error("after its removal:", err)
		}
	})
}

// TestEvents: the limit leaves out the oldest events, and a client can go on after the last one that it has.
func TestEvents(t *testing.T) {
	s := newSite(t)
	for _, text := range []string{"a", "b", "c"} {
		s.Do(catalog.AddEvents{Events: []catalog.Event{{Kind: "of-another-release", Text: text}}})
	}
	two, _ := s.on[1].Events(t.Context(), 0, 2)
	if len(two) != 2 || two[0].Text != "b" || two[1].Text != "c" {
		t.Fatalf("%+v", two)
	}
	if rest, _ := s.on[1].Events(t.Context(), two[0].Index, 100); len(rest) != 1 || rest[0].Text != "c" {
		t.Errorf("%+v", rest)
	}
}

// TestChangeReceiver: a receiver can be changed by somebody who does not know its address, but that address is not
// given to a server that another form would reach. A login can be taken away.
func TestChangeReceiver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSite(t).on[0]
		put := func(r api.NewReceiver, want error) catalog.Receiver {
			t.Helper()
			if _, err := m.AddReceiver(t.Context(), api.NewRequest(), r); !errors.Is(err, want) {
				t.Fatalf("%+v: %v", r, err)
			}
			return m.cfg.Cluster.State().Receivers[r.Name]
		}
		const url = "https://chat.invalid/secret"
		change := api.NewReceiver{Name: "chat", Form: "slack", Weekly: true, Change: true, KeepURL: true}
		put(change, catalog.ErrNoReceiver)
		put(api.NewReceiver{Name: "chat", Form: "slack", URL: url}, nil)
		if r := put(change, nil); r.URL != url || !r.Weekly {
			t.Errorf("%+v", r)
		}
		change.Form = "ntfy"
		put(change, api.ErrInvalid)

		mail := mailbox("the password")
		put(mail, nil)
		mail.User, mail.Secret, mail.Change, mail.DropSecrets = "", "", true, true
		if r := put(mail, nil); len(r.Secret) > 0 {
			t.Error("the password has stayed")
		}
	})
}

// TestDecline: an item can be declined twice, and wanted again. An unknown one is refused.
func TestDecline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSite(t).on[0]
		for _, declined := range []bool{true, true, false, false} {
			err := m.DeclineProtection(t.Context(), api.NewRequest(), "backups", declined)
			got := m.Protection(m.cfg.Cluster.State(), nil, "")
			if err != nil || (got.Of < len(got.Items)) != declined {
				t.Errorf("declined %t: %+v, %v", declined, got, err)
			}
		}
		if err := m.DeclineProtection(t.Context(), api.NewRequest(), "luck", true); !errors.Is(err, api.ErrNotFound) {
			t.Error(err)
		}
	})
}
