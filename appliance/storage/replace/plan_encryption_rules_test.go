package replace

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/placement"
)

// encrypt switches the encryption on, and has all nodes report. All pools that exist are unencrypted, apart from some.
func (w *world) encrypt(states bool, sealed ...ids.Pool) {
	w.Do(catalog.SetDiskEncryption{Key: "key"})
	for _, n := range w.State().Nodes {
		lock := catalog.NodeEncryption{StateEncrypted: states}
		for _, p := range n.Pools {
			if !slices.Contains(sealed, p.ID) {
				lock.UnencryptedPools = append(lock.UnencryptedPools, p.ID)
			}
		}
		w.Do(catalog.SetNodeEncryption{Node: n.ID, Lock: lock})
	}
}

// TestNoWayBack: only the pool of node3 is encrypted. No command sends its replica to an unencrypted pool while it
// works, and each does so when it is dead.
func TestNoWayBack(t *testing.T) {
	replaceBy := func(by string) func(*world) error {
		return func(w *world) error {
			_, err := w.manager().ReplacePool(w.t.Context(), "", "node3", api.ReplacePool{Pool: "/pool", By: by})
			return err
		}
	}
	drain := func(pool string) func(*world) error {
		return func(w *world) error {
			_, err := w.manager().Drain(w.t.Context(), "", "node3", api.Drain{Pool: pool})
			return err
		}
	}
	for name, call := range map[string]func(*world) error{
		"pool replace by a pool": replaceBy("/plain"), "pool replace by any pool": replaceBy(""),
		"pool evacuate": drain("/pool"), "node drain": drain(""),
		"node replace": func(w *world) error {
			_, err := w.manager().ReplaceNode(w.t.Context(), "", "node3", api.ReplaceNode{By: "node1"})
			return err
		},
	} {
		for _, isDead := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				w.putPools(append(slices.Clone(w.State().Nodes[w.old.Node].Pools),
					catalog.Pool{ID: ids.NewPool(), Path: "/plain"}))
				w.encrypt(true, w.old.Pool)
				w.dead[w.old.Pool] = isDead
				before := w.State().Index
				apiErr, _ := errors.AsType[*api.Error](call(w))
				isRefused := apiErr != nil && apiErr.Hint == placement.UnencryptedHint && w.State().Index == before
				if isDead && apiErr != nil || !isDead && !isRefused {
					t.Errorf("%s, dead: %v: got %v", name, isDead, apiErr)
				}
			})
		}
	}
}

// TestFormerUnencryptedPool: a disk that still has an unencrypted pool replaces another pool only if that is dead.
func TestFormerUnencryptedPool(t *testing.T) {
	for _, c := range []struct{ isDead, isPlain bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			if c.isPlain {
				w.encrypt(true)
			} else {
				w.encrypt(true, w.old.Pool)
			}
			w.former, w.dead[w.old.Pool] = "/former", c.isDead
			_, err := w.manager().ReplacePool(t.Context(), "", "node3", api.ReplacePool{Pool: "/pool", By: w.former})
			if (err == nil) != c.isDead || err != nil && !strings.Contains(err.Error(), "has a former pool") {
				t.Errorf("%+v: got %v", c, err)
			}
		})
	}
}

// TestDiskIsNotWasted: a node whose state is unencrypted would make an unencrypted pool of a new disk. Only a repair
// does that.
func TestDiskIsNotWasted(t *testing.T) {
	for _, isDead := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			w.encrypt(false)
			w.dead[w.old.Pool] = isDead
			_, err := w.manager().ReplacePool(t.Context(), "", "node3", api.ReplacePool{Pool: "/pool", By: "/new"})
			if (err == nil) != isDead || err != nil && !strings.Contains(err.Error(),
				"would become an unencrypted pool") {
				t.Errorf("dead: %v: got %v", isDead, err)
			}
		})
	}
}
