package admin

import (
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/notify"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// TestReceiverSecrets: the secret part of a receiver's address is not shown, and is removed from logs. A password does
// not go to another server when the settings change.
func TestReceiverSecrets(t *testing.T) {
	slack := catalog.Receiver{Form: "slack", URL: "https://hooks.slack.com/services/T0/B0/xyz"}
	mail := catalog.Receiver{Form: "mail", URL: "smtps://mail.example.com:465", Secret: []byte("the password")}
	if got := shownURL(slack); got != "https://hooks.slack.com/..." {
		t.Error(got)
	}
	if got := shownURL(mail); got != mail.URL {
		t.Error(got)
	}
	secrets := receiverSecrets(&catalog.State{Receivers: map[string]catalog.Receiver{"a": slack, "b": mail}})
	for _, want := range []string{"the password", "hooks.slack.com/services/T0/B0/xyz"} {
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

// TestWorseWarnings: package notify tells by the text of a warning whether it has become worse. This test compares it
// with the present texts.
func TestWorseWarnings(t *testing.T) {
	disk := func(h health.Machine) string { return stateDisks(map[string]health.Machine{"node1": h})[0] }
	almost := disk(health.Machine{State: "/s", Size: 100 << 30, Free: 1 << 20})
	replicas := func(states ...string) string {
		v := api.Volume{Name: "vm1"}
		for _, s := range states {
			v.Replicas = append(v.Replicas, api.Replica{State: s})
		}
		return replicasMissing(api.Status{Volumes: []api.Volume{v}})[0]
	}
	leads := api.Status{Leader: "node1", Nodes: []api.Node{{Name: "node2", State: "dead"}}}
	will := standsStill(leads, api.Volume{Name: "vm1", Served: true, Replicas: []api.Replica{{Node: "node2",
		State: "in sync"}}})
	for _, c := range []struct{ kind, text, than string }{
		{"state-disk", disk(health.Machine{State: "/s", Full: true}), almost},
		{"state-disk", disk(health.Machine{State: "/s", Fault: "input/output error"}), almost},
		{"state-disk", disk(health.Machine{State: "/s", Fault: "the files are gone", Gone: true}), almost},
		{"replica-missing", replicas("in sync", "resync", "resync"), replicas("in sync", "in sync", "resync")},
		{"volume-waits", standsStill(leads, api.Volume{Name: "vm1", Holding: "node2 is away"}), will},
	} {
		if !notify.Worse(c.kind, c.text, c.than) || notify.Worse(c.kind, c.than, c.text) ||
			notify.Worse(c.kind, c.text, c.text) {
			t.Errorf("%q is not worse than %q", c.text, c.than)
		}
	}
}
