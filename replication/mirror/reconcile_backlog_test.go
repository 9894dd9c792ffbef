package mirror

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// TestReconcileInBackground: after a take-over, the nodes may pace the copies in regions for which no request waits,
// and only those.
func TestReconcileInBackground(t *testing.T) {
	s := newScript(t)
	for line := range strings.Lines(`open self=A members=A,B unequal=yes
		ok c1 active=3@7
		ok c2 active=3@8,5@9
		read r1 320k 4k
		ok c3 c8 data=1
		ok c4 c9 data=2`) {
		s.command(strings.Fields(line))
	}
	const demanded = 320 << 10
	writes := 0
	for name, c := range s.calls {
		isWrite := c.Kind.ChangesData()
		if isWrite {
			writes++
		}
		if c.Kind.HasData() && c.Background == (c.Off >= demanded) {
			t.Errorf("%s, at %d: Background is %v", name, c.Off, c.Background)
		}
	}
	if writes != 2 {
		t.Errorf("%d writes:\n%s", writes, &s.out)
	}
}

// TestBacklogFollowsDisks: a mirror has many chunks of the backlog under way only while they end quickly, and a region
// that a request waits for begins at once, however many those are.
func TestBacklogFollowsDisks(t *testing.T) {
	s := newScript(t)
	do := func(line string) { s.command(strings.Fields(line)) }
	reads := func(inBackground bool) (names []string) {
		for name, c := range s.calls {
			if c.Kind == peer.Read && c.Background == inBackground {
				names = append(names, name)
			}
		}
		return names
	}
	round := func(took string, want int) {
		t.Helper()
		do("tick " + took)
		do("ok " + strings.Join(reads(true), " ") + " data=1")
		if got := len(reads(true)) / 2; got != want {
			t.Fatalf("after chunks that took %s, %d are under way, not %d:\n%s", took, got, want, &s.out)
		}
	}
	var active []string
	for i := range 16 {
		active = append(active, fmt.Sprintf("%d@7", i))
	}
	do("open self=A members=A,B unequal=yes")
	do("ok c1 c2 active=" + strings.Join(active, ","))
	round("100ms", 2)
	round("1ms", 4)
	round("1ms", 8)
	do("read r1 960k 4k")
	if got := len(reads(false)); got != 4 {
		t.Fatalf("%d reads for the region that a request waits for:\n%s", got, &s.out)
	}
	round("100ms", 2)
}
