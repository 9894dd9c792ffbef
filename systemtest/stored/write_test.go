package stored

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

var (
	writer    = flag.String("release", "", "the commit whose program writes a site to testdata")
	killed    = flag.Bool("killed", false, "kill three storage nodes, instead of shutting down two and a witness")
	upgradeTo = flag.String("upgrade-to", "", "a later commit, whose program goes on without finishing the upgrade")
)

// TestWriteSite lets a release write a site with all that it knows, and adds that to testdata.
func TestWriteSite(t *testing.T) {
	if *writer == "" {
		t.Skip("it needs -release")
	}

	name := *writer
	if *upgradeTo != "" {
		name += "-unfinished-" + *upgradeTo
	}
	if *killed {
		name += "-killed"
	}

	s := newSite(t, program.Release(t, *writer))
	s.form(name)
	s.fill()

	if *upgradeTo != "" {
		s.shutDown()
		s.binary = program.Release(t, *upgradeTo)
		s.start(s.Nodes...)
		s.awaitHealthy()
	}

	s.change()
	s.backUp()
	s.recordVersion27()
	s.recordVersion28()
	s.recordVersion29()
	s.causeRaftSnapshots()
	s.leaveStaleReplicas()

	if *killed {
		s.killAfterLastWrites()
	} else {
		s.writeLast()
		s.shutDown()
	}

	s.save(fmt.Sprintf("testdata/v%02d-%s%s", s.Version, name, archiveSuffix))
}

// configFile has only keys that all releases know. No scrub begins by the date, and the sizes of the machine's disk
// and memory do not count.
const configFile = `name = %q
state = %q
pools = [%s]
read_cache = 0

[address]
cluster = %q
api = %q
portal = %q
nfs = %q

[virtual]
portal = %q

[volumes]
over_subscription = 0.0

[scrub]
interval = "0s"
`

// witness is the name of the node without a pool.
const witness = "witness"

func (s *site) storageNodes() []string {
	return slices.DeleteFunc(slices.Clone(s.Nodes), func(node string) bool { return node == witness })
}

// form makes a cluster of three nodes. The pool of node2 is the image of a block device, and others are directories.
func (s *site) form(name string) {
	// Sites with different names seldom wait for each other's network. Those of local.Cluster begin at 127.64.
	sum := crc32.ChecksumIEEE([]byte(name))
	s.manifest = manifest{Network: fmt.Sprintf("127.%d.%d", 32+sum>>8%32, sum%256),
		Nodes: []string{"node1", "node2", witness}, Volumes: map[string]content{}, Shares: map[string]tree{}}
	if *killed {
		s.Nodes[2] = "node3"
	}
	s.claimNetwork()

	for i, node := range s.Nodes {
		s.configure(node, i+1)

		if i == 0 {
			s.run("init%s", s.flagIfKnown("init", "--no-snapshots")) // No snapshot begins by the date.
		} else {
			token, err := s.client.NewToken(s.t.Context(), node == witness)
			s.must(err)
			s.runOn(node, "join %s --witness=%t", token.Token, node == witness)
		}

		s.start(node)
		s.awaitHealthy()
	}

	upgrade, err := s.client.Upgrade(s.t.Context())
	if errors.Is(err, api.ErrNotFound) {
		upgrade.Version = catalog.BaseVersion
	} else {
		s.must(err)
	}
	s.Version = upgrade.Version
}

func (s *site) configure(node string, host int) {
	s.must(os.MkdirAll(s.path(node, "state"), 0o700))

	pools := fmt.Sprintf("%q", filepath.Join(root, node, "pool"))
	switch node {
	case witness:
		pools = ""
	case "node2":
		s.must(os.WriteFile(s.path(node, "pool"), nil, 0o600))
		s.must(os.Truncate(s.path(node, "pool"), 256*mib))
	default:
		s.must(os.Mkdir(s.path(node, "pool"), 0o700))
	}

	text := fmt.Appendf(nil, configFile, node, filepath.Join(root, node, "state"), pools, s.address(host, clusterPort),
		s.apiAddress(host), s.address(host, iscsiPort), s.address(host, nfsPort),
		s.address(virtualHost, iscsiPort))
	s.must(os.WriteFile(s.path(node, "pmsapp.toml"), text, 0o600))
}

// createVolume creates and exports a volume with data at its start and end, and across the boundaries of a leaf of
// checksums and of a region.
func (s *site) createVolume(volume string, size int64, flags string) {
	s.run("volume create %s --size %d --replicas %d %s", volume, size, len(s.storageNodes()), flags)
	s.exportVolume(volume)

	s.Volumes[volume] = content{Size: size}
	s.write(volume, write{volume, 0, 64 * kib}, write{volume, 432 * kib, 32 * kib},
		write{volume, 4*mib - 32*kib, 64 * kib}, write{volume, size - 8*kib, 8 * kib})
}

// fill makes volumes and a share, and a snapshot and a clone of each kind that the release knows.
func (s *site) fill() {
	size := int64(6 * mib)
	if s.Version >= catalog.PaddingSince {
		size += 3 * sector // Hosts see only a part of its last block.
	}

	s.createVolume("vm", size, "")
	s.createVolume("sectors4k", 5*mib, "--block 4096")
	s.createVolume("memory", 5*mib, "--durability memory")

	s.createVolume("idle", 5*mib, "")
	s.Idle = s.Volumes["idle"]
	delete(s.Volumes, "idle")

	s.createVolume("deleted", 5*mib, "")
	s.run("lun unexport deleted")
	s.run("volume delete deleted")
	s.Trash = map[string]content{"deleted": s.Volumes["deleted"]}
	delete(s.Volumes, "deleted")

	s.run("share create office --size 8M --replicas %d", len(s.storageNodes()))
	s.exportShare("office")
	s.copyFiles("office", tree{
		"empty":              {},
		"link":               {Link: "projects/plan"},
		"projects/plan":      content{}.with(write{"plan", 0, 100_000}),
		"projects/2027/Maße": content{}.with(write{"measures", 0, 100}),
	})
	s.writeFile("office", "sparse", write{"sparse", mib, 5000})

	if s.Version >= catalog.SnapshotsSince {
		s.snapshot("vm", "first")
	}
	if s.Version >= catalog.ClonesSince {
		s.run("clone create vm first clone")
		s.exportVolume("clone")
		s.Volumes["clone"] = s.Volumes["vm"]
	}
	if s.Version >= catalog.ShareSnapshotsSince {
		s.snapshot("office", "first")
	}
	if s.Version >= catalog.ShareClonesSince {
		s.run("clone create office first office-clone")
		s.exportShare("office-clone")
		s.Shares["office-clone"] = maps.Clone(s.Shares["office"])
	}

	s.awaitHealthy()
}

// change makes the volumes, their snapshots and their clones differ.
func (s *site) change() {
	for _, volume := range sorted(s.Volumes) {
		s.write(volume, write{volume + " changed", 8 * kib, 8 * kib}, write{"", 24 * kib, 8 * kib},
			write{volume + " added", 2 * mib, 8 * kib})
	}
	s.write("vm", write{"vm in part", 40*kib + sector, 2 * sector})

	for _, share := range sorted(s.Shares) {
		s.writeFile(share, "projects/plan", write{share + " changed", 6 * kib, 5000})
	}
}

// backUp backs up a volume and the share, if the release can do that.
func (s *site) backUp() {
	if s.Version < catalog.BackupsSince {
		return
	}

	s.must(os.Mkdir(s.path(repositoryDir), 0o700))
	added, err := s.client.AddRepository(s.t.Context(),
		api.NewRepository{Name: "local", Address: filepath.Join(root, repositoryDir), Node: s.Nodes[0]})
	s.must(err)
	s.Passphrase = added.Sheet.Passphrase

	s.run("repository confirm local")
	s.leaveRemainingBackup()
	s.run("backup create vm office --name saved")
	s.Backups = []frozen{s.freeze("vm", "saved"), s.freeze("office", "saved")}
}

// recordVersion27 leaves the records of that version in the catalog: a host fence, a predecessor, a host's changed
// login, and a setting of the traffic. It also makes the volume that leaveStaleReplicas purges.
func (s *site) recordVersion27() {
	if s.Version < catalog.HostFenceSince {
		return
	}

	s.createVolume("rolled-back", 5*mib, "")
	before := s.snapshot("rolled-back", "before")
	s.write("rolled-back", write{"undone", 4 * kib, 8 * kib})
	s.run("snapshot rollback rolled-back before --yes")
	s.Volumes["rolled-back"] = before.Content

	s.run("backup restore vm saved --as heir")
	s.exportVolume("heir")
	s.Volumes["heir"] = s.Volumes["vm"]

	s.run("host add renamed --iqn iqn.2000-01.com.example:former")
	s.run("host set renamed --iqn iqn.2000-01.com.example:present --yes")
	s.run("encryption guest-compression on --yes")

	purged, err := s.client.CreateVolume(s.t.Context(),
		api.NewVolume{Name: "purged", Size: 5 * mib, Replicas: len(s.storageNodes())})
	s.must(err)
	s.Purged = purged.ID
}

// causeRaftSnapshots lengthens the log with large commands until each node has stored a snapshot of its catalog, as
// any site has that is some days old. The later steps leave commands in the log behind it.
func (s *site) causeRaftSnapshots() {
	export := api.NewLUN{Volume: "idle"}
	for i := range catalog.MaxInitiator {
		export.Initiators = append(export.Initiators, fmt.Sprintf("iqn.2000-01.com.example:%0190d", i))
	}

	lacksSnapshot := func(node string) bool {
		stored, err := os.ReadFile(s.path(node, "state", "catalog.db"))
		s.must(err)

		return !bytes.Contains(stored, []byte(`{"Meta":`))
	}

	for slices.ContainsFunc(s.Nodes, lacksSnapshot) {
		s.run("lun unexport idle")
		_, err := s.client.Export(s.t.Context(), export)
		s.must(err)
	}

	s.run("lun unexport idle")
	s.exportVolume("idle")
}

// leaveStaleReplicas stops the last storage node, whose replicas then miss writes, a snapshot and a purge. The catalog
// is copied when the files have their last state, since a restore brings back their lengths as they were then.
func (s *site) leaveStaleReplicas() {
	s.awaitHealthy()

	nodes := s.storageNodes()
	stale := nodes[len(nodes)-1]
	s.must(s.running[stale].Stop(syscall.SIGTERM))
	delete(s.running, stale)

	s.write("vm", write{"vm missed", 4*mib - 4*kib, 8 * kib})
	if s.Version >= catalog.SnapshotsSince {
		s.snapshot("vm", "missed")
	}
	s.writeFile("office", "missed", write{"missed", 0, 9000})
	if s.Purged != "" {
		s.run("volume delete purged --yes")
		s.run("volume purge purged --yes")
	}

	s.awaitStatus("a stale replica of vm", func(status api.Status) bool {
		return slices.ContainsFunc(status.Volumes, func(v api.Volume) bool {
			return v.Name == "vm" && v.Served && !testsite.InSync(v)
		})
	})
	s.recordVersion29WithoutNode()
	s.run("catalog backup %s", catalogCopy)
}

func (s *site) writeLast() {
	s.writeFile("office", "projects/plan", write{"plan at last", 20 * kib, 3000})
	for _, volume := range sorted(s.Volumes) {
		s.write(volume, write{volume + " at last", 12 * kib, 8 * kib}, write{volume + " at last", 4 * mib, 8 * kib})
	}
}

// killAfterLastWrites kills the nodes while the regions of the last writes are active. Replicas write their checksums
// through the page cache, so node1 loses those of these writes, as it would by a power cut.
func (s *site) killAfterLastWrites() {
	files, err := filepath.Glob(s.path("node1", "pool", "replicas", "*", "sums"))
	if err != nil || len(files) == 0 {
		s.t.Fatalf("expected files with checksums in the pool of node1, got none (%v)", err)
	}

	former := map[string][]byte{}
	for _, file := range files {
		former[file], err = os.ReadFile(file)
		s.must(err)
	}

	s.writeLast()
	s.kill()

	for file, checksums := range former {
		s.must(os.WriteFile(file, checksums, 0o600))
	}
}

// save writes the archive of a site whose nodes have ended.
func (s *site) save(archive string) {
	if _, err := os.Stat(archive); err == nil {
		s.t.Fatalf("expected a new site, but %s exists", archive)
	}

	text, err := json.MarshalIndent(s.manifest, "", "\t")
	s.must(err)
	s.must(os.WriteFile(s.path(manifestFile), text, 0o600))

	// A repository's reserve has 8 MiB of random bytes, and may be missing.
	s.must(filepath.WalkDir(s.dir, func(path string, entry os.DirEntry, err error) error {
		if err == nil && strings.HasPrefix(entry.Name(), "_reserve") {
			return os.Remove(path)
		}

		return err
	}))

	s.must(pack(s.dir, archive))
	s.t.Log("wrote", archive)
}
