package main

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/bench/load"
)

// places lists the locations of the host that uses the volume. The volume has replicas at the leader and at this
// follower. The third node is a witness. The leader serves the volume, except at the last two places. At the last one
// the host is a guest of the Proxmox plugin on the follower's machine. With a version that has no home addresses, the
// leader serves it.
var places = [...]string{"beside the leader", "beside a follower", "on its own machine", "follower that serves",
	"at its home address"}

// version is a program that is measured, with a cluster of its own.
type version struct {
	name      string
	isOther   bool       // it is that of -beside
	machines  []*machine // one for each node
	cluster   *local.Cluster
	host      *machine
	lun       load.Disk // the leader serves it
	delegated load.Disk // the follower serves it
	guest     load.Disk // it is exclusive, and the follower serves it at its home address
	quiet     load.Disk // the leader serves it, beside lun
	hasHomes  bool
	disks     [len(places)]*load.Disk // the LUN, as a host sees it from each place
}

const (
	nodes           = 3
	served          = len(places) - 2 // the place on the machine of the follower that serves the volume
	atHome          = len(places) - 1
	delegatedVolume = "given"
	guestVolume     = "guest"
	nfsPort         = "2049"
	// silenceTimeout is how long the nodes' connections may be silent. The cluster needs twice this time to start.
	silenceTimeout = time.Second
	maxTries       = 5 // of a run
)

// newVersion makes the machines and the configuration of a cluster. Its number is 0 or 1.
func newVersion(program string, number int) (*version, error) {
	v := &version{name: program, isOther: number > 0}
	binary, err := filepath.Abs(program)
	if err != nil {
		return nil, err
	}
	group := fmt.Sprintf("cluster%d", number)
	address := func(node int) string { return fmt.Sprintf("10.78.%d.%d", number+1, node+1) }
	for i := range nodes {
		m, err := newMachine(fmt.Sprintf("%s-node%d", group, i+1), address(i))
		if err != nil {
			return nil, err
		}
		v.machines = append(v.machines, m)
	}
	dir := filepath.Join(data, group)
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	// Each node's configuration file is in a directory with the node's name, and the node runs on that machine.
	start := fmt.Sprintf(`#!/bin/sh
for a; do
	case $a in */pmsapp.toml) node=$(basename "$(dirname "$a")") ;; esac
done
exec ip netns exec "%s-$node" "${0%%/*}/program" "$@"
`, group)
	if err := os.WriteFile(filepath.Join(dir, "start"), []byte(start), 0o700); err != nil {
		return nil, err
	}
	if err := os.Symlink(binary, filepath.Join(dir, "program")); err != nil {
		return nil, err
	}
	v.cluster, err = local.New(local.Config{Binary: filepath.Join(dir, "start"), Dir: dir, Nodes: nodes, Witness: true,
		Log: slog.New(slog.DiscardHandler), Change: func(i int, c *config.Config) {
			a := address(i)
			c.Address = config.Address{Cluster: a + ":7460", API: a + ":7443", Portal: a + ":3260"}
			// Only hosts on the node's own machine use a floating address, so the switch need not know any.
			c.Virtual.Portal, c.Virtual.Interface = "127.0.0.50:3260", "lo"
			c.Address.NFS = net.JoinHostPort(a, nfsPort)
			if *defaultTimeouts {
				return
			}

			// Nobody fails here. So on a busy machine the leader stays, and the replicas stay in sync.
			c.Timeouts.Cluster.Heartbeat, c.Timeouts.Cluster.Election = silenceTimeout, silenceTimeout
			c.Timeouts.Cluster.Lease = silenceTimeout
			c.Timeouts.Peers.NoopTimeout, c.Timeouts.Peers.Recovery = 10*silenceTimeout, 10*silenceTimeout
		}})
	return v, err
}

// start starts the cluster, and makes the LUN. A host on its own machine is on the machine host.
func (v *version) start(ctx context.Context, host *machine) error {
	if err := v.cluster.Form(ctx); err != nil {
		return err
	}
	lun, err := load.New(ctx, v.cluster, "bench", *size, []string{"node1", "node2"})
	if err != nil {
		return err
	}
	given, err := load.New(ctx, v.cluster, delegatedVolume, *size, []string{"node1", "node2"})
	if err != nil {
		return err
	}
	quiet, err := load.New(ctx, v.cluster, quietVolume, min(*size, 16<<20), []string{"node1", "node2"})
	if err != nil {
		return err
	}
	change := api.NewLUN{Volume: delegatedVolume, Paths: "nodes", Change: true}
	if _, err := v.cluster.Client().Export(ctx, change); err != nil {
		return err
	}
	v.lun, v.delegated, v.quiet, v.host = *lun, *given, *quiet, host
	if err := v.addGuest(ctx); err != nil {
		return err
	}
	if err := v.placeHosts(ctx); err != nil {
		return err
	}
	// Every block is written and read once before anything is measured. So no place pays for the allocation of blocks.
	for _, place := range []int{0, served, atHome} {
		for _, write := range []bool{true, false} {
			if _, err := v.run(ctx, place, load.Case{Write: write, Bytes: 1 << 20, Depth: 8}, 0); err != nil {
				return err
			}
		}
	}
	return nil
}

// homeOf returns the home address of a storage node.
func homeOf(node int) string { return fmt.Sprintf("127.0.0.%d", 51+node) }

// addGuest makes the home addresses, and the disk of a guest.
func (v *version) addGuest(ctx context.Context) error {
	guest, err := load.New(ctx, v.cluster, guestVolume, *size, []string{"node1", "node2"})
	if err != nil {
		return err
	}
	v.guest = *guest
	c := v.cluster.Client()
	if _, err := c.SetUse(ctx, guestVolume, api.UseExclusive); err != nil && v.isOther {
		return nil // a version that does not know this call
	} else if err != nil {
		return err
	}
	_, err = c.AddHomeAddresses(ctx, api.NewHomeAddresses{Addresses: []api.NewHomeAddress{
		{Node: "node1", Address: homeOf(0)}, {Node: "node2", Address: homeOf(1)}}})
	v.hasHomes = err == nil
	return err
}

// isInSync reports whether all volumes are served, and have all their replicas in sync.
func isInSync(st api.Status) bool {
	whole := st.Leader != ""
	for _, volume := range st.Volumes {
		whole = whole && volume.Served
		for _, r := range volume.Replicas {
			whole = whole && r.State == "in sync"
		}
	}
	return whole
}

// placeHosts finds out which node leads, and puts the hosts in their places: on the leader's machine, on that of the
// other node with a replica, and on a machine of their own. It also has that other node serve the other volumes.
func (v *version) placeHosts(ctx context.Context) error {
	st, err := v.cluster.WaitStatus(ctx, "both replicas to be in sync", local.Timeout, func(st api.Status) bool {
		return len(st.Volumes) == 4 && isInSync(st)
	})
	if err != nil {
		return err
	}
	leader := v.cluster.Index(st.Leader) // 0 or 1, because a witness does not lead
	follower, to := v.machines[1-leader], v.cluster.Nodes[1-leader].Name
	for i, m := range []*machine{v.machines[leader], follower, v.host, follower, follower} {
		if v.disks[i] != nil {
			v.disks[i].Close()
		}
		d, server := v.lun, leader
		if i == served {
			d, server = v.delegated, 1-leader
			if _, err := v.cluster.Client().SetServer(ctx, delegatedVolume, to); err != nil && v.isOther {
				server = leader // a version that does not know this command
			} else if err != nil {
				return err
			}
		}
		if i == atHome {
			d = v.guest
		}
		d.Portal, d.Dial = v.cluster.Nodes[server].Config.Address.Portal, m.dial
		if i == atHome && v.hasHomes { // the volume would follow there by itself, but during a run
			if _, err := v.cluster.Client().SetServer(ctx, guestVolume, to); err != nil {
				return err
			}
			d.Portal = homeOf(1-leader) + ":3260"
		}
		v.disks[i] = &d
	}
	return nil
}

// run runs a case at a place. On a busy machine the leader may change, which ends the hosts' sessions. Then the run is
// repeated.
func (v *version) run(ctx context.Context, place int, c load.Case, length time.Duration) (load.Result, error) {
	for tries := 1; ; tries++ {
		r, err := v.disks[place].Run(ctx, c, length)
		if err == nil || tries == maxTries || ctx.Err() != nil {
			return r, err
		}
		fmt.Printf("A run with %s is repeated: %v\n", v.name, err)
		if err := v.placeHosts(ctx); err != nil {
			return r, err
		}
	}
}

// Close ends the cluster.
func (v *version) Close() {
	for _, d := range v.disks {
		if d != nil {
			d.Close()
		}
	}
	v.cluster.Close()
}
