package vip

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// This file has the code of the guardian process while its parent is alive. The limits that guardian_child_linux.go
// describes apply here, too.

// awaitDeath returns true when the parent has died, and false if it cannot find out. Meanwhile it releases each address
// that another machine announces while the parent hangs.
//
//go:nosplit
//go:norace
//go:noinline
func awaitDeath(w *guardianState) bool {
	watch := &w.watch
	var (
		announced uint32 // has a bit for each slot with an announcement that the parent has not read
		pulse     uint32 // the parent's, as last seen
		ticks     int    // for how long an announcement has waited since then
	)
	for {
		var timeout uintptr
		if announced != 0 {
			watch.tickLeft = watch.tick
			timeout = uintptr(unsafe.Pointer(&watch.tickLeft))
		}
		ready, _, errno := syscall.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&watch.polled)),
			uintptr(len(watch.polled)), timeout, 0, 0, 0)
		if errno != 0 && errno != syscall.EINTR {
			return false
		}

		// The poll may be a false alarm: a bug in the parent could have closed the descriptor, and reused its number.
		// The parent's process id shows for certain whether the parent has died.
		parent, _, _ := syscall.RawSyscall6(unix.SYS_GETPPID, 0, 0, 0, 0, 0, 0)
		if parent != w.parent {
			return true
		}
		if errno != 0 {
			continue
		}
		if watch.polled[pollDeath].Revents != 0 || watch.polled[pollAnnouncements].Revents&^unix.POLLIN != 0 {
			return false
		}

		// The pulse is read first. So a parent that reads an announcement which is collected below changes it later.
		now := watch.pulse
		if now != pulse {
			announced, pulse, ticks = 0, now, 0
		} else if ready == 0 {
			ticks++
		}
		announced |= unreadAnnouncements(watch)
		if ticks < hangTicks {
			continue
		}

		// Like kernel.remove, this removes an address, and then ends this machine's own connections to it.
		for slot := range w.guarded {
			p := &w.guarded[slot]
			if announced&(1<<slot) != 0 && p.armed != 0 {
				removeForParent(w, p)
				destroyOwnConnections(&w.diag, p.address)
			}
		}
		announced = 0
	}
}

// unreadAnnouncements returns a bit for each slot whose socket has got a packet since the last call, and still has one.
//
//go:nosplit
//go:norace
//go:noinline
func unreadAnnouncements(watch *parentWatch) (slots uint32) {
	count, _, errno := syscall.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(watch.polled[pollAnnouncements].Fd),
		uintptr(unsafe.Pointer(&watch.events)), slotCount, 0, 0, 0)
	for i := range watch.events {
		if errno == 0 && uintptr(i) < count && watch.events[i].Events&unix.EPOLLIN != 0 {
			slots |= 1 << uint32(watch.events[i].Fd)
		}
	}
	return slots
}

// removeForParent removes an address from its interface, and leaves a note of that for the parent.
//
//go:nosplit
//go:norace
//go:noinline
func removeForParent(w *guardianState, p *guardedAddress) {
	p.removed = 1
	syscall.RawSyscall6(unix.SYS_WRITE, uintptr(w.netlink), uintptr(unsafe.Pointer(&p.request)), p.length, 0, 0, 0)
}
