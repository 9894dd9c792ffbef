package vip

import (
	"cmp"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/gcstall"
)

// This file has the daemon's part in the detection of its own hang (DESIGN.md, "When the daemon hangs").

// A process hangs if it leaves an announcement unread for hangTicks times hangTick. The other node has waited for a
// failover's timeouts before its announcement, so this time only has to outlast the scheduling of a busy machine.
const hangTicks, hangTick = 10, 50 * time.Millisecond

// parentWatch is what the guardian needs to notice that its parent is dead or hangs.
type parentWatch struct {
	polled [2]unix.PollFd // by the indexes below
	// pulse rises whenever the parent has read an announcement, or has stopped reading them.
	pulse    uint32
	tick     unix.Timespec // hangTick
	tickLeft unix.Timespec // the kernel counts it down
	events   [slotCount]unix.EpollEvent
}

const (
	pollDeath         = iota // the parent's pidfd
	pollAnnouncements        // an epoll instance with the packet sockets of the armed slots
)

// prepareWatch opens what the guardian needs while its parent is alive. pidfd refers to this process.
func (g *Guardian) prepareWatch(pidfd int) error {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return fmt.Errorf("an epoll instance for the guardian: %w", err)
	}
	g.files = append(g.files, epoll)
	g.state.watch.tick = unix.NsecToTimespec(hangTick.Nanoseconds())
	g.state.watch.polled[pollDeath] = unix.PollFd{Fd: int32(pidfd), Events: unix.POLLIN}
	g.state.watch.polled[pollAnnouncements] = unix.PollFd{Fd: int32(epoll), Events: unix.POLLIN}
	return nil
}

// readAnnouncements shows the guardian that this process runs, by reading each packet of a socket at once. It does so
// until g.stopReading is called, and owns the socket. The guardian only polls it, edge-triggered: a read could meet
// another file with the same number.
func (g *Guardian) readAnnouncements(socket int) error {
	watch := &g.state.watch
	epoll := int(watch.polled[pollAnnouncements].Fd)
	event := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLET, Fd: int32(g.slot)}
	if err := unix.EpollCtl(epoll, unix.EPOLL_CTL_ADD, socket, &event); err != nil {
		unix.Close(socket)
		return fmt.Errorf("showing ARP announcements to the guardian: %w", err)
	}

	file := os.NewFile(uintptr(socket), "announcements")
	ended := make(chan struct{})
	var isStopped atomic.Bool
	go func() {
		defer close(ended)
		for {
			err := discardPacket(file)
			atomic.AddUint32(&watch.pulse, 1)
			if isStopped.Load() {
				return
			}
			if err != nil { // the interface went down
				time.Sleep(hangTick / 10)
			}
		}
	}()

	g.stopReading = func() {
		_ = unix.EpollCtl(epoll, unix.EPOLL_CTL_DEL, socket, nil) // closing does that, too, unless a fork is under way
		isStopped.Store(true)
		file.Close()
		<-ended
	}
	return nil
}

// discardPacket waits for a packet and reads it. It leaves the packet unread while the garbage collector is stalled.
func discardPacket(file *os.File) error {
	raw, err := file.SyscallConn()
	if err != nil {
		return err
	}

	var readErr error
	err = raw.Read(func(fd uintptr) bool {
		gcstall.Wait()

		var packet [1]byte
		_, readErr = unix.Read(int(fd), packet[:])
		return readErr != unix.EAGAIN
	})

	return cmp.Or(err, readErr)
}

// hasRemovedAddress reports whether the guardian has removed the address since the last call, because this process hung
// while another node announced it.
func (g *Guardian) hasRemovedAddress() bool {
	return g != nil && atomic.SwapUint32(&g.state.guarded[g.slot].removed, 0) == 1
}
