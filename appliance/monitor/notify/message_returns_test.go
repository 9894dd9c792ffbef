package notify

import (
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestTitleReportsThatANodeIsBackBesideWorseNews(t *testing.T) {
	const news = "; online again: pve1"

	for events, wantsNews := range map[string]bool{
		"-node-away +clock":     true,
		"+node-away -node-away": true,
		"-node-away":            false, // the title is about it anyway
		"-node-away +node-away": false,
		"-pool-full +clock":     false,
	} {
		var entries []catalog.Event
		for n, i := range itemsOf(strings.Fields(events)) {
			entries = append(entries, catalog.Event{Time: time.Unix(int64(n), 0), Kind: i.Kind, Warning: i.Warning,
				Text: i.Text, Node: ids.Node{1}})
		}

		st, facts := oneGuest()
		if got := explained(st, facts, true, entries...).Title; strings.HasSuffix(got, news) != wantsNews {
			t.Errorf("%s: got the title %q, want %q at its end: %t", events, got, news, wantsNews)
		}
	}
}

func TestTitleDoesNotCallANodeBackThatIsOfflineAgain(t *testing.T) {
	items := itemsOf([]string{"-node-away", "+clock"})
	items[0].Node = "pve1"
	absence := warning.ID{Kind: warning.NodeOffline.Kind, Subject: warning.Subject{Name: "pve1"}}

	if got := withReturns("clock", items, []warning.Warning{{ID: absence}}); got != "clock" {
		t.Errorf("got the title %q, want it unchanged", got)
	}
}
