package clustersetup

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/replication/initiator"
)

const (
	// stepLimit bounds each step that calls the cluster.
	stepLimit = 2 * time.Minute
	// scratchName begins the name of the volume with which a machine is tested.
	scratchName = "setup-test-"
)

// callCluster waits until the cluster works, and then does a step that needs it.
func (s *step) callCluster(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()

	c, status, err := s.await(ctx)
	if err != nil {
		return err
	}
	defer c.Close()

	switch s.Step {
	case stepToken:
		token, err := c.NewToken(ctx, s.Plan.Witness)
		s.out.Token = token.Token

		return err
	case stepConnect:
		if err := s.addStorage(ctx, c); err != nil {
			return err
		}

		return s.writeAndRead(ctx, c, status)
	case stepFinish:
		return s.finish(ctx, c, status)
	}

	return nil
}

// await returns a client as soon as the leader has the virtual address, and the nodes of the request work.
func (s *step) await(ctx context.Context) (c *api.Client, status api.Status, _ error) {
	reason := ctx.Err()
	for ctx.Err() == nil {
		if c, reason = s.Client(); reason == nil {
			if status, reason = c.Status(ctx, false); reason == nil {
				reason = whyNotReady(status, s.Nodes)
			}
			if reason == nil {
				return c, status, nil
			}

			c.Close()
		}

		time.Sleep(200 * time.Millisecond)
	}

	return nil, status, fmt.Errorf("%w: see pmsapp status, and journalctl -u pmsapp on each machine", reason)
}

// whyNotReady returns an error unless the virtual address is up, and the named nodes vote and have their pools.
func whyNotReady(status api.Status, names []string) error {
	for _, name := range names {
		works := func(n api.Node) bool {
			hasPool := slices.ContainsFunc(n.Pools, func(p api.Pool) bool { return p.State == api.PoolOK })

			return n.Name == name && n.Voter && n.State == api.NodeAlive && (hasPool || n.Role == api.RoleWitness)
		}

		if !slices.ContainsFunc(status.Nodes, works) {
			return fmt.Errorf("%s does not run, cannot reach the other nodes, or has no working pool", name)
		}
	}

	if !status.Bound {
		return errors.New("no node has the virtual address")
	}

	return nil
}

func countStorageNodes(status api.Status) int {
	isWitness := func(n api.Node) bool { return n.Role == api.RoleWitness }

	return len(slices.DeleteFunc(slices.Clone(status.Nodes), isWitness))
}

// writeAndRead uses a scratch volume from this machine by iSCSI, at the virtual address.
func (s *step) writeAndRead(ctx context.Context, c *api.Client, status api.Status) error {
	const host = "iqn.2026-11.app.pmsapp:setup"

	// The only host that can be cut off is this test, whose session the cluster may still count.
	name := scratchName + s.config.Name
	c.Accept = []api.HarmKind{api.CutsHost}

	if left, err := c.Volume(ctx, name); err == nil && left.Scratch {
		if err := c.EndVolume(ctx, name, false); err != nil {
			return err
		}
	}

	secret := rand.Text()[:16]
	v, err := c.CreateVolume(ctx, api.NewVolume{Name: name, Size: 1 << 20, Scratch: true,
		Replicas: min(2, countStorageNodes(status)),
		Export:   &api.NewExport{Initiators: api.Initiators{host}, CHAPUser: "setup", CHAPSecret: secret}})
	if err != nil {
		return err
	}

	disk, err := initiator.OpenDisk(ctx, initiator.DiskConfig{Portals: []string{status.Virtual}, Initiator: host,
		Target: v.LUN.Target, LUN: int(v.LUN.Number), Own: iscsi.Credentials{Name: "setup", Secret: []byte(secret)},
		Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return fmt.Errorf("logging in at %s: %w", status.Virtual, err)
	}

	written, read := make([]byte, 64<<10), make([]byte, 64<<10)
	rand.Read(written)

	err = errors.Join(disk.WriteAt(ctx, written, 0), disk.ReadAt(ctx, read, 0))
	disk.Close()

	if err == nil && !bytes.Equal(read, written) {
		err = fmt.Errorf("%s returns other data than was written", name)
	}

	return errors.Join(err, c.EndVolume(ctx, name, false))
}

// finish adds the home addresses, and says what the cluster still lacks.
func (s *step) finish(ctx context.Context, c *api.Client, status api.Status) error {
	homes, err := c.HomeAddresses(ctx)

	missing := slices.DeleteFunc(s.Homes, func(h api.NewHomeAddress) bool {
		return slices.ContainsFunc(homes.Addresses, func(a api.HomeAddress) bool {
			return a.Node == h.Node && a.Address == h.Address
		})
	})
	if err == nil && len(missing) > 0 {
		homes, err = c.AddHomeAddresses(ctx, api.NewHomeAddresses{Addresses: missing})
	}
	if err != nil {
		return err
	}

	if s.NeedsWitnessToken && countStorageNodes(status) == len(status.Nodes) {
		token, err := c.NewToken(ctx, true)
		if err != nil {
			return err
		}

		s.report("Within an hour, paste this token into the witness's set-up page, or into pmsapp join - there: " +
			token.Token)
	} else if len(status.Nodes)%2 == 0 {
		s.report("Add a witness, so that the cluster has an odd number of votes: repeat the command with --witness.")
	}

	if homes.Lacking != nil {
		s.report("If guests run on these machines, let volumes follow them: pmsapp home-address add --proposed")
	}

	s.report("Have warnings sent to you (pmsapp notify add), and backups made (pmsapp repository add).")

	_, port, _ := net.SplitHostPort(s.config.Address.API) // The configuration is valid.
	s.out.URL = "https://" + net.JoinHostPort(*s.Plan.Virtual, port)

	return nil
}

// report adds lines for the admin to the answer.
func (s *step) report(lines ...string) { s.out.Lines = append(s.out.Lines, lines...) }
