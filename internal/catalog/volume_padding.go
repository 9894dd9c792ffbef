package catalog

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/fault"
)

// Hosts may see a volume of any size in steps of its logical block, but replicas consist of whole blocks of 4096
// bytes. The difference is the volume's padding: DESIGN.md, "Padding".

// Sizes of replicas, in bytes.
const (
	SizeStep      = 4096    // a replica's size is a multiple of this
	MinVolumeSize = 1 << 20 // the smallest size of a new replica
)

// VisibleSize returns the size that hosts and people see, in bytes.
func (v Volume) VisibleSize() int64 { return v.Size - v.Padding }

// VisibleSize returns the size that hosts and people see, in bytes.
func (x Snapshot) VisibleSize() int64 { return x.Size - x.Padding }

// PaddedSize returns Size and Padding for a new volume with this visible size in bytes.
func PaddedSize(visible int64) (size, padding int64) { return padTo(visible, MinVolumeSize) }

// GrownSize returns Size and Padding for the volume after it has grown to this visible size. The replicas always become
// larger, even if the growth would fit into the padding, so a volume has only one padding for each Size.
func (v Volume) GrownSize(visible int64) (size, padding int64) {
	return padTo(visible, v.Size+SizeStep)
}

func padTo(visible, least int64) (size, padding int64) {
	size = max((visible+SizeStep-1)/SizeStep*SizeStep, least)
	return size, size - visible
}

// paddingAt returns the padding of a replica or a snapshot point with this size. Replicas do not record their padding,
// and the catalog knows it only for the volume's present size. For any other size the result is 0, so that no data is
// hidden.
func (v Volume) paddingAt(size int64) int64 {
	if size != v.Size {
		return 0
	}
	return v.Padding
}

// MayRollBack returns an error if a rollback to the snapshot could write data into the volume's padding. Hosts would
// not see those bytes, and would find them instead of zeros when the volume grows. That can happen with a snapshot that
// was found on a replica, because its padding is not known.
func (v Volume) MayRollBack(x Snapshot) error {
	if v.Padding == 0 || x.VisibleSize() <= v.VisibleSize() {
		return nil
	}
	return fault.New(fault.Conflict,
		fmt.Sprintf("snapshot %s has %d bytes, and %s has only %d", x.Name, x.VisibleSize(), v.Name, v.VisibleSize()),
		fmt.Sprintf("pmsapp volume resize %s %d first", v.Name, x.VisibleSize()))
}

// checkPadding returns an error if the volume cannot have its padding.
func (v Volume) checkPadding() error {
	if v.Padding != 0 && (v.Share || v.Padding < 0 || v.Padding >= v.Size || v.Padding%int64(v.Logical) != 0) {
		return invalid("volume %s: %d of %d bytes are padding, in blocks of %d", v.Name, v.Padding, v.Size, v.Logical)
	}
	return nil
}

// paddingMinVersion returns the version that a program must know for the padding in a command, or 0 if it has none.
func paddingMinVersion(b Body) int {
	var padding int64
	switch b := b.(type) {
	case CreateVolume:
		padding = b.Volume.Padding
	case ResizeVolume:
		padding = b.Padding
	}
	if padding == 0 {
		return firstVersion
	}
	return PaddingSince
}
