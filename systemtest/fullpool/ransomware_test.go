package fullpool

import (
	"cmp"
	"errors"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/agedsite"
)

func (s *site) snapshotsOf(volume string) []api.Snapshot {
	return slices.DeleteFunc(s.snapshots(), func(x api.Snapshot) bool { return x.Volume != volume })
}

// degradeFullestPool makes the node with the fullest pool the leader, and cuts its power. It starts the node again once
// the other one serves the volume vm. The pool may then have no space for the resyncs.
func (s *site) degradeFullestPool() {
	node := slices.MinFunc(storageNodes, func(a, b int) int { return cmp.Compare(s.FreeBytes(a), s.FreeBytes(b)) })
	if s.leader() != node {
		s.Run("leader transfer %s", s.Cluster.Nodes[node].Name)
	}

	s.powerOff(node, "vm")
	s.Start(node)
	s.waitWarning("pool-full", true)
}

// The attack is noticed when it has rewritten the volume up to the offset noticedAt.
const victimBytes, noticedAt = 56 * mib, 20 * mib

// beginAttack rewrites a new volume vm until the warning comes. It returns the last good snapshot, and how full the
// pools were then.
func (s *site) beginAttack() (good api.Snapshot, level float64) {
	s.CreateVolume("vm", victimBytes)
	s.Must(s.Write("vm", 0, victimBytes))
	s.Run("schedule create safe --volumes vm --every 1d --keep-last 2 --lock-days 7")
	s.RunSchedule("safe")
	s.Must(s.Write("vm", 0, mib))
	s.RunSchedule("safe")
	good, level = s.snapshotsOf("vm")[1], s.percent()

	// If the leader notices the attack during this write, it stops the volume at the pool's reserve.
	if err := s.Write("vm", 0, noticedAt); !isNoSpace(err) {
		s.Must(err)
	}

	s.RunSchedule("safe")
	s.waitWarning("unusual-rewrite", true)

	list := s.snapshotsOf("vm")
	if len(list) != 3 || list[0].LockedUntil.IsZero() || !list[1].Held || !list[2].LockedUntil.IsZero() {
		s.T.Fatalf("expected a locked snapshot, a held one, and an unlocked one of the attack, got %+v", list)
	}

	return good, level
}

func (s *site) attackUntilFull() {
	const step = 4 * mib

	var err error
	for offset := int64(noticedAt); offset < victimBytes && err == nil; offset += step {
		err = s.Write("vm", offset, step)
	}
	if !isNoSpace(err) {
		s.T.Fatalf("expected the attack to fill a pool, got %v at %.1f %%", err, s.percent())
	}
}

func (s *site) undoAttack(good api.Snapshot, level float64) {
	s.Run("snapshot rollback vm %s --discard-current --yes", good.Name)
	s.waitRollback("vm")
	s.WaitHealthy()
	s.waitPercent("the level of the snapshot", level+3)
	s.T.Logf("the pool was %.1f %% full at the snapshot, and is at %.1f %% after the rollback", level, s.percent())

	s.Expect("vm", s.Content(datasetOf(good)))
	s.forgetMissing()
	s.Verify()
}

// The restart and the resyncs take what is left of a full pool, so the rollback needs the slop space.
func TestRansomwareIsUndoneAfterPowerCutOfFullPool(t *testing.T) {
	t.Parallel()
	s := newSite(t, agedsite.Options{})

	good, level := s.beginAttack()
	s.attackUntilFull()
	s.degradeFullestPool()
	s.waitWarning("unusual-rewrite", true)
	s.undoAttack(good, level)
}

// The steps are those of "After an attack" in docs/SNAPSHOTS.md.
func TestScheduleWithLocksUndoesRansomwareInFullPool(t *testing.T) {
	t.Parallel()
	s := newSite(t, agedsite.Options{})

	good, level := s.beginAttack()
	s.cutPower(s.leader())
	s.waitWarning("unusual-rewrite", true)

	s.attackUntilFull()
	s.undoAttack(good, level)

	s.Run("warning acknowledge unusual-rewrite --volume vm")
	s.RunSchedule("safe")
	s.waitWarning("unusual-rewrite", false)

	for _, x := range s.snapshotsOf("vm") {
		if x.Held || x.LockedUntil.IsZero() {
			t.Errorf("expected locks and no hold after the acknowledgement, got %+v", x)
		}
	}

	s.checkRightsOfOperator()
}

// checkRightsOfOperator checks that an operator can neither end the protection, nor lock for longer than the rules say.
func (s *site) checkRightsOfOperator() {
	ctx := s.Ctx
	token, err := s.Client().AddToken(ctx, api.NewAccess{Name: "helpdesk", Role: "operator"})
	s.Must(err)

	operator, err := api.NewClient([]string{s.Cluster.Nodes[s.leader()].Config.Address.API}, token.Token)
	s.Must(err)
	defer operator.Close()

	set := func(change api.SetSchedule) error {
		_, err := operator.SetSchedule(ctx, "safe", change)
		return err
	}
	_, acknowledgeErr := operator.AcknowledgeWarning(ctx, "unusual-rewrite", api.Acknowledgement{})

	for what, err := range map[string]error{
		"ending the locks":      set(api.SetSchedule{LockDays: new(uint64(0))}),
		"locking for 300 days":  set(api.SetSchedule{LockDays: new(uint64(300))}),
		"pausing the schedule":  set(api.SetSchedule{Paused: new(true)}),
		"removing its volume":   set(api.SetSchedule{Volumes: []string{agedsite.GuestVolume}}),
		"deleting the schedule": operator.DeleteSchedule(ctx, "safe"),
		"acknowledging":         acknowledgeErr,
	} {
		if !errors.Is(err, api.ErrRole) {
			s.T.Errorf("%s: expected that an operator is refused, got %v", what, err)
		}
	}
}
