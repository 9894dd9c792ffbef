package diskprobe

import (
	"encoding/binary"
	"strings"
	"testing"
)

func littleEndian(n int) string { return string(binary.LittleEndian.AppendUint64(nil, uint64(n))) }

func TestDiskShorterThanItsContentStatesHasACaveat(t *testing.T) {
	for name, content := range map[string]func(size int) map[int]string{
		"GPT": func(size int) map[int]string {
			return map[int]string{512: "EFI PART", 512 + 24: littleEndian(1), 512 + 32: littleEndian(size/512 - 1)}
		},
		"an extended partition": func(size int) map[int]string {
			return map[int]string{0: bootRecord([3]uint32{0x05, 8, uint32(size/512 - 8)}),
				8 * 512: bootRecord([3]uint32{0x83, 1, 10})}
		},
		"XFS": func(size int) map[int]string {
			blocks := binary.BigEndian.AppendUint64(nil, uint64(size/4096))
			return map[int]string{0: "XFSB\x00\x00\x10\x00" + string(blocks)}
		},
		"ext4": func(size int) map[int]string {
			return map[int]string{1080: "\x53\xef", 1028: littleEndian(size / 4096), 1048: "\x02"}
		},
		"btrfs": func(size int) map[int]string {
			return map[int]string{0x10040: "_BHRfS_M", 0x100d1: littleEndian(size)}
		},
		"NTFS": func(size int) map[int]string {
			return map[int]string{3: "NTFS    \x00\x02", 40: littleEndian(size/512 - 1)}
		},
		"FAT16": func(size int) map[int]string {
			return map[int]string{54: "FAT16", 11: "\x00\x02", 19: littleEndian(size / 512)}
		},
		"FAT32": func(size int) map[int]string {
			return map[int]string{82: "FAT32", 11: "\x00\x02", 32: littleEndian(size / 512)}
		},
		"exFAT": func(size int) map[int]string {
			return map[int]string{3: "EXFAT   ", 72: littleEndian(size / 512), 108: "\x09"}
		},
		"LVM": func(size int) map[int]string {
			return map[int]string{512: "LABELONE", 532: "\x20", 576: littleEndian(size)}
		},
		"ISO 9660": func(size int) map[int]string {
			return map[int]string{32768: "\x01CD001", 32768 + 80: littleEndian(size / 2048), 32768 + 128: "\x00\x08"}
		},
	} {
		for stated, isCut := range map[int]bool{1 << 19: false, 1 << 20: false, 1<<20 + 4096: true} {
			in, err := Inspect(Source{File: fileOf("disk.raw", diskWith(content(stated)))})

			got := strings.Join(in.Caveats(SectorSize), "; ")
			if err != nil || strings.Contains(got, "may be cut off") != isCut || !isCut && got != "" {
				t.Errorf("%s of %d bytes in 1 MiB: got %q and %v, want a caveat: %t", name, stated, got, err, isCut)
			}
		}
	}
}

func TestSnapshotsInsideAnyLayerHaveACaveat(t *testing.T) {
	header := map[int]string{0: QCOW2Magic + "\x00\x00\x00\x02", qcow2Snapshots + 3: "\x01"}
	image := fileOf("vm.qcow2", diskWith(header))

	in, err := Inspect(Source{File: image})
	in.AddParent(Layer{File: "plain.qcow2"}, Header{})
	in.AddParent(Layer{File: "base.qcow2"}, ReadHeader(image, QCOW2))

	got := strings.Join(in.Caveats(SectorSize), "; ")
	if err != nil || in.Refusal() != "" || strings.Contains(got, "plain") ||
		!strings.Contains(got, `"vm.qcow2" contains snapshots`) || !strings.Contains(got, `"base.qcow2" contains`) {
		t.Errorf("got the caveats %q and %v, want one for vm.qcow2 and one for base.qcow2", got, err)
	}
}

func TestEachPieceIsRefusedWithTheCommandThatJoinsThem(t *testing.T) {
	first, later := diskWith(map[int]string{0: "XFSB"}), diskWith(nil)

	for names, want := range map[string]string{
		"d.vmdk.000000002":                       "cat d.vmdk." + strings.Repeat("[0-9]", 9) + " > joined-d.vmdk",
		"d.raw.001 d.raw.002 d.raw.003":          "cat d.raw.[0-9][0-9][0-9] > joined-d.raw",
		"d.raw.00 d.raw.01":                      "cat d.raw.[0-9][0-9] > joined-d.raw",
		"d.raw.aa d.raw.ab d.raw.ac":             "cat d.raw.[a-z][a-z] > joined-d.raw",
		"d;x.img.part-aaa d;x.img.part-aab":      "cat 'd;x.img.part-'[a-z][a-z][a-z] > 'joined-d;x.img'",
		"d.raw.001":                              "",
		"backup.2025 backup.2026":                "",
		"vm-100-disk-00 vm-100-disk-01 disk.raw": "",
	} {
		var files []File
		for name := range strings.FieldsSeq(names) {
			files = append(files, fileOf(name, later))
		}
		files[0] = fileOf(files[0].Name, first)

		for _, file := range files {
			in, _ := Inspect(Source{File: file, Neighbours: files})
			if got := in.Refusal(); !strings.Contains(got, want) || want == "" && got != "" {
				t.Errorf("%s: got the refusal %q, want %q", file.Name, got, want)
			}
		}
	}

	disks := []File{fileOf("disk.01", first), fileOf("disk.02", first)}
	if got := kindsOf(Source{File: disks[0], Neighbours: disks}); len(got) > 0 {
		t.Errorf("got the objections %q to whole disks with numbers, want none", got)
	}
}
