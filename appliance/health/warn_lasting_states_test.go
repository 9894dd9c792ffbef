package health

import (
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
)

// lostBlocks returns the corruption of n separate blocks.
func lostBlocks(n int64) (c Corruption) {
	for i := range n {
		c.Unreadable = append(c.Unreadable, block.Extent{Off: (i + 1) << 20, Len: 4096})
	}

	return c
}

// needsRepairs gives the pool of b three episodes of repairs.
func (s *site) needsRepairs() {
	for days := 60; days >= 0; days -= 30 {
		s.pool(1).Repairs.Episodes = append(s.pool(1).Repairs.Episodes,
			catalog.RepairEpisode{Began: s.Now.AddDate(0, 0, -days), Ranges: 2, Bytes: 8192})
	}
}

// lastingStates returns the states with corrupt data, and with credentials that expire.
func lastingStates() []troubled {
	corrupt := func(c VolumeCorruption) func(*site) {
		return func(s *site) { s.volume("vm1", InSync, InSync).Corruption = c }
	}
	snapshots := []SnapshotCorruption{{"monday", lostBlocks(1)}, {"tuesday", lostBlocks(2)}}

	return []troubled{
		{"an unreadable block", corrupt(VolumeCorruption{Live: lostBlocks(1), Snapshots: snapshots[:1]})},
		{"many unreadable blocks", corrupt(VolumeCorruption{Live: lostBlocks(5)})},
		{"an unreadable block with a kept version", corrupt(VolumeCorruption{Live: lostBlocks(1),
			Kept: lostBlocks(1).Unreadable})},
		{"unreadable snapshots", corrupt(VolumeCorruption{Snapshots: snapshots})},
		{"unreadable data without ranges", corrupt(VolumeCorruption{UnlocatedBytes: 16384})},
		{"an unreadable file", func(s *site) {
			v := s.volume("files", InSync, InSync)
			s.record(v, func(c *catalog.Volume) { c.Share = true })
			v.Corruption.Live = lostBlocks(1)
			v.Corruption.Live.Files = []filetree.FileRanges{{Path: "/mail/in\nbox"}}
		}},
		{"a snapshot that differs", corrupt(VolumeCorruption{Snapshots: []SnapshotCorruption{
			{"monday", Corruption{Differing: 4096}}}})},
		{"a disk that keeps needing repairs", (*site).needsRepairs},
		{"credentials that expire", func(s *site) {
			s.ClusterTime = s.Now
			s.Credentials = []Credential{
				{Kind: warning.Token, Name: "proxmox", Expires: s.Now.AddDate(0, 0, 13),
					Lifetime: 365 * 24 * time.Hour},
				{Kind: warning.Token, Name: "ci", Expires: s.Now.Add(-time.Hour), Lifetime: 24 * time.Hour},
				{Kind: warning.RepositoryCA, Name: "offsite", Expires: s.Now.AddDate(0, 0, 1)},
				{Kind: warning.ReceiverCA, Name: "ops", Expires: s.Now.AddDate(0, 0, 2)},
				{Kind: warning.HeartbeatCA, Expires: s.Now.AddDate(0, 0, 3)},
			}
		}},
	}
}

func TestAnAcceptedLossHasNoWarning(t *testing.T) {
	s, lost := newSite(), lostBlocks(2)
	lost.Accepted = lost.Unreadable
	s.volume("vm1", InSync, InSync).Corruption = VolumeCorruption{Live: lost,
		Snapshots: []SnapshotCorruption{{"monday", lost}}}

	if got := corruptionWarnings(s.Facts); len(got) > 0 {
		t.Errorf("got %q, want no warning", warning.Texts(got))
	}
}

func TestTheWarningAboutRepairsLastsWhileItsNodeIsOfflineAndEndsWithItsPool(t *testing.T) {
	s := newSite()
	s.needsRepairs()

	alarm := warning.MatchAlarms(poolsNeedingRepairs(s.Facts), s.State)[0].Next
	s.State.Alarms = map[string]catalog.Alarm{alarm.Key(): alarm}
	s.node(1).State, s.node(1).Machine = Dead, nil

	if got := s.applyRules(disksFailing, poolsNeedingRepairs); len(got) != 1 {
		t.Errorf("got %q while the node is offline, want one warning", warning.Texts(got))
	}

	s.node(1).Pools = nil
	if got := s.applyRules(disksFailing, poolsNeedingRepairs); len(got) > 0 {
		t.Errorf("got %q without the pool, want no warning", warning.Texts(got))
	}
}

func TestAShortLivedTokenWarnsOnlyTowardsItsEnd(t *testing.T) {
	const day = 24 * time.Hour

	now := time.Now()
	for _, c := range []struct {
		lifetime, left time.Duration
		want           bool
	}{{365 * day, 15 * day, false}, {365 * day, 13 * day, true}, {day, day / 2, false}, {day, day / 4, true}} {
		token := Credential{Kind: warning.Token, Expires: now.Add(c.left), Lifetime: c.lifetime}
		if got := token.IsExpiring(now); got != c.want {
			t.Errorf("with %v of %v left: expiring is %v, want %v", c.left, c.lifetime, got, c.want)
		}
	}
}
