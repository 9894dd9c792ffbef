package replica

import (
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// These tests compare the disks of a site under several volumes. The second node has the disk in question.

func ssdSpeed() diskSpeed      { return diskSpeed{500e6, 200 * time.Microsecond} }
func crawlingSpeed() diskSpeed { return diskSpeed{rate: 6e6} }
func hardDiskSpeed() diskSpeed { return diskSpeed{150e6, 15 * time.Millisecond} }

// floodBeside keeps some commands to a volume in flight at one node only, until the test ends.
func (s *turnsSite) floodBeside(n *turnsNode, depth int, command peer.Command) {
	for range depth {
		s.guests.Go(func() {
			call := peer.Call{Command: command}
			call.Data = block.Get(int(command.Len))

			ended := make(chan error, 1)
			call.Done = func(c *peer.Call) { ended <- c.Err }

			for !s.isOver.Load() {
				n.session.Submit(&call)
				if <-ended != nil {
					return
				}
			}
		})
	}
}

func TestCrawlingDiskIsGivenUpHoweverManyVolumesUseIt(t *testing.T) {
	for name, c := range map[string]struct {
		partner, own diskSpeed
		depth        int
		volumes      [][]int // the nodes of each, of which the first serves it
	}{
		"one volume":         {ssdSpeed(), crawlingSpeed(), 32, [][]int{{0, 1}}},
		"two volumes":        {ssdSpeed(), crawlingSpeed(), 32, [][]int{{0, 1}, {0, 1}}},
		"five light volumes": {ssdSpeed(), crawlingSpeed(), 3, [][]int{{0, 1}, {0, 1}, {0, 1}, {0, 1}, {0, 1}}},
		"at the server":      {ssdSpeed(), crawlingSpeed(), 32, [][]int{{1, 0}, {1, 0}}},
		"two servers":        {ssdSpeed(), crawlingSpeed(), 32, [][]int{{0, 1}, {1, 0}}},
		"different partners": {ssdSpeed(), crawlingSpeed(), 32, [][]int{{0, 1}, {2, 1}}},
		"three replicas":     {ssdSpeed(), crawlingSpeed(), 32, [][]int{{0, 1, 2}, {2, 1, 0}}},
		"two and three":      {ssdSpeed(), crawlingSpeed(), 32, [][]int{{0, 1, 2}, {0, 1}}},
		"beside a lone one":  {ssdSpeed(), crawlingSpeed(), 32, [][]int{{0, 1}, {0, 1}, {1}}},
		"on a USB 2 link":    {ssdSpeed(), diskSpeed{rate: 20e6}, 64, [][]int{{0, 1}, {0, 1}}},
		"one of two hard disks": {hardDiskSpeed(), diskSpeed{6e6, 15 * time.Millisecond}, 32,
			[][]int{{0, 1}, {0, 1}}},
	} {
		t.Run(name, func(t *testing.T) {
			onTurnsSite(t, 3, func(t *testing.T, s *turnsSite) {
				mirrored := 0
				for _, indexes := range c.volumes {
					var nodes []*turnsNode
					for _, i := range indexes {
						nodes = append(nodes, s.nodes[i])
					}

					s.volume(nodes...)
					mirrored += min(len(nodes)-1, 1)
				}

				s.setSpeed(c.partner)
				s.nodes[1].disk.speed.Store(&c.own)
				for _, m := range s.mirrors {
					s.flood(m, c.depth, 64<<10)
				}

				time.Sleep(4*turnsWindow + turnsWindow/2)

				if got := len(s.noticed(s.nodes[1], mirror.MemberSlow)); got != mirrored {
					t.Errorf("expected all %d mirrors to give the disk up within four windows, got %d", mirrored, got)
				}
				if got := s.removals(); len(got) != 1 {
					t.Errorf("expected the mirrors to remove one node, got %v", got)
				}
			})
		})
	}
}

func TestWaitAtASharedDiskIsExcusedUntilTheUpgradeIsFinished(t *testing.T) {
	onTurnsSite(t, 2, func(t *testing.T, s *turnsSite) {
		s.volume(s.nodes...)
		s.volume(s.nodes...)

		s.isUpgrading.Store(true)
		s.nodes[1].disk.speed.Store(new(crawlingSpeed()))
		for _, m := range s.mirrors {
			s.flood(m, 32, 64<<10)
		}

		time.Sleep(8 * turnsWindow)
		if got := s.removals(); len(got) > 0 {
			t.Errorf("expected no removal while a partner may not report its speed, got %v", got)
		}

		s.isUpgrading.Store(false)
		time.Sleep(5 * turnsWindow)
		if got := s.removals(); len(got) != 1 {
			t.Errorf("expected the removal of one node after the upgrade, got %v", got)
		}
	})
}

func TestBusyDiskKeepsItsReplicasAndIsNamedOnlyIfGuestsWaitForIt(t *testing.T) {
	const mib = 1 << 20

	// A load begins beside a mirrored volume with a light guest. The volume v is only on the second node.
	type load func(s *turnsSite, lone *mirror.Mirror, v ids.Volume)

	mirroredQueues := func(count, depth, size int) load {
		return func(s *turnsSite, _ *mirror.Mirror, _ ids.Volume) {
			for _, m := range s.mirrors[2:][:count] {
				s.flood(m, depth, size)
			}
		}
	}
	loneQueue := func(s *turnsSite, lone *mirror.Mirror, _ ids.Volume) { s.flood(lone, 32, mib) }
	oneSided := func(command peer.Command) load {
		return func(s *turnsSite, lone *mirror.Mirror, v ids.Volume) {
			command.Volume, command.Len = v, mib
			s.floodBeside(s.nodes[1], 3, command)
			mirroredQueues(1, 4, 64<<10)(s, lone, v)
		}
	}

	backup := oneSided(peer.Command{Kind: peer.Read, Background: true})
	resync := oneSided(peer.Command{Kind: peer.Write, Seq: 1, KeepReserve: true})

	crawling, slow := diskSpeed{rate: 5e6}, diskSpeed{rate: 10e6}
	for name, c := range map[string]struct {
		partner, own diskSpeed
		load         load
		isNamed      bool
	}{
		"equally slow, three deep queues":    {crawling, crawling, mirroredQueues(3, 32, 64<<10), false},
		"equally slow, three long queues":    {crawling, crawling, mirroredQueues(3, 8, mib), false},
		"a little slower, three deep queues": {diskSpeed{rate: 6e6}, crawling, mirroredQueues(3, 32, 64<<10), false},
		"hard disk beside SSD, two queues":   {ssdSpeed(), hardDiskSpeed(), mirroredQueues(2, 32, 64<<10), false},
		"hard disk beside SSD, long queues":  {diskSpeed{}, hardDiskSpeed(), mirroredQueues(2, 32, mib), false},
		"hard disk beside SSD, one queue":    {diskSpeed{}, hardDiskSpeed(), mirroredQueues(1, 32, mib), false},
		"hard disk beside SSD, lone queue":   {ssdSpeed(), hardDiskSpeed(), loneQueue, false},
		"hard disk beside SSD, backup":       {ssdSpeed(), hardDiskSpeed(), backup, false},

		"volume that the partner lacks": {crawling, crawling, loneQueue, true},
		"reads":                         {ssdSpeed(), slow, oneSided(peer.Command{Kind: peer.Read}), true},
		"backup":                        {ssdSpeed(), slow, backup, true},
		"resync":                        {ssdSpeed(), slow, resync, true},
	} {
		t.Run(name, func(t *testing.T) {
			onTurnsSite(t, 2, func(t *testing.T, s *turnsSite) {
				light, _ := s.volume(s.nodes...)
				lone, v := s.volume(s.nodes[1])
				for range 3 {
					s.volume(s.nodes...)
				}

				s.nodes[0].disk.speed.Store(&c.partner)
				s.nodes[1].disk.speed.Store(&c.own)
				c.load(s, lone, v)
				s.smallWrites(light, 12*turnsWindow)

				if got := s.removals(); len(got) > 0 {
					t.Errorf("expected no removal, got %v", got)
				}
				if got := len(s.noticed(s.nodes[1], mirror.MemberLags)) > 0; got != c.isNamed {
					t.Errorf("expected the disk to be named: %v; got %v", c.isNamed, got)
				}
				if got := s.noticed(s.nodes[0], mirror.MemberLags); len(got) > 0 {
					t.Errorf("expected the partner never to be named, got %v", got)
				}
			})
		})
	}
}
