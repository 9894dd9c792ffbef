package poolfs

import "time"

// AllocateUnzeroed fills the holes that lie wholly in a range with units that may have the bytes of other files. The
// caller must make sure that nobody learns these. It stops without an error where a unit has to be allocated in the
// ordinary way, as on a device that is thin or nearly full.
func (f *File) AllocateUnzeroed(off, n int64) error {
	fs := f.fs
	fs.mu.Lock()
	defer fs.mu.Unlock()

	if err := f.check(off, n); err != nil {
		return err
	}
	if f.cached || fs.limit.IsInForce(time.Now()) {
		return nil
	}

	first, end := fs.l.span(off), (off+n)/fs.l.Unit
	for unit := first; unit < end && !fs.isFull(); unit++ {
		if f.n.has(unit) {
			continue
		}

		at, ok := fs.space.takeUnzeroed(f.n, unit, fs.l.span(f.n.size))
		if !ok {
			return nil
		}

		if err := fs.applyOp(op{kind: opMap, id: f.n.id, unit: uint32(unit), at: at, count: 1}); err != nil {
			fs.space.giveBack(at, false)
			return err
		}
	}

	return nil
}
