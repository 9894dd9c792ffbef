package notify

import (
	"mime"
	"net/mail"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// TestNameInMail: the subject and the text have the name of the cluster, which cannot add a header.
func TestNameInMail(t *testing.T) {
	for name, want := range map[string]string{"": "", "Büro <Süd>": "[Büro <Süd>] ", "a\r\nBcc: b": "[a Bcc: b] "} {
		w := newWorld(t)
		w.must(catalog.SetClusterName{Name: name})
		r := catalog.Receiver{Name: "ops", Form: "mail", To: "ops@example.com"}
		w.must(catalog.PutReceiver{Receiver: catalog.Receiver{Name: r.Name, Form: r.Form, URL: "smtps://x"}})
		n := New(Config{Cluster: node{w, "a"}, Send: w.send})
		r.Added = w.State().Receivers[r.Name].Added
		if err := n.SendTest(t.Context(), r, TestMessage(w.State(), "a", "1", time.Now())); err != nil {
			t.Fatal(err)
		}
		m, raw := w.inbox[0], &strings.Builder{}
		msg, err := buildMail(r, m)
		if err == nil {
			_, err = msg.WriteTo(raw)
		}
		if err != nil {
			t.Fatal(err)
		}
		got, err := mail.ReadMessage(strings.NewReader(raw.String()))
		if err != nil {
			t.Fatal(err)
		}
		subject, err := new(mime.WordDecoder).DecodeHeader(got.Header.Get("Subject"))
		if err != nil || subject != "pmsApp: "+want+m.Title || got.Header.Get("Bcc") != "" ||
			!strings.Contains(m.Text(), "cluster "+strings.Trim(want, "[] ")) {
			t.Errorf("%q: %v\n%s", name, err, raw)
		}
	}
}
