package reductions

import (
	"bytes"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
)

func (c *change) compareReceivers() {
	for _, name := range slices.Sorted(maps.Keys(c.before.Receivers)) {
		for _, how := range receiverChanges(c.before.Receivers[name], c.after.Receivers[name]) {
			c.found = append(c.found, Reduction{Of: event.OfAlerts, Text: "receiver " + name + how, Receiver: name})
		}
	}
}

// receiverChanges counts each change of the way to a receiver, because a wrong password silences it as well as another
// address does.
func receiverChanges(was, is catalog.Receiver) (all []string) {
	if was.Trial == catalog.TrialFailed { // It has never protected anything.
		return nil
	}

	if is.Name == "" {
		return []string{" was removed"}
	}

	if was.Form != is.Form || was.URL != is.URL || was.To != is.To {
		all = append(all, " has another address")
	} else if !hasSameLogin(was, is) {
		all = append(all, " has another sender, login or CA")
	}

	levels := []event.Level{event.Info, event.Warning, event.Critical}
	if slices.Index(levels, event.Level(is.MinLevel)) > slices.Index(levels, event.Level(was.MinLevel)) {
		all = append(all, " gets nothing below the level "+is.MinLevel)
	}

	if was.Weekly && !is.Weekly {
		all = append(all, " gets no more weekly reports")
	}

	return all
}

func hasSameLogin(a, b catalog.Receiver) bool {
	return a.From == b.From && a.User == b.User && a.TokenURL == b.TokenURL && a.ClientID == b.ClientID &&
		bytes.Equal(a.Secret, b.Secret) && bytes.Equal(a.Refresh, b.Refresh) && bytes.Equal(a.CA, b.CA)
}

func (c *change) compareHeartbeat() {
	was, is := c.before.Heartbeat, c.after.Heartbeat

	c.add(was.IsSet() && !is.IsSet(), event.OfAlerts, "the heartbeat was removed")
	c.add(was.IsSet() && is.IsSet() && was != is, event.OfAlerts, "the heartbeat has another address or CA")
}
