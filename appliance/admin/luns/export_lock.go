package luns

import (
	"context"
	"sync"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// volumeLocks serializes the calls that change the export of a volume. Such a call reads the present export, and
// decides from it whether it may proceed, and whether sessions have to end. Without the lock, another call could change
// the export between this read and the commit. Then a host could get a volume while another host still writes to it.
//
// A lock on one node is enough. A call names the epoch of the state that it has read, and the catalog refuses the
// change of a former leader (invariant 17 in docs/dev/INVARIANTS.md).
type volumeLocks struct {
	mu       sync.Mutex
	released map[ids.Volume]chan struct{} // one for each locked volume; closed when it is unlocked
}

// lock waits until no other call holds the lock of a volume. The caller holds it until it calls the returned function
// end. Calls for other volumes do not wait. lock fails only if ctx ends first.
func (t *volumeLocks) lock(ctx context.Context, v ids.Volume) (end func(), err error) {
	for {
		other, end := t.tryLock(v)
		if end != nil {
			return end, nil
		}
		select {
		case <-other:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// tryLock locks a volume, or returns a channel that is closed when another call has unlocked it.
func (t *volumeLocks) tryLock(v ids.Volume) (other <-chan struct{}, end func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if ends, taken := t.released[v]; taken {
		return ends, nil
	}
	if t.released == nil {
		t.released = map[ids.Volume]chan struct{}{}
	}
	ends := make(chan struct{})
	t.released[v] = ends
	return nil, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.released, v)
		close(ends)
	}
}

// lockExport locks the export of the volume with this name or id.
func (b *Backend) lockExport(ctx context.Context, volume string) (end func(), err error) {
	v, _ := b.VolumeNamed(volume) // the caller reports an unknown volume itself
	return b.exportLocks.lock(ctx, v.ID)
}
