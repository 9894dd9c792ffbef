package poolfs

// Place says where a range of a file is on the device, for a caller that reads it there itself. Until Release, its
// space is not given to another file, as during ReadAt.
type Place struct {
	Off int64 // on the device, in bytes

	fs *FS
	io uint64
}

// Place returns where a range of the file is. ok is false if the range is not in one piece on the device, if it is a
// hole, or if ReadAt would refuse it. Otherwise the caller calls Release, once, when its read has ended.
func (f *File) Place(off, n int64) (p Place, ok bool) {
	var room [4]piece
	fs := f.fs
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if f.check(off, n) != nil {
		return Place{}, false
	}
	list := f.pieces(room[:0], off, n)
	if len(list) != 1 || list[0].at < 0 {
		return Place{}, false
	}
	return Place{Off: list[0].at, fs: fs, io: fs.space.begin()}, true
}

// Release ends the use of a place. It does nothing for the zero Place.
func (p Place) Release() {
	if p.fs == nil {
		return
	}
	p.fs.mu.Lock()
	defer p.fs.mu.Unlock()
	p.fs.end(p.io)
}

// Device returns the device that has the file, and whether the file is used through the cache of the operating system.
func (f *File) Device() (dev Device, cached bool) { return f.fs.dev, f.cached }
