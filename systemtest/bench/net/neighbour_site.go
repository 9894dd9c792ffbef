package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/systemtest/bench/load"
)

const (
	leasedVolume = "leased"
	shareName    = "files"
)

// site is a cluster with what the scenes need. The leader serves all their volumes.
type site struct {
	*version
	network *switchProcess
	link    link // the cables, unless a scene changes them

	leased    load.Disk    // it is exclusive
	mapped    [2]load.Disk // the LUNs of one host: one for copies, and a quiet one
	sharePath string
	lastEvent uint64

	// These fields are for the present scene.
	length           time.Duration
	leader, follower *machine
	portal           string // the leader's
	undo             []func() error
}

// prepare makes the volumes.
func (s *site) prepare(ctx context.Context) (err error) {
	c, both := s.cluster.Client(), []string{"node1", "node2"}
	if err := s.findLeader(ctx); err != nil {
		return err
	}

	if s.leased, err = s.create(ctx, leasedVolume, s.quiet.Size, both...); err != nil {
		return err
	}
	if _, err := c.SetUse(ctx, leasedVolume, api.UseExclusive); err != nil {
		return err
	}

	if _, err := c.AddHost(ctx, api.NewHost{Name: "host", IQNs: []string{load.InitiatorName(0)},
		Paths: "nodes"}); err != nil {
		return err
	}
	for i, size := range s.sizes() {
		name := fmt.Sprint("mapped", i)
		if _, err := c.CreateVolume(ctx, api.NewVolume{Name: name, Size: size, Replicas: 2, Nodes: both,
			OverSubscribe: true}); err != nil {
			return err
		}
		m, err := c.MapLUN(ctx, api.NewMap{Volume: name, Host: "host"})
		if err != nil {
			return err
		}
		s.mapped[i] = load.Disk{Target: m.Target, LUN: int(m.LUN), Size: size}
	}

	if _, err := c.CreateShare(ctx, api.NewVolume{Name: shareName, Size: 1 << 30, Replicas: 2, Nodes: both,
		OverSubscribe: true}); err != nil {
		return err
	}
	share, err := c.SetShareRule(ctx, shareName,
		api.NewShareRule{Client: s.host.address, Squash: "none", Secure: new(false)})
	s.sharePath = share.Path
	return errors.Join(err, s.reset())
}

// sizes returns the size of a LUN or file for copies, and that of a quiet one.
func (s *site) sizes() [2]int64 { return [2]int64{min(*size, 128<<20), s.quiet.Size} }

// create makes a LUN with replicas on some nodes.
func (s *site) create(ctx context.Context, name string, size int64, on ...string) (load.Disk, error) {
	d, err := load.New(ctx, s.cluster, name, size, on)
	if err != nil {
		return load.Disk{}, err
	}
	_, err = s.cluster.Client().SetServer(ctx, name, s.nameOf(s.leader))
	return *d, err
}

func (s *site) awaitStatus(ctx context.Context, what string, holds func(api.Status) bool) (api.Status, error) {
	return s.cluster.WaitStatus(ctx, what, 2*local.Timeout, holds)
}

// findLeader waits until all replicas are in sync, and notes which node leads.
func (s *site) findLeader(ctx context.Context) error {
	st, err := s.awaitStatus(ctx, "all replicas to be in sync", isInSync)
	if err != nil {
		return err
	}

	i := s.cluster.Index(st.Leader)
	s.leader, s.follower, s.portal = s.machines[i], s.machines[1-i], s.cluster.Nodes[i].Config.Address.Portal
	return nil
}

func (s *site) nameOf(m *machine) string { return s.cluster.Nodes[slices.Index(s.machines, m)].Name }

func (s *site) homePortal(m *machine) string { return homeOf(slices.Index(s.machines, m)) + ":3260" }

// open returns a LUN as a host on a machine sees it, until the scene ends.
func (s *site) open(d load.Disk, host *machine, portal string) *load.Disk {
	d.Portal, d.Dial = portal, host.dial
	s.undo = append(s.undo, func() error { d.Close(); return nil })
	return &d
}

// mount returns a file for copies and a quiet one, which share a connection until the scene ends.
func (s *site) mount(ctx context.Context) (files [2]*load.File, _ error) {
	cfg := nfsclient.Dial("")
	cfg.Dial = func(ctx context.Context) (net.Conn, error) {
		return s.host.dial(ctx, "tcp", net.JoinHostPort(s.leader.address, nfsPort))
	}
	client := nfsclient.New(cfg)
	s.undo = append(s.undo, func() error { client.Close(); return nil })

	root, _, err := client.Mount(ctx, s.sharePath)
	for i, size := range s.sizes() {
		if err == nil {
			files[i], err = load.OpenFile(ctx, client, root, fmt.Sprint("file", i), size)
		}
	}
	return files, err
}

// slowLoopback gives the connections within a machine the rate of the cables, until the scene ends.
func (s *site) slowLoopback(m *machine) error {
	tc := func(args ...string) error {
		return m.run(func() error { return command("tc", append([]string{"qdisc"}, args...)...) })
	}
	s.undo = append(s.undo, func() error { return tc("delete", "dev", "lo", "root") })
	return tc("add", "dev", "lo", "root", "tbf", "rate", fmt.Sprintf("%.0fbit", s.link.Rate), "burst", "256k",
		"latency", "50ms")
}

// reset undoes what a scene has arranged.
func (s *site) reset() error {
	err := s.network.change(s.link)
	for _, undo := range s.undo {
		err = errors.Join(err, undo())
	}
	s.undo = nil
	return err
}
