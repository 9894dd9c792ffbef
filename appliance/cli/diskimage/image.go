package diskimage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/diskprobe"
	"github.com/pmsapp/pmsapp/internal/sparse"
)

// readSize is how many bytes of an image are read at once.
const readSize = 1 << 20

// Options are what the admin has said about an image.
type Options struct {
	Format diskprobe.Format // empty: the content tells
	Force  bool             // overrides the objections of the inspection
	Allow  []string         // files and directories outside its own directory that the image may refer to
	// DropsCache takes the data of a qcow2 file out of the page cache once it was read, so that the pages are reused.
	DropsCache bool
}

// Estimate says how much an image has, in bytes.
type Estimate struct {
	Read int64 // what Read passes on for the whole disk
	Data int64 // Zeros that the image stores count as data.
}

// Image is a disk image that is open for reading. It is not safe for concurrent use.
type Image struct {
	*diskprobe.Inspection
	Estimate Estimate

	chain   chain
	content io.ReaderAt
	server  *nbdDisk  // nil unless QEMU decodes the image
	vhdx    *vhdxDisk // nil unless this package does

	// plain is the extent that eachExtent has come to, if a qcow2 file has its bytes as they are.
	plain      mapping
	dropsCache bool
}

// Open opens and inspects an image, and checks that it is complete and not in use. If an objection stands, the error is
// a *Refusal.
func Open(ctx context.Context, path string, options Options) (*Image, error) {
	m := &Image{chain: chain{writers: findWriters()}, dropsCache: options.DropsCache}

	err := m.chain.load(path, options)
	if err == nil {
		err = m.openContent(ctx)
	}
	if err == nil && m.Size <= 0 {
		err = badImage("%q is empty", path)
	}

	err = m.chain.explain(err)
	if err == nil {
		err = m.measure(ctx)
	}

	if err != nil {
		m.Close()
		return nil, cmp.Or(ctx.Err(), err)
	}

	return m, nil
}

func (m *Image) openContent(ctx context.Context) (err error) {
	top := m.chain.layers[0]
	m.Inspection = m.chain.inspection

	size := top.header.Size
	switch {
	case top.format == diskprobe.Raw:
		m.content = top.file
		return nil
	case top.format == diskprobe.VHDX && top.header.Sector == diskprobe.LargeSectorSize:
		m.vhdx, err = openVHDX(top.file, top.header)
		m.content = m.vhdx
	default:
		size, err = m.startQEMU(ctx)
	}

	if err != nil {
		return err
	}

	isKnown := slices.ContainsFunc(m.Objections, func(o diskprobe.Objection) bool {
		return o.Kind == diskprobe.WrongSize
	})
	if top.format == diskprobe.VMDK && top.header.Size != 0 && top.header.Size != size && !isKnown {
		m.ObjectToSize(top.file.probe().Name, size, top.header.Size)
	}

	m.ReadDisk(diskprobe.File{Size: size, Content: m.content})

	return nil
}

// startQEMU has QEMU check and serve the image, and returns the size of the disk.
func (m *Image) startQEMU(ctx context.Context) (size int64, err error) {
	err = m.chain.describeLayers()
	if err != nil {
		return 0, err
	}

	for i := range slices.Backward(m.chain.layers) { // parents first, so that the error names the right file
		if err := m.chain.checkLayer(ctx, i); err != nil {
			return 0, err
		}
	}

	m.server, err = openNBD(ctx, "--read-only", m.chain.spec(0))
	if errors.Is(err, ErrNoQEMU) {
		return 0, err
	}
	if err != nil {
		return 0, badImage("QEMU cannot open %s: %.400s", m.chain.layers[0].file, err)
	}

	m.content = m.server

	return m.server.size, nil
}

// measure sets the Estimate. On the way, eachExtent finds data that lies beyond the end of its file.
func (m *Image) measure(ctx context.Context) error {
	err := m.eachExtent(ctx, 0, func(start, end int64) error {
		m.Estimate.Read += end - start
		return nil
	})

	m.Estimate.Data = m.Estimate.Read
	if m.Format == diskprobe.VHDX { // QEMU reports no holes in this format.
		m.Estimate.Data = min(m.Estimate.Data, m.chain.layers[0].file.size)
	}

	return err
}

// eachExtent calls fn, in ascending order, for the ranges from the offset `from` on that may have data.
func (m *Image) eachExtent(ctx context.Context, from int64, fn func(start, end int64) error) error {
	if from >= m.Size {
		return nil
	}

	if m.vhdx != nil {
		return m.vhdx.eachExtent(from, fn)
	}

	if m.server == nil {
		return m.eachRawExtent(from, fn)
	}

	err := m.chain.eachMapping(ctx, from, func(x mapping) error {
		if x.Start != from || x.Depth < 0 || x.Depth >= len(m.chain.layers) {
			return fmt.Errorf("qemu-img map has reported the offset %d in layer %d after %d", x.Start, x.Depth, from)
		}

		from += x.Length
		l := m.chain.layers[x.Depth]

		// QEMU reads a raw file in whole sectors, and does not say in which of several extents an offset is.
		holder := cmp.Or(l.dataFile, l.file)
		hasOneFile := l.format != diskprobe.Raw && len(l.extents) == 0
		if x.Data && x.Offset != nil && hasOneFile && *x.Offset+x.Length > holder.size {
			return holder.errCutOff()
		}

		if x.Zero {
			return nil
		}

		m.plain = mapping{}
		if x.Data && x.Offset != nil && l.format == diskprobe.QCOW2 && l.dataFile == nil {
			m.plain = x
		}

		return fn(x.Start, from)
	})
	if err == nil && from != m.Size {
		return fmt.Errorf("qemu-img map has ended at the offset %d of %d", from, m.Size)
	}

	return err
}

// eachRawExtent asks the file system for the ranges with data. If it cannot tell, the rest counts as data.
func (m *Image) eachRawExtent(from int64, fn func(start, end int64) error) error {
	f := m.chain.layers[0].file
	for from < m.Size {
		start, dataErr := f.Seek(from, unix.SEEK_DATA)
		if errors.Is(dataErr, unix.ENXIO) {
			return nil
		}

		end, holeErr := f.Seek(start, unix.SEEK_HOLE)
		if dataErr != nil || holeErr != nil || start < from || end <= start {
			return fn(from, m.Size)
		}

		if err := fn(start, min(end, m.Size)); err != nil {
			return err
		}

		from = end
	}

	return nil
}

// Read calls fn, in ascending order, for the bytes between the offsets `from` and `to` that may be data. All others are
// zeros. Each piece begins at a multiple of sparse.Block, and ends at one or at the end of the image. So must the
// range. fn must not keep the piece.
func (m *Image) Read(ctx context.Context, from, to int64, fn func(off int64, piece []byte) error) error {
	buffer := make([]byte, readSize)
	to = min(to, m.Size)

	err := m.eachExtent(ctx, from, func(start, end int64) error {
		from = max(from, start/sparse.Block*sparse.Block)
		end = min(to, (end+sparse.Block-1)/sparse.Block*sparse.Block)

		for from < end {
			piece := buffer[:min(readSize, end-from)]
			if err := cmp.Or(ctx.Err(), m.readAt(piece, from)); err != nil {
				return err
			}

			if err := fn(from, piece); err != nil {
				return err
			}

			from += int64(len(piece))
		}

		if from >= to {
			return errRangeRead
		}

		return nil
	})
	if errors.Is(err, errRangeRead) {
		return nil
	}

	return err
}

// errRangeRead ends the search for extents.
var errRangeRead = errors.New("the range was read")

// readAt reads from the file itself where QEMU has said that the bytes are there, which spares two copies of them.
func (m *Image) readAt(b []byte, off int64) error {
	from, at := m.content, off
	if x := m.plain; x.Start <= off && off+int64(len(b)) <= x.Start+x.Length {
		f := m.chain.layers[x.Depth].file
		from, at = f, *x.Offset+off-x.Start

		if m.dropsCache {
			_ = unix.Fadvise(int(f.Fd()), 0, at, unix.FADV_DONTNEED) // It is only a hint.
		}
	}

	_, err := from.ReadAt(b, at)
	if err == nil || errors.Is(err, errServerLost) {
		return err
	}

	return badImage("%s cannot be read at the offset %d (%v): it is damaged, or its parent has changed",
		m.chain.layers[0].file, off, err)
}

// CheckUnchanged returns an error if a file of the image was written since Open, or is in use now.
func (m *Image) CheckUnchanged() error {
	writers := findWriters()
	for _, f := range m.chain.files {
		if err := f.checkUnchanged(writers); err != nil {
			return err
		}
	}

	return nil
}

// Close closes the image.
func (m *Image) Close() {
	if m.server != nil {
		_ = m.server.Close() // Nothing was written.
	}

	m.chain.close()
}
