package diskprobe

import (
	"bytes"
	"encoding/binary"
	"regexp"
	"strconv"
	"strings"

	"github.com/pmsapp/pmsapp/internal/textfile"
)

const (
	// MaxDescriptor is the size of the longest descriptor file, in bytes.
	MaxDescriptor = 1<<20 - 1
	// vmdkEmbedded is how much of an embedded descriptor is read, in bytes.
	vmdkEmbedded = 20 * SectorSize
	// vmdkDescriptorOffset is the field of a sparse extent's header that has the sector of its descriptor.
	vmdkDescriptorOffset = 28
	// NoParentCID is the parentCID of a disk without a parent.
	NoParentCID = 0xffffffff
)

// Descriptor is the text that describes a VMDK.
type Descriptor struct {
	IsEmbedded bool // It lies in the only extent, whatever name it gives that.
	CreateType string
	// CID changes whenever the disk is written. ParentCID is the parent's CID at the time of the snapshot.
	CID, ParentCID uint32
	Extents        []Extent
	BadLine        string // the first line that is damaged, or has an extent that cannot be read
}

// Extent is a file with a part of a VMDK.
type Extent struct {
	File    Reference
	Kind    string
	Sectors int64
	Offset  int64 // of a flat extent within its file, in sectors
}

// IsFlat tells whether the file has the bytes of the disk as they are.
func (x Extent) IsFlat() bool { return x.Kind == "FLAT" || x.Kind == "VMFS" }

var (
	// vmdkExtentLine has the groups sectors, kind, file, and the offset in the file.
	vmdkExtentLine = regexp.MustCompile(
		`^RW[ \t]+(\d{1,15})[ \t]+(FLAT|VMFS|SPARSE|VMFSSPARSE|SESPARSE)[ \t]+"([^"]+)"` +
			`(?:[ \t]+(\d{1,15}))?(?:[ \t]+\w+)*$`)
	// vmwareSetting has the groups key and value. The configuration of a guest has such lines, too.
	vmwareSetting = regexp.MustCompile(`^([A-Za-z.][\w.:-]*)[ \t]*=[ \t]*"?([^"]*)`)
	vmdkBeginning = regexp.MustCompile(`^\s*(# Disk DescriptorFile|(#.*\n\s*|encoding *=.*\n\s*)*version *= *\d)`)
)

// decodeText returns a text of VMware, in which zeros may follow the last line.
func decodeText(b []byte) string {
	text, _, _ := strings.Cut(textfile.ToUTF8(b), "\x00")

	return strings.ReplaceAll(text, "\r", "\n")
}

func isDescriptorFile(f File) bool {
	const longestComments = 4096

	// Most files are decided by their first sector, so that a browser need not send more of them.
	beginning := strings.TrimSpace(decodeText(f.read(0, SectorSize)))
	if strings.HasPrefix(beginning, "#") {
		beginning = decodeText(f.read(0, longestComments))
	}

	return vmdkBeginning.MatchString(beginning)
}

// readSettings returns the values of a text by their keys in small letters, and its other lines without comments.
func readSettings(text string) (settings map[string]string, others []string) {
	settings = map[string]string{}
	for line := range strings.Lines(text) {
		line = strings.Trim(line, " \t\n")

		setting := vmwareSetting.FindStringSubmatch(line)
		if setting != nil {
			settings[strings.ToLower(setting[1])] = setting[2]
		} else if line != "" && line[0] != '#' {
			others = append(others, line)
		}
	}

	return settings, others
}

func readVMDK(f File) Header {
	head := f.firstSector()

	switch {
	case hasAt(head, 0, vmdkRedoMagic):
		return Header{}
	case !hasAt(head, 0, VMDKSparseMagic):
		return parseDescriptor(decodeText(f.read(0, MaxDescriptor)))
	}

	offset := int64(binary.LittleEndian.Uint64(head[vmdkDescriptorOffset:])) * SectorSize
	embedded, _, _ := bytes.Cut(f.read(offset, vmdkEmbedded), []byte{0})
	if !bytes.Contains(bytes.ToLower(embedded), []byte("parentcid")) {
		return Header{}
	}

	// The disks in an OVA call their extent read-only.
	h := parseDescriptor(strings.Replace(decodeText(embedded), "\nRDONLY ", "\nRW ", 1))
	h.VMDK.IsEmbedded = true

	return h
}

func parseDescriptor(text string) Header {
	settings, others := readSettings(text)
	reference := func(name string) Reference { return newReference(name, settings["encoding"]).ignoringCase() }

	d := &Descriptor{CreateType: settings["createtype"], CID: parseCID(settings["cid"]),
		ParentCID: parseCID(settings["parentcid"])}
	h := Header{VMDK: d, Parent: reference(settings["parentfilenamehint"]), ParentFormat: VMDK,
		ID: nonzeroUUID(settings["ddb.uuid.image"]), ParentID: nonzeroUUID(settings["ddb.uuid.parent"])}

	h.Sector, _ = strconv.Atoi(settings["ddb.logicalsectorsize"]) // It is 0 if it is absent.
	h.IsEncrypted = settings["encryptionkeys"] != "" || settings["encryption.keysafe"] != "" ||
		settings["encryption.data"] != "" || strings.Contains(settings["ddb.iofilters"], "vmwarevmcrypt")

	if h.ParentID != "" && h.Parent.Written == "" { // VirtualBox finds the parent in its own registry.
		h.MergeAdvice = mergeOnVirtualBox
	}

	for _, line := range others {
		match := vmdkExtentLine.FindStringSubmatch(line)
		if match == nil {
			d.BadLine = line
			break
		}

		x := Extent{File: reference(match[3]), Kind: match[2]}
		x.Sectors, _ = strconv.ParseInt(match[1], 10, 64) // The pattern has checked both numbers.
		x.Offset, _ = strconv.ParseInt(match[4], 10, 64)  // It is 0 if it is absent.
		d.Extents = append(d.Extents, x)
		h.Size += x.Sectors * SectorSize
	}

	return h
}

func parseCID(text string) uint32 {
	text, _, _ = strings.Cut(text, "#")

	cid, err := strconv.ParseUint(strings.TrimSpace(text), 16, 32)
	if err != nil {
		return NoParentCID
	}

	return uint32(cid)
}

// SparseCapacity returns how many sectors a sparse extent has by its own header, which is what QEMU believes.
func SparseCapacity(f File) int64 {
	head, order := f.firstSector(), binary.LittleEndian

	switch {
	case hasAt(head, 0, vmdkRedoMagic):
		return int64(order.Uint32(head[12:]))
	case hasAt(head, 0, vmdkSESparseMagic):
		return int64(order.Uint64(head[16:]))
	}

	return int64(order.Uint64(head[12:]))
}
