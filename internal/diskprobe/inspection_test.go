package diskprobe

import (
	"encoding/binary"
	"maps"
	"slices"
	"strings"
	"testing"
)

func fileOf(name, content string) File {
	return File{Name: name, Size: int64(len(content)), Content: strings.NewReader(content)}
}

// diskWith returns a disk of 1 MiB that has some texts at their offsets.
func diskWith(texts map[int]string) string {
	disk := make([]byte, 1<<20)
	for off, text := range texts {
		copy(disk[off:], text)
	}

	return string(disk)
}

// bootRecord returns an MBR with entries of a type, a first sector and a number of sectors.
func bootRecord(entries ...[3]uint32) string {
	record := make([]byte, SectorSize)
	for i, e := range entries {
		entry := record[446+16*i:]
		entry[4] = byte(e[0])
		binary.LittleEndian.PutUint32(entry[8:], e[1])
		binary.LittleEndian.PutUint32(entry[12:], e[2])
	}

	return string(record[:510]) + "\x55\xaa"
}

func TestSectorSizeComesFromThePartitionsAndThenFromTheDevice(t *testing.T) {
	protective, small, large := bootRecord([3]uint32{0xee, 1, 255}), bootRecord([3]uint32{0x83, 16, 100}),
		bootRecord([3]uint32{0x83, 16, 2000})

	for _, c := range []struct {
		name         string
		disk         map[int]string
		stated, want int
	}{
		{"nothing", nil, 0, 512},
		{"only the device", nil, 4096, 4096},
		{"a CD", nil, 2048, 512},
		{"a GPT of large sectors in a file", map[int]string{0: protective, 4096: "EFI PART"}, 0, 4096},
		{"a GPT of large sectors on an LV", map[int]string{0: protective, 4096: "EFI PART"}, 512, 4096},
		{"a GPT of small sectors on an LV", map[int]string{0: protective, 512: "EFI PART"}, 4096, 512},
		{"only the backup of a GPT", map[int]string{0: protective, 1<<20 - 4096: "EFI PART"}, 0, 4096},
		{"an MBR over a former GPT", map[int]string{0: small, 4096: "EFI PART"}, 0, 512},
		{"an MBR that fits both", map[int]string{0: small}, 4096, 4096},
		{"an MBR that fits only small sectors", map[int]string{0: large}, 4096, 512},
		{"a file system at a large sector", map[int]string{0: small, 16 * 4096: "XFSB"}, 0, 4096},
		{"a file system at a small sector", map[int]string{0: small, 16 * 512: "XFSB"}, 4096, 512},
	} {
		got := ReadLayout(fileOf("disk", diskWith(c.disk)), c.stated).Sector
		if got != c.want {
			t.Errorf("%s: got sectors of %d bytes, want %d", c.name, got, c.want)
		}
	}
}

func TestLogicalPartitionsAreListed(t *testing.T) {
	disk := diskWith(map[int]string{0: bootRecord([3]uint32{0x05, 100, 1000}),
		100 * 512: bootRecord([3]uint32{0x83, 1, 10}, [3]uint32{0x05, 200, 50}), 101 * 512: "XFSB",
		300 * 512: bootRecord([3]uint32{0x07, 2, 20}), 302*512 + 3: "NTFS    "})
	want := []Partition{{101 * 512, 10 * 512, "XFS"}, {302 * 512, 20 * 512, "NTFS"}}

	got := ReadLayout(fileOf("disk", disk), 0).Partitions
	if !slices.Equal(got, want) {
		t.Errorf("got the partitions %v, want %v", got, want)
	}
}

func kindsOf(s Source) (kinds []Kind) {
	in, _ := Inspect(s) // Objections do not depend on a clear format.
	for _, o := range in.Standing() {
		kinds = append(kinds, o.Kind)
	}

	return kinds
}

func TestRawImagesPassUnderAnyNameAndSize(t *testing.T) {
	for name, content := range map[string]string{
		"data":        "data",
		"odd.backup":  "\x01\x02\x03",
		"letters.dat": strings.Repeat("A", 8192),
		"lines.raw":   strings.Repeat("y\n", 512),
		"lines.test":  strings.Repeat("y\n", 1<<19),
		"flash.rom":   strings.Repeat("\xff", 5000),
		"label.x":     "a label\n" + string(make([]byte, 10_000)),
		"old.ova":     diskWith(nil),
		"disk.vmem":   diskWith(map[int]string{0: "XFSB"}),
		"guests.luks": diskWith(map[int]string{0: "LUKS\xba\xbe\x00\x01", 104: "\x00\x00\x10\x00"}),
	} {
		got := kindsOf(Source{File: fileOf(name, content)})
		if len(got) > 0 {
			t.Errorf("%s: got the objections %q, want none", name, got)
		}
	}
}

func TestEachFileThatIsNoDiskIsRefusedUnlessOverridden(t *testing.T) {
	files := map[string]string{
		"notes.txt":    "one line",
		"latin1.cfg":   "name = B\xfcro\r\n",
		"utf16.xml":    "\xff\xfe<\x00a\x00/\x00>\x00",
		"sectors.log":  strings.Repeat("y\n", 4096),
		"error.img":    "<html>Not found</html>",
		"README":       "Read me.\n",
		"swapped.vswp": diskWith(nil),
	}

	for _, known := range foreignFormats {
		if known.magic != "" {
			files[known.what+known.endings+".raw"] = diskWith(map[int]string{known.offset: known.magic})
		}
	}

	for _, name := range slices.Sorted(maps.Keys(files)) {
		file := fileOf(name, files[name])

		got := kindsOf(Source{File: file})
		if !slices.Equal(got, []Kind{NotADisk}) {
			t.Errorf("%s: got the objections %q, want %q", name, got, NotADisk)
		}

		got = slices.Concat(kindsOf(Source{File: file, Format: Raw}), kindsOf(Source{File: file, Force: true}))
		if len(got) > 0 {
			t.Errorf("%s: got the objections %q in spite of a flag, want none", name, got)
		}
	}
}

func TestCaveatsNameWhatAGuestWillMiss(t *testing.T) {
	for want, disk := range map[string]map[int]string{
		"no partition table or file system": nil,
		"may be cut off":                    {0: bootRecord([3]uint32{0x83, 16, 1 << 20})},
		"needs its key":                     {0: "LUKS\xba\xbe\x00\x02"},
		"made for sectors of 4096 bytes":    {4096: "EFI PART"},
	} {
		in, err := Inspect(Source{File: fileOf("disk", diskWith(disk))})

		got := in.Caveats(SectorSize)
		if err != nil || len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("got the caveats %q and %v, want one that says %q", got, err, want)
		}
	}
}

func TestCaveatsNameTheFilesThatMayHideASnapshot(t *testing.T) {
	in, err := Inspect(Source{File: fileOf("web.img", diskWith(map[int]string{0: "XFSB"}))})
	in.Unreadable = []string{"web.snap1"}

	got := in.Caveats(SectorSize)
	if err != nil || len(got) != 1 || !strings.Contains(got[0], "web.snap1") {
		t.Errorf("got the caveats %q and %v, want one that names web.snap1", got, err)
	}
}

func TestSnapshotBeforeAGapInItsChainIsRefused(t *testing.T) {
	snapshot := func(name, parent string) File {
		return fileOf(name+".vmdk", "# Disk DescriptorFile\nversion=1\nparentFileNameHint=\""+parent+
			".vmdk\"\nRW 2048 VMFSSPARSE \""+name+"-delta.vmdk\"\n")
	}
	base := fileOf("vm.vmdk", "# Disk DescriptorFile\nversion=1\nRW 2048 VMFS \"vm-flat.vmdk\"\n")

	for parent, want := range map[string]bool{"vm-000002": true, "vm": false} {
		kinds := kindsOf(Source{File: snapshot("vm-000001", "vm"),
			Neighbours: []File{base, snapshot("vm-000003", parent)}})

		if slices.Contains(kinds, NewerSnapshot) != want {
			t.Errorf("beside a child of %s: got the objections %q, want a newer snapshot: %t", parent, kinds, want)
		}
	}
}

func FuzzInspect(f *testing.F) {
	const descriptor = "# Disk DescriptorFile\nencoding=\"GBK\"\nparentFileNameHint=\"a\"\nRW 1 FLAT \"a\" 0\n"

	for _, content := range []string{descriptor, QCOW2Magic + "\x00\x00\x00\x03", VMDKSparseMagic, VHDMagic, vhdxMagic,
		qedMagic, bootRecord([3]uint32{0x05, 0, 1}, [3]uint32{0x05, 0, 1}), bootRecord() + "EFI PART"} {
		f.Add(content, descriptor)
	}

	f.Fuzz(func(t *testing.T, source, neighbour string) {
		in, _ := Inspect(Source{File: fileOf("a", source), Force: true,
			Neighbours: []File{fileOf("b.vmdk", neighbour), fileOf("c.vmx", neighbour), fileOf("d", source)}})

		if in.Refusal() != "" || len(in.Lines()) == 0 {
			t.Errorf("got the refusal %q and the lines %q, want only a description", in.Refusal(), in.Lines())
		}
	})
}
