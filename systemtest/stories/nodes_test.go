package stories

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
)

// deadNode has a storage node die for good. A new machine joins, and one command must lead to two copies again.
func (s *site) deadNode() {
	i := s.rand.IntN(2)
	dead := s.Nodes[i].Name
	s.measured(dead+" dies", func() { s.Must(s.Kill(i)) })
	s.leader()
	fresh, err := s.Add()
	s.Must(err)
	s.Must(s.Join(s.Ctx, fresh))
	s.step("node", "replace", dead, s.Nodes[fresh].Name, "--yes", "--keep-admin-token")
	s.settled(func(st api.Status) error {
		if slices.ContainsFunc(st.Nodes, func(n api.Node) bool { return n.Name == dead }) {
			return fmt.Errorf("%s is still a node", dead)
		}
		return twoCopies(st)
	})
}

// restartBoth restarts the storage nodes one after the other, the leader first.
func (s *site) restartBoth() {
	first := s.leader()
	for _, i := range []int{first, 1 - first} {
		name := s.Nodes[i].Name
		s.step("node", "maintenance", name)
		s.Run("node", "maintenance", name) // The leader may have been killed after the command had ended.
		s.measured(name+" is switched off", func() { s.Must(s.Terminate(i, local.Timeout)) })
		s.during(name+" is off", func() error {
			s.guests[0].Rewrite()
			return nil
		})
		s.Must(s.Start(i))
		s.step("node", "maintenance", name, "--end")
		s.settled(twoCopies)
	}
}

// forceQuorum has one of two nodes die. The other forces quorum, and later the first one comes back.
func (s *site) forceQuorum() {
	dead := s.rand.IntN(2)
	s.measured(s.Nodes[dead].Name+" dies, and the other node goes on alone", func() {
		s.Must(s.Kill(dead))
		s.awaitFaultless("the other node to have no leader", func(st api.Status) error {
			if st.Leader != "" {
				return fmt.Errorf("%s leads", st.Leader)
			}
			return nil
		})
		s.Run("cluster", "force-quorum", "--yes")
	})
	s.during("the guests overwrite their disks", func() error {
		s.guests[0].Rewrite()
		return nil
	})
	s.Must(s.Start(dead))
	s.step("cluster", "wait")
}
