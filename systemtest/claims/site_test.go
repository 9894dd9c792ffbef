package claims

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// lun says where a host finds a volume.
type lun struct {
	target string
	number int
}

// site is a running cluster of some shape.
type site struct {
	*local.Cluster
	shape
	t      *testing.T
	luns   map[string]lun // by volume
	logins int            // how many iSCSI clients there have been
}

func (s *site) must(err error) {
	s.t.Helper()

	if err != nil {
		s.t.Fatal(err)
	}
}

func buildSite(t *testing.T, form shape) *site {
	t.Logf("%+v", form)

	s := &site{shape: form, t: t, luns: map[string]lun{}}
	s.Cluster = program.Cluster(t, local.Config{Nodes: form.nodes(), Witness: form.HasWitness, NFS: true,
		Change: func(_ int, c *config.Config) {
			if !form.HasVirtual {
				c.Virtual.Portal = ""
			}
		}})

	for _, v := range form.Volumes {
		if v.Access.isMount() {
			s.createShare(v)
		} else {
			s.createLUN(v)
		}
	}

	s.awaitCalm()

	if form.StaysBehind {
		s.run("resync", "pause")
	}

	if form.DeadNode != "" {
		s.must(s.Kill(s.Index(form.DeadNode)))
	}

	return s
}

// run runs a command of pmsapp at the first node, until it succeeds. A node that has just started may refuse it.
func (s *site) run(args ...string) {
	s.t.Helper()

	args = append(args, "--config", s.Nodes[0].File)

	s.must(local.Wait(s.t.Context(), fmt.Sprint(args), local.Timeout, func(ctx context.Context) (bool, error) {
		out, err := exec.CommandContext(ctx, program.Build(s.t), args...).CombinedOutput()
		if err != nil {
			return false, fmt.Errorf("%w: %s", err, out)
		}

		return true, nil
	}))
}

func (s *site) createShare(v volumeShape) {
	s.must(program.RetryOnConflict(s.t.Context(), func(ctx context.Context) error {
		_, err := s.Client().CreateShare(ctx,
			api.NewVolume{Name: v.Name, Size: 64 << 20, Replicas: len(v.Nodes), Nodes: v.Nodes})
		return err
	}))

	_, err := s.Client().ExportShare(s.t.Context(), v.Name, api.ShareRule{Client: "127.0.0.0/8", Squash: "none"})
	s.must(err)
}

func (s *site) createLUN(v volumeShape) {
	ctx, paths := s.t.Context(), "nodes"
	if v.Access.isRedirect() {
		paths = "redirect"
	} else if v.Access.isVirtual() {
		paths = "virtual"
	}

	_, err := program.CreateVolume(ctx, s.Cluster,
		api.NewVolume{Name: v.Name, Size: 1 << 20, Replicas: len(v.Nodes), Nodes: v.Nodes})
	s.must(err)

	if v.IsMapped {
		_, err = s.Client().AddHost(ctx, api.NewHost{Name: v.Name, IQNs: []string{iqnPrefix + v.Name}, Paths: paths})
		s.must(err)

		mapped, err := s.Client().MapLUN(ctx, api.NewMap{Volume: v.Name, Host: v.Name})
		s.must(err)

		s.luns[v.Name] = lun{mapped.Target, int(mapped.LUN)}
	} else {
		exported, err := s.Client().Export(ctx, api.NewLUN{Volume: v.Name, Paths: paths})
		s.must(err)

		s.luns[v.Name] = lun{exported.Target, int(exported.Number)}
	}

	if v.IsPinned {
		_, err = s.Client().SetServer(ctx, v.Name, v.Nodes[0])
		s.must(err)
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

func (s *site) await(what string, holds func(api.Status) bool) api.Status {
	s.t.Helper()

	status, err := s.WaitStatus(s.t.Context(), what, local.Timeout, holds)
	if err != nil {
		s.t.Fatalf("expected %s, got %v, with the status %+v", what, err, status)
	}

	return status
}

// awaitCalm waits until the leader knows which nodes run, and has nothing left to do. It does not read the headline.
func (s *site) awaitCalm() api.Status {
	s.t.Helper()

	return s.await("a calm cluster", func(status api.Status) bool {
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

// restart starts a node, and waits until it follows a leader. Gossip may not even have noticed that it was dead.
func (s *site) restart(node int) {
	s.must(s.Start(node))

	token, err := api.ReadToken(s.TokenFile())
	s.must(err)

	own, err := api.NewClient([]string{s.Nodes[node].Config.Address.API}, token)
	s.must(err)
	defer own.Close()

	s.must(local.Wait(s.t.Context(), "the node to be back", local.Timeout, func(ctx context.Context) (bool, error) {
		status, err := own.Status(ctx, true)
		return err == nil && status.Leader != "", err
	}))
}

func volumeIn(status api.Status, name string) api.Volume {
	for _, v := range status.Volumes {
		if v.Name == name {
			return v
		}
	}

	return api.Volume{}
}
