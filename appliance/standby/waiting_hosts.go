package standby

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/site"
)

const (
	// waitingFor is for how long a host counts as waiting after it has tried to reach a suspended export.
	waitingFor      = 2 * time.Minute
	maxWaitingHosts = 64
)

// WaitingHosts remembers which hosts have tried to reach a suspended export at one node. Their guests may have hung
// since a failover. The zero value is ready, and its methods are safe for concurrent use.
type WaitingHosts struct {
	mu   sync.Mutex           // guards last
	last map[string]time.Time // by the name or the address of the host
}

// Note records an attempt. If the list is full, the host replaces the one whose last attempt is the oldest.
func (w *WaitingHosts) Note(host string, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.last == nil {
		w.last = map[string]time.Time{}
	}

	w.last[site.PlainText(host, 300)] = now
	if len(w.last) > maxWaitingHosts {
		delete(w.last, slices.MinFunc(slices.Collect(maps.Keys(w.last)), func(a, b string) int {
			return w.last[a].Compare(w.last[b])
		}))
	}
}

// Recent returns the hosts that have made an attempt in the last two minutes, sorted.
func (w *WaitingHosts) Recent(now time.Time) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.last, func(_ string, at time.Time) bool { return now.Sub(at) > waitingFor })
	return slices.Sorted(maps.Keys(w.last))
}
