package site

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// The first volumes are archives, which fill the pools. The next one has a database, and all others are quiet.
const archives, database = 4, 4

const (
	blockSize  = 4 * kib
	regionSize = 4 * mib // of a volume above 64 GiB
)

// sizeOf returns the size of a guest's volume.
func (s *site) sizeOf(volume int) int64 {
	switch {
	case volume < archives:
		return s.archive
	case volume == database:
		return 256 * gib
	}
	return 32 * gib << (volume % 5)
}

// createVolumes creates and exports volumes, until there are n.
func (s *site) createVolumes(n int) {
	first := len(s.names)
	for i := first; i < n; i++ {
		s.names = append(s.names, fmt.Sprintf("vm-%03d", i))
	}
	s.forEach(n-first, func(ctx context.Context, i int) error {
		_, err := program.CreateVolume(ctx, s.Cluster, api.NewVolume{Name: s.names[first+i], Size: s.sizeOf(first + i),
			Replicas: 2, Export: &api.NewExport{Everybody: true}})
		return err
	})
	s.waitInSync()
}

// createGuests creates the volumes beside the archives, logs in to all, and fills the database.
func (s *site) createGuests() {
	s.measure("creating volumes", 0, func() { s.createVolumes(s.volumes) })
	s.openGuests()
	s.measure("sequential writes", int64(s.regions)*regionSize, func() {
		s.forEach(s.regions, func(ctx context.Context, i int) error {
			return s.write(ctx, database, int64(i)*regionSize, regionSize)
		})
	})
}

func (s *site) openGuests() {
	s.guests = make([]*initiator.Disk, len(s.names))
	s.forEach(len(s.names), s.openGuest)
}

func (s *site) openGuest(ctx context.Context, volume int) error {
	v, err := s.Client().Volume(ctx, s.names[volume])
	if err == nil {
		s.guests[volume], err = s.logIn(ctx, v.LUN.Target, v.LUN.Number)
	}
	return err
}

func (s *site) closeGuests() {
	for _, d := range s.guests {
		if d != nil {
			d.Close()
		}
	}
	s.guests = nil
}

// logIn opens a session at the virtual address. The session logs in again after a failover.
func (s *site) logIn(ctx context.Context, target string, lun uint16) (*initiator.Disk, error) {
	return initiator.OpenDisk(ctx, initiator.DiskConfig{Portals: []string{s.Virtual},
		Initiator: "iqn.2026-11.app.pmsapp:host", Target: target, LUN: int(lun), Log: slog.New(slog.DiscardHandler)})
}

// write writes bytes that differ from those of all other writes, and that cannot be compressed.
func (s *site) write(ctx context.Context, volume int, offset int64, length int) error {
	var key [32]byte
	copy(key[:], fmt.Sprint(s.writes.Add(1)))
	data := make([]byte, length)
	rand.NewChaCha8(key).Read(data)
	return s.guests[volume].WriteAt(ctx, data, offset)
}

// scatter writes one block into each region of the database that has data, and returns the number of bytes. Writes
// with different numbers below 1,024 go to different blocks.
func (s *site) scatter(number int) int64 {
	s.forEach(s.regions, func(ctx context.Context, i int) error {
		return s.write(ctx, database, int64(i)*regionSize+int64(number*257%1024)*blockSize, blockSize)
	})
	return int64(s.regions) * blockSize
}

// writeToAll has each guest write one block, and returns the number of bytes.
func (s *site) writeToAll(hour int) int64 {
	s.forEach(len(s.guests), func(ctx context.Context, i int) error {
		return s.write(ctx, i, int64(hour)*64*mib, blockSize)
	})
	return int64(len(s.guests)) * blockSize
}
