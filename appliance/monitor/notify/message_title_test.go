package notify

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// itemsOf returns an item for each word, a second after each other. "+kind" is a warning that begins, "-kind" one that
// is over, and "kind" an event. The texts say nothing but the kind.
func itemsOf(words []string) (all []Item) {
	for n, word := range words {
		e := catalog.Event{Time: time.Unix(int64(n), 0), Kind: word, Text: strings.TrimLeft(word, "+-")}
		if kind, ok := map[byte]string{'+': began, '-': over}[word[0]]; ok {
			e.Kind, e.Warning = kind, e.Text
		}
		all = append(all, item(catalog.Empty(), e))
	}
	return all
}

// TestTitle: the title names the worst news and its cause, in whatever order the events have come.
func TestTitle(t *testing.T) {
	for events, want := range map[string]string{
		"-pool-full +replica-missing +pool-failed disk-error": "pool-failed (and 3 more)",
		"-volume-waits +clock":                                "clock (and 1 more)",
		"-pool-full +upgrade":                                 "upgrade (and 1 more)",
		"-pool-full password-refused":                         "password-refused (and 1 more)",
		"+replica-missing +schedule +node-away":               "node-away (and 2 more)",
		"+volume-waits +replica-missing +node-away":           "node-away; volume-waits (and 1 more)",
		"+volume-waits +pool-failed":                          "pool-failed; volume-waits",
		"+volume-waits +pool-inactive":                        "pool-inactive; volume-waits",
		"+volume-waits -node-away":                            "volume-waits (and 1 more)",
		"+volume-waits +pool-full":                            "pool-full (and 1 more)",
		"+pool-full +node-away":                               "pool-full (and 1 more)",
		"data-unreadable +pool-full disk-error":               "disk-error; data-unreadable (and 1 more)",
		"trash-gave-way pool-filling":                         "pool-filling; trash-gave-way",
		"-volume-waits -replica-missing -node-away":           "resolved: node-away (and 2 more)",
		"volume-created -clock":                               "resolved: clock (and 1 more)",
		"volume-created":                                      "volume-created",
	} {
		words := strings.Fields(events)
		for range 2 {
			for range words {
				if got := title(itemsOf(words)); got != want {
					t.Errorf("%v: %q, not %q", words, got, want)
				}
				words = append(words[1:], words[0])
			}
			slices.Reverse(words)
		}
	}
	for events, want := range map[string]string{
		"+pool-full -pool-full +clock": "clock (and 2 more)",
		"-pool-full +pool-full +clock": "pool-full (and 2 more)",
		"+clock -clock -pool-full":     "clock (and 2 more)",
	} {
		if got := title(itemsOf(strings.Fields(events))); got != want {
			t.Errorf("%s: %q, not %q", events, got, want)
		}
	}
}

// TestLongTitle: a long cause leaves space for the news, and for the number of the other events.
func TestLongTitle(t *testing.T) {
	all := itemsOf([]string{"+pool-failed", "+volume-waits", "+clock"})
	for n := range all {
		all[n].Text += strings.Repeat(" größer", 100)
	}
	if got := title(all); len(got) > maxTitle || !strings.Contains(got, "; volume-waits") ||
		!strings.HasSuffix(got, "(and 1 more)") {
		t.Error(got)
	}
}

// TestTitleKinds: all kinds that decide a title exist.
func TestTitleKinds(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/EVENTS.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, kind := range titlePriority {
		for _, k := range append(causes(kind), kind) {
			if !strings.Contains(string(manual), "- `"+k+"`") {
				t.Errorf("there is no warning and no event %s", k)
			}
		}
	}
}
