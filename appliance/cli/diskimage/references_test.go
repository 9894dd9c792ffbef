package diskimage

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/diskprobe"
)

// The images in this file are made by hand. They are refused before QEMU would be started.

// These are offsets of fields in headers, and values for them.
const (
	qcow2Version      = 4
	qcow2ParentOffset = 8
	qcow2ParentLength = 16
	qcow2ClusterBits  = 20
	qcow2Incompatible = 72
	qcow2HeaderLength = 100
	qcow2HasDataFile  = 1 << 2
	qcow2DataFileName = 0x44415441

	vmdkDescriptorOffset = 28
	vhdDifferencing      = 4
)

func writeFile(t testing.TB, path, content string) string {
	t.Helper()

	err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600))
	if err != nil {
		t.Fatal(err)
	}

	return path
}

func descriptor(lines ...string) string {
	return "# Disk DescriptorFile\r\nversion=1\r\nCID=1\r\n" + strings.Join(lines, "\r\n") + "\r\n"
}

// qcow2With returns the header of an image that names a parent or a data file.
func qcow2With(parent, dataFile string) string {
	const headerLength, nameOffset = 104, 1024

	b, order := make([]byte, 4096), binary.BigEndian
	copy(b, diskprobe.QCOW2Magic)
	order.PutUint32(b[qcow2Version:], 3)
	order.PutUint32(b[qcow2ClusterBits:], 12)
	order.PutUint32(b[qcow2HeaderLength:], headerLength)

	if parent != "" {
		order.PutUint64(b[qcow2ParentOffset:], nameOffset)
		order.PutUint32(b[qcow2ParentLength:], uint32(copy(b[nameOffset:], parent)))
	}

	if dataFile != "" {
		order.PutUint64(b[qcow2Incompatible:], qcow2HasDataFile)
		order.PutUint32(b[headerLength:], qcow2DataFileName)
		order.PutUint32(b[headerLength+4:], uint32(copy(b[headerLength+8:], dataFile)))
	}

	return string(b)
}

// sparseVMDK returns a sparse extent without grains, with an embedded descriptor.
func sparseVMDK(capacity uint64, descriptor string) string {
	const sectors = 128

	b := make([]byte, sectors*diskprobe.SectorSize)
	copy(b, diskprobe.VMDKSparseMagic)
	binary.LittleEndian.PutUint64(b[vmdkCapacity:], capacity)
	binary.LittleEndian.PutUint64(b[vmdkGrain:], sectors)
	binary.LittleEndian.PutUint64(b[vmdkDescriptorOffset:], 1)
	binary.LittleEndian.PutUint64(b[vmdkOverhead:], sectors)
	copy(b[diskprobe.SectorSize:], descriptor)

	return string(b)
}

func vhdFooter(kind uint32, size uint64) string {
	b := make([]byte, diskprobe.SectorSize)
	copy(b, diskprobe.VHDMagic)
	binary.BigEndian.PutUint32(b[vhdType:], kind)
	binary.BigEndian.PutUint64(b[vhdSize:], size)

	return string(b)
}

// load loads an image without QEMU.
func load(path string, options Options) error {
	var c chain
	defer c.close()

	return c.explain(c.load(path, options))
}

func wantRefusal(t *testing.T, err error, words string) {
	t.Helper()

	if !errors.Is(err, ErrBadImage) || !strings.Contains(err.Error(), words) {
		t.Errorf("got %v, want a refusal that says %q", err, words)
	}
}

// referrers returns, for each way in which an image can name another file, the function that makes such an image.
func referrers() map[string]func(name string) string {
	parentLines := func(name string) []string { return []string{"parentCID=1", `parentFileNameHint="` + name + `"`} }

	return map[string]func(string) string{
		"parent of a qcow2":    func(name string) string { return qcow2With(name, "") },
		"data file of a qcow2": func(name string) string { return qcow2With("", name) },
		"flat extent":          func(name string) string { return descriptor(`RW 1 FLAT "` + name + `" 0`) },
		"extent of VMFS":       func(name string) string { return descriptor(`RW 1 VMFS "` + name + `"`) },
		"sparse extent":        func(name string) string { return descriptor(`RW 1 SPARSE "` + name + `"`) },
		"parent of a descriptor": func(name string) string {
			return descriptor(append(parentLines(name), `RW 1 FLAT "extent" 0`)...)
		},
		"parent of a sparse VMDK": func(name string) string { return sparseVMDK(1, descriptor(parentLines(name)...)) },
	}
}

// nameFor returns a file name with the ending that suits an image.
func nameFor(content string) string {
	if strings.HasPrefix(content, diskprobe.QCOW2Magic) {
		return "image.qcow2"
	}

	return "image.vmdk"
}

func TestBaseOfSnapshotIsImportedOnlyOnRequest(t *testing.T) {
	dir := t.TempDir()
	base := writeFile(t, filepath.Join(dir, "vm1.vmdk"), sparseVMDK(1, descriptor("parentCID=ffffffff")))
	writeFile(t, filepath.Join(dir, "vm1-000001.vmdk"), "")

	wantRefusal(t, load(base, Options{}), "vm1-000001.vmdk")
	wantRefusal(t, load(base, Options{Format: diskprobe.VMDK}), "vm1-000001.vmdk")

	if err := load(base, Options{Force: true}); err != nil {
		t.Errorf("with --force: got %v, want it accepted", err)
	}
}

func TestSnapshotBesideALinkToTheImageIsNoticed(t *testing.T) {
	for _, target := range []string{"data/web.img", "data/moved.img", "images/moved.img"} {
		root := t.TempDir()
		link := filepath.Join(root, "images", "web.img")
		snapshot := writeFile(t, filepath.Join(root, "images", "web.snap1"), qcow2With(link, ""))

		err := os.Symlink(writeFile(t, filepath.Join(root, target), "data"), link)
		if err != nil {
			t.Fatal(err)
		}

		wantRefusal(t, load(link, Options{}), filepath.Base(snapshot))
	}
}

func TestOnlyNewestStateOfVMwareDiskIsImported(t *testing.T) {
	dir := t.TempDir()
	snapshotOf := func(parent string) string {
		return sparseVMDK(1, descriptor("parentCID=1", `parentFileNameHint="`+parent+`"`))
	}

	writeFile(t, filepath.Join(dir, "vm1-flat.vmdk"), strings.Repeat("x", diskprobe.SectorSize))
	writeFile(t, filepath.Join(dir, "vm1.vmdk"), descriptor(`RW 1 VMFS "vm1-flat.vmdk"`))
	writeFile(t, filepath.Join(dir, "vm1-000002.vmdk"), snapshotOf("vm1.vmdk"))
	writeFile(t, filepath.Join(dir, "vm1-000001.vmdk"), snapshotOf("vm1-000002.vmdk"))

	for _, older := range []string{"vm1-flat.vmdk", "vm1.vmdk", "vm1-000002.vmdk"} {
		wantRefusal(t, load(filepath.Join(dir, older), Options{}), "newer data")
	}

	if err := load(filepath.Join(dir, "vm1-000001.vmdk"), Options{}); err != nil {
		t.Errorf("the newest snapshot: got %v, want it accepted", err)
	}
}

func TestImageReadsNothingOutsideItsDirectory(t *testing.T) {
	top := t.TempDir()
	harmless := sparseVMDK(1, descriptor("parentCID=ffffffff"))
	outside := writeFile(t, filepath.Join(top, "guest-other", "disk"), harmless)
	home := filepath.Dir(writeFile(t, filepath.Join(top, "guest", "own"), harmless))
	writeFile(t, filepath.Join(home, "extent"), harmless)

	err := errors.Join(os.Symlink(outside, filepath.Join(home, "link")),
		os.Symlink(filepath.Dir(outside), filepath.Join(home, "door")), unix.Mkfifo(filepath.Join(home, "pipe"), 0o600))
	if err != nil {
		t.Fatal(err)
	}

	for way, imageWith := range referrers() {
		t.Run(way, func(t *testing.T) {
			try := func(name string, allow ...string) error {
				return load(writeFile(t, filepath.Join(home, nameFor(imageWith(name))), imageWith(name)),
					Options{Allow: allow})
			}

			guessed := writeFile(t, filepath.Join(home, "guest.img"), imageWith("own"))
			wantRefusal(t, load(guessed, Options{}), "its name does not say so")

			for _, private := range []string{".token", "keys/key"} {
				writeFile(t, filepath.Join(home, private), harmless)
				wantRefusal(t, try(private), "no ordinary file beside it")
			}

			for _, name := range []string{outside, "../guest-other/disk", "link", "door/disk",
				"door/../guest-other/disk"} {
				wantRefusal(t, try(name), "--allow "+outside)

				if err := errors.Join(try(name, outside), try(name, filepath.Dir(outside))); err != nil {
					t.Errorf("%s with --allow: got %v, want it accepted", name, err)
				}
			}

			for _, name := range []string{"nbd:unix:socket", "file:own", "json:{}", "https://host/own"} {
				wantRefusal(t, try(name, top), "a URL")
			}

			wantRefusal(t, try("pipe"), "no ordinary file beside it")
			wantRefusal(t, try("gone"), "missing")

			for _, name := range []string{"own", "/gone/own", "../gone/own", `C:\disks\OWN`, `\\nas\vms\own`,
				"[datastore 1] own"} {
				err := try(name)
				if err != nil {
					t.Errorf("%s: got %v, want the file of that name beside the image", name, err)
				}
			}
		})
	}
}

func TestFileOfTheSameNameElsewhereIsNotReadUnasked(t *testing.T) {
	top := t.TempDir()
	original := writeFile(t, filepath.Join(top, "old", "flat"), strings.Repeat("o", diskprobe.SectorSize))
	copied := writeFile(t, filepath.Join(top, "new", "flat"), strings.Repeat("c", diskprobe.SectorSize))
	image := writeFile(t, filepath.Join(top, "new", "disk.vmdk"), descriptor(`RW 1 VMFS "`+original+`"`))

	wantExtent := func(want string, allow ...string) {
		t.Helper()

		var c chain
		defer c.close()

		err := c.load(image, Options{Allow: allow})
		if err != nil || c.layers[0].extents[0].path != want {
			t.Errorf("with --allow %q: got the files %v and %v, want the extent %s", allow, c.files, err, want)
		}
	}

	wantExtent(copied)
	wantExtent(original, original)

	writeFile(t, copied, strings.Repeat("c", 2*diskprobe.SectorSize))
	wantRefusal(t, load(image, Options{}), "--allow "+original+" for the first, or --allow "+copied)
	wantExtent(copied, copied)
}

func TestEncryptedParentIsRefusedWhateverFormatIsNamed(t *testing.T) {
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "base.vmdk"), sparseVMDK(1, descriptor("parentCID=ffffffff", `encryptionKeys="k"`)))
	child := writeFile(t, filepath.Join(dir, "child.vmdk"),
		sparseVMDK(1, descriptor("parentCID=1", `parentFileNameHint="base.vmdk"`)))

	wantRefusal(t, load(child, Options{Format: diskprobe.VMDK}), `"base.vmdk" is encrypted`)

	err := load(child, Options{Force: true})
	if err != nil {
		t.Errorf("with force: got %v, want it accepted", err)
	}
}

func TestBadImagesAreRefusedWithTheirCause(t *testing.T) {
	sector := strings.Repeat("x", diskprobe.SectorSize)
	hiddenExtent := sparseVMDK(0, descriptor("parentCID=ffffffff", `RW 1 FLAT "../other" 0`))

	for _, c := range []struct{ name, content, message string }{
		{"loop.qcow2", qcow2With("loop.qcow2", ""), "its own parent"},
		{"short.qcow2", diskprobe.QCOW2Magic, "cut off"},
		{"zeros.qcow2", sector, "is no qcow2 image"},
		{"guest.raw", qcow2With("flat", ""), "--format raw"},
		{"guest-flat.vmdk", qcow2With("flat", ""), "--format raw"},
		{"guest.vhd", qcow2With("flat", "") + vhdFooter(vhdFixed, 4096), "--format vhd"},
		{"short-flat-extent.vmdk", descriptor(`RW 2 FLAT "flat" 0`), "cut off"},
		{"late-flat-extent.vmdk", descriptor(`RW 1 FLAT "flat" 1`), "cut off"},
		{"no-extent.vmdk", descriptor(), "cut off"},
		{"two-lines.vmdk", descriptor(`RW 1 FLAT "flat" 0`, "RW", `1 FLAT "../other" 0`), "damaged"},
		{"skipped.vmdk", descriptor(`RW 1 FLAT "flat" 0`, `RDONLY 1 FLAT "flat" 0`), "not supported"},
		{"raw-device.vmdk", descriptor(`RW 1 VMFSRDM "flat"`), "not supported"},
		{"no-capacity.vmdk", hiddenExtent, "no capacity"},
		{"nested.vmdk", descriptor(`RW 1 SPARSE "hidden"`), "no capacity"},
		{"orphan.vmdk", descriptor("parentCID=12ab", `RW 1 FLAT "flat" 0`), "does not name its parent"},
		{"disk-s001.vmdk", sparseVMDK(1, ""), "name its descriptor"},
		{"half-grain.vmdk", sparseVMDK(1, descriptor("parentCID=ffffffff")) + sector, "cut off"},
		{"child.vhd", vhdFooter(vhdDifferencing, 0) + vhdFooter(vhdDifferencing, 0), "differencing"},
		{"no-footer.vhd", vhdFooter(3, 0) + sector, "cut off"},
		{"short-fixed.vhd", sector + vhdFooter(vhdFixed, 2*diskprobe.SectorSize), "cut off"},
		{"guest.ova", sector[:257] + "ustar" + sector, "tar -xf"},
		{"guest.img.xz", "\xfd7zXZ\x00" + sector, "xz -dk"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			writeFile(t, filepath.Join(dir, "flat"), sector)
			writeFile(t, filepath.Join(dir, "hidden"), hiddenExtent)

			wantRefusal(t, load(writeFile(t, filepath.Join(dir, c.name), c.content), Options{}), c.message)
		})
	}
}

func FuzzLoad(f *testing.F) {
	for _, imageWith := range referrers() {
		f.Add(imageWith("own"))
		f.Add(imageWith("../other"))
	}

	f.Fuzz(func(t *testing.T, content string) {
		top := t.TempDir()
		writeFile(t, filepath.Join(top, "other"), "secret")
		writeFile(t, filepath.Join(top, "home", "extent"), strings.Repeat("x", diskprobe.SectorSize))
		home := filepath.Dir(writeFile(t, filepath.Join(top, "home", "own"), strings.Repeat("x", diskprobe.SectorSize)))

		var c chain
		defer c.close()

		_ = c.load(writeFile(t, filepath.Join(home, nameFor(content)), content), Options{}) // Most inputs are refused.
		for _, opened := range c.files {
			if filepath.Dir(opened.path) != c.home {
				t.Errorf("%s was opened, want only files in %s", opened, c.home)
			}
		}
	})
}
