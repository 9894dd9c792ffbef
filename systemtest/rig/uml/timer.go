package uml

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

// timerNudge is the longest time for which a lost timer stops a guest. It is far below any timeout of a node.
const timerNudge = 50 * time.Millisecond

// KeepTimerRunning sends a guest's kernel additional timer interrupts, until ended is closed. User-mode Linux 6.1
// sometimes loses one. It then never sets its timer again, and spins without running any process.
func KeepTimerRunning(kernel *os.Process, ended <-chan struct{}) {
	tick := time.NewTicker(timerNudge)
	defer tick.Stop()

	hasTimer := false

	for {
		select {
		case <-ended:
			return
		case <-tick.C:
		}

		// SIGALRM crashes a kernel that has no timer yet. The kernel sets up its timer before it opens a disk.
		hasTimer = hasTimer || hasOpenedRootDisk(kernel.Pid)
		if hasTimer {
			_ = kernel.Signal(syscall.SIGALRM) // It fails only if the guest has ended.
		}
	}
}

func hasOpenedRootDisk(pid int) bool {
	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))

	return slices.ContainsFunc(descriptors, func(descriptor string) bool {
		file, _ := os.Readlink(descriptor)
		return filepath.Base(file) == rootOverlay
	})
}
