package diskprobe

import (
	"fmt"
	"path"
	"strings"
)

// Format is the format of an image file.
type Format string

// These formats can be imported and downloaded.
const (
	Raw   Format = "raw"
	QCOW2 Format = "qcow2"
	VMDK  Format = "vmdk"
	VHD   Format = "vhd"
	VHDX  Format = "vhdx"
)

// These signatures begin a file of each format. That of a VHD is also in its last sector.
const (
	QCOW2Magic      = "QFI\xfb"
	VMDKSparseMagic = "KDMV"
	VHDMagic        = "conectix"

	vmdkRedoMagic     = "COWD"
	vmdkSESparseMagic = "\xbe\xba\xfe\xca\x00\x00\x00\x00"
	vhdxMagic         = "vhdxfile"
	qedMagic          = "QED\x00"
	vdiMagic          = "\x7f\x10\xda\xbe" // at the offset vdiMagicOffset
	vdiMagicOffset    = 64
)

// RecordsOnlySmallSectors tells whether an image that we write in this format claims sectors of 512 bytes. Raw images
// and qcow2 do not record a sector size at all.
func (f Format) RecordsOnlySmallSectors() bool { return f != Raw && f != QCOW2 }

// FormatByName returns the format that the name of a file stands for, or "" if it stands for none.
func FormatByName(name string) Format {
	name = strings.ToLower(name)
	if isFlatExtent(name) {
		return Raw
	}

	return map[string]Format{".raw": Raw, ".iso": Raw, ".qcow2": QCOW2, ".vmdk": VMDK, ".vhd": VHD, ".vhdx": VHDX,
		".avhd": VHD, ".avhdx": VHDX}[path.Ext(name)]
}

func isFlatExtent(name string) bool { return strings.HasSuffix(strings.ToLower(name), "-flat.vmdk") }

// formatByHead returns the format whose signature begins a file, or Raw.
func formatByHead(f File) Format {
	head := f.firstSector()

	switch {
	case hasAt(head, 0, QCOW2Magic):
		return QCOW2
	case hasAt(head, 0, VMDKSparseMagic), hasAt(head, 0, vmdkRedoMagic), isDescriptorFile(f):
		return VMDK
	case hasAt(head, 0, vhdxMagic):
		return VHDX
	case hasAt(head, 0, VHDMagic):
		return VHD
	}

	return Raw
}

func hasVHDFooter(f File) bool { return hasAt(f.lastSector(), 0, VHDMagic) }

// formatByContent returns the format whose signature a file has, or Raw.
func formatByContent(f File) Format {
	format := formatByHead(f)
	if format == Raw && hasVHDFooter(f) {
		return VHD
	}

	return format
}

// ChooseFormat returns the format of a file. The parameter named is the format that the admin or a child image has
// named, or "". A guest can write any signature into a raw disk, so a file that should be raw is never decoded unasked.
func ChooseFormat(f File, named Format, isDevice bool) (Format, error) {
	found, expected := formatByContent(f), FormatByName(f.Name)
	if isDevice {
		expected = Raw
	}

	switch {
	case named == Raw || named == found:
		return named, nil
	case named == VHD && hasVHDFooter(f): // The guest writes all of a fixed VHD but that.
		return VHD, nil
	case named != "":
		return "", fmt.Errorf("%q is no %s image, or it is damaged", f.Name, named)
	case found == Raw && expected != "" && expected != Raw:
		return "", fmt.Errorf("%q is no %s image, or it is damaged or cut off: copy it again; "+
			"if it is a raw image, add --format raw", f.Name, expected)
	case found != Raw && expected != "" && expected != found:
		return "", fmt.Errorf("%q should be a %s image, but looks like %s: add --format %s or --format %s",
			f.Name, expected, found, expected, found)
	}

	return found, nil
}
