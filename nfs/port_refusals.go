package nfs

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// A client whose source port is refused sees only "permission denied". So the server remembers such refusals, and the
// status can explain them.

const (
	// maxPortRefusals bounds the table. While it is full, further clients are not recorded.
	maxPortRefusals = 256
	// portRefusalLifetime is how long a refusal is remembered.
	portRefusalLifetime = 30 * time.Minute
)

// PortRefusal says that a client was refused a share only because it called from a port of 1024 or above.
type PortRefusal struct {
	Share  ids.Volume
	Client netip.Addr
}

// portRefusals has the time of each client's last refusal. It is safe for concurrent use.
type portRefusals struct {
	mu   sync.Mutex // guards last
	last map[PortRefusal]time.Time
}

func (p *portRefusals) add(r PortRefusal, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.last == nil {
		p.last = map[PortRefusal]time.Time{}
	}

	if len(p.last) >= maxPortRefusals {
		p.expire(now)
	}

	if _, isKnown := p.last[r]; isKnown || len(p.last) < maxPortRefusals {
		p.last[r] = now
	}
}

// forget is called when the client has mounted the share after all.
func (p *portRefusals) forget(r PortRefusal) {
	p.mu.Lock()
	defer p.mu.Unlock()

	delete(p.last, r)
}

// expire drops old refusals. The caller holds mu.
func (p *portRefusals) expire(now time.Time) {
	maps.DeleteFunc(p.last, func(_ PortRefusal, at time.Time) bool { return now.Sub(at) > portRefusalLifetime })
}

// PortRefusals returns the recent refusals of clients that have not mounted the share since, sorted by client.
func (s *Server) PortRefusals() []PortRefusal {
	p := &s.portRefusals
	p.mu.Lock()
	defer p.mu.Unlock()

	p.expire(time.Now())

	return slices.SortedFunc(maps.Keys(p.last), func(a, b PortRefusal) int { return a.Client.Compare(b.Client) })
}
