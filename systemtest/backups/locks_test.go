package backups

import (
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestLimitedRolesCannotBlockRollback: a stolen token overwrites a volume, tries each way to lock the result, and fills
// the pool. The admin gets the clean data back without another disk.
func TestLimitedRolesCannotBlockRollback(t *testing.T) {
	t.Parallel()

	const size = 56 * mib
	for refusal, protect := range map[string]string{
		"newer than the warning": "schedule run daily",
		"might not fit":          "snapshot create vm1" + lockFlags(),
	} {
		t.Run(refusal, func(t *testing.T) {
			s := newSite(t, testsite.Options{Nodes: 1, Pool: testsite.Pools(tempMount(t, "176M"))})
			plugin, operator := s.token("pve", "--role plugin --prefix vm"), s.token("anna", "--role operator")
			vm := s.newDisk("vm1", size, size)
			want := slices.Clone(vm.want)

			if strings.HasPrefix(protect, "schedule") {
				s.Run("schedule create daily --volumes * --every 1d --keep-last 7 --lock-days 7")
			}

			clean := ask[[]api.Snapshot](s, protect)[0].Name
			s.Run("snapshot create vm1 --name ordinary"+lockFlags(), plugin...)

			for off := 0; off < size; off += mib {
				vm.write(off, mib)
			}

			s.Run("snapshot create vm1 --name spoiled", plugin...)
			s.Run("clone create vm1 spoiled vm-clone --over-subscribe")
			for _, as := range [][]string{plugin, operator} {
				s.Refuses(refusal, "snapshot create vm1"+lockFlags(), as...)
				s.Refuses(refusal, "snapshot set vm1 spoiled"+lockFlags(), as...)
				s.Refuses(refusal, "snapshot create vm-clone"+lockFlags(), as...)
			}

			s.Refuses(refusal, "schedule create own --volumes vm-clone --every 1d --keep-last 1 --lock-days 7",
				operator...)

			for off := 0; off < size && vm.WriteAt(s.Ctx, s.noise(mib), int64(off)) == nil; {
				off += mib
			}

			vm.Close()
			s.Run("volume delete vm-clone --purge --yes")
			s.Insist("snapshot rollback vm1 " + clean + " --discard-current --yes")
			s.same("the volume after the rollback", s.content("vm1"), want)
		})
	}
}

// TestLockedSnapshotSurvivesOperatorsChangeOfReplicas: an operator gives a volume a second replica, slows the copy of
// its snapshot down, and removes the first replica as soon as that is allowed.
func TestLockedSnapshotSurvivesOperatorsChangeOfReplicas(t *testing.T) {
	t.Parallel()

	s := newSite(t, testsite.Options{Nodes: 2})
	operator, first := s.token("anna", "--role operator"), s.Nodes[0].Name
	vm := s.newDisk("vm1", 4*mib, 4*mib)
	s.Insist("volume replica remove vm1 --yes --node " + s.Nodes[1].Name)
	s.Run("snapshot create vm1 --name clean" + lockFlags())
	s.Must(vm.Zero(s.Ctx, 0, 4*mib))
	vm.Close()

	s.Run("resync limit 1", operator...)
	s.Insist("volume replica add vm1", operator...)
	s.Insist("volume replica remove vm1 --yes --node "+first, operator...)
	s.AwaitStatus("the first replica to be gone", func(st api.Status) bool { return len(st.Volumes[0].Replicas) == 1 })

	s.Run("resync limit 0")
	s.Insist("snapshot rollback vm1 clean")
	s.same("the volume after the rollback", s.content("vm1"), vm.want)
}
