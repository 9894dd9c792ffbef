package admin

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestMigrate follows docs/MIGRATE.md, on two storage nodes of which only the second has a pool at first. All commands
// go to node1. The parts build on each other.
func TestMigrate(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}

	bin, freedDisk := program.Build(t), t.TempDir()
	c := testsite.New(t, testsite.Options{Binary: bin, Nodes: 3, Witness: true, NFS: true,
		Change: func(node int, c *config.Config) {
			if node == 0 {
				c.Pools = nil
			}
		}})

	t.Run("the commands of the page work", func(t *testing.T) { followMigratePage(site{c.For(t)}, freedDisk) })
	t.Run("each format makes the round trip", func(t *testing.T) { testRoundTrips(site{c.For(t)}) })
	t.Run("a bad image leaves nothing", func(t *testing.T) { testBadImages(site{c.For(t)}) })
	t.Run("an abandoned import resumes", func(t *testing.T) { testAbandonedImport(site{c.For(t)}) })
	t.Run("a file appears when it is complete", func(t *testing.T) { testFileUpload(site{c.For(t)}) })
	t.Run("an import survives a failover", func(t *testing.T) { testImportOverFailover(site{c.For(t)}) })
}

// commandsOfSection returns the calls of pmsapp in the code blocks of a section of the page.
func (s site) commandsOfSection(title string) (commands []string) {
	_, section, _ := strings.Cut(text(s.T, "../../docs/MIGRATE.md"), "\n## "+title+"\n")
	section, _, _ = strings.Cut(section, "\n## ")

	for _, match := range regexp.MustCompile(`(?m)^ {4,}pmsapp (.*)`).FindAllStringSubmatch(section, -1) {
		commands = append(commands, match[1])
	}

	if len(commands) == 0 {
		s.T.Fatalf("the section %q has no commands, want some", title)
	}

	return commands
}

func followMigratePage(s site, freedDisk string) {
	dir, image := s.T.TempDir(), s.thinImage()
	s.run(nil, "qemu-img", "convert", "-O", "vmdk", image, filepath.Join(dir, "vm1.vmdk"))
	forTest := strings.NewReplacer("vm1.", dir+"/vm1.", "/dev/disk/by-id/DISK", freedDisk, "500G", "64M")
	guests := content(1 << 20)

	for _, title := range []string{"If the disks are full of guests", "Import a disk image", "Copy the files of a NAS",
		"Export a disk image"} {
		for _, command := range s.commandsOfSection(title) {
			s.untilPoolsAnswer(forTest.Replace(command))

			if strings.HasPrefix(command, "volume create datastore1") { // Here the guests move in.
				s.admin("lun export datastore1 --everybody --yes")
				s.write("datastore1", 0, guests)
			}
		}
	}

	raised := s.settled("datastore1")
	if len(raised.Replicas) != 2 {
		s.T.Errorf("datastore1 has %d replicas, want 2", len(raised.Replicas))
	}

	copied, err := os.ReadFile(filepath.Join(replicaDir(raised, "node1"), "data"))
	if !bytes.HasPrefix(copied, guests) {
		s.T.Errorf("the new replica lacks the guests' data: got %d other bytes and the error %v", len(copied), err)
	}

	s.wantOutput("volume replica raise", "Nothing was changed")
	s.run(nil, "qemu-img", "compare", image, filepath.Join(dir, "vm1.qcow2"))
}

// untilPoolsAnswer repeats a command while it fails, because a node of a busy machine may be out of reach for a moment.
func (s site) untilPoolsAnswer(command string) {
	s.T.Helper()
	s.Await(command, func(context.Context) (bool, error) {
		out, err := pmsapp(s.T, s.Binary, s.Nodes[0].File, strings.Fields(command)...)
		return err == nil, errors.New(out)
	})
}

func (s site) wantOutput(command, words string) {
	s.T.Helper()

	out := s.admin("%s", command)
	if !strings.Contains(out, words) {
		s.T.Errorf("pmsapp %s: got %q, want it to say %q", command, out, words)
	}
}

func (s site) refuses(command string, words ...string) {
	s.T.Helper()
	refused(s.T, s.Binary, s.Nodes[0].File, strings.Fields(command), words...)
}

func (s site) writeFile(name string, content []byte) string {
	path := filepath.Join(s.T.TempDir(), name)
	s.Must(os.WriteFile(path, content, 0o600))

	return path
}

func testRoundTrips(s site) {
	disk := append(make([]byte, 40<<20), content(1<<20+512)...)
	copy(disk[3<<20:], content(100_000))
	original := s.writeFile("original", disk)

	for ending, driver := range map[string]string{"raw": "raw", "qcow2": "qcow2", "vmdk": "vmdk", "vhd": "vpc",
		"vhdx": "vhdx"} {
		in, out := filepath.Join(s.T.TempDir(), "in."+ending), filepath.Join(s.T.TempDir(), "out."+ending)
		s.run(nil, "qemu-img", "convert", "-O", driver, original, in)
		s.untilPoolsAnswer("volume create " + ending + " --from " + in)
		s.admin("volume download %s %s", ending, out)
		s.run(nil, "qemu-img", "compare", "-f", driver, "-F", driver, in, out)
		s.run(nil, "qemu-img", "compare", "-f", "raw", "-F", driver, original, out)

		left, err := s.Client().Snapshots(s.Ctx, ending, api.Page{})
		files, _ := os.ReadDir(filepath.Dir(out))
		if err != nil || len(left) > 0 || len(files) != 1 {
			s.T.Errorf("%s: got the snapshots %v (%v) and the files %v, want only the image", ending, left, err, files)
		}
	}

	odd := content(5000)
	s.wantOutput("volume create odd --address 127.0.0.0/8 --from "+s.writeFile("odd", odd), "rounded up to 5120")
	compare(s.Site, "odd", append(odd, make([]byte, 120)...))

	s.wantOutput("audit list", "finished the import of odd")
}

func testBadImages(s site) {
	image := s.writeFile("disk", bytes.Repeat([]byte("compressible"), 100_000))
	damaged := image + ".qcow2"
	s.run(nil, "qemu-img", "convert", "-c", "-O", "qcow2", image, damaged)

	// The data is overwritten, and the metadata stays. So the fault shows only after the volume was created.
	packed, err := os.ReadFile(damaged)
	s.Must(err)
	copy(packed[len(packed)-2000:], bytes.Repeat([]byte{0xff}, 1000))
	s.Must(os.WriteFile(damaged, packed, 0o600))

	s.refuses("volume create bad --from "+damaged, "cannot be read at the offset")
	s.refuses("volume create bad --size 1M --from "+image, "leave out --size")
	s.refuses("volume create bad --host nobody --from "+image, "nobody")
	s.refuses("volume create odd --from "+image, "odd")
	s.refuses("volume import "+damaged, "pmsapp volume create NAME --from")
	s.refuses("volume download odd "+image, "no file is overwritten")

	_, err = s.Client().Volume(s.Ctx, "bad")
	if !errors.Is(err, api.ErrNotFound) {
		s.T.Errorf("looking for the volume: got %v, want %v", err, api.ErrNotFound)
	}
}
