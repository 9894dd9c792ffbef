package undo

// freeFrom frees the space of a file from the offset end on, and makes it read as zeros.
func freeFrom(f File, end int64) error {
	size, err := f.Size()
	if err != nil || size <= end {
		return err
	}
	return f.Zero(end, size-end)
}

// freeUnits frees the space of a range that nobody reads any more. Of a UnitFile it frees only whole units, because
// zeroing the rest would be a write that frees nothing.
func freeUnits(f *logFile, off, end int64) error {
	unit := max(unitOf(f.File), 1)
	if off, end = roundUp(off, unit), end/unit*unit; off >= end {
		return nil
	}
	return f.Zero(off, end-off)
}

// freeUnitsFrom is freeUnits for everything from the offset end on.
func freeUnitsFrom(f *logFile, end int64) error {
	return freeFrom(f, roundUp(end, max(unitOf(f.File), 1)))
}
