package growth

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/internal/seed"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

const (
	lun, clone, share = "db", "web", "office" // the volumes of the busy guests
	fileName          = "disk.raw"
	busySize          = 2 * mib // of a busy guest's disk
	archives          = 6       // the volumes that fill the first disk
	archiveSize       = 44 * mib
)

// snapshot is what a snapshot must contain.
type snapshot struct {
	volume, name string
	image        []byte
}

// createData gives the first node a LUN and a share with a snapshot each, a clone, and archives that fill its pool.
func (s *site) createData() {
	s.createLUN(lun, busySize)
	s.createShare()

	for _, g := range s.guests {
		s.Must(g.fill(s.Ctx, busySize/2)) // Writes to the other half have to allocate space.
	}

	s.takeSnapshots("gold")
	s.Insist("clone create " + lun + " gold " + clone + " --export")
	s.addGuest(clone, s.logIn(clone), slices.Clone(s.snapshots[0].image))

	for _, g := range s.guests {
		s.keepBusy(g)
	}

	s.fillPool()
}

// fillPool writes to new volumes until the pool is low on space.
func (s *site) fillPool() {
	var fillers []*guest
	for i := range archives {
		fillers = append(fillers, s.createLUN(fmt.Sprint("archive", i+1), archiveSize))
	}

	pool := s.awaitCalm().Nodes[0].Pools[0]
	lacking := pool.Size*(poolspace.LowPercent+1)/100 - (pool.Size - pool.Free)
	s.T.Logf("%d MiB of %d are free, and %d are written now", pool.Free/mib, pool.Size/mib, lacking/mib)

	for _, g := range fillers {
		s.Must(g.fill(s.Ctx, int(lacking)/archives/blockSize*blockSize))
	}
}

func (s *site) createLUN(name string, size int) *guest {
	s.Insist(fmt.Sprintf("volume create %s --size %dM --replicas 1", name, size/mib))
	s.Insist("lun export " + name + " --initiator " + testsite.HostIQN)

	return s.addGuest(name, s.logIn(name), make([]byte, size))
}

func (s *site) logIn(volume string) disk {
	return s.Login(volume, initiator.DiskConfig{Portals: []string{s.Virtual}})
}

func (s *site) createShare() {
	s.Insist("share create " + share + " --size 16M --replicas 1")
	s.Insist("share export " + share + " --insecure --client 127.0.0.0/8 --squash none")

	nfs, root := s.mount()
	size := uint64(busySize)

	made, err := nfs.Create(s.Ctx,
		nfs3.CreateArgs{Where: nfs3.DirOp{Dir: root, Name: fileName}, Attr: nfs3.SetAttr{Size: &size}})
	s.Must(err)

	s.addGuest(share, file{nfs, made.File}, make([]byte, size))
}

func (s *site) mount() (nfs *nfsclient.Client, root nfs3.Handle) {
	address := netip.AddrPortFrom(netip.MustParseAddrPort(s.Virtual).Addr(), s.NFS)
	nfs = nfsclient.New(nfsclient.Dial(address.String()))
	s.T.Cleanup(nfs.Close)

	s.Retry("the mount", func(ctx context.Context) (err error) {
		root, _, err = nfs.Mount(ctx, "/"+share)
		return err
	})

	return nfs, root
}

func (s *site) addGuest(volume string, d disk, image []byte) *guest {
	key := [32]byte{31: byte(len(s.guests))}
	binary.LittleEndian.PutUint64(key[:], seed.Of(s.T))

	g := &guest{volume: volume, disk: d, image: image, random: rand.NewChaCha8(key)}
	s.guests = append(s.guests, g)

	return g
}

// keepBusy lets a guest write until the test ends.
func (s *site) keepBusy(g *guest) {
	var writer sync.WaitGroup
	s.T.Cleanup(writer.Wait)

	g.isBusy = true
	writer.Go(func() {
		err := g.work(s.Ctx)
		if s.Ctx.Err() == nil {
			s.T.Errorf("the guest of %s has failed: %v", g.volume, err)
			s.Fail(err)
		}
	})
}

// takeSnapshots takes a snapshot of the LUN, and one of the share.
func (s *site) takeSnapshots(name string) {
	for _, g := range s.guests[:2] {
		s.takeSnapshot(g, name)
	}
}

func (s *site) takeSnapshot(g *guest, name string) {
	g.mu.Lock()
	defer g.mu.Unlock()

	s.Insist("snapshot create " + g.volume + " --name " + name)
	s.snapshots = append(s.snapshots, snapshot{g.volume, name, slices.Clone(g.image)})
}

// verifyData reads all volumes and snapshots.
func (s *site) verifyData() {
	s.T.Helper()

	for _, g := range s.guests {
		s.expectNoError(g.volume, g.verify(s.Ctx))
	}

	for _, snap := range s.snapshots {
		s.expectNoError(snap.volume+"@"+snap.name, compare(s.Ctx, s.open(snap), snap.image, 0))
	}
}

func (s *site) expectNoError(what string, err error) {
	s.T.Helper()

	if err != nil {
		s.Must(fmt.Errorf("%s: %w", what, err))
	}
}

func (s *site) open(snap snapshot) reader {
	if snap.volume != share {
		return lunSnapshot{s, snap}
	}

	nfs, handle := s.mount()
	for _, name := range []string{".snapshots", snap.name, fileName} {
		found, err := nfs.Lookup(s.Ctx, handle, name)
		s.expectNoError(name, err)

		handle = found.File
	}

	return file{nfs, handle}
}

// lunSnapshot reads a snapshot by the API.
type lunSnapshot struct {
	site *site
	snapshot
}

func (l lunSnapshot) ReadAt(_ context.Context, data []byte, offset int64) error {
	receive := func(at int64, part []byte) error {
		copy(data[at-offset:], part)
		return nil
	}

	l.site.Retry("the data of "+l.name, func(ctx context.Context) error {
		return l.site.call(func(c *api.Client) error {
			_, err := c.ReadSnapshot(ctx, l.volume, l.name, offset, int64(len(data)), receive)
			return err
		})
	})

	return nil
}

// file is a file in the share.
type file struct {
	nfs    *nfsclient.Client
	handle nfs3.Handle
}

func (f file) ReadAt(ctx context.Context, data []byte, offset int64) error {
	read, err := f.nfs.Read(ctx, f.handle, uint64(offset), uint32(len(data)))
	if err == nil && copy(data, read.Data) != len(data) {
		return io.ErrUnexpectedEOF
	}

	return err
}

func (f file) WriteAt(ctx context.Context, data []byte, offset int64) error {
	written, err := f.nfs.Write(ctx, f.handle, uint64(offset), data, nfs3.FileSync)
	if err == nil && int(written.Count) != len(data) {
		return io.ErrShortWrite
	}

	return err
}
