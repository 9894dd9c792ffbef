package cluster

import (
	"sync"
	"time"
)

// holdDownTime is how long no leader exits early after one has exited because of its disk. This keeps the leadership
// from flapping under load. Hosts read only from the leader's disk, so a load that overwhelms that disk would also
// overwhelm the next leader's, and that leader would exit just as soon.
const holdDownTime = 10 * time.Minute

// holdDown infers that a leader has exited because of its disk: it has asked for a test write, and a new term has
// followed. A slow write that ends in time therefore does not delay the reaction to a later fault.
type holdDown struct {
	mu     sync.Mutex // guards the fields below
	probed time.Time  // when a leader has last asked this node for a test write
	term   uint64     // Raft's term at the last call of noteTerm
	until  time.Time  // the end of the hold-down
}

func (h *holdDown) noteProbe() {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.probed = time.Now()
}

// noteTerm begins the hold-down if the term has changed, and the last test write is at most maxAge old.
func (h *holdDown) noteTerm(term uint64, maxAge time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if term != h.term && time.Since(h.probed) <= maxAge {
		h.until = time.Now().Add(holdDownTime)
	}

	h.term = term
}

// extend makes the hold-down last for at least d from now.
func (h *holdDown) extend(d time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if until := time.Now().Add(d); until.After(h.until) {
		h.until = until
	}
}

// remaining returns how much longer the hold-down lasts, or 0 if there is none.
func (h *holdDown) remaining() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()

	return max(time.Until(h.until), 0)
}
