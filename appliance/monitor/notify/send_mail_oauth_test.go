package notify

import (
	"bufio"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// tokenServer is a server that gives access tokens. It keeps the form of the latest request in asked.
type tokenServer struct {
	token   string
	refuses string // the body of the error with which it answers; empty: it gives the token
	asked   url.Values
}

func (s *tokenServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r.ParseForm()
	s.asked = r.PostForm
	if s.refuses != "" {
		http.Error(w, s.refuses, http.StatusUnauthorized)
		return
	}
	json.NewEncoder(w).Encode(map[string]any{"access_token": s.token, "token_type": "Bearer", "expires_in": 3599})
}

// mailServer is a mail server with TLS from the first byte. It accepts a single login: XOAUTH2 with user and token.
type mailServer struct {
	net.Listener
	user, token string
	got         chan string // the text of each message that it has taken
}

func newMailServer(t *testing.T, secure *tls.Config) *mailServer {
	t.Helper()
	l, err := tls.Listen("tcp", "127.0.0.1:0", secure)
	if err != nil {
		t.Fatal(err)
	}
	s := &mailServer{Listener: l, got: make(chan string, 1)}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			s.serve(conn)
			conn.Close()
		}
	}()
	t.Cleanup(func() {
		l.Close()
		<-done
	})
	return s
}

func (s *mailServer) serve(conn net.Conn) {
	in := bufio.NewScanner(conn)
	respond := func(text string) { fmt.Fprint(conn, text+"\r\n") }
	respond("220 mail")
	knows := false
	for in.Scan() {
		verb, rest, _ := strings.Cut(in.Text(), " ")
		switch {
		case verb == "EHLO":
			respond("250-mail\r\n250 AUTH XOAUTH2")
		case verb == "AUTH":
			reply, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(rest, "XOAUTH2 "))
			if string(reply) == "user="+s.user+"\x01auth=Bearer "+s.token+"\x01\x01" {
				knows = true
				respond("235 welcome")
				continue
			}
			respond("334 " + base64.StdEncoding.EncodeToString([]byte(`{"status":"400"}`)))
			in.Scan()
			respond("535 5.7.3 Authentication unsuccessful")
		case verb == "DATA" && knows:
			respond("354 go on")
			text := ""
			for in.Scan() && in.Text() != "." {
				text += in.Text() + "\n"
			}
			respond("250 taken")
			s.got <- text
		case verb == "QUIT":
			respond("221 bye")
			return
		case !knows:
			respond("530 5.7.57 Client not authenticated")
		default:
			respond("250 ok")
		}
	}
}

// jwt returns an access token of the same form as Microsoft's, for an application with these permissions.
func jwt(roles string) string {
	return "e30." + base64.RawURLEncoding.EncodeToString([]byte(`{"roles":[`+roles+`]}`)) + ".c2ln"
}

// TestAccessToken sends mail with the logins that Microsoft 365 and Google accept, and checks that the error after
// each refusal explains it.
func TestAccessToken(t *testing.T) {
	gives := &tokenServer{}
	web := httptest.NewTLSServer(gives)
	defer web.Close()
	server := newMailServer(t, &tls.Config{Certificates: web.TLS.Certificates})
	microsoft := catalog.Receiver{Name: "ops", Form: "mail", MinLevel: "info",
		URL: catalog.Secret("smtps://" + server.Addr().String()),
		To:  "ops@example.com", From: "alarm@example.com", TokenURL: web.URL + "/tenant/oauth2/v2.0/token",
		ClientID: "app", Secret: []byte("the~secret"),
		CA: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw})}
	google := microsoft
	google.TokenURL, google.Refresh = web.URL+"/token", []byte("1//refresh")
	google.User, google.From = "sender@example.com", ""

	send := func(r catalog.Receiver) error {
		t.Helper()
		if err := Check(r); err != nil {
			t.Fatal(err)
		}
		return Send(t.Context(), r, delivered())
	}
	for _, c := range []struct {
		r     catalog.Receiver
		user  string
		asked string
	}{
		{microsoft, "alarm@example.com", "client_id=app&client_secret=the~secret&grant_type=client_credentials&" +
			"scope=https://outlook.office365.com/.default"},
		{google, "sender@example.com", "client_id=app&client_secret=the~secret&grant_type=refresh_token&" +
			"refresh_token=1//refresh"},
	} {
		gives.token = jwt(`"SMTP.SendAsApp"`)
		server.user, server.token = c.user, gives.token
		if err := send(c.r); err != nil {
			t.Fatal(err)
		}
		if got := <-server.got; !strings.Contains(got, "To: <ops@example.com>") ||
			!strings.Contains(got, "<"+c.user+">") {
			t.Errorf("it got %q", got)
		}
		if asked, _ := url.QueryUnescape(gives.asked.Encode()); asked != c.asked {
			t.Errorf("the token was asked for by %s", asked)
		}
	}

	server.user = "" // the mail server now refuses every login
	for _, c := range []struct {
		r              catalog.Receiver
		token, refuses string
		want           string
	}{
		{microsoft, jwt(`"IMAP.AccessAsApp"`), "", "has no permission SMTP.SendAsApp"},
		{microsoft, jwt(`"SMTP.SendAsApp"`), "", "but not for alarm@example.com: register it in Exchange"},
		{google, "opaque", "", "must be for the mailbox sender@example.com"},
		{microsoft, "", `{"error":"invalid_client","error_description":"AADSTS7000222: The provided client secret keys ` +
			`for app 'app' are expired. Trace ID: 17"}`, "secret keys for app 'app' are expired. The application's secret is"},
		{google, "", `{"error":"invalid_grant","error_description":"Token has been expired or revoked."}`,
			"invalid_grant, Token has been expired or revoked. The refresh token has expired"},
		{google, "", "the~secret is not\nwhat 1//refresh needs", "401 Unauthorized"},
	} {
		gives.token, gives.refuses = c.token, c.refuses
		err := send(c.r)
		if err == nil || isUnconfirmed(err) || !strings.Contains(err.Error(), c.want) ||
			strings.Contains(err.Error(), "the~secret") || strings.Contains(err.Error(), "Trace ID") {
			t.Errorf("%v, not %q", err, c.want)
		}
	}

	// If the mail server refuses a password, the error names the login with access tokens.
	microsoft.TokenURL, microsoft.ClientID, microsoft.User = "", "", "alarm@example.com"
	if err := send(microsoft); err == nil || !strings.Contains(err.Error(), "--token-url") {
		t.Error(err)
	}
}

// TestTokenScope: each of Microsoft's clouds has its own scope for the mail server.
func TestTokenScope(t *testing.T) {
	for from, want := range map[string]string{
		"https://login.microsoftonline.com/1/oauth2/v2.0/token":        "https://outlook.office365.com/.default",
		"https://login.microsoftonline.us/1/oauth2/v2.0/token":         "https://outlook.office365.us/.default",
		"https://login.partner.microsoftonline.cn/1/oauth2/v2.0/token": "https://partner.outlook.cn/.default",
		"https://oauth2.googleapis.com/token":                          "",
	} {
		if got := tokenScope(catalog.Receiver{TokenURL: from}); got != want {
			t.Errorf("%s: %q", from, got)
		}
	}
}
