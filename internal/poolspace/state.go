package poolspace

// StateReserve returns how much must be free on a disk of this size that has a state directory, so that the catalog can
// grow: 512 MiB or, on a small disk, a fifth.
func StateReserve(size int64) int64 { return min(512<<20, size/5) }
