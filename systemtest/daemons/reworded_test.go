package daemons

import (
	"context"
	"errors"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestReworded runs a program in which every error, warning and event has other words. Its errors must mark the same
// fields and ask for the same retries as ever, and it must send the same alarms.
func TestReworded(t *testing.T) {
	hook := &webhook{t: t, hold: func() {}}
	server := httptest.NewServer(hook)
	defer server.Close()
	c := testsite.New(t, testsite.Options{Nodes: 5, Binary: program.BuildReworded(t, program.Change{
		File: "../../appliance/monitor/notify/rate_limit.go", Text: "const minute = time.Minute",
		With: "const minute = time.Second"})})
	ctx := t.Context()
	s := c.AwaitStatus("a leader", func(s api.Status) bool { return s.Leader != "" })
	others := slices.DeleteFunc(slices.Clone(s.Nodes), func(n api.Node) bool { return n.Leader })
	first, second, follower := others[0].Name, others[1].Name, others[2]
	for name, nodes := range map[string][]string{
		"lone_a": {first}, "lone_b": {second}, "three": {first, second, follower.Name}} {
		c.CreateVolume(api.NewVolume{Name: name, Size: 4 << 20, Replicas: len(nodes), Nodes: nodes})
	}
	token, err := os.ReadFile(c.TokenFile())
	c.Must(err)
	client, err := api.NewClient([]string{follower.API}, strings.TrimSpace(string(token))) // it passes all calls on
	c.Must(err)
	defer client.Close()
	client.Accept = api.HarmKinds()
	markedFields(t, client)

	_, err = client.AddReceiver(ctx, api.NewReceiver{Name: "hook", Form: "webhook", URL: server.URL, Secret: signedBy,
		Least: "info"})
	c.Must(err)
	// reported waits until the receiver has got so many items of a kind, about a warning, and with a name in their
	// text.
	reported := func(times int, kind, warning, name string) {
		t.Helper()
		if err := local.Wait(ctx, kind+" "+warning+" "+name, local.Timeout, func(context.Context) (bool, error) {
			return hook.count(kind, warning, name) >= times, nil
		}); err != nil {
			t.Fatalf("%v: %+v", err, hook.messages())
		}
	}
	for i, lost := range []struct{ node, volume string }{{first, "lone_a"}, {second, "lone_b"}} {
		c.Must(c.Kill(c.Index(lost.node)))
		reported(1, "warning", "node-away", lost.node)
		reported(1, "warning", "volume-waits", lost.volume)
		reported(i+1, "warning", "replica-missing", "three") // the second time it has become worse
	}
	_, err = client.ResizeVolume(ctx, "lone_a", api.NewSize{Size: 8 << 20})
	wantFacts(t, err, api.ErrConflict.For(api.ReasonNotServed), "is not served") // by this the plugin repeats its call
	reported(1, "warning", "replica-missing", program.Reword("replicas in sync"))
	reported(1, "node-unreachable", "", program.Reword("node "))
	c.Must(c.Start(c.Index(first)))
	c.Must(c.Start(c.Index(second)))
	for name, warning := range map[string]string{first: "node-away", second: "node-away", "lone_a": "volume-waits",
		"lone_b": "volume-waits", "three": "replica-missing"} {
		reported(1, "warning-over", warning, name)
	}
	if away, missing := hook.count("warning", "node-away", ""), hook.count("warning", "replica-missing",
		"three"); away != 2 || missing != 2 {
		t.Errorf("%d alarms about two nodes, and %d about two lost replicas: %+v", away, missing, hook.messages())
	}
}

// count returns how many items have arrived of a kind, about a warning, and with a text in theirs.
func (h *webhook) count(kind, warning, text string) (n int) {
	for _, m := range h.messages() {
		for _, i := range m.Items {
			if i.Kind == kind && i.Warning == warning && strings.Contains(i.Text, text) {
				n += i.Count
			}
		}
	}
	return n
}

// markedFields makes calls that the checks of the leader or the catalog itself refuse.
func markedFields(t *testing.T, c *api.Client) {
	ctx, taken := t.Context(), api.ErrConflict.For(api.ReasonNameTaken)
	_, err := c.CreateVolume(ctx, api.NewVolume{Name: "three", Size: 8 << 20, Replicas: 1})
	wantFacts(t, err, taken.In("name"), "exists")
	_, err = c.CreateVolume(ctx, api.NewVolume{Name: "large", Size: 60 << 40, Replicas: 1})
	wantFacts(t, err, api.ErrConflict.For(api.ReasonOverSubscribed).In("size"), "times its size")
	_, err = c.Export(ctx, api.NewLUN{Volume: "three", CHAPUser: "a", CHAPSecret: "short"})
	wantFacts(t, err, api.ErrInvalid.In("chap_secret"), "a secret")
	_, err = c.CreateSnapshots(ctx, api.NewSnapshot{Volumes: []string{"three"}, Note: strings.Repeat("x", 1<<14)})
	wantFacts(t, err, api.ErrInvalid.In("note"), "a note")
	_, err = c.CreateSchedule(ctx, api.NewSchedule{Name: "nightly", Volumes: []string{"three"},
		Seconds: new(uint64(3600)), Zone: new("Atlantis")})
	wantFacts(t, err, api.ErrInvalid.In("zone"), "time zone")
	_, err = c.AddUser(ctx, api.NewUser{Name: "anna", Role: "admin", Password: "short"})
	wantFacts(t, err, api.ErrInvalid.In("password"), "a password")
	_, err = c.AddReceiver(ctx, api.NewReceiver{Name: "mail", Form: "mail", URL: "smtp://127.0.0.1:9", To: "nobody"})
	wantFacts(t, err, api.ErrInvalid.In("to"), "email address")
	iqns := []string{"iqn.2026-11.example:a"}
	_, err = c.AddHost(ctx, api.NewHost{Name: "a", IQNs: iqns})
	testsite.Must(t, err)
	_, err = c.AddHost(ctx, api.NewHost{Name: "b", IQNs: iqns})
	wantFacts(t, err, taken.In("iqns"), "in use")
}

// wantFacts checks the code, the reason and the field of an error, and that some of its usual words were reworded.
func wantFacts(t *testing.T, err error, want *api.Error, words string) {
	t.Helper()
	var got *api.Error
	if !errors.As(err, &got) || got.Code != want.Code || got.Reason != want.Reason || got.Field != want.Field ||
		strings.Contains(got.Message, words) || !strings.Contains(got.Message, program.Reword(words)) {
		t.Errorf("%v: got %#v, want %#v with other words than %q", err, got, want, words)
	}
}
