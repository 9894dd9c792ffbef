package site

import (
	"context"
	"errors"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/replication/replica"
	"github.com/pmsapp/pmsapp/systemtest/bench/load"
	"github.com/pmsapp/pmsapp/systemtest/bench/measure"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// startWithAgedPools fills 80 % of each pool with the shortest runs of units that there can be, and starts the nodes.
func (s *site) startWithAgedPools() {
	s.createVolumes(archives)
	s.stop(follower, leader)
	s.forEach(len(s.pools), func(_ context.Context, i int) error { return replica.AgePool(s.pools[i].Path, 80) })
	s.measure("a start with aged pools", 0, func() {
		s.start(leader, follower)
		s.waitInSync()
	})
	s.judge("MiB of peak memory at the start with a full pool", float64(max(s.peak(leader), s.peak(follower)))/mib, 256)
	s.makeLeader(leader)
}

func (s *site) peak(node int) int64 { return measure.PeakMemory(s.Nodes[node].PID()) }

// resync restarts the follower twice. During its second absence the database writes, and the difference between the
// two returns is the cost of the resync.
func (s *site) resync() {
	var events uint64 // the last one before the restart
	restart := func(name string, scatters int) (c cost, written int64) {
		s.clearWriteIntents()
		events = s.lastEvent()
		s.stop(follower)
		for i := range scatters {
			written += s.scatter(100 + i)
		}
		s.Await("the follower to leave", func(ctx context.Context) (bool, error) {
			v, err := s.Client().Volume(ctx, s.names[s.volumes-1])
			return err == nil && slices.ContainsFunc(v.Replicas, isBehind), err
		})
		s.waitForIdleDisks()
		return s.measure(name, written, func() {
			s.start(follower)
			s.waitInSync()
		}), written
	}
	idle, _ := restart("the return of a node", 0)
	s.report.nodeReturn = idle.processor[leader]
	s.note("processor seconds of the leader for the return of a node", s.report.nodeReturn)
	all, err := s.Client().Events(s.Ctx, events, 10_000)
	s.Must(err)
	s.note("events for the restart of a node", float64(len(all)))
	busy, written := restart("the return of a node after scattered writes", 8)
	s.judge("resync: bytes on the network for each written byte", float64(busy.sent-idle.sent)/float64(written), 2)
	read := max(busy.read[leader]-idle.read[leader], busy.read[follower]-idle.read[follower])
	s.judge("resync: bytes read from each disk for each written byte", float64(read)/float64(written), 32)
}

func (s *site) lastEvent() uint64 {
	last, err := s.Client().Events(s.Ctx, 0, 1)
	s.Must(err)
	return last[0].Index
}

// reconcile kills both storage nodes twice, the second time while the database's regions are active.
func (s *site) reconcile() {
	crash := func(name string, isActive bool) cost {
		s.clearWriteIntents()
		var written int64
		if isActive {
			written = s.scatter(200)
		}
		s.closeGuests() // Their logins would be counted.
		s.notePeaks()
		s.Must(s.Kill(follower))
		s.Must(s.Kill(leader))
		defer s.openGuests()
		return s.measure(name, written, func() {
			s.start(leader, follower)
			s.waitInSync()
		})
	}
	idle, busy := crash("a start after a crash", false), crash("a start after a crash during writes", true)
	s.judge("reconciliation: bytes on the network for each byte of equal active regions",
		float64(max(0, busy.sent-idle.sent))/float64(s.regions*regionSize), 0.01)
	s.makeLeader(leader)
}

// scrub scrubs the database's volume, which consists mostly of holes.
func (s *site) scrub() {
	name := s.names[database]
	c := s.measure("a scrub", int64(s.regions)*regionSize, func() {
		_, err := s.Client().Scrub(s.Ctx, name, api.NewScrub{Rate: 10_000})
		s.Must(err)
		s.Await("the scrub", func(ctx context.Context) (bool, error) {
			v, err := s.Client().Volume(ctx, name)
			isDone := err == nil && v.Scrub != nil && v.Scrub.Last != nil
			if isDone && v.Scrub.Last.Differing+v.Scrub.Last.Unreadable+v.Scrub.Last.Mended > 0 {
				s.T.Errorf("the resync or the reconciliation has left differences: %+v", v.Scrub.Last)
			}
			return isDone, err
		})
		s.waitForIdleDisks()
	})
	s.note("scrub: bytes read from a disk for each byte of data", float64(c.read[leader])/float64(s.regions*regionSize))
}

// fillShare creates a share with many empty files.
func (s *site) fillShare() {
	ctx, client := s.Ctx, s.Client()
	s.Must(program.RetryOnConflict(ctx, func(ctx context.Context) error {
		_, err := client.CreateShare(ctx, api.NewVolume{Name: "office", Size: 4 * gib, Replicas: 2})
		return err
	}))
	_, err := client.SetShareRule(ctx, "office",
		api.NewShareRule{Client: "127.0.0.0/8", Squash: "none", Secure: new(false)})
	s.Must(err)
	nfs := load.NFSClient(s.Cluster)
	defer nfs.Close()
	root, _, err := nfs.Mount(ctx, "/office")
	s.Must(err)
	s.measure("creating files", 0, func() { s.Must(load.MakeFiles(ctx, s.Cluster, root, s.files)) })
}

// joinWitness replaces the witness by a new one, which gets the whole catalog.
func (s *site) joinWitness() {
	s.stop(witness)
	s.Must(program.RetryOnConflict(s.Ctx, func(ctx context.Context) error {
		return s.Client().RemoveNode(ctx, s.Nodes[witness].Name)
	}))
	s.Must(s.LoseState(witness))
	s.measure("a witness joins", 0, func() {
		// Join waits only for a minute, and a busy machine needs longer for a million files.
		if err := s.Join(s.Ctx, witness); !errors.Is(err, local.ErrWait) {
			s.Must(err)
		}
		s.AwaitStatus("three voters", func(st api.Status) bool {
			return len(st.Nodes) == 3 && !slices.ContainsFunc(st.Nodes, func(n api.Node) bool { return !n.Voter })
		})
	})
	s.judge("MiB of peak memory of a witness that joins", float64(s.peak(witness))/mib, 128)
}
