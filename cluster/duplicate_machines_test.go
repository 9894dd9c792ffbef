package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// copyAt returns a machine with a copy of this one's disks, at another address. This machine must not run.
func (m *machine) copyAt(t *testing.T, i int) *machine {
	t.Helper()
	if m.c != nil {
		t.Fatal("it runs")
	}
	c := m.site.newMachine(t, i)
	c.name, c.pool, c.written = m.name, m.pool, m.written
	if err := os.CopyFS(filepath.Join(c.dir, "state"), os.DirFS(m.dir)); err != nil {
		t.Fatal(err)
	}
	c.dir = filepath.Join(c.dir, "state")
	return c
}

// others returns all machines except m.
func others(all []*machine, m *machine) []*machine {
	return slices.DeleteFunc(slices.Clone(all), func(o *machine) bool { return o == m })
}

// leads waits until a machine leads, and returns it.
func leads(t *testing.T, all []*machine) (l *machine) {
	t.Helper()
	eventually(t, "somebody leads", func() bool { l = leader(all); return l != nil })
	return l
}

// is tells whether a machine runs and votes under this identity.
func (m *machine) is(n ids.Node) bool { return m.c != nil && m.c.Self() == n && m.c.Voters()[n] }

// TestCopyIsRefused: a copy of a running machine is refused, whether its state is as new as the original's or older.
// The original continues. Each of the two reports the other's address. The copy does not take the original's place
// when the original restarts.
func TestCopyIsRefused(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name         string
		leading, old bool
	}{{"follower", false, false}, {"follower, older", false, true}, {"leader, older", true, true}} {
		t.Run(c.name, func(t *testing.T) {
			inSite(t, func(t *testing.T, s *site) { copyIsRefused(t, s, c.leading, c.old) })
		})
	}
}

func copyIsRefused(t *testing.T, s *site, leading, old bool) {
	all := s.form(t, 3)
	propose(t, all, "first")
	m := leads(t, all)
	if !leading {
		m = others(all, m)[0]
	}
	was := m.c.Self()
	m.stop()
	twin := m.copyAt(t, 5)
	m.start()
	eventually(t, "it is back", func() bool { return leader(all) != nil && m.is(was) })
	if old {
		propose(t, all, "newer")
	}
	eventually(t, "it leads, if it is to", func() bool {
		l := leader(all)
		if leading && l != nil && l != m { // the transfer may time out; then it is tried again
			l.c.Transfer(t.Context(), was)
		}
		return !leading || l == m
	})
	refused := func(what string) {
		t.Helper()
		err := twin.open()
		twin.c = nil
		if !errors.Is(err, ErrCopied) || !strings.Contains(err.Error(), m.addr) {
			t.Fatalf("%s: %v", what, err)
		}
	}
	refused("while the original runs")
	eventually(t, "the original learns of the copy", func() bool { // It answers the copy first.
		m.mu.Lock()
		defer m.mu.Unlock()
		return len(m.copies) > 0
	})
	m.mu.Lock()
	reported := slices.Equal(m.copies, []string{twin.addr}) // exactly once
	m.copies = nil
	m.mu.Unlock()
	if !reported || !m.is(was) {
		t.Error("the original does not know of the copy, or has lost its place")
	}
	m.stop()
	refused("while the original restarts")
	m.start()
	voters(t, all, 3)
	if !m.is(was) {
		t.Error("the original has lost its identity")
	}
}

// TestCopyOfTheOnlyNode: the original itself must answer, because there is no other node.
func TestCopyOfTheOnlyNode(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		m := s.form(t, 1)[0]
		m.stop()
		twin := m.copyAt(t, 5)
		m.start()
		if err := twin.open(); !errors.Is(err, ErrCopied) || !strings.Contains(err.Error(), m.addr) {
			t.Fatal(err)
		}
	})
}

// TestCopyComesFirst: while the original is offline, an older copy takes its place under a new identity (invariant 9).
// When the original comes back, it learns which machine has its place, and nothing on its disks is changed.
func TestCopyComesFirst(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.form(t, 3)
		m := others(all, leads(t, all))[0]
		m.stop()
		twin := m.copyAt(t, 5)
		m.start()
		propose(t, all, "what only the original has")
		eventually(t, "it has that", func() bool { return m.newest() == "what only the original has" })
		was := m.c.Self()
		m.stop()
		twin.start()
		now := append(others(all, m), twin)
		voters(t, now, 3)
		if twin.c.Self() == was {
			t.Fatal("a reverted catalog under its old identity")
		}
		if err := m.open(); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the original is told who has its place", func() bool {
			m.mu.Lock()
			defer m.mu.Unlock()
			return errors.Is(m.failed, ErrReplaced) && !errors.Is(m.failed, ErrRemoved) &&
				strings.Contains(m.failed.Error(), twin.addr)
		})
		m.stop()
		voters(t, now, 3)
	})
}

// TestCopyOfASuspended: a copy with the same state starts while the original is suspended. When the original
// continues, the copy is known to the cluster and keeps the identity.
func TestCopyOfASuspended(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.form(t, 3)
		m := others(all, leads(t, all))[0]
		was := m.c.Self()
		m.stop()
		original := m.copyAt(t, 5) // this is the suspended machine; no node can reach it
		m.addr = s.newMachine(t, 6).addr
		m.start()
		eventually(t, "the copy is known at its address", func() bool {
			l := leader(all)
			return l != nil && l.c.State().Nodes[was].Address == m.addr
		})
		if err := os.RemoveAll(filepath.Join(original.dir, "copied")); err != nil {
			t.Fatal(err)
		}
		if err := original.open(); !errors.Is(err, ErrCopied) || !strings.Contains(err.Error(), m.addr) {
			t.Fatal(err)
		}
		original.stop()
		// An original that ran all the time asks to enter again as soon as it hears no leader.
		l := leads(t, all)
		late := registerRequest{Node: m.c.ownRecord(), Run: "another"}
		late.Node.Address = original.addr
		_, err := l.c.registerNode(t.Context(), was, late)
		if !errors.Is(err, ErrCopied) || !strings.Contains(err.Error(), m.addr) {
			t.Fatal(err)
		}
		voters(t, all, 3)
	})
}

// TestMovedNode: a node that has a new address and can still be reached at its former one is not taken for a copy of
// itself.
func TestMovedNode(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.form(t, 2)
		l := leads(t, all)
		m := others(all, l)[0]
		me := registerRequest{Node: m.c.ownRecord(), Run: m.c.run}
		me.Node.Address = "127.0.0.9:1"
		other := me
		other.Run = "another process"
		if err := l.c.checkNotDuplicate(t.Context(), me); err != nil {
			t.Error("the node itself: ", err)
		}
		if err := l.c.checkNotDuplicate(t.Context(), other); !errors.Is(err, ErrCopied) {
			t.Error("expected another process to be taken for a copy, got", err)
		}
	})
}

// TestCopyWhileStarting: an original that has not finished its start cannot report a copy yet, but it already answers
// that it has the identity.
func TestCopyWhileStarting(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		m := s.form(t, 1)[0]
		ready := make(chan struct{})
		m.mu.Lock()
		m.busy = ready
		m.mu.Unlock()
		defer close(ready)
		if h := m.c.holderAt(t.Context(), m.addr, identityQuery{m.c.Self(), "another",
			"127.0.0.9:1"}); h.Run != m.c.run {
			t.Errorf("nobody answers: %+v", h)
		}
	})
}

// TestCopiedPool: a new node has a copy of a pool that another node has open. It does not get that node's replicas.
func TestCopiedPool(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.form(t, 2)
		// An admin of a running node names a copied disk as a new pool.
		if err := all[0].c.CheckPool(t.Context(), all[1].pool, "/copy"); !errors.Is(err, ErrPoolCopied) {
			t.Error("the copy would be opened: ", err)
		}
		if err := errors.Join(all[1].c.CheckPool(t.Context(), all[1].pool, "/own"),
			all[0].c.CheckPool(t.Context(), ids.NewPool(), "/new")); err != nil {
			t.Error(err)
		}
		token, _, err := all[0].c.NewToken(t.Context(), false, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		m := s.newMachine(t, 5)
		m.pool = all[1].pool
		if _, err := s.join(t.Context(), m.dir, m.name, token, false); err != nil {
			t.Fatal(err)
		}
		m.start()
		eventually(t, "the newcomer is refused", func() bool {
			m.mu.Lock()
			defer m.mu.Unlock()
			return errors.Is(m.failed, ErrPoolCopied) && strings.Contains(m.failed.Error(), all[1].addr)
		})
		m.stop()
		if err := m.open(); !errors.Is(err, ErrPoolCopied) || !strings.Contains(err.Error(), all[1].addr) {
			t.Fatal("it would take the replicas when their node restarts: ", err)
		}
		m.c = nil
		voters(t, all, 2)
		if got := all[0].c.State().Nodes[all[1].c.Self()].Pools; len(got) != 1 || got[0].ID != all[1].pool {
			t.Error("the pool is another's: ", fmt.Sprint(got))
		}
		// The disk may really move to another machine. That works after its former node has closed it and an admin has
		// confirmed it.
		all[1].pool = ids.NewPool()
		all[1].c.Refresh()
		if err := os.Remove(filepath.Join(m.dir, "copied")); err != nil {
			t.Fatal(err)
		}
		m.failed = nil
		m.start()
		voters(t, append(all, m), 3)
	})
}
