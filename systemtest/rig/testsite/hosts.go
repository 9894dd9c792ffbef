package testsite

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/qemuguest"
)

// HostIQN is the iSCSI name of a host that is given no other.
const HostIQN = "iqn.2026-11.app.pmsapp:test"

// CreateVolume creates a volume. It waits until enough nodes can take a replica.
func (s *Site) CreateVolume(v api.NewVolume) api.Volume {
	s.T.Helper()

	made, err := program.CreateVolume(s.Ctx, s.Cluster, v)
	s.Must(err)

	return made
}

// Export exports a volume as a LUN. A new export that names no host is for everybody.
func (s *Site) Export(lun api.NewLUN) api.LUN {
	s.T.Helper()

	if !lun.Change && len(lun.Hosts)+len(lun.Initiators)+len(lun.Addresses) == 0 && lun.CHAPUser == "" {
		lun.Addresses = api.Addresses{api.AnyAddress} // Unlike Everybody, older releases know this.
	}

	made, err := s.Client().Export(s.Ctx, lun)
	s.Must(err)

	return made
}

// Portals returns the virtual address, followed by the portals of all nodes.
func (s *Site) Portals() []string {
	portals := []string{s.Virtual}
	for _, n := range s.Nodes {
		portals = append(portals, n.Config.Address.Portal)
	}

	return portals
}

// OpenDisk logs a host in to a volume. Unless cfg says otherwise, the host has the name HostIQN and tries all Portals,
// and the volume has a target of its own.
func (s *Site) OpenDisk(ctx context.Context, volume string, cfg initiator.DiskConfig) (*initiator.Disk, error) {
	if cfg.Target == "" {
		cfg.Target = targets.TargetName(volume)
		cfg.LUN = targets.DefaultLUN
	}
	if cfg.Portals == nil {
		cfg.Portals = s.Portals()
	}
	cfg.Initiator = cmp.Or(cfg.Initiator, HostIQN)
	cfg.Log = slog.New(slog.DiscardHandler)

	return initiator.OpenDisk(ctx, cfg)
}

// Login is OpenDisk for a login that must succeed. The host logs out when the test ends.
func (s *Site) Login(volume string, cfg initiator.DiskConfig) *initiator.Disk {
	s.T.Helper()

	ctx, cancel := context.WithTimeout(s.Ctx, s.timeout)
	defer cancel()

	disk, err := s.OpenDisk(ctx, volume, cfg)
	s.Must(err)
	s.T.Cleanup(disk.Close)

	return disk
}

// StartGuest starts a QEMU guest that does nothing yet. If it gets an error or reads wrong bytes, it calls Fail.
func (s *Site) StartGuest(cfg qemuguest.Config) *qemuguest.Guest {
	s.T.Helper()

	cfg.Fail = s.Fail
	if cfg.Dir == "" {
		cfg.Dir = s.T.TempDir()
	}

	guest, err := qemuguest.Start(s.Ctx, s.T, cfg)
	s.Must(err)

	return guest
}

// KeepBusy gives a guest its everyday load until the test ends, with this mean pause between its writes.
func (s *Site) KeepBusy(guest *qemuguest.Guest, seed uint64, pause time.Duration) {
	var programs sync.WaitGroup
	s.T.Cleanup(programs.Wait)

	guest.Work(s.Ctx, &programs, seed, pause)
}

// AwaitWrites waits until each guest has had a write acknowledged that began after this call.
func (s *Site) AwaitWrites(guests ...*qemuguest.Guest) {
	s.T.Helper()

	for _, guest := range guests {
		s.AwaitTrue(guest.Name+" to go on", guest.WatchProgress())
	}
}
