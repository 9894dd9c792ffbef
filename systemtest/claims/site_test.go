package claims

import (
	"cmp"
	"context"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// lun says where a host finds a volume.
type lun struct {
	target string
	number int
}

// site is a running cluster of some shape.
type site struct {
	*testsite.Site
	shape
	luns   map[string]lun // by volume
	logins int            // how many iSCSI clients there have been
}

func buildSite(t *testing.T, form shape) *site {
	t.Logf("%+v", form)

	s := &site{shape: form, luns: map[string]lun{}}
	s.Site = testsite.New(t, testsite.Options{Nodes: form.nodes(), Witness: form.HasWitness, NFS: true,
		Pool: testsite.SparseFiles(t, form.DiskSizes...),
		Change: func(_ int, c *config.Config) {
			// With the default timeouts, many nodes on few processors would keep electing leaders.
			c.Timeouts.Cluster = config.ClusterTimeouts{Heartbeat: time.Second, Election: time.Second,
				Lease: time.Second}

			if !form.HasVirtual {
				c.Virtual.Portal = ""
			}
		}})

	for i, room := range form.Rooms {
		if room != "" {
			s.Insist("node set " + nodeName(i) + " --room " + room)
		}
	}

	for i := range s.Volumes {
		if v := &s.Volumes[i]; v.Access.isMount() {
			s.createShare(v)
		} else {
			s.createLUN(v)
		}
	}

	s.awaitCalm()

	if form.StaysBehind {
		s.Insist("resync pause")
	}

	s.kill(form.DeadNodes)

	return s
}

// request returns the request that creates the volume.
func (v *volumeShape) request(size int64) api.NewVolume {
	request := api.NewVolume{Name: v.Name, Size: size, Replicas: len(v.Nodes)}
	if !v.IsPlaced {
		request.Nodes = v.Nodes
	}

	return request
}

// learnPlaces notes the nodes that the cluster has chosen for a volume. They must be in as many rooms as possible.
func (s *site) learnPlaces(v *volumeShape) {
	if !v.IsPlaced {
		return
	}

	status := s.AwaitStatus("the replicas of "+v.Name, func(status api.Status) bool {
		return len(volumeIn(status, v.Name).Replicas) == len(v.Nodes)
	})

	for i, r := range volumeIn(status, v.Name).Replicas {
		v.Nodes[i] = r.Node
	}

	s.T.Logf("%s was placed on %v", v.Name, v.Nodes)

	if got, want := s.countRooms(v.Nodes), min(len(v.Nodes), s.countRooms(s.runningStorage())); got != want {
		s.T.Errorf("expected the replicas of %s in %d rooms, got %d", v.Name, want, got)
	}
}

// countRooms returns in how many rooms some nodes are. A node without one is alone in its room.
func (s *site) countRooms(nodes []string) int {
	rooms := map[string]bool{}
	for _, node := range nodes {
		if s.Rooms != nil {
			node = cmp.Or(s.Rooms[s.Index(node)], node)
		}

		rooms[node] = true
	}

	return len(rooms)
}

func (s *site) createShare(v *volumeShape) {
	s.Must(program.RetryOnConflict(s.Ctx, func(ctx context.Context) error {
		_, err := s.Client().CreateShare(ctx, v.request(64*mib))
		return err
	}))
	s.learnPlaces(v)

	_, err := s.Client().SetShareRule(s.Ctx, v.Name,
		api.NewShareRule{Client: "127.0.0.0/8", Squash: "none", Secure: new(false)})
	s.Must(err)
}

func (s *site) createLUN(v *volumeShape) {
	ctx, paths := s.Ctx, "nodes"
	if v.Access.isRedirect() {
		paths = "redirect"
	} else if v.Access.isVirtual() {
		paths = "virtual"
	}

	s.CreateVolume(v.request(mib))
	s.learnPlaces(v)

	if v.IsMapped {
		_, err := s.Client().AddHost(ctx, api.NewHost{Name: v.Name, IQNs: []string{iqnPrefix + v.Name}, Paths: paths})
		s.Must(err)

		mapped, err := s.Client().MapLUN(ctx, api.NewMap{Volume: v.Name, Host: v.Name})
		s.Must(err)

		s.luns[v.Name] = lun{mapped.Target, int(mapped.LUN)}
	} else {
		exported := s.Export(api.NewLUN{Volume: v.Name, Paths: paths})

		s.luns[v.Name] = lun{exported.Target, int(exported.Number)}
	}

	if v.IsPinned {
		s.Succeeds(s.Client().SetServer(ctx, v.Name, v.Nodes[0]))
	}
}

func (s *site) isRunning(node string) bool { return s.Nodes[s.Index(node)].Running() }

// runningStorage names the storage nodes that run.
func (s *site) runningStorage() (names []string) {
	for _, n := range s.Nodes[:s.StorageNodes] {
		if n.Running() {
			names = append(names, n.Name)
		}
	}

	return names
}

// awaitCalm waits until the leader knows which nodes run, and has nothing left to do. It does not read the headline.
func (s *site) awaitCalm() api.Status {
	s.T.Helper()

	return s.AwaitStatus("a calm cluster", func(status api.Status) bool {
		isStale := func(l api.DownLink) bool { return s.isRunning(l.From) && s.isRunning(l.To) }
		isBusy := func(v volumeShape) bool { return !s.isSettled(v, volumeIn(status, v.Name)) }

		return status.Leader == status.Answered && status.Bound == s.HasVirtual &&
			!slices.ContainsFunc(status.Nodes, s.isMisjudged) && !slices.ContainsFunc(status.DownLinks, isStale) &&
			!slices.ContainsFunc(s.Volumes, isBusy)
	})
}

func (s *site) isMisjudged(n api.Node) bool {
	if !s.isRunning(n.Name) {
		return n.State != api.NodeDead
	}

	return n.State != api.NodeAlive || !n.Voter ||
		slices.ContainsFunc(n.Pools, func(p api.Pool) bool { return p.State != api.PoolOK })
}

func (s *site) isSettled(form volumeShape, v api.Volume) bool {
	isBehind := func(r api.Replica) bool { return r.State != api.ReplicaInSync && s.isRunning(r.Node) }

	return v.Served && (!form.IsPinned || v.ServedBy == form.Nodes[0]) &&
		(s.StaysBehind || !slices.ContainsFunc(v.Replicas, isBehind))
}

// kill kills nodes at one instant, so that none of them can react to the death of another.
func (s *site) kill(nodes []string) {
	for _, name := range nodes {
		s.Must(s.Pause(s.Index(name)))
	}

	for _, name := range nodes {
		s.Must(s.Kill(s.Index(name)))
	}
}

// restartVictims starts the nodes that a trial has killed. It starts all before it waits, because the quorum may need
// them all.
func (s *site) restartVictims() {
	var victims []int

	for i, n := range s.Nodes {
		if !n.Running() && !s.isDead(n.Name) {
			s.Must(s.Start(i))
			victims = append(victims, i)
		}
	}

	for _, i := range victims {
		s.awaitReturn(i)
	}
}

// awaitReturn waits until a node follows a leader. Gossip may not even have noticed that it was dead.
func (s *site) awaitReturn(node int) {
	own := s.ClientOf(node)
	defer own.Close()

	s.Await("the node to be back", func(ctx context.Context) (bool, error) {
		status, err := own.Status(ctx, true)
		return err == nil && status.Leader != "", err
	})
}

func volumeIn(status api.Status, name string) api.Volume {
	for _, v := range status.Volumes {
		if v.Name == name {
			return v
		}
	}

	return api.Volume{}
}
