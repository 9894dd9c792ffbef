package mirror

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// rottenSite is a mirror whose two members cannot read the same 64 KiB until they are overwritten.
type rottenSite struct {
	*fakeCluster
	t       *testing.T
	mirror  *Mirror
	bad     [][]block.Extent  // of each member; fakeCluster.mu guards it
	marked  [2][]block.Extent // what a repair has failed to read on each member; fakeCluster.mu guards it
	notices chan Notice       // those with the code Unreadable
}

var rotten = block.Extent{Off: 1<<20 + 8192, Len: 64 << 10}

// withRottenSite runs a test. If isKnown is set, the catalog lists the range.
func withRottenSite(t *testing.T, isKnown bool, test func(*rottenSite)) {
	synctest.Test(t, func(t *testing.T) {
		s := &rottenSite{fakeCluster: newCluster(4<<20, 2, 2), t: t, bad: [][]block.Extent{{rotten}, {rotten}},
			notices: make(chan Notice, 100)}
		for i := range s.bad {
			s.set(i+1, func(n *fakeNode) { n.intercept = func(k *peer.Call) bool { return s.answer(i, k) } })
		}
		if isKnown {
			s.vol.Corruption = &catalog.Corruption{Unreadable: []block.Extent{rotten}}
		}

		s.mirror = open(t, s.fakeCluster, func(c *Config) {
			c.Notify = func(n Notice) {
				if n.Code == Unreadable {
					s.notices <- n
				}
			}
		})
		defer s.mirror.Close(nil)

		test(s)
	})
}

func (s *rottenSite) answer(member int, k *peer.Call) bool {
	at := block.Extent{Off: k.Off, Len: k.Len}
	switch {
	case k.Kind == peer.Write || k.Kind == peer.Zero:
		s.bad[member] = block.Subtract(s.bad[member], []block.Extent{at})
	case (k.Kind == peer.Read || k.Kind == peer.Checksums || k.Kind == peer.Digests) &&
		block.Overlaps(s.bad[member], at):
		if k.Repair {
			s.marked[member] = block.Union(append(s.marked[member], at))
		}

		k.Err = peer.ErrMedium
		return true
	}

	return false
}

func (s *rottenSite) heal(member int) { s.set(1, func(*fakeNode) { s.bad[member] = nil }) }

func (s *rottenSite) scrub() ScrubReport {
	if err := s.mirror.StartScrub(ScrubRequest{Rate: 1 << 30, Now: time.Now()}); err != nil {
		s.t.Fatal(err)
	}
	time.Sleep(time.Minute)

	return *s.mirror.Status().Scrubbed
}

func (s *rottenSite) expect(when string, want ...block.Extent) {
	s.t.Helper()
	time.Sleep(time.Second)

	if got := s.mirror.Status().Corruption.OrNone().Unreadable; !slices.Equal(got, want) {
		s.t.Errorf("%s: the mirror lists %v, want %v", when, got, want)
	}
}

func TestAScrubCountsEachUnreadableBlockOnce(t *testing.T) {
	withRottenSite(t, false, func(s *rottenSite) {
		for range 2 {
			if got := s.scrub().Unreadable; got != rotten.Len {
				s.t.Errorf("the scrub reports %d unreadable bytes, want %d", got, rotten.Len)
			}
		}

		s.expect("after a scrub", rotten)
	})
}

func TestAFailedReadListsExactlyTheBadBlocks(t *testing.T) {
	withRottenSite(t, false, func(s *rottenSite) {
		if do(s.mirror, block.Read, 1<<20, make([]byte, 256<<10)) == nil {
			s.t.Fatal("the read has succeeded, want a medium error")
		}

		s.expect("after the read", rotten)
	})
}

func TestABlockThatIsListedHasItsMarkOnEveryMember(t *testing.T) {
	first := block.Extent{Off: rotten.Off, Len: 4096}

	for name, find := range map[string]func(*rottenSite){
		"a read of one block": func(s *rottenSite) { do(s.mirror, block.Read, first.Off, make([]byte, first.Len)) },
		"a scrub":             func(s *rottenSite) { s.scrub() },
		"Verify":              func(s *rottenSite) { s.mirror.Verify([]block.Extent{first}) },
	} {
		withRottenSite(t, false, func(s *rottenSite) {
			find(s)
			time.Sleep(time.Second)

			s.set(1, func(*fakeNode) {
				for member, marked := range s.marked {
					if !block.Overlaps(marked, first) {
						s.t.Errorf("after %s, member %d has marks at %v, want one at %v", name, member, marked, first)
					}
				}
			})
		})
	}
}

func TestOnlyWholeBlocksLeaveTheListWhenTheyAreWritten(t *testing.T) {
	withRottenSite(t, true, func(s *rottenSite) {
		if err := do(s.mirror, block.Write, rotten.Off, make([]byte, 4096+512)); err != nil {
			s.t.Fatal(err)
		}

		s.expect("after the write", block.Extent{Off: rotten.Off + 4096, Len: rotten.Len - 4096})
	})
}

func TestBlocksThatCanBeReadAgainLeaveTheList(t *testing.T) {
	for name, read := range map[string]func(*rottenSite){
		"a scrub":       func(s *rottenSite) { s.scrub() },
		"a host's read": func(s *rottenSite) { do(s.mirror, block.Read, rotten.Off, make([]byte, rotten.Len)) },
		"Verify":        func(s *rottenSite) { s.mirror.Verify([]block.Extent{rotten}) },
	} {
		for member := range 2 {
			withRottenSite(t, true, func(s *rottenSite) {
				s.heal(member)
				read(s)
				s.expect("after " + name)
			})
		}
	}
}

func TestVerifyReportsOnlyWhatIsNew(t *testing.T) {
	withRottenSite(t, false, func(s *rottenSite) {
		for range 2 {
			s.mirror.Verify([]block.Extent{{Off: 0, Len: 1 << 40}})
			s.expect("after Verify", rotten)
		}

		if got := len(s.notices); got != 1 {
			s.t.Errorf("got %d notices of unreadable data, want one", got)
		}
	})
}
