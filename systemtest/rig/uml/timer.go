package uml

import (
	"fmt"
	"os"
	"strconv"
	"strings"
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

	hasHandler := false

	for {
		select {
		case <-ended:
			return
		case <-tick.C:
		}

		// Until the kernel has its handler, the signal would end it.
		hasHandler = hasHandler || catchesSignal(kernel.Pid, syscall.SIGALRM)
		if hasHandler {
			_ = kernel.Signal(syscall.SIGALRM) // It fails only if the guest has ended.
		}
	}
}

func catchesSignal(pid int, signal syscall.Signal) bool {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))

	_, rest, _ := strings.Cut(string(status), "SigCgt:\t")
	mask, _, _ := strings.Cut(rest, "\n")
	caught, _ := strconv.ParseUint(mask, 16, 64)

	return caught&(1<<(signal-1)) != 0
}
