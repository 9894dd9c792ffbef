package soak

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/powerdisk"
)

// diskSize is the size of each of a node's disks, in bytes.
const diskSize = 512 << 20

// disks has the two disks of a node, one for its state directory and one for its pool. They lose their power together,
// but are flushed independently.
type disks struct{ state, pool *powerdisk.Disk }

func (d disks) both() []*powerdisk.Disk { return []*powerdisk.Disk{d.state, d.pool} }

// makeDisks makes and mounts empty disks for all nodes.
func (s *soak) makeDisks(nodes int) error {
	random := rand.New(rand.NewPCG(s.cfg.Seed, 2))
	for i := range nodes {
		var d disks
		for name, at := range map[string]**powerdisk.Disk{"state": &d.state, "pool": &d.pool} {
			x, err := powerdisk.New(powerdisk.Config{Server: s.cfg.Disks, Size: diskSize, Seed: random.Uint64(),
				Dir: filepath.Join(s.cfg.Dir, "disks", fmt.Sprint("node", i+1, "-", name))})
			if err != nil {
				return fmt.Errorf("making a disk: %w", err)
			}
			s.closers = append(s.closers, x.Close)
			if s.cfg.Raw && name == "pool" {
				err = s.link(i, x)
			} else {
				err = x.Format()
			}
			if err != nil {
				return err
			}
			*at = x
		}
		s.disks = append(s.disks, d)
	}
	return nil
}

// onDisks configures a node to use its disks, or its device as its pool.
func (s *soak) onDisks(i int, c *config.Config) {
	if s.disks != nil {
		c.State, c.Pools = s.disks[i].state.Mount, []string{s.disks[i].pool.Mount}
		if s.cfg.Raw {
			c.Pools = []string{s.poolLink(i)}
		}
	}
}

// poolLink returns the path of the link to a node's disk that is a pool itself. The path stays the same when the
// device changes.
func (s *soak) poolLink(i int) string {
	return filepath.Join(s.cfg.Dir, "disks", fmt.Sprint("node", i+1))
}

func (s *soak) link(i int, d *powerdisk.Disk) error {
	if err := os.Remove(s.poolLink(i)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return os.Symlink(d.Device(), s.poolLink(i))
}

// cutPower cuts the power of several nodes at one moment. First all their disks freeze. This is the moment of the
// failure, as nothing that a node answers later can depend on later writes. Then the processes are killed, and the
// disks lose their unflushed data. Only after that are the threads that wait for the disks released, and they end.
func (s *soak) cutPower(nodes ...int) error {
	var all []*powerdisk.Disk
	for _, i := range nodes {
		all = append(all, s.disks[i].both()...)
	}
	s.random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })

	endChanges := s.catalogChanger.begin()
	defer endChanges()

	// Mostly one disk freezes just before a flush, and all others freeze right after it. It is the disk of a pool, or
	// that of a catalog.
	switch n := s.random.IntN(8); {
	case n > 3:
		if err := waitFrozenBeforeFlush(s.pools(nodes)); err != nil {
			return err
		}
	case n > 0:
		var states []*powerdisk.Disk
		for _, i := range nodes {
			states = append(states, s.disks[i].state)
		}
		if err := waitFrozenBeforeFlush(states); err != nil {
			return err
		}
	}
	for _, d := range all {
		if err := d.Freeze(); err != nil {
			return err
		}
	}
	for _, i := range nodes {
		if pid := s.cluster.Nodes[i].PID(); pid > 0 {
			if err := syscall.Kill(pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
				return err
			}
		}
	}
	for _, i := range nodes {
		state, err := s.disks[i].state.CutPower()
		if err != nil {
			return err
		}
		pool, err := s.disks[i].pool.CutPower()
		if err != nil {
			return err
		}
		s.logf("%s lost its power. State: %v. Pool: %v", s.cluster.Nodes[i].Name, state, pool)
	}
	for _, i := range nodes {
		if err := s.cluster.Kill(i); err != nil {
			return err
		}
	}
	return nil
}

// pools returns the pool disks of those nodes that have a replica.
func (s *soak) pools(nodes []int) (pools []*powerdisk.Disk) {
	for _, i := range nodes {
		if slices.Contains(s.members, s.cluster.Nodes[i].Name) {
			pools = append(pools, s.disks[i].pool)
		}
	}
	return pools
}

// waitFrozenBeforeFlush waits until one of the disks has frozen just before a flush, so that the power failure that
// follows loses data that is not flushed yet.
func waitFrozenBeforeFlush(disks []*powerdisk.Disk) error {
	for _, d := range disks {
		if err := d.FreezeAtNextFlush(); err != nil {
			return err
		}
	}
	for until := time.Now().Add(time.Second); len(disks) > 0 && time.Now().Before(until); {
		for _, d := range disks {
			if c, err := d.Counts(); err != nil || c.Frozen {
				return err
			}
		}
	}
	return nil
}

// powerOn restores a node's power and starts the node.
func (s *soak) powerOn(i int) error {
	for _, d := range s.disks[i].both() {
		if err := d.PowerOn(); err != nil {
			return err
		}
	}
	if s.cfg.Raw {
		if err := s.link(i, s.disks[i].pool); err != nil {
			return err
		}
	}
	return s.cluster.Start(i)
}

// verifyAll reads every block and the catalog, and scrubs all replicas. Everything must be correct. The scrub may find
// corruption only if repairs is set, that is, after a round that corrupts data on a disk.
func (s *soak) verifyAll(ctx context.Context, repairs bool) error {
	if _, err := s.waitInSync(ctx); err != nil {
		return err
	}
	if err := s.rec.readAll(ctx, s.reads); err != nil {
		return err
	}
	if err := s.catalogChanger.check(ctx); err != nil {
		return err
	}
	r, err := s.scrub(ctx)
	if err == nil && (r.Unreadable != 0 || r.Differing != 0 || r.Mended != 0 && !repairs) {
		err = fmt.Errorf("a scrub has found something: %+v", r)
	}
	return err
}
