package diskimage

import (
	"bytes"
	"encoding/binary"

	"github.com/pmsapp/pmsapp/internal/diskprobe"
)

// These are the offsets of fields in the header of a sparse VMDK. Numbers are little endian, and count sectors.
const (
	vmdkFlags           = 8
	vmdkCapacity        = 12
	vmdkGrain           = 20
	vmdkTableEntries    = 44
	vmdkBackupDirectory = 48
	vmdkDirectory       = 56
	vmdkOverhead        = 64
)

// vmdkCompressed is a bit of the flags.
const vmdkCompressed = 1 << 16

// openVMDK checks a VMDK, and opens its extents.
func (c *chain) openVMDK(l *layer) error {
	f, descriptor := l.file, l.header.VMDK

	var err error
	if descriptor == nil || descriptor.IsEmbedded {
		err = checkSparseExtent(f)
	} else {
		err = c.openExtents(l)
	}

	switch {
	case err != nil:
		return err
	case descriptor == nil:
		return badImage("%s is only a part of a disk: name its descriptor, the small .vmdk file beside it", f)
	case descriptor.ParentCID != diskprobe.NoParentCID && l.header.Parent.Written == "":
		return badImage("%s is a snapshot, and does not name its parent: consolidate the disk first", f)
	case descriptor.IsEmbedded && len(descriptor.Extents) == 1:
		c.compareCapacity(f, descriptor.Extents[0])
	}

	return nil
}

// openExtents opens the extents that a descriptor lists, and checks that they are complete. It refuses each line that
// is not understood, since that may be a part of the disk.
func (c *chain) openExtents(l *layer) error {
	descriptor := l.header.VMDK

	switch {
	case l.file.size > diskprobe.MaxDescriptor:
		return badImage("%s is too long for the descriptor of a VMDK", l.file)
	case descriptor.BadLine != "":
		return badImage("%s has the line %.100q, which is damaged or not supported: clone the disk with VMware's "+
			"tools, and import the clone", l.file, descriptor.BadLine)
	case len(descriptor.Extents) == 0:
		return l.file.errCutOff()
	}

	named := map[*file]string{}
	for _, x := range descriptor.Extents {
		f, isMoved, err := c.openReference(l.file, "extent", x.File)
		if err != nil {
			return err
		}

		if isMoved && named[f] != "" && named[f] != x.File.Written {
			return badImage("%s has two extents of the same name, %q and %q: clone the disk with VMware's tools, and "+
				"import the clone", l.file, named[f], x.File.Written)
		}

		err = c.checkExtent(f, x)
		if err != nil {
			return err
		}

		l.extents, named[f] = append(l.extents, f), x.File.Written
	}

	return nil
}

func (c *chain) checkExtent(f *file, x diskprobe.Extent) error {
	if x.IsFlat() && f.size < (x.Offset+x.Sectors)*diskprobe.SectorSize {
		return f.errCutOff()
	}

	if x.IsFlat() {
		return nil
	}

	err := checkSparseExtent(f)
	if err == nil {
		c.compareCapacity(f, x)
	}

	return err
}

// compareCapacity objects to a sparse extent whose header contradicts the descriptor. QEMU believes the header, so it
// would shift all later extents.
func (c *chain) compareCapacity(f *file, x diskprobe.Extent) {
	sectors := diskprobe.SparseCapacity(f.probe())
	if sectors != x.Sectors {
		c.inspection.ObjectToSize(f.probe().Name, sectors*diskprobe.SectorSize, x.Sectors*diskprobe.SectorSize)
	}
}

// checkSparseExtent returns an error if a sparse extent ends within its tables or within a grain. It also refuses one
// without a capacity, from whose embedded descriptor QEMU would open further files.
func checkSparseExtent(f *file) error {
	if len(f.head) < diskprobe.SectorSize {
		return f.errCutOff()
	}

	if !bytes.HasPrefix(f.head, []byte(diskprobe.VMDKSparseMagic)) {
		return nil
	}

	field := func(offset int) uint64 { return binary.LittleEndian.Uint64(f.head[offset:]) }
	sectors, overhead, grain := uint64(f.size/diskprobe.SectorSize), field(vmdkOverhead), field(vmdkGrain)
	hasWholeGrains := field(vmdkFlags)&vmdkCompressed == 0 && !f.isDevice

	switch {
	case field(vmdkCapacity) == 0 || grain == 0:
		return badImage("%s is damaged: it has no capacity", f)
	case f.size%diskprobe.SectorSize != 0 || sectors < overhead || hasWholeGrains && (sectors-overhead)%grain != 0:
		return f.errCutOff()
	}

	return nil
}
