package diskprobe

import "io"

// These are the sizes of logical sectors, in bytes. SectorSize is also the unit of sizes in all formats.
const (
	SectorSize      = 512
	LargeSectorSize = 4096
)

// File is a file of a guest's folder, or the disk in an image.
type File struct {
	Name    string // relative to the folder, with slashes
	Size    int64
	Content io.ReaderAt
}

// read returns the bytes of a range that lie within the file and can be read. The caller bounds the length.
func (f File) read(off, length int64) []byte {
	if off < 0 || off >= f.Size || length <= 0 {
		return nil
	}

	b := make([]byte, min(length, f.Size-off))

	_, err := f.Content.ReadAt(b, off)
	if err != nil {
		return nil
	}

	return b
}

// record reads a structure of a fixed length. What is missing of it reads as zeros, which no format takes for valid.
func (f File) record(off, length int64) []byte {
	b := make([]byte, length)
	copy(b, f.read(off, length))

	return b
}

func (f File) firstSector() []byte { return f.record(0, SectorSize) }
func (f File) lastSector() []byte  { return f.record(f.Size-SectorSize, SectorSize) }

func hasAt(b []byte, off int, text string) bool {
	return off+len(text) <= len(b) && string(b[off:off+len(text)]) == text
}
