package program

import (
	"os"
	"syscall"
)

// Write writes a file that will be executed, and blocks forks meanwhile. A forked child would inherit the
// descriptor, and Linux refuses to execute a file that is open for writing (ETXTBSY).
func Write(path string, content []byte, perm os.FileMode) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(path, content, perm)
}
