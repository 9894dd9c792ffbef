package standby

import (
	"regexp"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

func TestCopyAndPromotionAreAwaitedAfterTheLeadersDeath(t *testing.T) {
	t.Parallel()
	if !isolate(t, "qemu-io") {
		return
	}

	s := newSites(t, poolInMemory)
	s.forwardAPIs()
	s.office.insist("", "volume create %s --size %d %s", originals.luns[0], lunSize, forHosts)
	s.office.awaitInSync()
	s.office.writeNoise(new(content), 0, 0, "1111")

	// The standby has only one node, which is therefore its leader.
	awaitAfterDeath := func(id string) {
		s.home.killAll()
		s.line.repair()
		s.home.Must(s.home.Start(0))
		s.home.insist("", "task show %s", id)
		s.home.run("task wait %s", id)
	}

	s.line.breakAfter(2 * mib)
	invitation := s.office.run("standby invite --every 1m %s", s.office.addressFlag())
	id := regexp.MustCompile(`standby-copy-\d+`).FindString(s.home.insist(invitation, "standby pair --yes --json"))
	s.home.refuses(" goes on", "task wait --for 2s %s", id)
	s.home.refuses("sites are paired", "task cancel %s", id)

	awaitAfterDeath(id)
	if pair, err := s.home.Client().Standby(s.home.Ctx); err != nil || pair.WholePoint.IsZero() {
		t.Errorf("expected a whole recovery point when the copy is done, got %+v and %v", pair, err)
	}

	s.office.insist("", "standby demote --yes")
	begun := s.home.insist("", "standby promote --yes --no-wait --json %s", s.home.addressFlag())
	id = regexp.MustCompile(`promotion-\d+`).FindString(begun)
	s.home.refuses("the promotion", "task cancel %s", id) // It may have ended already.

	awaitAfterDeath(id)
	if pair, err := s.home.Client().Standby(s.home.Ctx); err != nil || pair.Role != api.SitePrimary {
		t.Errorf("expected the site to be the primary when the promotion is done, got %+v and %v", pair, err)
	}
}
