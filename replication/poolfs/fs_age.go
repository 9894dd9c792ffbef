package poolfs

import "slices"

// Age is for tests and benchmarks. It fills the holes of files with zeros, until only the given number of bytes is
// free, or no holes are left. The files get their units in turn, one at a time, which gives the longest checkpoint that
// so much data can have. Age writes no data, so it takes seconds for a device of many TiB that zeroes by unmapping.
//
// The FS must have been opened with Options.Inline, and nobody else may use it meanwhile.
func (fs *FS) Age(names []string, free int64) error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	type filling struct {
		*node
		unit int64 // all holes before it are filled
	}
	var files []*filling
	for _, name := range names {
		n, err := fs.find(name)
		if err != nil {
			return err
		}
		files = append(files, &filling{node: n})
	}
	if err := fs.zeroFreeUnits(); err != nil {
		return err
	}
	fs.log.needsCheckpoint = true // the checkpoint records the changes, so they need no batches
	s, at := &fs.space, uint32(0)
	for turn := 0; len(files) > 0 && int64(s.free.count) > max(free/fs.l.Unit+fs.slopUnits(), 1); turn++ {
		f := files[turn%len(files)]
		end := fs.l.span(f.size)
		if f.unit = f.next(f.unit, end, false); f.unit == end {
			files = slices.DeleteFunc(files, func(other *filling) bool { return other == f })
			continue
		}
		at = s.free.next(at, s.units, true)
		if _, err := fs.st.apply(op{kind: opMap, id: f.id, unit: uint32(f.unit), at: at, count: 1}); err != nil {
			return err
		}
		s.free.remove(span{at, 1})
	}
	return fs.syncLocked(true)
}

// zeroFreeUnits durably zeroes all free units. The caller holds mu, and is the only user of the FS.
func (fs *FS) zeroFreeUnits() error {
	s := &fs.space
	for first, end := s.free.next(0, s.units, true), uint32(0); first < s.units; first = s.free.next(end, s.units,
		true) {
		end = s.free.next(first, s.units, false)
		if err := fs.dev.Zero(fs.l.unit(first), int64(end-first)*fs.l.Unit); err != nil {
			return err
		}
	}
	return fs.syncLocked(true)
}
