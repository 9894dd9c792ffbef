package demo

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/replication/initiator"
)

func (s *demoRun) formCluster(ctx context.Context) error {
	s.printStep("Three nodes, each a process of its own, data in %s", s.cfg.Dir)
	stop := s.showProgress(func() string { return "init, two joins, an election" })
	err := s.cluster.Form(ctx)
	stop()
	if err != nil {
		return err
	}
	st, err := s.cluster.Client().Status(ctx, false)
	if err != nil {
		return err
	}
	for i, n := range s.cluster.Nodes {
		role := ""
		if n.Name == st.Leader {
			role = ", leads"
		}
		a := n.Config.Address
		s.printStep("  %s: process %d, API %s, iSCSI %s, NFS %s%s", n.Name, s.cluster.Nodes[i].PID(), a.API, a.Portal,
			a.NFS,
			role)
	}
	return nil
}

func (s *demoRun) export(ctx context.Context) (err error) {
	c := s.cluster.Client()
	st, err := c.Status(ctx, false)
	if err != nil {
		return err
	}
	v, err := c.CreateVolume(ctx, api.NewVolume{Name: volume, Size: s.size, Replicas: 2, Nodes: replicaNodes(st)})
	if err != nil {
		return fmt.Errorf("creating the volume: %w", err)
	}
	if s.lun, err = c.Export(ctx, api.NewLUN{Volume: volume, Everybody: true}); err != nil {
		return fmt.Errorf("exporting the volume: %w", err)
	}
	s.printStep("Volume %s: %s, replicas on %s and %s, exported as LUN %d of %s", volume, humanize.Size(v.Size),
		v.Replicas[0].Node,
		v.Replicas[1].Node, s.lun.Number, s.lun.Target)
	if _, err := s.wait(ctx, "the volume to be served at the virtual address", 30*time.Second,
		func(st api.Status) bool {
			return st.Bound && allServed(st, 1)
		}); err != nil {
		return err
	}
	octx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if s.disk, err = initiator.OpenDisk(octx, s.diskConfig(append([]string{s.cluster.Virtual}, s.portals()...))); err !=
		nil {
		return fmt.Errorf("logging in by iSCSI: %w", err)
	}
	s.printStep("Logged in by iSCSI at the virtual address %s", s.cluster.Virtual)
	return nil
}

// replicaNodes returns the nodes for the replicas. They include the leader, because the demo kills the leader later,
// and wants to show the resync of its replica.
func replicaNodes(st api.Status) []string {
	on := []string{st.Leader}
	for _, n := range st.Nodes {
		if n.Name != st.Leader && len(on) < 2 {
			on = append(on, n.Name)
		}
	}
	return on
}

// allServed reports whether there are n volumes, and all of them are served.
func allServed(st api.Status, n int) bool {
	ok := st.Leader != "" && len(st.Volumes) == n
	for _, v := range st.Volumes {
		ok = ok && v.Served
	}
	return ok
}

// exportShare makes the share and mounts it. It also makes the tree of files that is copied into it.
func (s *demoRun) exportShare(ctx context.Context) error {
	c := s.cluster.Client()
	st, err := c.Status(ctx, false)
	if err != nil {
		return err
	}
	if _, err := c.CreateShare(ctx, api.NewVolume{Name: share, Size: space, Replicas: 2,
		Nodes: replicaNodes(st)}); err !=
		nil {
		return fmt.Errorf("creating the share: %w", err)
	}
	v, err := c.SetShareRule(ctx, share, api.NewShareRule{Client: "127.0.0.0/8", Squash: "none", Secure: new(false)})
	if err != nil {
		return fmt.Errorf("exporting the share: %w", err)
	}
	if len(v.Servers) != 1 || len(v.Warnings) > 0 {
		return fmt.Errorf("the share is exported at %v, not at the virtual address: %v", v.Servers, v.Warnings)
	}
	s.server = v.Servers[0]
	f := &files{Begun: time.Now(),
		client: nfsclient.New(nfsclient.Dial(net.JoinHostPort(s.server.Host, fmt.Sprint(s.server.Port))))}
	s.files = f
	tree := filepath.Join(s.cfg.Dir, treeName)
	if f.bytes, err = makeTree(tree, rand.New(rand.NewPCG(1, 2))); err != nil {
		return err
	}
	f.from = os.DirFS(tree)
	mctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if f.root, _, err = f.client.Mount(mctx, v.Path); err != nil {
		return fmt.Errorf("mounting the share: %w", err)
	}
	s.printStep("Share %s: %s, replicas on %s and %s, mounted by NFS at %s:%d", share, humanize.Size(v.Size),
		v.Replicas[0].Node,
		v.Replicas[1].Node, s.server.Host, s.server.Port)
	return nil
}

func (s *demoRun) diskConfig(portals []string) initiator.DiskConfig {
	return initiator.DiskConfig{Portals: portals, Initiator: "iqn.2026-11.app.pmsapp:demo", Target: s.lun.Target,
		LUN: int(s.lun.Number), Log: slog.New(slog.DiscardHandler)}
}

func (s *demoRun) portals() (all []string) {
	for _, n := range s.cluster.Nodes {
		all = append(all, n.Config.Address.Portal)
	}
	return all
}
