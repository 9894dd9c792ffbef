package cluster

import (
	"bytes"
	"errors"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

func tokenDigest(b byte) []byte { return bytes.Repeat([]byte{b}, 32) }

// commitEverywhere returns when all machines have applied a command.
func commitEverywhere(t *testing.T, all []*machine, body catalog.Body) {
	t.Helper()
	eventually(t, "a node leads", func() bool { return leader(all) != nil })

	result, err := leader(all).c.Propose(t.Context(), catalog.Command{Body: body})
	if err != nil {
		t.Fatal(err)
	}

	for _, m := range all {
		eventually(t, m.name+" applies the command", func() bool { return m.c.State().Index >= result.Index })
	}
}

func TestRestartKeepsChangeOfAccess(t *testing.T) {
	user := catalog.User{Name: "anna", Role: "admin", Password: "hash"}
	demoted := catalog.User{Name: "anna", Role: "read-only", Password: "hash"}
	changes := []struct {
		name          string
		grant, revoke catalog.Body
		isRevoked     func(*catalog.State) bool
	}{
		{"a replaced admin token", catalog.SetAdmin{Digest: tokenDigest(1)}, catalog.SetAdmin{Digest: tokenDigest(2)},
			func(s *catalog.State) bool { return bytes.Equal(s.Admin, tokenDigest(2)) }},
		{"a removed token",
			catalog.PutAPIToken{Access: catalog.APIToken{Name: "ci", Role: "admin", Digest: tokenDigest(3)}},
			catalog.RemoveAPIToken{Name: "ci"},
			func(s *catalog.State) bool { return len(s.APITokens) == 0 }},
		{"a lower role", catalog.PutUser{User: user}, catalog.SetUserRole{Name: "anna", Role: "read-only"},
			func(s *catalog.State) bool { return s.Users["anna"] == demoted }},
	}

	inSite(t, func(t *testing.T, s *site) {
		all := s.form(t, 3)
		for _, change := range changes {
			commitEverywhere(t, all, change.grant)
			for _, m := range all {
				if err := snapshotNow(m.c.transport, m.c.fsm, m.c.store, 1); err != nil {
					t.Fatal(err)
				}
			}

			commitEverywhere(t, all, change.revoke)
			for _, m := range all {
				m.stop()
			}

			for _, m := range all {
				m.start()
				if !change.isRevoked(m.c.State()) {
					t.Errorf("%s: %s starts alone with the former access, want the new one", change.name, m.name)
				}
				m.stop()
			}

			for _, m := range all {
				m.start()
			}
		}
	})
}

func TestRemovedNodeStaysRefusedAfterRestart(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.form(t, 3)
		removed := all[2].c.Self()
		all[2].stop()
		commitEverywhere(t, all[:2], catalog.RemoveNode{Node: removed})

		all[0].stop()
		all[1].stop()
		all[1].start()

		if !all[1].c.refuses(peer{node: removed}) {
			t.Error("a node without a leader accepts a removed node, want it refused")
		}
	})
}

func TestReplayAppliesOnlyCommittedEntriesAndEachOnce(t *testing.T) {
	s, err := openStore(filepath.Join(t.TempDir(), "catalog"))
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()

	data, err := catalog.Encode(catalog.Command{Body: catalog.AddEvents{Events: []catalog.Event{{Text: "x"}}}})
	if err != nil {
		t.Fatal(err)
	}

	entries := []*raft.Log{{Index: 1, Data: data}, {Index: 2, Data: data}, {Index: 3, Data: data}}
	f := newFSM(func() {}, slog.New(slog.DiscardHandler))
	if err := errors.Join(s.StoreLogs(entries), s.SetUint64(keyCommitIndex(), 2), s.replayCommitted(f, 0)); err != nil {
		t.Fatal(err)
	}

	for _, entry := range entries {
		f.Apply(entry)

		want := max(int(entry.Index), 2)
		if got := len(f.state.Load().Events); got != want {
			t.Errorf("after entry %d: got %d events, want %d", entry.Index, got, want)
		}

		_, err := f.Snapshot()
		if errors.Is(err, raft.ErrNothingNewToSnapshot) != (entry.Index < 2) {
			t.Errorf("after entry %d: a snapshot got %v, want it refused only before entry 2", entry.Index, err)
		}
	}
}
