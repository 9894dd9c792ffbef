package undo

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file scrambles the content of a log, so that its space need not be zeroed first (DESIGN.md, "Scrambled logs").

// wantsScrambling reports whether a new log in the file f should be scrambled.
func (l *Logs) wantsScrambling(f File) bool {
	u, ok := f.(UnzeroedFile)

	return ok && u.WritesZeros() && l.opt.MayScramble()
}

// allocateUnzeroed allocates the units for a range of a step's slots without zeros, as far as that is safe and
// possible. It leaves out the units that also have entries.
func (t *tail) allocateUnzeroed(step uint32, off, end int64) error {
	scrambled, isScrambled := t.f.(*scrambledFile)
	if !isScrambled {
		return nil
	}

	f, ok := scrambled.File.(UnzeroedFile)
	unit := unitOf(t.f)
	if !ok || unit == 0 {
		return nil
	}

	off = roundUp(off, unit)
	end = min(roundUp(end, unit), t.header.geo.stepOffset(step+1)/unit*unit)
	if off >= end {
		return nil
	}

	return f.AllocateUnzeroed(off, end-off)
}

// scrambledFile shows the plain content of a scrambled log.
type scrambledFile struct {
	File
	cipher cipher.Block
}

// withKey returns the file through which a log with this key in its header is read and written.
func withKey(f File, key ids.ID) File {
	if key.IsZero() {
		return f
	}

	c, _ := aes.NewCipher(key[:]) // It fails only for a key of another length.

	return &scrambledFile{File: f, cipher: c}
}

// applyKeystream scrambles or unscrambles the bytes for an offset of the file. It leaves out the headers, and sectors
// of zeros.
func (f *scrambledFile) applyKeystream(b []byte, off int64) {
	for first := max(0, Chunk-off); first < int64(len(b)); {
		end := first
		for end < int64(len(b)) && !block.IsZero(b[end:end+sectorSize]) {
			end += sectorSize
		}

		if end > first {
			var counter [aes.BlockSize]byte
			binary.BigEndian.PutUint64(counter[8:], uint64(off+first)/aes.BlockSize)
			cipher.NewCTR(f.cipher, counter[:]).XORKeyStream(b[first:end], b[first:end])
		}

		first = end + sectorSize
	}
}

// scrambledCopy returns what is stored for b. The caller passes it to block.Put.
func (f *scrambledFile) scrambledCopy(b []byte, off int64) []byte {
	stored := block.Get(len(b))
	copy(stored, b)
	f.applyKeystream(stored, off)

	return stored
}

func (f *scrambledFile) ReadAt(b []byte, off int64) error {
	err := f.File.ReadAt(b, off)
	f.applyKeystream(b, off) // A read that has failed may have filled a part of b, too.

	return err
}

func (f *scrambledFile) WriteAt(b []byte, off int64) error {
	stored := f.scrambledCopy(b, off)
	defer block.Put(stored)

	return f.File.WriteAt(stored, off)
}

// WriteMany implements ManyWriter.
func (f *scrambledFile) WriteMany(list []Part) bool {
	stored := make([]Part, len(list))
	for i, x := range list {
		stored[i] = Part{Off: x.Off, Data: f.scrambledCopy(x.Data, x.Off)}
	}

	_ = writeParts(f.File, stored) // Each part has its own error.

	for i, x := range stored {
		list[i].Err = x.Err
		block.Put(x.Data)
	}

	return true
}

// WriteUnits implements UnitWriter.
func (f *scrambledFile) WriteUnits(b []byte, off int64) error {
	stored := f.scrambledCopy(b, off)
	defer block.Put(stored)

	return writeUnits(f.File, stored, off)
}

// Unit implements UnitFile.
func (f *scrambledFile) Unit() int64 { return unitOf(f.File) }

// TakeSlop implements SlopFile.
func (f *scrambledFile) TakeSlop(off, n int64) error { return takeSlop(f.File, off, n) }
