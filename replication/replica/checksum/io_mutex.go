package checksum

// ioMutex is a mutex that is held during I/O. It is a channel with a capacity of 1, because virtual time
// (testing/synctest) stands still while a goroutine waits for a sync.Mutex.
type ioMutex chan struct{}

func (m ioMutex) Lock()   { m <- struct{}{} }
func (m ioMutex) Unlock() { <-m }

func (m ioMutex) TryLock() bool {
	select {
	case m <- struct{}{}:
		return true
	default:
		return false
	}
}
