package web

import (
	"crypto/tls"
	"encoding/pem"
	"net"
	"net/http"
	"net/http/httptest"
	"net/textproto"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestProtection works through the checklist of a cluster that init has made. Its receivers have a CA of their own.
func TestProtection(t *testing.T) {
	t.Parallel()
	o := newOffice(t, testsite.Options{Binary: program.Build(t), Nodes: 1}, 1)
	var posts, mails atomic.Int32
	chat := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/hidden" {
			posts.Add(1)
		}
	}))
	defer chat.Close()
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: chat.Certificate().Raw}))
	mailer, err := tls.Listen("tcp", "127.0.0.1:0", chat.TLS)
	o.Must(err)
	defer mailer.Close()
	go takeMails(mailer, &mails)
	save := func(got *atomic.Int32) {
		t.Helper()
		before := got.Load()
		o.press("Save and send a test")
		o.sees("A test is on its way")
		o.closes("Close")
		if got.Load() == before {
			t.Fatal("no test has arrived")
		}
	}

	o.sees("Protection: 0 of 6")
	o.press("Checklist")
	o.press("Switch on…")
	o.closes("Create schedule")
	o.sees("Protection: 1 of 6", "24 hourly, 7 daily")
	o.press("Dismiss…")
	o.closes("Dismiss")
	o.sees("Protection: 1 of 5")
	o.look("checklist")
	o.press("Undo…")
	o.closes("Undo")

	o.press("Add a receiver…")
	o.types("Email address", "ops@example.com")
	o.types("SMTP server", "smtps://"+mailer.Addr().String())
	o.types("Password", "the password")
	o.press("Save and send a test")
	o.sees("the test has failed", "Messages do not reach mail.", "Protection: 1 of 6")
	o.look("receiver")
	o.ticks("The server has a certificate of our own CA")
	o.types("Certificate of the CA", ca)
	save(&mails)
	o.sees("Protection: 3 of 6") // the weekly report was ticked

	// A change keeps the CA, the password, and an address that the page does not know.
	o.press("Settings")
	o.press("Change…")
	o.types("Email address", "anna@example.com")
	save(&mails)
	o.press("Add a receiver…")
	o.types("Type", "slack")
	o.types("Incoming webhook URL", chat.URL+"/hidden")
	o.ticks("The server has a certificate of our own CA")
	o.types("Certificate of the CA", ca)
	o.ticks("More settings")
	o.types("Name", "chat")
	save(&posts)
	o.press("Change…")
	o.ticks("Send a report each Monday")
	save(&posts)
	o.keepsSecret("/hidden")
	o.heartbeat(ca)
	o.clusterName()
	o.connector()
	o.certificate()
	o.auditLog()

	// The addresses of views that have left the menu still work.
	for address, item := range map[string]string{"shares": "Shares", "snapshots": "Protection", "tasks": "Events",
		"schedules": "Protection", "schedules/hourly": "Protection", "backups": "Backups", "start": "Overview"} {
		o.until("opening "+address, `(document.title = '', location.hash = %q, true)`, "#/"+address)
		o.until("the view of "+address, `!!document.title && !!document.querySelector('main h1') &&
			document.querySelectorAll('#top nav a').length === 10 &&
			document.querySelector('nav [aria-current]').innerText === %q`, item)
	}
}

// takeMails is a mail server that counts the mails of clients that have logged in. It ends with the listener.
func takeMails(l net.Listener, mails *atomic.Int32) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		c, answer, isKnown := textproto.NewConn(conn), "220 ready", false
		for c.PrintfLine("%s", answer) == nil {
			line, err := c.ReadLine()
			if err != nil {
				break
			}
			answer = "250 ok"
			switch verb, _, _ := strings.Cut(line, " "); verb {
			case "EHLO":
				answer = "250-hello\r\n250 AUTH PLAIN"
			case "AUTH":
				answer, isKnown = "235 welcome", true
			case "DATA":
				c.PrintfLine("354 go on")
				if _, err := c.ReadDotBytes(); err == nil && isKnown {
					mails.Add(1)
				}
			case "QUIT":
				answer = "221 bye"
			}
		}
		c.Close()
	}
}
