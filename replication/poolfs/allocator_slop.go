package poolfs

// This file keeps the last units of a device for work that frees space (DESIGN.md, "Slop space").

// The slop space is one unit in slopPart, and at most maxSlop units.
const (
	slopPart = 64
	maxSlop  = 4
)

// slopUnits returns how many units ordinary writes must leave free. The caller holds mu.
func (fs *FS) slopUnits() int64 {
	if !fs.opt.KeepSlop {
		return 0
	}

	return min(int64(fs.st.l.Units)/slopPart, maxSlop)
}

// availableUnits returns how many units are neither mapped nor slop space. The caller holds mu.
func (fs *FS) availableUnits() int64 {
	return max(0, int64(fs.st.l.Units-fs.st.units)-fs.slopUnits())
}

// hasOnlySlop reports whether the next unit would come from the slop space. The caller holds mu.
func (fs *FS) hasOnlySlop() bool {
	return fs.slopUnits() > 0 && fs.availableUnits() <= fs.space.newUnits
}

// TakeSlop is like Allocate, but also succeeds if only the slop space is left.
func (f *File) TakeSlop(off, n int64) error {
	fs := f.fs
	fs.mu.Lock()
	defer fs.mu.Unlock()

	if err := f.check(off, n); err != nil {
		return err
	}

	return fs.allocateUnits(f.n, off/fs.l.Unit, fs.l.span(off+n), true)
}
