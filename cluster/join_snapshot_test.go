package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestSnapshotBeforeJoin: a new witness gets what the leader has applied as a snapshot, and not as entries of the log.
func TestSnapshotBeforeJoin(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		lead := s.form(t, 1)[0].c
		propose := func() {
			events := catalog.AddEvents{Events: []catalog.Event{{Text: strings.Repeat("x", 32<<10)}}}
			if _, err := lead.Propose(t.Context(), catalog.Command{Body: events}); err != nil {
				t.Fatal(err)
			}
		}
		propose()
		if err := snapshotNow(lead.transport, lead.fsm, lead.store, 1); err != nil {
			t.Fatal(err)
		}
		for lead.fsm.applied.Load()-lead.fsm.saved.Load() < maxLogBeforeJoin {
			propose()
		}
		token, _, err := lead.NewToken(t.Context(), true, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		m := s.newMachine(t, 1)
		m.pool = ids.Pool{}
		if _, err := s.join(t.Context(), m.dir, m.name, token, true); err != nil {
			t.Fatal(err)
		}
		m.start()
		eventually(t, "the witness votes", func() bool { return m.c.Voters()[m.c.Self()] })
		if n := m.c.fsm.applied.Load(); n > maxLogBeforeJoin/4 {
			t.Errorf("the witness has applied %d bytes of the log", n)
		}
		if !m.logged("receiving the catalog") {
			t.Error("the log does not say what the witness waits for")
		}
	})
}
