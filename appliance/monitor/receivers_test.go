package monitor

import (
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// TestReceiverSecrets: the secret part of a receiver's address is removed from logs. A password does
// not go to another server when the settings change.
func TestReceiverSecrets(t *testing.T) {
	slack := catalog.Receiver{Form: "slack", URL: "https://hooks.slack.com/services/T0/B0/xyz"}
	mail := catalog.Receiver{Form: "mail", URL: "smtps://mail.example.com:465", Secret: []byte("the password")}
	secrets := quotableSecrets(&catalog.State{Receivers: map[string]catalog.Receiver{"a": slack, "b": mail}})
	for _, want := range []string{"the password", "/services/T0/B0/xyz"} {
		if !slices.Contains(secrets, want) {
			t.Errorf("%q is not in %q", want, secrets)
		}
	}
	for change, to := range map[string]catalog.Receiver{
		"another host":     {Form: "mail", URL: "smtps://evil.example.com:465"},
		"another port":     {Form: "mail", URL: "smtps://mail.example.com:4650"},
		"less TLS":         {Form: "mail", URL: "smtp://mail.example.com:465"},
		"another CA":       {Form: "mail", URL: mail.URL, CA: []byte("x")},
		"another program":  {Form: "webhook", URL: mail.URL},
		"a token's server": {Form: "mail", URL: mail.URL, TokenURL: "https://login.example.com/token"},
	} {
		if sameServer(mail, to) {
			t.Errorf("%s gets the password", change)
		}
	}
	if !sameServer(mail, catalog.Receiver{Form: "mail", URL: mail.URL, To: "x@example.com"}) {
		t.Error("another mailbox needs the password anew")
	}
}
