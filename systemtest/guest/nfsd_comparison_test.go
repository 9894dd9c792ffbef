//go:build figures

package guest

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/config"
	benchload "github.com/pmsapp/pmsapp/systemtest/bench/load"
	"github.com/pmsapp/pmsapp/systemtest/bench/measure"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
)

var (
	fileRounds = flag.Int("file-rounds", 5, "how often TestFileWork does each work on each server")
	flushTime  = flag.Duration("flush", 5*time.Millisecond, "how long a flush of the disks of TestFileWork takes")
)

const (
	sourceFiles = 120 // of the tree that the client copies
	imageWrites = 400 // of 64 KiB each, to a qcow2 image
)

// fileWork is what the client does in a new directory of each server, in this order.
var fileWork = []struct {
	name, command string
	items         int // files or writes
}{
	{"tar x", "mkdir tar && tar -C tar -xf /tmp/source.tar", sourceFiles},
	{"rsync -a", "rsync -a --exclude .git /tmp/source/ rsync", sourceFiles},
	{"git clone", "git clone --quiet --no-local /tmp/source git", sourceFiles},
	{"rm -r", "rm -r tar rsync", 2 * sourceFiles},
	{"a growing qcow2 image", fmt.Sprintf("qemu-img bench -f qcow2 -t none -w --pattern 7 -s 64k -d 1 -c %d disk.qcow2",
		imageWrites), imageWrites},
}

// comparedServer is a side of the comparison.
type comparedServer struct {
	mount string
	disks benchload.ConsumerDisks // those of one machine
	// seconds and flushes have a figure for each round of each work.
	seconds, flushes [][]float64
}

// TestFileWork measures how long Linux' NFS client takes for ordinary work on a share with two replicas, and on the
// kernel's nfsd with one copy. All disks emulate consumer SSDs. CI does not run it; `make bench-nfs` does.
func TestFileWork(t *testing.T) {
	img, isOutside := apart(t, func(t *testing.T) image {
		return imageWith(t, packages+",nfs-kernel-server,qemu-utils")
	})
	if isOutside {
		return
	}

	newBridge(t)
	pools, states, nfsdDisk := newConsumerDisks(t, 2), newConsumerDisks(t, 3), newConsumerDisks(t, 1)
	client, nfsd := startMachine(t, img, 1), startMachine(t, img, 2)

	c := newClusterOnDisks(t, pools, states)
	c.newShare(16 << 30)
	leader := c.Index(c.AwaitHealthy().Leader)

	nfsd.answers()
	nfsd.exportDisk(nfsd.attachHostDisk(nfsdDisk[0].Device()))

	client.answers()
	client.mount()
	client.makeSourceTree()

	// The guest with nfsd grants no locks. So there the client keeps them to itself, which saves some calls.
	client.run(time.Minute, "mkdir /mnt/nfsd; mount -t nfs -o vers=3,nolock %s:/srv /mnt/nfsd", nfsd.address)

	for _, disks := range []benchload.ConsumerDisks{pools, states, nfsdDisk} {
		c.Must(disks.SlowDown(*flushTime))
	}

	ours := newComparedServer("/mnt/s", benchload.ConsumerDisks{pools[leader], states[leader]})
	theirs := newComparedServer("/mnt/nfsd", nfsdDisk)
	servers := []*comparedServer{ours, theirs}

	for round := range *fileRounds {
		for _, s := range servers {
			client.run(time.Minute, "mkdir %[1]s/%[2]d; qemu-img create -q -f qcow2 %[1]s/%[2]d/disk.qcow2 32G",
				s.mount, round)
		}

		for work := range fileWork {
			for _, i := range measure.Order(round, len(servers)) {
				servers[i].measure(client, work, round)
			}
		}
	}

	client.run(time.Minute, "diff -r -x .git /tmp/source /mnt/s/0/git && qemu-img check -q /mnt/s/0/disk.qcow2")
	client.noNFSErrors()

	for i, work := range fileWork {
		t.Logf("%-22s takes %v of the time: %.2f s and %.2f s, with %.1f and %.1f flushes for each file or write",
			work.name, measure.Compare(ours.seconds[i], theirs.seconds[i]), measure.Median(ours.seconds[i]),
			measure.Median(theirs.seconds[i]), measure.Median(ours.flushes[i]), measure.Median(theirs.flushes[i]))
	}
}

func newConsumerDisks(t *testing.T, n int) benchload.ConsumerDisks {
	disks, err := benchload.NewConsumerDisks(t.Context(), t.TempDir(), n)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(disks.Close)

	return disks
}

// newClusterOnDisks starts two storage nodes with whole disks as pools, and a witness. Each has a disk for its state.
func newClusterOnDisks(t *testing.T, pools, states benchload.ConsumerDisks) *cluster {
	for _, disk := range states {
		if err := disk.Format(); err != nil {
			t.Fatal(err)
		}
	}

	return newChangedCluster(t, true, pools.Devices(), func(i int, c *config.Config) {
		c.State = filepath.Join(states[i].Mount, "state")
	})
}

// attachHostDisk gives the guest a block device by iSCSI, and returns its name there. The guest's own disks would not
// pass flushes on.
func (m *machine) attachHostDisk(device string) string {
	const address, target = "10.77.0.1", "iqn.2026-11.example:nfsd"

	child.Start(m.t, exec.Command("tgtd", "--foreground", "--iscsi", "portal="+address+":3260"))

	sh(m.t, `for try in $(seq 100); do tgtadm --mode system --op show && break; sleep 0.1; done
tgtadm --lld iscsi --mode target --op new --tid 1 --targetname %s
tgtadm --lld iscsi --mode logicalunit --op new --tid 1 --lun 1 --backing-store %s
tgtadm --lld iscsi --mode target --op bind --tid 1 --initiator-address %s`, target, device, m.address)

	m.run(time.Minute, "modprobe -a iscsi_tcp sd_mod; iscsid")

	return m.attach(address, target)
}

// exportDisk puts ext4 on a disk of the guest, and exports it as /srv. nfsd then makes each change durable, too.
func (m *machine) exportDisk(device string) {
	m.run(3*time.Minute, `set -e
mkfs.ext4 -q -E lazy_itable_init=0,lazy_journal_init=0,nodiscard -N 65536 -J size=128 %[1]s 16G
mount %[1]s /srv
modprobe nfsd
mount -t nfsd nfsd /proc/fs/nfsd
rpcbind
exportfs -o rw,sync,no_root_squash,no_subtree_check %[2]s:/srv
rpc.nfsd --no-nfs-version 4 8
rpc.mountd`, device, network)
}

// makeSourceTree puts a tree of small files into the guest's memory, with a git repository and as an archive.
func (m *machine) makeSourceTree() {
	const filesPerDirectory = 12

	random := rand.NewChaCha8([32]byte{})
	for i := range sourceFiles {
		dir := filepath.Join(m.shared, "source", fmt.Sprint("dir", i/filesPerDirectory))
		content := make([]byte, 500+random.Uint64()%16000)
		_, _ = random.Read(content) // It never fails.

		if err := os.MkdirAll(dir, 0o755); err != nil {
			m.t.Fatal(err)
		}

		if err := os.WriteFile(filepath.Join(dir, fmt.Sprint("file", i)), content, 0o644); err != nil {
			m.t.Fatal(err)
		}
	}

	m.run(3*time.Minute, `set -e
cp -r /host/source /tmp
cd /tmp/source
tar -cf /tmp/source.tar .
git init --quiet
git add .
git -c user.name=bench -c user.email=bench@example.com commit --quiet --message source`)
}

func newComparedServer(mount string, disks benchload.ConsumerDisks) *comparedServer {
	return &comparedServer{mount: mount, disks: disks, seconds: make([][]float64, len(fileWork)),
		flushes: make([][]float64, len(fileWork))}
}

// measure has the client do one work in the directory of a round.
func (s *comparedServer) measure(client *machine, work, round int) {
	before, began := s.countFlushes(client.t), time.Now()
	client.run(time.Minute, "cd %s/%d && %s", s.mount, round, fileWork[work].command)

	s.seconds[work] = append(s.seconds[work], time.Since(began).Seconds())

	flushes := s.countFlushes(client.t) - before
	if flushes == 0 {
		client.t.Fatalf("%s in %s has flushed no disk, want each change durable", fileWork[work].name, s.mount)
	}

	s.flushes[work] = append(s.flushes[work], float64(flushes)/float64(fileWork[work].items))
}

func (s *comparedServer) countFlushes(t *testing.T) (sum int) {
	for _, disk := range s.disks {
		counts, err := disk.Counts()
		if err != nil {
			t.Fatal(err)
		}

		sum += counts.Flushes
	}

	return sum
}
