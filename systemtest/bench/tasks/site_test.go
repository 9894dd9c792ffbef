package tasks

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/bench/load"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/powerdisk"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

var binary = flag.String("binary", "", "another version of the program")

const (
	mib            = 1 << 20
	consumerFlush  = 5 * time.Millisecond
	smallestVolume = 8 << 30 // The undo logs of small volumes grow in shorter steps than those of a guest's disk.
	longestTask    = 10 * time.Minute
)

// shape says where a volume has data: in pieces of equal length, one at each multiple of stride.
type shape struct {
	name          string
	piece, stride int64
	pieces        int64
}

// shapes returns dense data of a size in MiB, and as many small pieces all over a large volume.
func shapes(size int64) []shape {
	return []shape{{"dense", mib, mib, size}, {"scattered", 64 << 10, 256 * mib, size}}
}

func (x shape) bytes() int64 { return x.piece * x.pieces }

// site is two storage nodes and a witness. The second node has two pools.
type site struct {
	*testsite.Site
	shape
	disks   load.ConsumerDisks // those of the pools; nil if the pools are directories on the machine's disk
	pools   []string
	spare   [2]string // files or devices like those of the pools, for the floors
	random  *rand.ChaCha8
	volumes int // how many were made
}

func newSite(t testing.TB, x shape, hasConsumerDisks bool) *site {
	s := &site{shape: x, random: rand.NewChaCha8([32]byte{})}

	if hasConsumerDisks {
		all := newConsumerDisks(t, 5)
		s.disks, s.spare = all[:3], [2]string(all[3:].Devices())
		for _, device := range s.disks.Devices() { // A link keeps its path when the device changes after a power cut.
			link := filepath.Join(t.TempDir(), "disk")
			testsite.Must(t, os.Symlink(device, link))
			s.pools = append(s.pools, link)
		}
	} else {
		s.pools = []string{t.TempDir(), t.TempDir(), t.TempDir()}
		s.spare = [2]string{filepath.Join(t.TempDir(), "from"), filepath.Join(t.TempDir(), "to")}
	}

	s.Site = testsite.New(t, testsite.Options{Nodes: 3, Witness: true, Binary: *binary, Timeout: longestTask,
		Change: func(node int, c *config.Config) { c.Pools = [][]string{s.pools[:1], s.pools[1:], nil}[node] }})
	s.AwaitHealthy()

	return s
}

func newConsumerDisks(t testing.TB, n int) (disks load.ConsumerDisks) {
	if err := powerdisk.Usable(); err != nil {
		t.Skip(err)
	}

	for range n {
		disk, err := powerdisk.New(powerdisk.Config{Server: program.BuildDisks(t), Dir: t.TempDir(), Size: 64 << 30,
			Ended: child.Fails(t)})
		testsite.Must(t, err)
		t.Cleanup(func() { testsite.Must(t, disk.Close()) })
		disks = append(disks, disk)
	}
	testsite.Must(t, disks.SlowDown(consumerFlush))

	return disks
}

// volume is a volume with two replicas, and its LUN.
type volume struct {
	name string
	lun  *load.Disk
}

func (s *site) newName() string {
	s.volumes++

	return fmt.Sprint("v", s.volumes)
}

func (s *site) newEmptyVolume() volume {
	name, size := s.newName(), max(s.pieces*s.stride, smallestVolume)
	s.CreateVolume(api.NewVolume{Name: name, Size: size, Replicas: 2, OverSubscribe: true})

	lun, err := load.Export(s.Ctx, s.Cluster, name, size)
	s.Must(err)

	return volume{name, lun}
}

func (s *site) newVolume() volume {
	v := s.newEmptyVolume()
	s.fill(v)

	return v
}

// fill writes new bytes to all pieces of the shape.
func (s *site) fill(v volume) {
	offsets := make([]int64, s.pieces)
	for i := range offsets {
		offsets[i] = int64(i) * s.stride
	}

	s.write(v, offsets, s.piece)
}

// scribble overwrites random pages of the data, as a database does. It returns how many bytes these have.
func (s *site) scribble(v volume, pages int64) int64 {
	const page = 8 << 10

	var offsets []int64
	for _, i := range rand.New(s.random).Perm(int(s.bytes() / page))[:pages] {
		at := int64(i) * page
		offsets = append(offsets, at/s.piece*s.stride+at%s.piece)
	}
	s.write(v, offsets, page)

	return pages * page
}

// write writes n random bytes at each offset, in a session of its own.
func (s *site) write(v volume, offsets []int64, n int64) {
	s.Must(v.lun.Connect(s.Ctx))
	defer v.lun.Close()

	for burst := range slices.Chunk(offsets, load.BurstDepth) {
		writes := make([]load.Write, len(burst))
		for i, off := range burst {
			writes[i] = load.Write{Off: off, Data: make([]byte, n)}
			s.Succeeds(s.random.Read(writes[i].Data))
		}
		s.Must(v.lun.WriteBurst(writes))
	}
}

// await polls at a fixed interval, because the growing pauses of Site.Await would distort the times.
func (s *site) await(what string, holds func() bool) {
	ctx, cancel := context.WithTimeout(s.Ctx, longestTask)
	defer cancel()

	for ticks := time.Tick(25 * time.Millisecond); !holds(); {
		select {
		case <-ticks:
		case <-ctx.Done():
			s.T.Fatalf("expected %s, got: %v", what, context.Cause(ctx))
		}
	}
}

func (s *site) show(name string) api.Volume {
	v, err := s.Client().Volume(s.Ctx, name)
	s.Must(err)

	return v
}

// awaitTasks waits until a volume has both replicas with all snapshots, and no task is left.
func (s *site) awaitTasks(name string) {
	s.await("the tasks of "+name+" to end", func() bool {
		v := s.show(name)
		if len(v.Replicas) != 2 || !testsite.InSync(v) || v.Source != nil ||
			slices.ContainsFunc(v.Replicas, func(r api.Replica) bool { return r.Missed > 0 || r.Move != nil }) {
			return false
		}

		tasks, err := s.Client().AllTasks(s.Ctx)
		s.Must(err)

		return len(tasks) == 0
	})
}

func (s *site) run(program string, args ...string) {
	if out, err := exec.CommandContext(s.Ctx, program, args...).CombinedOutput(); err != nil {
		s.T.Fatalf("expected %s %v to succeed, got %v: %s", program, args, err, out)
	}
}

// dd copies as many bytes as the shape has, with direct I/O.
func (s *site) dd(from, to string) {
	args := []string{"if=" + from, "of=" + to, "bs=1M", fmt.Sprint("count=", s.bytes()/mib)}
	if from == "/dev/urandom" {
		args = append(args, "iflag=fullblock")
	} else {
		args = append(args, "iflag=direct")
	}
	if to != os.DevNull {
		args = append(args, "oflag=direct", "conv=fdatasync")
	}

	s.run("dd", args...)
}
