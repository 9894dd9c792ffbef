// Package gcstall keeps a process from sending heartbeats while its garbage collector is stalled.
//
// A thread that waits for a page of a mapped file, such as the catalog or the program itself, cannot be preempted. If
// that disk hangs during a collection, the collection cannot end. Goroutines then block when they allocate, but those
// with allocation credit left keep running. A loop that only sends heartbeats has credit for a long time, so nobody
// would replace a node that does no work.
package gcstall

import (
	"iter"
	"sync"
)

// probing makes later callers wait for a probe that has blocked. After some seconds the runtime lets new goroutines
// allocate again, but it does not wake those that wait.
var probing sync.Mutex

// Wait returns at once, unless allocations block. Then it blocks as long as they do.
func Wait() {
	probing.Lock()
	defer probing.Unlock()

	// A new goroutine has no allocation credit. That of iter.Pull runs on the caller's thread, and so wakes no other.
	allocate, stop := iter.Pull(func(yield func([]byte) bool) { yield(make([]byte, 1<<10)) })
	defer stop()

	allocate()
}
