package diskimage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/diskprobe"
	"github.com/pmsapp/pmsapp/internal/seed"
)

const testDiskSize = 4<<20 + diskprobe.SectorSize

// writeDisk writes a raw image with data at its beginning, in its middle and at its end, and returns its content.
func writeDisk(t *testing.T, path string) []byte {
	random := seed.Rand(t)

	disk := make([]byte, testDiskSize)
	for _, start := range []int{0, 2<<20 + 7*diskprobe.SectorSize, testDiskSize - 200_000} {
		for i := range 200_000 {
			disk[start+i] = byte(random.IntN(16))
		}
	}

	writeFile(t, path, string(disk))

	return disk
}

func qemuImg(t *testing.T, dir, arguments string) {
	t.Helper()

	if testing.Short() {
		t.Skip("needs qemu-img")
	}

	if _, err := exec.LookPath("qemu-img"); err != nil {
		t.Skip("needs qemu-img")
	}

	run := exec.CommandContext(t.Context(), "qemu-img", strings.Fields(arguments)...)
	run.Dir = dir
	if out, err := run.CombinedOutput(); err != nil {
		t.Fatalf("qemu-img %s: %v: %s", arguments, err, out)
	}
}

// readDisk returns the disk of an image.
func readDisk(t *testing.T, path string) ([]byte, error) {
	image, err := Open(t.Context(), path, Options{})
	if err != nil {
		return nil, err
	}
	defer image.Close()

	disk := make([]byte, image.Size)
	err = image.Read(t.Context(), 0, image.Size, func(off int64, piece []byte) error {
		copy(disk[off:], piece)
		return nil
	})

	return disk, errors.Join(err, image.CheckUnchanged())
}

// variant is a form of an image: the options that make it, and the file that has its data.
type variant struct{ name, options, dataFile string }

func variants() []variant {
	return []variant{
		{"plain.qcow2", "-O qcow2", "plain.qcow2"},
		{"old.qcow2", "-O qcow2 -o compat=0.10", "old.qcow2"},
		{"compressed.qcow2", "-O qcow2 -c", "compressed.qcow2"},
		{"extended.qcow2", "-O qcow2 -o extended_l2=on", "extended.qcow2"},
		{"external.qcow2", "-O qcow2 -o data_file=data", "data"},
		{"sparse.vmdk", "-O vmdk", "sparse.vmdk"},
		{"stream.vmdk", "-O vmdk -o subformat=streamOptimized", "stream.vmdk"},
		{"flat.vmdk", "-O vmdk -o subformat=monolithicFlat", "flat-flat.vmdk"},
		{"split.vmdk", "-O vmdk -o subformat=twoGbMaxExtentSparse", "split-s001.vmdk"},
		{"dynamic.vhd", "-O vpc -o force_size=on", "dynamic.vhd"},
		{"fixed.vhd", "-O vpc -o force_size=on,subformat=fixed", "fixed.vhd"},
		{"dynamic.vhdx", "-O vhdx -o block_size=1M", "dynamic.vhdx"},
	}
}

// An image that is cut off must never be read as another disk. It may be accepted if only padding is missing.
func TestEachVariantIsReadWholeOrRefused(t *testing.T) {
	for _, v := range variants() {
		t.Run(v.name, func(t *testing.T) {
			dir := t.TempDir()
			want := writeDisk(t, filepath.Join(dir, "disk"))
			qemuImg(t, dir, "convert -f raw "+v.options+" disk "+v.name)

			got, err := readDisk(t, filepath.Join(dir, v.name))
			if err != nil || !bytes.Equal(got, want) {
				t.Fatalf("got %d bytes and the error %v, want the %d bytes of the disk", len(got), err, len(want))
			}

			data := filepath.Join(dir, v.dataFile)
			info, err := os.Stat(data)
			if err != nil {
				t.Fatal(err)
			}

			for _, size := range []int64{info.Size() - 4096, info.Size() - 128<<10, info.Size() / 2, info.Size() / 4,
				64 << 10} {
				if err := os.Truncate(data, size); err != nil {
					t.Fatal(err)
				}

				got, err := readDisk(t, filepath.Join(dir, v.name))
				if !errors.Is(err, ErrBadImage) && !bytes.Equal(got, want) {
					t.Errorf("cut to %d of %d bytes: got another disk and the error %v, want a refusal", size,
						info.Size(), err)
				}
			}
		})
	}
}

func TestSnapshotIsReadWithItsParents(t *testing.T) {
	dir := t.TempDir()
	want := writeDisk(t, filepath.Join(dir, "disk"))
	qemuImg(t, dir, "convert -f raw -O vmdk disk base.vmdk")

	for _, arguments := range []string{"-f vmdk -F vmdk -b base.vmdk child.vmdk",
		"-f qcow2 -F vmdk -b child.vmdk grandchild.qcow2", "-f qcow2 -F raw -b disk overlay.qcow2"} {
		qemuImg(t, dir, "create "+arguments)
		name := arguments[strings.LastIndex(arguments, " ")+1:]

		got, err := readDisk(t, filepath.Join(dir, name))
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: got %d bytes and the error %v, want the %d bytes of the disk", name, len(got), err, len(want))
		}
	}
}

func TestNamesThatAreNotUTF8AreRead(t *testing.T) {
	dir := t.TempDir()
	want := writeDisk(t, filepath.Join(dir, "B\xfcro"))
	qemuImg(t, dir, "create -f qcow2 -F raw -b B\xfcro B\xfcro.qcow2")

	got, err := readDisk(t, filepath.Join(dir, "B\xfcro.qcow2"))
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %d bytes and the error %v, want the %d bytes of the disk", len(got), err, len(want))
	}
}

// QEMU writes only sectors of 512 bytes, so the reader is tested with those. The disk has several chunks.
func TestOwnReaderOfVHDXFindsWhatQEMUHasWritten(t *testing.T) {
	dir := t.TempDir()
	qemuImg(t, dir, "create -f vhdx -o block_size=1M,block_state_zero=on disk.vhdx 9G")

	path, written := filepath.Join(dir, "disk.vhdx"), []int64{0, 4<<30 - 512, 8<<30 + 1<<20, 9<<30 - 1024}
	piece := func(off int64) []byte { return fmt.Appendf(nil, "%1024d", off) }

	writer, err := OpenWriter(t.Context(), path, diskprobe.VHDX)
	for _, off := range written {
		if err == nil {
			_, err = writer.WriteAt(piece(off), off)
		}
	}
	if err != nil {
		t.Fatal(err)
	}

	closeErr := writer.Close()

	f, err := openFile(path, nil)
	if err != nil || closeErr != nil {
		t.Fatalf("got %v and %v, want the image closed and open again", closeErr, err)
	}
	defer f.Close()

	header := diskprobe.ReadHeader(f.probe(), diskprobe.VHDX)

	disk, err := openVHDX(f, header)
	if err != nil {
		t.Fatal(err)
	}

	for _, off := range written {
		got := make([]byte, 1024)

		_, err := disk.ReadAt(got, off)
		if err != nil || !bytes.Equal(got, piece(off)) {
			t.Errorf("at %d: got %q and %v, want that number", off, bytes.TrimSpace(got), err)
		}
	}

	f.size -= 1 << 20
	_, err = openVHDX(f, header)
	wantRefusal(t, err, "cut off")
}

func TestVHDKeepsSectorsAfterItsLastCylinder(t *testing.T) {
	const creator, geometry, checksum = 28, 56, 64

	dir := t.TempDir()
	want := writeDisk(t, filepath.Join(dir, "disk"))
	qemuImg(t, dir, "convert -f raw -O vpc -o force_size=on,subformat=fixed disk disk.vhd")

	image, err := os.ReadFile(filepath.Join(dir, "disk.vhd"))
	if err != nil {
		t.Fatal(err)
	}

	footer := image[len(want):]
	copy(footer[creator:], "vbox")
	copy(footer[geometry:], []byte{0, 120, 4, 17})
	clear(footer[checksum:][:4])

	var sum uint32
	for _, b := range footer {
		sum += uint32(b)
	}

	binary.BigEndian.PutUint32(footer[checksum:], ^sum)

	got, err := readDisk(t, writeFile(t, filepath.Join(dir, "disk.vhd"), string(image)))
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %d bytes and the error %v, want the %d bytes of the disk", len(got), err, len(want))
	}
}

func TestImageCannotControlTerminal(t *testing.T) {
	dir := t.TempDir()
	qemuImg(t, dir, "create -f raw flat 1M")

	hostile := descriptor("parentCID=ffffffff", "createType=\"\x1b[2J\"", `RW 1 FLAT "flat" 0`)

	_, err := readDisk(t, writeFile(t, filepath.Join(dir, "disk.vmdk"), hostile))
	if !errors.Is(err, ErrBadImage) || strings.Contains(err.Error(), "\x1b") {
		t.Errorf("got %q, want a refusal without control characters", err)
	}
}

func TestImageInUseIsRefused(t *testing.T) {
	for name, use := range map[string]func(t *testing.T, path string) error{
		"open for writing": func(t *testing.T, path string) error {
			f, err := os.OpenFile(path, os.O_WRONLY, 0)
			t.Cleanup(func() { f.Close() })

			return err
		},
		"locked as by QEMU on another machine": func(t *testing.T, path string) error {
			f, err := os.Open(path)
			t.Cleanup(func() { f.Close() })
			lock := unix.Flock_t{Type: unix.F_RDLCK, Start: qemuHoldsWrite, Len: 1}

			return errors.Join(err, unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &lock))
		},
		"locked as by VMware": func(_ *testing.T, path string) error { return os.Mkdir(path+".lck", 0o700) },
	} {
		t.Run(name, func(t *testing.T) {
			path := writeFile(t, filepath.Join(t.TempDir(), "disk"), "data")
			if err := use(t, path); err != nil {
				t.Fatal(err)
			}

			_, err := readDisk(t, path)
			wantRefusal(t, err, "in use")
		})
	}
}

func TestImageThatChangesDuringImportIsRefused(t *testing.T) {
	path := writeFile(t, filepath.Join(t.TempDir(), "disk"), "data")

	image, err := Open(t.Context(), path, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer image.Close()

	writeFile(t, path, "other data")
	wantRefusal(t, image.CheckUnchanged(), "has changed")
}

func TestOnlyRawNeedsNoQEMU(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)

	got, err := readDisk(t, writeFile(t, filepath.Join(dir, "disk"), "data"))
	if err != nil || string(got) != "data" {
		t.Errorf("raw: got %q and %v, want the file's content", got, err)
	}

	_, err = readDisk(t, writeFile(t, filepath.Join(dir, "disk.qcow2"), qcow2With("", "")))
	if !errors.Is(err, ErrNoQEMU) {
		t.Errorf("qcow2: got %v, want %v", err, ErrNoQEMU)
	}
}
