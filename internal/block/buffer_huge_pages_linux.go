package block

import "golang.org/x/sys/unix"

// mapHugePages returns memory that begins at a multiple of hugePage, or nil if the kernel refuses it.
func mapHugePages(size int) []byte {
	raw, err := unix.Mmap(-1, 0, size+hugePage, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return nil
	}

	mem := raw[-addressOf(raw)%hugePage:][:size]
	_ = unix.Madvise(mem, unix.MADV_HUGEPAGE) // Without huge pages the buffers are as good as those of Get.

	return mem
}

// releasePages returns a part of the memory from mapHugePages to the kernel. The addresses stay valid.
func releasePages(mem []byte) error { return unix.Madvise(mem, unix.MADV_DONTNEED) }
