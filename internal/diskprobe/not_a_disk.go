package diskprobe

import (
	"encoding/binary"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pmsapp/pmsapp/internal/textfile"
)

// foreignFormat is a kind of file that is no disk that can be imported.
type foreignFormat struct {
	offset int
	magic  string // empty: the format has no signature that is safe to rely on
	// endings are those of the names that promise this format, separated by spaces. A download refuses them.
	endings string
	what    string
	// advice says how to get at the disk, with FILE for the file. It is empty if there is no disk in it.
	advice string
}

const convertWithQEMU = "convert it first: qemu-img convert -O qcow2 FILE converted.qcow2"

var foreignFormats = []foreignFormat{
	{257, "ustar", ".ova .tar .xva .box", "an OVA or another tar archive",
		"unpack it with tar -xf FILE, and import each disk in it"},
	{0, "\x1f\x8b\x08", ".gz .tgz .gzip", "compressed by gzip", "unpack it first: gzip -dk FILE"},
	{0, "\x1f\x9d\x90", ".z", "compressed by compress", "unpack it first: gzip -dk FILE"},
	{0, "\xfd7zXZ\x00", ".xz .txz", "compressed by xz", "unpack it first: xz -dk FILE"},
	{0, "\x5d\x00\x00\x80\x00", ".lzma", "compressed by lzma", "unpack it first: xz -dk FILE"},
	{0, "\x28\xb5\x2f\xfd", ".zst .zstd .tzst", "compressed by zstd", "unpack it first: zstd -d FILE"},
	{0, "\x50\x2a\x4d\x18", "", "compressed by pzstd", "unpack it first: zstd -d FILE"},
	{4, "1AY&SY", ".bz2 .tbz2", "compressed by bzip2", "unpack it first: bzip2 -dk FILE"},
	{0, "\x89LZO\x00\r\n\x1a\n", ".lzo", "compressed by lzop", "unpack it first: lzop -d FILE"},
	{0, "\x04\x22\x4d\x18", ".lz4", "compressed by lz4", "unpack it first: lz4 -dm FILE"},
	{0, "\x02\x21\x4c\x18", "", "compressed by lz4", "unpack it first: lz4 -dm FILE"},
	{0, "LZIP\x01", ".lz", "compressed by lzip", "unpack it first: lzip -dk FILE"},
	{0, "PK\x03\x04", ".zip", "a zip archive", "unpack it first: unzip FILE"},
	{0, "PK\x07\x08", "", "a part of a zip archive", "unpack it first: 7z x FILE"},
	{0, "7z\xbc\xaf\x27\x1c", ".7z", "a 7z archive", "unpack it first: 7z x FILE"},
	{0, "Rar!\x1a\x07", ".rar", "a RAR archive", "unpack it first: unrar x FILE"},
	{0, "MSCF\x00\x00\x00\x00", ".cab", "a cabinet of Windows", "unpack it first: 7z x FILE"},
	{0, "MSWIM\x00\x00\x00", ".wim .esd", "an archive of Windows' files", "unpack it first: 7z x FILE"},
	{0, "07070", ".cpio", "a cpio archive", "unpack it first: cpio -idF FILE"},
	{0, "!<arch>\n", "", "an ar archive", "unpack it first: ar x FILE"},
	{0, "VMA\x00", ".vma", "a backup of Proxmox", "unpack it first: vma extract FILE DIRECTORY"},
	{8, "\xac\xcb\xba\xf5\x02\x00\x00\x00", ".zfs", "a stream of zfs send",
		"receive it first with zfs receive, and import the zvol"},
	{0, "btrfs-stream\x00", "", "a stream of btrfs send", "receive it first: btrfs receive -f FILE DIRECTORY"},
	{0, "rbd image v2\n", "", "an export of Ceph in its format 2", "export the image again, without --export-format"},
	{0, "rbd diff v", "", "a list of changes to an image of Ceph", "export the whole image, with rbd export"},
	{0, "partclone-image", "", "a backup of Partclone or Clonezilla", "restore it to a disk first, and import that"},
	{0, "\x00ntfsclone-image", "", "a backup of ntfsclone", "restore it first: ntfsclone -r -o restored.raw FILE"},
	{0, "EVF\t\r\n\xff\x00", ".e01", "an image of EnCase", "unpack it first: ewfexport -f raw FILE"},
	{0, "\x3a\xff\x26\xed\x01\x00", "", "a sparse image of Android", "unpack it first: simg2img FILE unpacked.raw"},
	{0, "Salted__", "", "encrypted by OpenSSL", "decrypt it first, with openssl enc -d"},
	{0, "age-encryption.org/", ".age", "encrypted by age", "decrypt it first: age -d FILE"},
	{0, "", ".gpg .pgp", "encrypted by GnuPG", ""},

	{vdiMagicOffset, vdiMagic, ".vdi", "an image of VirtualBox", convertWithQEMU},
	{0, qedMagic, ".qed", "a QED image", convertWithQEMU},
	{0, "WithoutFreeSpace", ".hdd .hds", "an image of Parallels", convertWithQEMU},
	{0, "WithouFreSpacExt", "", "an image of Parallels", convertWithQEMU},
	{0, "", ".qcow .qcow3 .vpc .vhds .dmg", "an image in another format", ""},
	{0, "", ".ovf", "the description of a guest", ""},

	{0, "QEVM\x00\x00\x00", "", "the saved memory of a guest", ""},
	{0, "LibvirtQemud", "", "the saved memory of a guest", ""},
	{0, "\x7fVirtualBox SavedState", "", "the saved memory of a guest", ""},
	{0, "MRVN", "", "the settings of a guest's firmware", ""},
	{0, "\x89PNG\r\n\x1a\n", "", "a picture", ""},
	{0, "%PDF-", "", "a document", ""},
}

// companions are the files beside a guest's disks that have no signature. Their names count only if nothing is
// recognized in them, because a raw image may have any name.
var companions = []struct {
	name *regexp.Regexp
	what string
}{
	{regexp.MustCompile(`(?i)\.(vmem|vswp|vmss|vmsn|vmrs|vsv|sav)$`), "the saved memory of a guest"},
	{regexp.MustCompile(`(?i)(\.nvram|_VARS\.fd|\.vmgs)$`), "the settings of a guest's firmware"},
	{regexp.MustCompile(`(?i)\.(vmcx|vmx|vmxf|vmsd|vbox|ovf|scoreboard)$`), "a part of a guest's configuration"},
	{regexp.MustCompile(`(?i)(-ctk\.vmdk|-digest(-flat)?\.vmdk|\.rct|\.mrt)$`), "an index of a disk's blocks"},
	{regexp.MustCompile(`(?i)\.(fidx|didx|blob)$`), "a part of a backup in a Proxmox Backup Server"},
	{regexp.MustCompile(`(?i)\.(gpg|pgp)$`), "encrypted by GnuPG"},
}

// ForeignFormatByName says what a name promises if that is a format which we do not write. Otherwise it returns "".
func ForeignFormatByName(name string) string {
	ending := strings.ToLower(path.Ext(name))
	for _, known := range foreignFormats {
		if slices.Contains(strings.Fields(known.endings), ending) {
			return known.what
		}
	}

	return ""
}

// ForeignFormatByContent says what a file is if it has the signature of an archive, or of another format that cannot be
// imported. Otherwise it returns "".
func ForeignFormatByContent(f File) string {
	other, _ := foreignFormatOf(f)
	return other.what
}

// foreignFormatOf returns the format whose signature a file has.
func foreignFormatOf(f File) (foreignFormat, bool) {
	head := f.read(0, SectorSize)
	for _, known := range foreignFormats {
		if known.magic != "" && hasAt(head, known.offset, known.magic) {
			return known, true
		}
	}

	return foreignFormat{}, false
}

func companionByName(name string) string {
	for _, known := range companions {
		if known.name.MatchString(name) {
			return known.what
		}
	}

	return ""
}

// whatElse tells what a file in a format is, if it is evidently no disk. The layout is that of the file's own bytes.
func whatElse(f File, format Format, layout Layout) (other foreignFormat, found bool) {
	companion := companionByName(f.Name)
	if format != Raw { // Hyper-V and ESXi keep some of their own data in images.
		isOwnImage := strings.EqualFold(path.Ext(f.Name), ".vmgs") || FormatByName(f.Name) == VMDK
		return foreignFormat{what: companion}, companion != "" && isOwnImage
	}

	if layout.Table != "" {
		return foreignFormat{}, false
	}

	other, found = foreignFormatOf(f)

	switch {
	case found:
		return other, true
	case isText(f):
		return foreignFormat{what: "a text"}, true
	}

	return foreignFormat{what: companion}, companion != "" && !layout.IsRecognized()
}

// isText tells a text from a raw disk that a test has filled with letters, by its size, its name and its lines.
func isText(f File) bool {
	const sample, roundSize = 4096, 1 << 20

	if f.Size%roundSize == 0 {
		return false
	}

	beginning, isReadable := asText(f.read(0, sample))
	if !isReadable {
		return false
	}

	// The first bytes may be a byte order mark, without which the end cannot be decoded.
	_, endsReadable := asText(slices.Concat(f.read(0, 4), f.read(max(f.Size-sample, 0)/2*2, sample+1)))
	if !endsReadable {
		return false
	}

	hasLines := strings.ContainsAny(beginning, "\r\n") || strings.ContainsAny(beginning[:1], "<{")
	hasWholeSectors := f.Size%SectorSize == 0
	if hasNameOfRawImage(f.Name) || path.Ext(f.Name) == "" {
		return hasLines && !hasWholeSectors
	}

	return hasLines || !hasWholeSectors
}

func hasNameOfRawImage(name string) bool {
	ending := strings.ToLower(path.Ext(name))
	return FormatByName(name) == Raw || slices.Contains([]string{".img", ".bin", ".dd"}, ending)
}

// asText decodes some bytes of a file, and tells whether they have no control characters, and are UTF-8 or UTF-16 or
// mostly ASCII.
func asText(b []byte) (text string, isReadable bool) {
	text, err := textfile.Decode(b)
	if err != nil || text == "" {
		return "", false
	}

	invalid := 0
	for _, r := range text {
		if r < ' ' && !strings.ContainsRune("\t\n\r\f\x1a\x1b", r) {
			return "", false
		}

		if r == utf8.RuneError {
			invalid++
		}
	}

	return text, invalid <= len(text)/4
}

// isLUKSOfQEMU tells whether a file is in QEMU's format "luks", which the host decrypts for the guest. A guest that
// encrypts its whole disk itself has the same header, but cryptsetup aligns the data after it to 1 MiB.
func isLUKSOfQEMU(f File) bool {
	const dataSector, alignment = 104, 1 << 20 / SectorSize

	head := f.firstSector()

	return hasAt(head, 0, "LUKS\xba\xbe\x00\x01") && binary.BigEndian.Uint32(head[dataSector:])%alignment != 0
}
