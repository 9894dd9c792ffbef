package health

import "testing"

func TestRecoverFromRansomware(t *testing.T) {
	const (
		attack    = "Guest 101 (web) was overwritten far faster than usual"
		incidents = "locks-stopped snapshots-lost"
	)

	walkRepair(t, []repairStep{
		{(*site).suspectAttack, attack, "unusual-rewrite " + incidents, "Check in the guest whether its files"},
		{func(s *site) { s.pool(0).Free, s.pool(1).Free = 0, 0 }, "The disks are full",
			"unusual-rewrite pool-full pool-full " + incidents, "If the attack is real, a rollback frees space."},
		{func(s *site) { s.pool(0).Free, s.pool(1).Free = 300<<30, 300<<30 }, attack, "unusual-rewrite " + incidents,
			"Still open: " + attack},
		{func(s *site) { s.State.Incidents, s.Reported = nil, nil }, "", "", "is acknowledged"},
	})
}
