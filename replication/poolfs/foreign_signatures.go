package poolfs

import (
	"bytes"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/disksignature"
	"github.com/pmsapp/pmsapp/replication/poolfs/gpt"
)

const unknownData = "data of an unknown kind"

// signature returns the name of what the first or the last MiB of a device holds, or "" if it has only zeros.
func signature(b []byte) string {
	switch system := systemIn(b); {
	case hasTextAt(b, 512, "EFI PART") || hasTextAt(b, 4096, "EFI PART"):
		return "a GUID partition table"
	case system != "":
		return system
	case gpt.IsMBR(b): // checked late: FAT and NTFS have the boot signature, too
		return "a partition table"
	case !block.IsZero(b):
		return unknownData
	}
	return ""
}

// systemIn returns the name of the first known signature that b has, or "".
func systemIn(b []byte) string {
	for _, s := range disksignature.Systems {
		if hasTextAt(b, s.At, s.Text) {
			return s.Name
		}
	}
	return ""
}

func hasTextAt(b []byte, at int, text string) bool {
	return at < len(b) && bytes.HasPrefix(b[at:], []byte(text))
}
