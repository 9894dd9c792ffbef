package vip

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// This file has the code of the guardian process. The guardian is forked, without exec, from a multi-threaded process,
// and has only one thread. So nothing of Go's runtime works in it: it cannot allocate memory, grow its stack, start
// goroutines, or call functions that are not nosplit. It has only system calls, and the guardianState.
//
// The linker allows a chain of nosplit calls about 800 bytes of stack, and frames are largest on arm64. So the steps
// are called one after the other, and not from each other. `make link` finds a chain that is too deep.

// maxFiles is how many file descriptors the guardian examines for connections to a guarded address. It closes all
// descriptors from this number on without examining them.
const maxFiles = 1 << 13

// forkGuardian returns the process id of the guardian to its caller. In the guardian it never returns. Both processes
// share the table of file descriptors (clone(2), CLONE_FILES): a descriptor that one of them opens or closes is open
// or closed in both. So the death of the parent closes nothing.
//
//go:nosplit
//go:norace
//go:noinline
func forkGuardian(w unsafe.Pointer) (uintptr, syscall.Errno) {
	pid, _, errno := syscall.RawSyscall6(syscall.SYS_CLONE, unix.CLONE_FILES|uintptr(unix.SIGCHLD), 0, 0, 0, 0, 0)
	if pid != 0 || errno != 0 {
		return pid, errno
	}

	state := (*guardianState)(w)
	syscall.RawSyscall6(syscall.SYS_PRCTL, unix.PR_SET_NAME, uintptr(unsafe.Pointer(&state.name)), 0, 0, 0, 0)
	if awaitDeath(state) {
		guard(state)
	}

	for {
		syscall.RawSyscall6(syscall.SYS_EXIT_GROUP, 0, 0, 0, 0, 0, 0)
	}
}

// guard runs after the parent process has died. It keeps the connections to the guarded addresses open, and
// closes the other descriptors. When another node announces an address, or after a timeout, it resets the connections
// to that address, so that the clients reconnect. See DESIGN.md.
//
//go:nosplit
//go:norace
//go:noinline
func guard(w *guardianState) {
	left := 0 // how many addresses this node still has
	for i := range w.guarded {
		if w.guarded[i].armed == 0 {
			w.announcements[i].Fd = -1
		} else {
			left++
		}
	}
	if left == 0 {
		return
	}
	// Close everything but the connections to the addresses, so that locks, listeners and the sessions between nodes
	// end as they would without a guardian.
	for fd := range uintptr(maxFiles) {
		keep, local := int32(fd) == w.netlink, localAddress(w, fd)
		for i := range w.guarded {
			keep = keep || w.guarded[i].armed == 1 && (int32(fd) == w.announcements[i].Fd ||
				local == w.guarded[i].address)
		}
		if !keep {
			syscall.RawSyscall6(unix.SYS_CLOSE, fd, 0, 0, 0, 0, 0)
		}
	}
	syscall.RawSyscall6(unix.SYS_CLOSE_RANGE, maxFiles, uintptr(^uint32(0)), 0, 0, 0, 0)
	for left > 0 {
		// The kernel subtracts the time that it has waited from w.timeout.
		n, _, errno := syscall.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&w.announcements)), slotCount,
			uintptr(unsafe.Pointer(&w.timeout)), 0, 0, 0)
		isOver := errno != 0 || n == 0
		for i := range w.guarded {
			p := &w.guarded[i]
			if w.announcements[i].Fd < 0 || !isOver && w.announcements[i].Revents == 0 {
				continue
			}
			// Now another node has the address, or none will take it. The connections are reset (linger of 0 s), so
			// that clients learn that no answer will come. They connect again, to the node that has announced it.
			for fd := range uintptr(maxFiles) {
				if localAddress(w, fd) == p.address {
					syscall.RawSyscall6(unix.SYS_SETSOCKOPT, fd, unix.SOL_SOCKET, unix.SO_LINGER,
						uintptr(unsafe.Pointer(&w.linger)), unsafe.Sizeof(w.linger), 0)
					syscall.RawSyscall6(unix.SYS_CLOSE, fd, 0, 0, 0, 0, 0)
				}
			}
			if !isOver { // otherwise a new process of this node may already have the address
				syscall.RawSyscall6(unix.SYS_WRITE, uintptr(w.netlink), uintptr(unsafe.Pointer(&p.request)), p.length,
					0, 0, 0)
			}
			w.announcements[i].Fd = -1
			left--
		}
	}
}

// localAddress returns the IPv4 address of the local end of a connection, in the byte order of a sockaddr_in. It
// returns 0 if the file descriptor is no such connection.
//
//go:nosplit
//go:norace
//go:noinline
func localAddress(w *guardianState, fd uintptr) uint32 {
	w.length4 = uint32(len(w.address))
	_, _, errno := syscall.RawSyscall6(unix.SYS_GETPEERNAME, fd, uintptr(unsafe.Pointer(&w.address)),
		uintptr(unsafe.Pointer(&w.length4)), 0, 0, 0)
	if errno != 0 {
		return 0
	}
	w.length4 = uint32(len(w.address))
	_, _, errno = syscall.RawSyscall6(unix.SYS_GETSOCKNAME, fd, uintptr(unsafe.Pointer(&w.address)),
		uintptr(unsafe.Pointer(&w.length4)), 0, 0, 0)
	if errno != 0 {
		return 0
	}
	at := uintptr(4) // the offset of the address in a sockaddr_in
	switch *(*uint16)(unsafe.Pointer(&w.address)) {
	case unix.AF_INET:
	case unix.AF_INET6: // ::ffff:a.b.c.d in a sockaddr_in6
		if *(*uint32)(unsafe.Add(unsafe.Pointer(&w.address), 8)) != 0 ||
			*(*uint32)(unsafe.Add(unsafe.Pointer(&w.address), 12)) != 0 {
			return 0
		}
		at = 20
	default:
		return 0
	}
	return *(*uint32)(unsafe.Add(unsafe.Pointer(&w.address), at))
}
