package cluster

// slowLock is a mutex that is held while its holder waits for a disk or for other nodes. It is a channel because
// virtual time stands still while a goroutine waits for a sync.Mutex, so that a test could never end such a wait.
type slowLock chan struct{}

func newSlowLock() slowLock { return make(slowLock, 1) }

func (l slowLock) Lock()   { l <- struct{}{} }
func (l slowLock) Unlock() { <-l }

// TryLock takes the lock if it is free, and tells whether it was.
func (l slowLock) TryLock() bool {
	select {
	case l <- struct{}{}:
		return true
	default:
		return false
	}
}
