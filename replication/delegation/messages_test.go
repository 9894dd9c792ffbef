package delegation

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// sent returns an error as another node gets it.
func sent(t *testing.T, err error) error {
	t.Helper()
	b, e := json.Marshal(packError(err))
	if e != nil {
		t.Fatal(e)
	}
	var f *WireError
	if e := json.Unmarshal(b, &f); e != nil {
		t.Fatal(e)
	}
	return f.unpack()
}

// TestFailures: errors that a caller has to recognize are the same at the other node, alone and wrapped.
func TestFailures(t *testing.T) {
	names := map[string]bool{}
	for _, c := range errorCodes() {
		if got := sent(t, c.err); got != c.err {
			t.Errorf("%q has become %q", c.err, got)
		}
		wrapped := fmt.Errorf("node b: %w", c.err)
		if got := sent(t, wrapped); !errors.Is(got, c.err) || got.Error() != wrapped.Error() {
			t.Errorf("%q has become %q", wrapped, got)
		}
		if names[c.name] {
			t.Errorf("two errors have the code %s", c.name)
		}
		names[c.name] = true
	}
	if err := sent(t, nil); err != nil {
		t.Error(err)
	}
	if err := sent(t, peer.ErrGeneration); !errors.Is(err, peer.ErrEpoch) {
		t.Error("ErrGeneration is no ErrEpoch")
	}
	r := &catalog.Rejection{Why: catalog.WrongVersion, Epoch: 7, Current: catalog.Volume{ID: ids.Volume{1}, Version: 9,
		InSync: []catalog.Place{{Node: ids.Node{1}, Pool: ids.Pool{2}}}}}
	var got *catalog.Rejection
	if err := sent(t, r); !errors.As(err, &got) || err.Error() != r.Error() {
		t.Error(err)
	} else if d := cmp.Diff(r, got); d != "" {
		t.Error(d)
	}
}

// TestOutbox: messages are repeated, and their answers come in any order. Each item is taken once.
func TestOutbox(t *testing.T) {
	var b outbox[int]
	for i := range 100 {
		if n := b.add(i); n != uint64(i+1) {
			t.Fatalf("item %d has the number %d", i, n)
		}
	}
	first, items := b.next()
	if first != 1 || len(items) != maxBatchSize {
		t.Fatal(first, len(items))
	}
	b.acknowledge(10)
	b.acknowledge(5)
	b.acknowledge(1000) // no correct receiver says so
	if first, items := b.next(); first != 11 || items[0] != 10 {
		t.Error(first, items)
	}
	for _, c := range []struct {
		taken, first uint64
		want         []int
		ok           bool
	}{
		{0, 1, []int{1, 2, 3}, true}, {2, 1, []int{3}, true}, {3, 1, []int{}, true}, {9, 1, []int{}, true},
		{3, 4, []int{1, 2, 3}, true}, {3, 5, nil, false}, {3, 0, nil, false},
	} {
		if got, ok := newItems(c.taken, c.first, []int{1, 2, 3}); ok != c.ok || !slices.Equal(got, c.want) {
			t.Errorf("%+v: %v, %v", c, got, ok)
		}
	}
}
