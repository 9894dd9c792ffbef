package admin

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
)

// A thin volume or file has three spots of data: at its beginning, in its middle and at its end.
const (
	spot = 64 << 10
	// huge is the size of what the cluster copies itself. Reading or writing all of it would take many times as long as
	// a step of the test may take.
	huge = 1 << 40
	// large is the size of what clients copy. They need a command for each part of a hole.
	large = 1 << 30
	// mostSpace is how much space a thin volume or file may take, in bytes.
	mostSpace = 16 * spot
	// largestChecksumLog is what a replica's file may take beside that, in bytes.
	largestChecksumLog = 4 << 20
)

func spotsOf(size int64) []int64 { return []int64{0, size/2 + 3*spot, size - spot} }

// testHoles goes through all ways by which data comes in or is restored. Each leaves holes as holes, and none reads or
// writes them. The ways build on each other.
func testHoles(t *testing.T, s site) {
	s.newLUN("thin", huge)
	for _, off := range spotsOf(huge) {
		s.write("thin", off, content(spot))
	}
	s.admin("snapshot create thin --name s")
	s.admin("share create files --size 64M --nodes node1,node2 --over-subscribe")
	s.admin("share export files --insecure --client 127.0.0.0/8 --squash none")
	files := s.mount("/files")
	files.makeThin("file")
	s.admin("snapshot create files --name s")
	image := s.thinImage()

	for _, way := range []struct {
		name string
		do   func(s site)
	}{
		{"restore of a volume", func(s site) {
			s.write("thin", 0, make([]byte, spot))
			s.write("thin", huge/4, content(2*mostSpace))
			s.admin("snapshot restore thin s --yes")
			s.isThin("thin")
		}},
		{"snapshot read", func(s site) {
			f, err := os.Create(filepath.Join(s.T.TempDir(), "read"))
			s.Must(err)
			defer f.Close()
			s.run(f, s.Binary, "snapshot", "read", "thin", "s", "--config", s.Nodes[2].File)
			s.isThinFile(f.Name(), huge)
		}},
		{"clone, as the CSI driver and the Proxmox plugin make them", func(s site) {
			s.admin("clone create thin s linked --export --over-subscribe")
			s.isThin("linked")
		}},
		{"flatten", func(s site) {
			s.admin("clone flatten linked")
			s.awaitVolume("linked", "to be flattened", func(v api.Volume) bool { return v.Source == nil })
			s.isThin("linked")
		}},
		{"copy of a volume", func(s site) {
			s.admin("volume copy thin copied --export --over-subscribe")
			s.awaitVolume("copied", "to be copied", func(v api.Volume) bool { return v.Source == nil })
			s.isThin("copied")
		}},
		{"new replica, with snapshots", func(s site) {
			s.admin("volume replica add thin --node node3 --over-subscribe")
			s.isThin("thin")
			s.Await("the snapshot", func(ctx context.Context) (bool, error) {
				x, err := s.Client().Snapshot(ctx, "thin", "s")
				return len(x.Places) == 3, err
			})
		}},
		{"move of a replica", func(s site) {
			s.admin("volume replica move copied --from node2 --to node3 --over-subscribe")
			s.isThin("copied")
		}},
		{"restore of a share whose file has not changed", func(s site) {
			files.on(s).chmod("file")
			s.admin("snapshot restore files s --yes")
			files.on(s).isThin("file")
		}},
		{"restore of a deleted file", func(s site) {
			_, err := files.Remove(s.Ctx, files.root, "file")
			s.Must(err)
			s.admin("snapshot restore files s --path file")
			files.on(s).isThin("file")
		}},
		{"restore of a file to another place", func(s site) {
			s.admin("snapshot restore files s --path file --to other")
			files.on(s).isThin("other")
		}},
		{"qemu-img convert to a LUN", func(s site) {
			s.newLUN("converted", large)
			s.run(nil, "qemu-img", "convert", "-n", "-f", "raw", "-O", "raw", image,
				s.url(targets.TargetName("converted")))
			s.isThin("converted")
		}},
		{"qemu-img convert from a LUN", func(s site) {
			out := filepath.Join(s.T.TempDir(), "out")
			s.run(nil, "qemu-img", "convert", "-f", "raw", "-O", "raw", s.url(targets.TargetName("converted")), out)
			s.isThinFile(out, large)
		}},
		{"QEMU's mirror with UNMAP", func(s site) {
			s.newLUN("unmapped", large)
			s.mirror(image, "unmapped", "unmap")
			s.isThin("unmapped")
		}},
		{"QEMU's mirror without UNMAP", func(s site) {
			s.newLUN("zeroed", large)
			s.mirror(image, "zeroed", "ignore")
			s.isThin("zeroed")
		}},
		{"resync of a replica that was away", func(s site) {
			s.Must(s.Terminate(2, local.Timeout))
			d := login(s.Site, "copied")
			defer d.Close()
			s.Must(d.Zero(s.Ctx, huge/4, 256<<20))
			s.Must(d.WriteAt(s.Ctx, content(spot), 0))
			s.Must(s.Start(2))
			s.isThin("copied")
		}},
	} {
		t.Run(way.name, func(t *testing.T) { way.do(site{s.For(t)}) })
	}
}

// thinImage makes a large, thin file, and returns its path.
func (s site) thinImage() string {
	f, err := os.Create(filepath.Join(s.T.TempDir(), "image"))
	s.Must(err)
	defer f.Close()
	for _, off := range spotsOf(large) {
		_, err := f.WriteAt(content(spot), off)
		s.Must(err)
	}
	return f.Name()
}

// isThin waits until a volume has settled. Then it checks each replica's file of data.
func (s site) isThin(volume string) {
	s.T.Helper()
	v := s.settled(volume)
	d := login(s.Site, volume)
	defer d.Close()
	s.hasSpots(v.Size, func(b []byte, off int64) error { return d.ReadAt(s.Ctx, b, off) })
	found := 0
	for _, n := range s.Nodes {
		if !slices.ContainsFunc(v.Replicas, func(r api.Replica) bool { return r.Node == n.Name }) {
			continue
		}
		// Files may vanish during the walk, because replicas of other volumes are being deleted.
		s.Must(filepath.WalkDir(n.Config.Pools[0], func(path string, e fs.DirEntry, err error) error {
			if err != nil || e.Name() != "data" || !strings.Contains(path, v.ID) {
				return nil
			}
			if found++; v.Source != nil {
				s.takesLittle(path)
			} else {
				s.isThinFile(path, v.Size)
			}
			return nil
		}))
	}
	if found != len(v.Replicas) {
		s.T.Errorf("%d of the %d replicas of %s were found", found, len(v.Replicas), volume)
	}
}

// takesLittle checks that a file takes hardly any space.
func (s site) takesLittle(path string) {
	s.T.Helper()
	var st syscall.Stat_t
	s.Must(syscall.Stat(path, &st))

	limit := int64(mostSpace)
	if filepath.Base(path) == "data" {
		limit += largestChecksumLog
	}
	if st.Blocks*512 > limit {
		s.T.Errorf("%s takes %d bytes, want at most %d", path, st.Blocks*512, limit)
	}
}

func (s site) isThinFile(path string, size int64) {
	s.T.Helper()
	f, err := os.Open(path)
	s.Must(err)
	defer f.Close()
	s.takesLittle(path)
	s.hasSpots(size, func(b []byte, off int64) error { _, err := f.ReadAt(b, off); return err })
}

func (s site) hasSpots(size int64, readAt func([]byte, int64) error) {
	s.T.Helper()
	for _, off := range spotsOf(size) {
		got := make([]byte, spot)
		if err := readAt(got, off); err != nil || !bytes.Equal(got, content(spot)) {
			s.T.Errorf("the data at %d is wrong: %v", off, err)
		}
	}
}

// mounted is a share as a client has mounted it.
type mounted struct {
	*nfsclient.Client
	s    site
	root nfs3.Handle
}

func (s site) mount(path string) mounted {
	c := nfsclient.New(nfsclient.Dial(fmt.Sprintf("%s:%d", strings.Split(s.Virtual, ":")[0], s.NFS)))
	s.T.Cleanup(c.Close)
	root, _, err := c.Mount(s.Ctx, path)
	s.Must(err)
	return mounted{c, s, root}
}

// on returns the share for use in another test.
func (m mounted) on(s site) mounted { return mounted{m.Client, s, m.root} }

func (m mounted) makeThin(name string) {
	f, err := m.Create(m.s.Ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: m.root, Name: name}})
	m.s.Must(err)
	for _, off := range spotsOf(huge) {
		_, err := m.Write(m.s.Ctx, f.File, uint64(off), content(spot), nfs3.FileSync)
		m.s.Must(err)
	}
}

// chmod changes the mode of a file. A restore then has to compare its data.
func (m mounted) chmod(name string) {
	f, err := m.Lookup(m.s.Ctx, m.root, name)
	m.s.Must(err)
	_, err = m.Setattr(m.s.Ctx, f.File, nfs3.SetAttr{Mode: new(uint32(0o601))}, nil)
	m.s.Must(err)
}

func (m mounted) isThin(name string) {
	m.s.T.Helper()
	f, err := m.Lookup(m.s.Ctx, m.root, name)
	m.s.Must(err)
	a, err := m.Getattr(m.s.Ctx, f.File)
	if err != nil || a.Filesize != huge || a.Used != 3*spot || a.FileMode&0o777 == 0o601 {
		m.s.T.Errorf("%s has the attributes %+v: %v", name, a, err)
	}
	m.s.hasSpots(huge, func(b []byte, off int64) error {
		got, err := m.Read(m.s.Ctx, f.File, uint64(off), spot)
		copy(b, got.Data)
		return err
	})
}
