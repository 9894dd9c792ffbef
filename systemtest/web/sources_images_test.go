package web

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/pmsapp/pmsapp/internal/seed"
)

const (
	guestDiskSize   = 8 << 20
	guestPartition  = 1 << 20 // the offset of the only partition
	guestDiskBlocks = guestDiskSize / 512
)

// These raw disks have a file "state" with their own name in it. The first three are states of one guest.
const (
	oldDisk     = "old"
	middleDisk  = "middle"
	newDisk     = "new"
	largeGPT    = "gpt-4096"
	largeMBR    = "mbr-4096"
	unknownDisk = "unknown" // It has neither partitions nor that file.
)

// folder makes the files of a guest, as its hypervisor would.
type folder struct {
	*testing.T
	dir   string
	disks string // the directory with the raw disks
}

func (f folder) path(name string) string { return filepath.Join(f.dir, name) }
func (f folder) disk(name string) string { return filepath.Join(f.disks, name) }

func (f folder) check(err error) {
	f.Helper()

	if err != nil {
		f.Fatal(err)
	}
}

// run runs a program in the folder, and returns its output.
func (f folder) run(input, program string, args ...string) string {
	f.Helper()

	command := exec.CommandContext(f.Context(), program, args...)
	command.Dir, command.Stdin = f.dir, strings.NewReader(input)

	out, err := command.CombinedOutput()
	if err != nil {
		f.Fatalf("%s %q: %v: %s", program, args, err, out)
	}

	return string(out)
}

func (f folder) read(path string) []byte {
	content, err := os.ReadFile(path)
	f.check(err)

	return content
}

func (f folder) write(name, content string) {
	f.check(os.MkdirAll(filepath.Dir(f.path(name)), 0o700))
	f.check(os.WriteFile(f.path(name), []byte(content), 0o600))
}

// binaryFile writes a file that begins with a signature, and has whole sectors.
func (f folder) binaryFile(name, signature string) {
	f.write(name, signature+string(f.read(f.disk(unknownDisk))[len(signature):64<<10]))
}

func (f folder) copyDisk(disk, name string) { f.write(name, string(f.read(f.disk(disk)))) }

func (f folder) patch(name string, change func(image []byte)) {
	image := f.read(f.path(name))
	change(image)
	f.write(name, string(image))
}

// makeDisks writes the raw disks.
func (f folder) makeDisks() {
	noise, random := make([]byte, 300_000), seed.Rand(f.T)
	for i := range noise {
		noise[i] = byte(random.IntN(256))
	}

	f.write(unknownDisk, "\x01\x02\x03\x04"+string(noise))
	f.write("files/common", string(noise)) // Only the base of a chain has it.

	for _, d := range []struct{ name, table, sector string }{{oldDisk, "g", "512"}, {middleDisk, "g", "512"},
		{newDisk, "g", "512"}, {largeGPT, "g", "4096"}, {largeMBR, "o", "4096"}} {
		start := map[string]string{"512": "2048", "4096": "256"}[d.sector]
		primary := map[string]string{"o": "p\n"}[d.table]

		f.write("files/state", d.name)
		f.write(d.name, string(make([]byte, guestDiskSize)))
		f.run(d.table+"\nn\n"+primary+"1\n"+start+"\n+4M\nw\n", "fdisk", "-b", d.sector, d.name)
		f.run("", "mkfs.ext4", "-q", "-F", "-b", "4096", "-O", "^has_journal", "-E",
			fmt.Sprintf("nodiscard,offset=%d", guestPartition), "-d", "files", d.name, "4M")
	}
}

func (f folder) convert(disk, name, format string, options ...string) {
	f.check(os.MkdirAll(filepath.Dir(f.path(name)), 0o700))
	f.run("", "qemu-img", slices.Concat([]string{"convert", "-f", "raw", "-O", format}, options,
		[]string{f.disk(disk), name})...)
}

// eachChange calls fn for the pieces of a newer disk that differ from an older one.
func (f folder) eachChange(older, newer string, size int, fn func(off int, piece []byte)) {
	before, after := f.read(f.disk(older)), f.read(f.disk(newer))
	for off := 0; off < len(after); off += size {
		if !bytes.Equal(before[off:off+size], after[off:off+size]) {
			fn(off, after[off:off+size])
		}
	}
}

// overlay makes a qcow2 image with what differs between two disks, and gives it a parent by a path and a format.
func (f folder) overlay(name, older, newer, parent, parentFormat string) {
	const cluster = 64 << 10

	pieces, args := folder{T: f.T, dir: f.TempDir()}, []string{"-f", "qcow2", name}
	f.eachChange(older, newer, cluster, func(off int, piece []byte) {
		pieces.write(fmt.Sprint(off), string(piece))
		args = append(args, "-c", fmt.Sprintf("write -s %s %d %d", pieces.path(fmt.Sprint(off)), off, cluster))
	})

	f.run("", "qemu-img", "create", "-f", "qcow2", name, fmt.Sprint(guestDiskSize))
	f.run("", "qemu-io", args...)
	f.run("", "qemu-img", "rebase", "-f", "qcow2", "-u", "-b", parent, "-F", parentFormat, name)
}

// redoLog makes the delta file of a snapshot on VMFS: a header, a directory, tables of 4096 entries, and sectors.
func (f folder) redoLog(name, older, newer string) {
	const directory, tables, tableSectors, firstTable = 4, guestDiskBlocks / 4096, 32, 5

	image, order := make([]byte, (firstTable+tables*tableSectors)*512), binary.LittleEndian
	copy(image, "COWD")

	for i, field := range []uint32{1, 3, guestDiskBlocks, 1, directory, tables} {
		order.PutUint32(image[4+4*i:], field)
	}

	for i := range tables {
		order.PutUint32(image[directory*512+4*i:], uint32(firstTable+i*tableSectors))
	}

	f.eachChange(older, newer, 512, func(off int, sector []byte) {
		order.PutUint32(image[firstTable*512+4*(off/512):], uint32(len(image)/512))
		image = append(image, sector...)
	})
	f.write(name, string(image))
}

func vmdkDescriptor(cid, parentCID, createType string, lines ...string) string {
	return fmt.Sprintf("# Disk DescriptorFile\nversion=1\nCID=%s\nparentCID=%s\ncreateType=%q\n%s\n", cid, parentCID,
		createType, strings.Join(lines, "\n"))
}

func extent(kind, name string) string {
	return fmt.Sprintf("# Extent description\nRW %d %s \"%s\"", guestDiskBlocks, kind, name)
}

// esxiDisk makes NAME.vmdk with the CID 1, and its flat extent.
func (f folder) esxiDisk(name, disk string, lines ...string) {
	f.copyDisk(disk, name+"-flat.vmdk")
	f.write(name+".vmdk", vmdkDescriptor("1", "ffffffff", "vmfs", append(lines, extent("VMFS", name+"-flat.vmdk"))...))
}

// esxiSnapshot makes NAME.vmdk, and its delta file.
func (f folder) esxiSnapshot(name, older, newer, cid, parentCID, parent string) {
	f.redoLog(name+"-delta.vmdk", older, newer)
	f.write(name+".vmdk", vmdkDescriptor(cid, parentCID, "vmfsSparse", `parentFileNameHint="`+parent+`"`,
		extent("VMFSSPARSE", name+"-delta.vmdk")))
}

// addToEmbeddedDescriptor appends a line to the descriptor in a sparse VMDK.
func (f folder) addToEmbeddedDescriptor(name, line string) {
	f.patch(name, func(image []byte) { copy(image[512+bytes.IndexByte(image[512:], 0):], line+"\n") })
}

func encodeUTF16(text string) (b []byte) {
	for _, unit := range utf16.Encode([]rune(text)) {
		b = binary.LittleEndian.AppendUint16(b, unit)
	}

	return b
}

// vhdxItem returns the metadata table of a VHDX, and the item whose GUID begins with these bytes.
func vhdxItem(image []byte, guid string) (table, item []byte) {
	table = image[bytes.Index(image, []byte("metadata")):]
	entry := table[bytes.Index(table, []byte(guid)):]

	return table, table[binary.LittleEndian.Uint32(entry[16:]):]
}

// largeSectorVHDX makes a VHDX with sectors of 4096 bytes. For a small disk nothing differs but that number.
func (f folder) largeSectorVHDX(disk, name string) {
	f.convert(disk, name, "vhdx", "-o", "block_size=1M")
	f.patch(name, func(image []byte) {
		_, sector := vhdxItem(image, "\x1d\xbf\x41\x81")
		binary.LittleEndian.PutUint32(sector, 4096)
	})
}

// differencingVHDX makes a checkpoint of Hyper-V, without data.
func (f folder) differencingVHDX(name, parent string) {
	const hasParent, locatorOffset, locatorLength = 2, 128 << 10, 1024

	f.run("", "qemu-img", "create", "-f", "vhdx", "-o", "block_size=1M", name, fmt.Sprint(guestDiskSize))
	f.patch(name, func(image []byte) {
		order := binary.LittleEndian
		table, parameters := vhdxItem(image, "\x37\x67\xa1\xca")
		parameters[4] |= hasParent

		entry := table[32+32*int(table[10]):]
		table[10]++
		copy(entry, "\x2d\x5f\xd3\xa8\x0b\xb3\x4d\x45\xab\xf7\xd3\xd8\x48\x34\xab\x0c")
		order.PutUint32(entry[16:], locatorOffset)
		order.PutUint32(entry[20:], locatorLength)

		locator := table[locatorOffset:]
		locator[18] = 1
		for i, text := range []string{"relative_path", parent} {
			at := 64 + 64*i
			order.PutUint32(locator[20+4*i:], uint32(at))
			order.PutUint16(locator[28+2*i:], uint16(copy(locator[at:], encodeUTF16(text))))
		}
	})
}

// differencingVHD makes a snapshot of a dynamic VHD, without data. It names its parent only by the UUID.
func (f folder) differencingVHD(name, parent string) {
	const kind, differencing, id, parentID = 63, 4, 68, 512 + 40

	f.run("", "qemu-img", "create", "-f", "vpc", name, fmt.Sprint(guestDiskSize))
	f.patch(name, func(image []byte) {
		image[kind], image[len(image)-512+kind] = differencing, differencing
		copy(image[parentID:], f.read(f.path(parent))[id:][:16])
	})
}

// differencingVDI makes a snapshot of VirtualBox, which names its parent only by the UUID.
func (f folder) differencingVDI(name, parent string) {
	const id, parentID = 392, 424

	f.convert(newDisk, name, "vdi")
	f.patch(name, func(image []byte) { copy(image[parentID:], f.read(f.path(parent))[id:][:16]) })
}
