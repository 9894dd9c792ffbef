package monitor

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/internal/event"
)

func TestAddressesOfUsersAreHiddenButNotThoseOfHosts(t *testing.T) {
	const address = "192.0.2.9"

	for _, c := range []struct {
		event   event.Event
		isShown bool
	}{
		{event.Event{Kind: event.Command, Args: event.Args{By: api.AnonymousCaller + address + ":4711",
			Did: "logged in as anna"}}, false},
		{event.Event{Kind: event.PasswordRefused, Args: event.Args{Name: "anna", Address: address}}, false},
		{event.Event{Kind: event.LoginRefused, Args: event.Args{Name: "iqn.a", Address: address}}, true},
	} {
		entry := events.Entry(c.event, time.Now())
		whole := api.Event{Kind: entry.Kind, Text: entry.Text, Arguments: new(json.RawMessage(entry.Args))}

		got, err := json.Marshal(withoutUserAddress(whole))
		if err != nil || strings.Contains(string(got), address) != c.isShown {
			t.Errorf("expected the address to be shown: %t; got %s and %v", c.isShown, got, err)
		}
	}
}
