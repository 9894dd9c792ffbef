package catalog

import (
	"encoding/json"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// removing returns a cluster in which the first pool of node 0 is drained and has a removal, and node 1 is being
// replaced by node 2.
func removing(t *testing.T) (m *machine, n [3]Node, pool, node Removal) {
	m = newMachine(t)
	n, _ = m.three()
	m.do(FinishUpgrade{To: RemovalsSince})
	pool, node = Removal{Node: n[0].ID, Pool: n[0].Pools[0].ID, Path: "/p"}, Removal{Node: n[1].ID, By: n[2].ID}
	m.fails(ErrInvalid, PutRemoval{pool})
	m.do(SetDrain{Node: pool.Node, Pool: pool.Pool, On: true})
	m.do(PutRemoval{pool})
	m.do(PutRemoval{node})
	return m, n, pool, node
}

// TestRemovalsNeedTheUpgrade: nothing of version 14 is written before an admin has finished the upgrade to it.
func TestRemovalsNeedTheUpgrade(t *testing.T) {
	m := newMachine(t)
	n, _ := m.three()
	m.do(FinishUpgrade{To: RemovalsSince - 1})
	for _, b := range []Body{PutRemoval{Removal{Node: n[1].ID, By: n[2].ID}}, ClosePool{}, EndRemoval{}} {
		m.fails(ErrUnfinished, b)
	}
}

func TestConsentOfARemovalNeedsTheUpgrade(t *testing.T) {
	m := newMachine(t)
	n, _ := m.three()
	consent := &RemovalConsent{Drops: map[ids.Volume]int{{1}: 2}, Purges: map[ids.Volume]uint64{{2}: 7}}
	put := PutRemoval{Removal{Node: n[1].ID, By: n[2].ID, Consent: consent}}

	m.do(FinishUpgrade{To: RemovalConsentSince - 1})
	m.fails(ErrUnfinished, put)

	m.do(FinishUpgrade{To: RemovalConsentSince})
	m.do(put)

	if got, _ := m.s.RemovalOf(n[1].ID, ids.Pool{}); !reflect.DeepEqual(got.Consent, consent) {
		t.Errorf("expected the consent %+v, got %+v", consent, got.Consent)
	}
}

// TestRemovalEnds enumerates what ends the removal of a pool or a node, and what does not.
func TestRemovalEnds(t *testing.T) {
	for name, c := range map[string]struct {
		do         func(n [3]Node) Body
		pool, node bool // which removals are left
	}{
		"the node reports":  {func(n [3]Node) Body { return PutNode{Node: n[0]} }, true, true},
		"the node drains":   {func(n [3]Node) Body { return SetDrain{Node: n[1].ID, On: true} }, true, true},
		"the other's drain": {func(n [3]Node) Body { return SetDrain{Node: n[0].ID} }, true, true},
		"the pool's drain": {func(n [3]Node) Body { return SetDrain{Node: n[0].ID, Pool: n[0].Pools[0].ID} },
			false, true},
		"the node's drain":      {func(n [3]Node) Body { return SetDrain{Node: n[1].ID} }, true, false},
		"it is ended":           {func(n [3]Node) Body { return EndRemoval{Node: n[1].ID} }, true, false},
		"the successor is gone": {func(n [3]Node) Body { return RemoveNode{n[2].ID} }, true, false},
		"a new identity": {func(n [3]Node) Body {
			reborn := n[0]
			reborn.ID = ids.NewNode()
			return PutNode{Node: reborn, Former: n[0].ID}
		}, false, true},
	} {
		m, n, pool, node := removing(t)
		m.do(c.do(n))
		_, hasPool := m.s.RemovalOf(pool.Node, pool.Pool)
		if _, hasNode := m.s.RemovalOf(node.Node, node.Pool); hasPool != c.pool || hasNode != c.node {
			t.Errorf("%s: %+v", name, m.s.Removals)
		}
	}
	m, _, _, _ := removing(t)
	if s := RestoredState(m.s, ids.Lineage{9}, m.s.Admin, time.Now()); len(s.Removals) > 0 {
		t.Errorf("a restored catalog has %+v", s.Removals)
	}
}

// TestCancelOrClose: of a cancellation and the last step of a pool's removal, only the first one takes effect.
func TestCancelOrClose(t *testing.T) {
	m, _, r, _ := removing(t)
	cancel, closing := SetDrain{Node: r.Node, Pool: r.Pool}, ClosePool{r.Node, r.Pool}
	m.do(cancel)
	m.fails(ErrInvalid, closing)

	m.do(SetDrain{Node: r.Node, Pool: r.Pool, On: true})
	m.fails(ErrInvalid, closing) // a new drain does not bring the removal back
	m.do(PutRemoval{r})
	m.do(closing)
	m.do(PutRemoval{r})
	m.fails(ErrInUse, cancel)
}

// TestRemovalFormat pins the forms of version 14 as they were first written. They must be read for ever.
func TestRemovalFormat(t *testing.T) {
	golden, err := os.ReadFile("testdata/removals-14.txt")
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(golden)), "\n")
	pool := Removal{Node: ids.Node{1}, Pool: ids.Pool{2}, Path: "/old", Replace: true, NewPath: "/new",
		NewPool: ids.Pool{3}, Closing: true}
	node := Removal{Node: ids.Node{1}, By: ids.Node{4}}
	for i, want := range []Body{PutRemoval{pool}, PutRemoval{node}, ClosePool{pool.Node, pool.Pool},
		EndRemoval{pool.Node, pool.Pool}} {
		entry := append([]byte{sealedForm, RemovalsSince}, lines[i]...)
		if c, _, err := decode(entry); err != nil || c.Body != want {
			t.Errorf("%s is read as %+v, %v", lines[i], c.Body, err)
		}
		if now, err := Encode(Command{Body: want}); err != nil || string(now) != string(entry) {
			t.Errorf("%s is written as %q, %v", lines[i], now, err)
		}
	}
	var s State
	if err := json.Unmarshal([]byte(lines[4]), &s); err != nil || len(s.Removals) != 1 || s.Removals[0] != pool {
		t.Errorf("%s is read as %+v, %v", lines[4], s.Removals, err)
	}
}
