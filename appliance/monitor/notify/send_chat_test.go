package notify

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

func TestAddressChoosesTheChat(t *testing.T) {
	for address, want := range map[string]string{
		"https://default1.00.environment.api.powerplatform.com:443/powerautomate/x": "Teams",
		"https://prod-1.westeurope.logic.azure.com/workflows/x":                     "Teams",
		"https://Discord.com/api/webhooks/1/x":                                      "Discord",
		"https://discord.com/api/webhooks/1/x/slack":                                "",
		"https://notdiscord.com/api/webhooks/1/x":                                   "",
		"https://chat.googleapis.com/v1/spaces/x/messages":                          "Google Chat",
		"https://hooks.slack.com/services/x":                                        "",
	} {
		for _, form := range []string{"webhook", "slack"} {
			if got, _ := chatOf(catalog.Receiver{Form: form, URL: catalog.Secret(address)}); got.name != want {
				t.Errorf("%s as %s: expected the chat %q, got %q", address, form, want, got.name)
			}
		}
	}
}

func TestEachChatGetsItsFormatOrIsRefusedByName(t *testing.T) {
	wanted := map[string][]string{
		"Teams":       {`"type":"message"`, `"type":"AdaptiveCard"`, `"type":"TextRun"`, `"items":`},
		"Discord":     {`"content":"` + "```", `"allowed_mentions":{"parse":[]}`},
		"Google Chat": {`{"text":"` + "```"},
		"Telegram":    {`{"text":`},
	}

	h := &hook{status: 202}
	server := httptest.NewServer(h)
	defer server.Close()

	r := catalog.Receiver{Form: "webhook", MinLevel: "info", Secret: []byte("a key of sufficient length")}

	for _, c := range chats {
		r.URL = catalog.Secret("https://" + c.domains[0] + "/x")

		err := Check(r)
		if wanted[c.name] == nil {
			if err == nil || !strings.Contains(err.Error(), c.name) {
				t.Errorf("expected a refusal that names %s, got %v", c.name, err)
			}

			continue
		} else if err != nil {
			t.Errorf("expected %s to be accepted, got %v", c.name, err)
		}

		r.URL = catalog.Secret(server.URL)
		err = c.send(t.Context(), r, delivered())

		isMissing := func(part string) bool { return !strings.Contains(string(h.body), part) }
		if err != nil || isMissing("größer") || slices.ContainsFunc(wanted[c.name], isMissing) {
			t.Errorf("%s: expected the text and %q, got %s and %v", c.name, wanted[c.name], h.body, err)
		}
	}
}

func TestTextCannotLeaveItsCodeBlock(t *testing.T) {
	for _, body := range []func(string) map[string]any{discordBody, googleChatBody} {
		b, err := json.Marshal(body("``` [click](https://evil.example)"))
		if err != nil || strings.Count(string(b), "`") != 6 {
			t.Errorf("expected only the two fences, got %s and %v", b, err)
		}
	}
}

func TestSuccessIsNotReportedIfTheAnswerContradictsIt(t *testing.T) {
	for reply, isPosted := range map[string]bool{
		"":                                 true,
		"ok":                               true,
		`{"ok":true,"result":{}}`:          true,
		`{"event_id":"$a"}`:                true,
		`{"ok":false}`:                     false,
		`{"success":false,"error":"room"}`: false,
		"\n<!DOCTYPE html><title>Sign in":  false,
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/html")
			fmt.Fprint(w, reply)
		}))
		t.Cleanup(server.Close)

		results := map[string]error{}
		r := catalog.Receiver{URL: catalog.Secret(server.URL + "/topic"), To: "!room:example.com",
			Secret: []byte("a key that is long")}
		for _, r.Form = range []string{"slack", "ntfy", "matrix"} {
			results[r.Form] = Send(t.Context(), r, delivered())
		}
		for _, c := range chats {
			if c.body != nil {
				results[c.name] = c.send(t.Context(), r, delivered())
			}
		}

		for name, err := range results {
			if (err == nil) != isPosted {
				t.Errorf("%s answers %q: expected success to be %t, got the error %v", name, reply, isPosted, err)
			}
		}

		r.Form = "webhook"
		if err := Send(t.Context(), r, delivered()); err != nil {
			t.Errorf("expected an admin's own webhook to be free to answer %q, got %v", reply, err)
		}
	}
}
