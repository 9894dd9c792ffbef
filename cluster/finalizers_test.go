package cluster

import (
	"runtime"
	"testing"
)

// finalizingTests runs the tests, and then waits for their finalizers. One of them closes the file of a treeStore,
// which can take so long on a busy disk that it looks like a leaked goroutine.
type finalizingTests struct{ *testing.M }

func (m finalizingTests) Run() int {
	code := m.M.Run()

	// One goroutine runs all finalizers, in batches without an order. The second marker is in a later batch.
	for range 2 {
		done := make(chan struct{})
		runtime.SetFinalizer(new(*byte), func(**byte) { close(done) })
		runtime.GC()
		<-done
	}

	return code
}
