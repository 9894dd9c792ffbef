package standby

import (
	"regexp"
	"testing"
)

func TestCopyAndPromotionAreAwaitedAfterTheLeadersDeath(t *testing.T) {
	t.Parallel()
	if !isolate(t) {
		return
	}

	s := newSites(t, poolInMemory)
	s.forwardAPIs()
	s.office.insist("", "volume create vm1 --size 4M")
	s.office.awaitInSync()

	// The standby's only node is killed while the task is held up.
	awaitAfterDeath := func(kind, begun, refusal string) {
		id := regexp.MustCompile(kind + `-\d+`).FindString(begun)
		s.home.refuses(" goes on", "task wait --for 300ms %s", id)
		s.home.refuses(refusal, "task cancel %s", id)

		s.home.killAll()
		s.home.Must(s.home.Start(0))
		s.home.insist("", "resync resume")
		s.home.run("task wait %s", id)
	}

	s.home.insist("", "resync pause")
	invitation := s.office.run("standby invite --every 1m %s", s.office.addressFlag())
	awaitAfterDeath("standby-copy", s.home.insist(invitation, "standby pair --yes --json"), "sites are paired")
	if point := s.home.newestPoint(); !point.Whole {
		t.Errorf("expected a whole recovery point when the copy is done, got %+v", point)
	}

	s.home.insist("", "resync pause")
	s.office.insist("", "standby demote --yes")
	begun := s.home.insist("", "standby promote --yes --no-wait --json %s", s.home.addressFlag())
	awaitAfterDeath("promotion", begun, "may have given up")
	s.home.run("volume show vm1")
}
