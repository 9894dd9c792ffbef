package notify

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/quotedprintable"
	"net"
	"net/http"
	"net/http/httptest"
	"net/mail"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// nasty is a text as a name, a note or an error may contain it. Nothing in it may become a header, a link or a
// mention.
const nasty = "größer\r\nBcc: all@example.com\r\n\r\n<!channel> <https://evil.example|click> \u202eesrever @room " +
	"& more \x1b[31m"

// delivered returns a message about one event, whose text is nasty.
func delivered() Message {
	st := catalog.Empty()
	st.Lineage, st.Cluster = ids.NewLineage(), ids.NewCluster()
	st.Events = []catalog.Event{{Index: 5, Time: time.Unix(1e9, 0), Kind: "disk-error", Text: nasty}}
	return compose(st, catalog.Receiver{MinLevel: "info", Added: 3, Delivered: 4, Until: 5}, "node1")
}

// TestMailHeaders: whatever a text contains, the mail has the right headers, and shows the text as it is.
func TestMailHeaders(t *testing.T) {
	m := delivered()
	msg, err := buildMail(catalog.Receiver{To: "ops@example.com"}, m)
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if _, err := msg.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	got, err := mail.ReadMessage(&b)
	if err != nil {
		t.Fatal(err)
	}
	subject, err := new(mime.WordDecoder).DecodeHeader(got.Header.Get("Subject"))
	if err != nil || !strings.HasPrefix(subject, "pmsApp: größer Bcc: all@example.com <!channel>") {
		t.Errorf("%q, %v", subject, err)
	}
	if got.Header.Get("Bcc") != "" || got.Header.Get("Message-Id") != "<pmsapp."+m.ID+"@example.com>" ||
		got.Header.Get("Auto-Submitted") != "auto-generated" {
		t.Errorf("%q", got.Header)
	}
	body, err := io.ReadAll(quotedprintable.NewReader(got.Body))
	if err != nil || !strings.Contains(string(body), "warning: größer Bcc: all@example.com <!channel>") ||
		strings.ContainsAny(string(body), "\u202e\x1b") {
		t.Errorf("%s, %v", body, err)
	}
}

// hook is a server for webhooks. It answers each request with status, and keeps the latest request.
type hook struct {
	status int
	r      *http.Request
	body   []byte
}

func (h *hook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h.r = r
	h.body, _ = io.ReadAll(r.Body)
	w.Header().Set("Location", "/elsewhere")
	w.WriteHeader(h.status)
	fmt.Fprint(w, "no\nway to "+r.URL.Path)
}

// TestForms sends a message in each form that uses HTTP, to a server whose certificate is signed by the admin's CA.
func TestForms(t *testing.T) {
	h := &hook{status: 200}
	s := httptest.NewTLSServer(h)
	defer s.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})
	m := delivered()
	for _, c := range []struct {
		r     catalog.Receiver
		path  string
		check func(v map[string]any) error
	}{
		{catalog.Receiver{Form: "webhook", URL: catalog.Secret(s.URL + "/in"),
			Secret: []byte("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw")},
			"/in", func(v map[string]any) error {
				if v["id"] != m.ID || v["items"].([]any)[0].(map[string]any)["text"] != nasty {
					return errors.New("the text is not as it was")
				}
				return nil
			}},
		{catalog.Receiver{Form: "slack", URL: catalog.Secret(s.URL + "/services/T0/B0/x")}, "/services/T0/B0/x",
			func(v map[string]any) error {
				if text := v["text"].(string); v["mrkdwn"] != false || strings.ContainsAny(text, "<>") ||
					!strings.Contains(text, "&lt;!channel&gt;") {
					return errors.New("Slack takes it for more than text")
				}
				return nil
			}},
		{catalog.Receiver{Form: "ntfy", URL: catalog.Secret(s.URL + "/storage"), Secret: []byte("tk_1")}, "/",
			func(v map[string]any) error {
				if v["topic"] != "storage" || v["priority"] != 4.0 || h.r.Header.Get("Authorization") != "Bearer tk_1" {
					return errors.New("wrong topic, priority or token")
				}
				return nil
			}},
		{catalog.Receiver{Form: "matrix", URL: catalog.Secret(s.URL), To: "!a/b:example.com", Secret: []byte("syt_1")},
			"/_matrix/client/v3/rooms/%21a%2Fb:example.com/send/m.room.message/" + m.ID,
			func(v map[string]any) error {
				if v["msgtype"] != "m.text" || v["m.mentions"] == nil || h.r.Method != http.MethodPut {
					return errors.New("no message of text")
				}
				return nil
			}},
	} {
		t.Run(c.r.Form, func(t *testing.T) {
			c.r.Name, c.r.MinLevel = "r", "info"
			if err := Check(c.r); err != nil {
				t.Fatal(err)
			}
			h.status = 200
			if err := Send(t.Context(), c.r, m); err == nil || isUnconfirmed(err) {
				t.Errorf("an unknown CA: %v", err)
			}
			c.r.CA = ca
			if err := errors.Join(Check(c.r), Send(t.Context(), c.r, m)); err != nil {
				t.Fatal(err)
			}
			var v map[string]any
			if err := json.Unmarshal(h.body, &v); err != nil {
				t.Fatal(err)
			}
			if err := c.check(v); err != nil || h.r.URL.EscapedPath() != c.path ||
				h.r.Header.Get("Idempotency-Key") != m.ID {
				t.Errorf("%v: %s %s", err, h.r.URL.EscapedPath(), h.body)
			}
			for status, maybe := range map[int]bool{302: false, 403: false, 500: false, 502: true, 504: true} {
				h.status = status
				err := Send(t.Context(), c.r, m)
				if err == nil || isUnconfirmed(err) != maybe || !strings.Contains(err.Error(), "no way") ||
					strings.Contains(err.Error(), "services") || h.r.URL.Path == "/elsewhere" {
					t.Errorf("status %d: %v", status, err)
				}
			}
		})
	}
}

// TestSignature compares a signature with an example from https://www.standardwebhooks.com.
func TestSignature(t *testing.T) {
	key, err := signingKey([]byte("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"))
	if err != nil {
		t.Fatal(err)
	}
	const body = `{"test": 2432232314}`
	if got := sign(key, "msg_p5jXN8AQM9LWM0D4loKWxJek", "1614265330", []byte(body)); got !=
		"v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=" {
		t.Error(got)
	}
}

// TestCheck: settings that cannot work are refused, and the error says what is wrong with them.
func TestCheck(t *testing.T) {
	oauth := func(from, client string) catalog.Receiver {
		return catalog.Receiver{Form: "mail", URL: "smtp://h", To: "a@b", TokenURL: from, ClientID: client,
			Secret: []byte("s")}
	}
	for _, c := range []struct {
		r    catalog.Receiver
		want string
	}{
		{catalog.Receiver{Form: "fax", URL: "https://x"}, "mail, matrix, ntfy, slack, webhook"},
		{catalog.Receiver{Form: "mail", URL: "mail.example.com"}, "smtp:// or smtps://HOST"},
		{catalog.Receiver{Form: "mail", URL: "smtp://u:p@mail.example.com", To: "a@b"}, "no password in it"},
		{catalog.Receiver{Form: "mail", URL: "smtp://h"}, "needs a recipient"},
		{catalog.Receiver{Form: "mail", URL: "smtp://h", To: "ops"}, "not an email address"},
		{catalog.Receiver{Form: "mail", URL: "smtp://h", To: "a@b\r\nBcc: c@d"}, "not an email address"},
		{catalog.Receiver{Form: "mail", URL: "smtp://h", To: "a@b", User: "u"}, "a user and a password"},
		{catalog.Receiver{Form: "mail", URL: "smtp://h", To: "a@b", CA: []byte("x")}, "has no certificate"},
		{oauth("http://h/token", "id"), "is https://HOST/PATH"},
		{oauth("", "id"), "need the address"},
		{oauth("https://login.microsoftonline.com/1/oauth2/v2.0/token", ""), "--client-id"},
		{oauth("https://login.microsoftonline.com/1/oauth2/token", "id"), "TENANT/oauth2/v2.0/token"},
		{oauth("https://login.microsoftonline.com/common/oauth2/v2.0/token", "id"), "in the place of common"},
		{oauth("https://oauth2.googleapis.com/token", "id"), "--refresh-token-file"},
		{catalog.Receiver{Form: "slack", URL: "https://h", TokenURL: "https://h/token"}, "for mail servers alone"},
		{catalog.Receiver{Form: "webhook", URL: "https://h", Secret: []byte("short")}, "16 bytes"},
		{catalog.Receiver{Form: "webhook", URL: "https://h", Secret: []byte("whsec_%")}, "base64"},
		{catalog.Receiver{Form: "ntfy", URL: "https://h/"}, "https://HOST/TOPIC"},
		{catalog.Receiver{Form: "ntfy", URL: "http://h/t", Secret: []byte("tk")}, "https:// alone"},
		{catalog.Receiver{Form: "ntfy", URL: "https://h/t", Secret: []byte("t\nk")}, "more than one line"},
		{catalog.Receiver{Form: "matrix", URL: "https://h", To: "#room:h", Secret: []byte("t")}, "its id"},
	} {
		c.r.MinLevel = "info"
		if err := Check(c.r); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v, not %q", c.r, err, c.want)
		}
	}
}

// TestSilentServer: a mail or chat server that accepts the connection but never answers does not delay the end of a
// node.
func TestSilentServer(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for _, scheme := range []string{"smtp", "smtps", "http"} {
		r := catalog.Receiver{Form: "mail", URL: catalog.Secret(scheme + "://" + l.Addr().String()),
			To: "ops@example.com"}
		if scheme == "http" {
			r.Form = "slack"
		}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- Send(ctx, r, delivered()) }()
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		cancel()
		select {
		case err := <-done:
			if err == nil {
				t.Errorf("%s: it has sent", scheme)
			}
		case <-time.After(10 * time.Second):
			t.Errorf("%s: it still waits", scheme)
		}
		conn.Close()
	}
}

// TestLongMessages: a chat server that refuses a long text gets as much of it as it accepts, and the end of the text
// says where the rest is. If the server refuses even a short text, the message fails.
func TestLongMessages(t *testing.T) {
	for _, c := range []struct {
		form, key string
		refuses   int
	}{{"slack", "text", 400}, {"ntfy", "message", 400}, {"matrix", "body", 413}} {
		for _, takes := range []int{1500, 0} {
			tries, got := 0, ""
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				tries++
				var v map[string]any
				json.NewDecoder(r.Body).Decode(&v)
				if text, _ := v[c.key].(string); len(text) <= takes {
					got = text
					return
				}
				http.Error(w, "error-message-size-exceeded", c.refuses)
			}))
			m := delivered()
			for i := range 300 {
				m.Items = append(m.Items, Item{Text: fmt.Sprint("event ", i), Count: 1})
			}
			err := Send(t.Context(), catalog.Receiver{Form: c.form, URL: catalog.Secret(s.URL + "/a"), To: "!a:b"}, m)
			s.Close()
			if (err == nil) != (takes > 0) || tries > 8 {
				t.Errorf("%s, %d bytes: %v after %d tries", c.form, takes, err, tries)
			}
			if takes > 0 && (len(got) < takes/3 || !strings.HasSuffix(got, "pmsapp event list has the rest")) {
				t.Errorf("%s got %q", c.form, got)
			}
		}
	}
}

// TestAmbiguousKey: if a receiver refuses a signature, and its key has no prefix but could be base64, the error
// recommends to give the key again with the prefix.
func TestAmbiguousKey(t *testing.T) {
	s := httptest.NewServer(&hook{status: http.StatusUnauthorized})
	defer s.Close()
	for secret, hint := range map[string]bool{"c2l4dGVlbiBieXRlcyBvciBtb3Jl": true, "sixteen bytes or more": false,
		"whsec_c2l4dGVlbiBieXRlcyBvciBtb3Jl": false} {
		err := Send(t.Context(), catalog.Receiver{Form: "webhook", URL: catalog.Secret(s.URL),
			Secret: []byte(secret)}, delivered())
		if err == nil || strings.Contains(err.Error(), "give the key again with whsec_") != hint {
			t.Errorf("%s: %v", secret, err)
		}
	}
}

// TestSecretsInAnswers: if the answer of a server repeats a secret of the receiver, the secret is removed, in whatever
// form it is written.
func TestSecretsInAnswers(t *testing.T) {
	r := catalog.Receiver{URL: "https://h/hooks/aBcDeFgH?token=x%2Fy%2Fz%2Fq", User: "ops", Secret: []byte("pass.Word")}
	for _, reply := range []string{"no hook /HOOKS/ABCDEFGH", "hook abcdefgh", "token=X%2fY%2FZ%2fQ",
		"X/Y/Z/Q is unknown", "PASS.WORD is wrong", "Basic b3BzOnBhc3MuV29yZA=="} {
		got := strings.ToLower(redactSecrets(r, reply))
		for _, secret := range []string{"abcdefgh", "x%2fy", "x/y/z", "pass.word", "b3bz"} {
			if strings.Contains(got, secret) {
				t.Errorf("%q stays %q", reply, got)
			}
		}
	}
	if got := redactSecrets(r, "passsword"); got != "passsword" {
		t.Error(got)
	}
}

// TestGreeting: a node greets mail servers with a name that has a domain, if there is one.
func TestGreeting(t *testing.T) {
	for _, c := range [][3]string{
		{"node1", "ops@example.com", "node1.example.com"},
		{"node1.site.example", "ops@example.com", "node1.site.example"},
		{"localhost", "ops@example.com", "example.com"},
		{"my_host", "ops@example.com", "example.com"},
		{"node1", "ops@größe.example", "node1"},
	} {
		if got := ehloName(c[0], c[1]); got != c[2] {
			t.Errorf("%s, %s: %s, not %s", c[0], c[1], got, c[2])
		}
	}
}
