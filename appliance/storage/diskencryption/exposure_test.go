package diskencryption

import (
	"crypto/sha256"
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

func (w *world) wantExposed(want ...warning.Exposed) {
	w.t.Helper()
	var got []warning.Exposed
	for _, x := range w.facts().Exposures() {
		if got = append(got, x.What); len(x.Names) > 0 && !strings.Contains(x.Text(), x.Names[0]) || x.Text() == "" {
			w.t.Error(x.Text())
		}
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("these are exposed: %v", got)
	}
}

// keepRings gives each node a state on a disk, and returns what reports whether one of them has a key.
func (w *world) keepRings() (anyHas func(recoverykey.Key) bool) {
	var files []string
	for _, m := range w.machines {
		ring, dir := &m.manager.cfg.Local.Ring, w.t.TempDir()
		if err := errors.Join(ring.Attach(dir), ring.Add(w.sheets...)); err != nil {
			w.t.Fatal(err)
		}
		files = append(files, filepath.Join(dir, "recovery-keys"))
	}
	return func(key recoverykey.Key) bool {
		return slices.ContainsFunc(files, func(file string) bool {
			b, _ := os.ReadFile(file)
			return strings.Contains(string(b), string(key))
		})
	}
}

// TestNewSheet: no stale state gets the new key, and each danger that is left has a warning for as long as it lasts.
func TestNewSheet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		digest := func(text string) []byte { sum := sha256.Sum256([]byte(text)); return sum[:] }
		w.Do(catalog.PutAPIToken{Access: catalog.APIToken{Name: "script", Role: "admin", Digest: digest("script")}},
			catalog.AddRepository{ID: ids.ID{1}, Unique: "one", Settings: catalog.RepositorySettings{Name: "nas",
				Address: "s3://h/b", Secrets: catalog.Secrets{Passphrase: "known"}}})
		former, anyHas := w.sheets[0], w.keepRings()
		w.wantExposed()
		w.isManual = true
		for range 2 {
			w.newSheet()
			if w.run(); anyHas(w.sheets[0]) || !anyHas(former) || w.State().ProtectsNewSecrets() {
				t.Fatal("a stale state has the present key, or lacks the former one, or counts as safe")
			}
			w.wantExposed(warning.StatesStale, warning.PoolsReadable)
			former = w.sheets[0]
		}
		w.isManual = false
		if w.finish(); len(w.State().Keys.CA) == 0 || !w.State().ProtectsNewSecrets() {
			t.Error("the keys of the cluster are those that the stale states had")
		}
		w.wantExposed(warning.PoolsReadable, warning.AdminTokenKnown, warning.TokensKnown, warning.RepositoriesKnown)
		w.Do(catalog.SetAdmin{Digest: digest("admin")}, catalog.RemoveAPIToken{Name: "script"},
			catalog.RemoveRepository{Repository: ids.ID{1}})
		w.machines[0].pool.MadeWith, w.machines[1].pool.ID = former.ID(), ids.Pool{} // replaced, and absent
		w.run()
		if left := w.facts().Exposures(); len(left) != 1 || len(left[0].Names) != 1 {
			t.Fatal(left)
		}
		w.machines[1].pool.ID, w.machines[1].pool.MadeWith = w.State().Nodes[w.Nodes[1].Self()].Pools[0].ID, former.ID()
		w.run()
		w.wantExposed()
	})
}

// TestKeysThatDoNotCount: a joining node does not get a key that was only offered, and a former key never returns.
func TestKeysThatDoNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		former, leader := w.sheets[0], w.machines[0].manager
		err := leader.distributeKeys(t.Context(), recoverykey.New())
		if g, failed := leader.handleGetKeys(t.Context(), catalog.Node{}); err != nil || failed != nil ||
			len(g.Keys) != 1 {
			t.Error(g.Keys, err, failed)
		}
		w.newSheet()
		if g, err := leader.handleGetKeys(t.Context(), catalog.Node{}); err != nil || len(g.Policy.Servers) > 0 {
			t.Error("the new key would be sealed to former server keys", err)
		}
		w.finish()
		if err := w.call(api.EncryptDisks{Key: string(former), ID: string(former.ID()),
			Replaces: w.State().DiskEncryption.Key}); !errors.Is(err, api.ErrConflict) {
			t.Error(err)
		}
	})
}

// TestLeakedKey: a sheet that a release before 0.3.0 has changed has a warning until the next one.
func TestLeakedKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		w.keepRings()
		for _, m := range w.machines {
			m.manager.cfg.Local.MadeWith, m.pool.MadeWith = "", ""
		}

		// Such a release saves the new key in state directories that the former key decrypts.
		key := recoverykey.New()
		w.sheets, w.age[key.ID()] = append(w.sheets, key), len(w.age)+1
		w.Do(catalog.SetDiskEncryption{Key: string(key.ID()), Was: w.State().DiskEncryption.Key})
		for _, m := range w.machines {
			if err := m.manager.cfg.Local.Ring.Prefer(key, true); err != nil {
				t.Fatal(err)
			}
		}

		w.run()
		w.wantExposed(warning.KeyLeaked)
		w.newSheet()
		w.finish()
		w.wantExposed(warning.PoolsReadable, warning.AdminTokenKnown)
	})
}

// TestOwnKeyServer: each kind of address of a node is refused, and one that becomes a node's later has a warning.
func TestOwnKeyServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		n, witness := w.State().Nodes[w.Nodes[1].Self()], w.machines[2]
		n.Links, n.Portal, witness.ownURL = []string{"10.9.0.1/24"}, "192.0.2.60:3260", "http://alias:7500"
		w.Do(catalog.PutNode{Node: n},
			catalog.AddHomes{Homes: []catalog.HomeAddress{{Address: netip.MustParseAddr("192.0.2.51"), Node: n.ID}}})
		host, _, _ := net.SplitHostPort(n.Address)
		for _, own := range []string{host, "10.9.0.1", "[::ffff:10.9.0.1]", "192.0.2.60:80", "192.0.2.51",
			"alias:7500/"} {
			if err := w.call(api.EncryptDisks{KeyServer: "http://" + own}); !errors.Is(err, api.ErrInvalid) {
				t.Error(own, err)
			}
		}
		const other = "http://other"
		if w.call(api.EncryptDisks{KeyServer: other, Thumbprint: "wrong"}) == nil ||
			w.call(api.EncryptDisks{KeyServer: other, Thumbprint: "tang"}) != nil {
			t.Fatal("the thumbprint does not decide")
		}
		for _, witness.ownURL = range []string{"", other, ""} {
			var want []warning.Exposed
			if witness.ownURL == other {
				want = append(want, warning.OwnKeyServer)
			}
			_ = witness.manager.watchServer(t.Context()) // It returns no error.
			w.wantExposed(want...)
		}
	})
}

// TestClients: a key server answers the nodes at the addresses that they use, and a machine that joins.
func TestClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		first, gone := w.machines[0], w.machines[2]
		if !slices.Contains(first.clients, gone.source()) {
			t.Error(first.clients)
		}
		w.Do(catalog.RemoveNode{Node: gone.Self()})
		if w.run(); slices.Contains(first.clients, gone.source()) ||
			!slices.Contains(first.clients, w.machines[1].source()) {
			t.Error(first.clients)
		}
		st := *w.State()
		st.JoinTokens = []catalog.JoinToken{{Used: ids.Node{9}, By: &catalog.TokenUse{From: "203.0.113.9"}},
			{Used: gone.Self(), By: &catalog.TokenUse{From: "203.0.113.3"}}}
		if all := clientsOf(&st); len(all) != len(first.clients)+1 || all[len(all)-1].String() != "203.0.113.9" {
			t.Error(all)
		}
	})
}
