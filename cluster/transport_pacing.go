package cluster

import (
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Raft sends up to 64 entries at once and allows half a second for them. Each entry may contain hundreds of a share's
// operations, so on a slow link the batch times out, and Raft would resend the same batch for ever. So this file limits
// each batch to what the link can carry in that time. It extends the time if a single entry, or a snapshot, still needs
// longer. Heartbeats and votes are not affected.

const (
	minBatch         = 8 << 10 // the size limit of a batch never falls below this many bytes
	maxBatch         = 8 << 20 // a size limit that grows to this many bytes is lifted
	maxTimeoutFactor = 64      // the timeout is extended to at most this many times the transport's timeout
)

// linkPacer has the batch size limit and the timeout for Raft's requests to one node. Both adapt to the link's speed.
type linkPacer struct {
	mu      sync.Mutex // guards the fields below
	batch   int        // largest batch of entries in bytes; 0 means no limit
	stretch int        // the timeout is multiplied by this; 0 means 1

	// The counter ended says how many requests have failed because an idle connection had ended; see
	// transport_idle_conns.go.
	ended atomic.Int64

	catchUp catchUp
}

// entryBytes returns the size of an entry for the batch limit, including its overhead.
func entryBytes(l *raft.Log) int { return len(l.Data) + len(l.Extensions) + 64 }

func batchBytes(logs []*raft.Log) (n int) {
	for _, l := range logs {
		n += entryBytes(l)
	}
	return n
}

// limitBatch shortens a request to the entries that may be sent at once, which is at least one. Raft reads the request
// again afterwards and continues after its last entry.
func (p *linkPacer) limitBatch(a *raft.AppendEntriesRequest) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.batch == 0 {
		return
	}
	limit := p.batch
	for i, l := range a.Entries {
		if limit -= entryBytes(l); limit < 0 && i > 0 {
			a.Entries = a.Entries[:i]
			return
		}
	}
}

// recordSuccess raises the batch limit, and shortens an extended timeout, after a request that has needed less than
// half of the transport's timeout. logs has the request's entries, and the parameter took is its duration.
func (p *linkPacer) recordSuccess(logs []*raft.Log, took, timeout time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if took >= timeout/2 {
		return
	}
	p.stretch /= 2
	if p.batch == 0 || 2*batchBytes(logs) < p.batch {
		return
	}
	if took < timeout/4 {
		p.batch *= 2
		// A slower request raises the limit by only a quarter, because twice the batch might time out.
	} else {
		p.batch += p.batch / 4
	}
	if p.batch >= maxBatch {
		p.batch = 0
	}
}

// recordTimeout adapts the pacer after a request has timed out. logs has the request's entries, and is empty for a
// snapshot. If there were several entries, the size limit of a batch shrinks.
//
// A single entry or a snapshot cannot be split. The parameter heard then says whether the other node has answered
// anything meanwhile. If it has, the link is slow, and the timeout grows. If not, the node is offline, and the timeout
// is reset, so that the node gets the log soon after it is back.
func (p *linkPacer) recordTimeout(logs []*raft.Log, heard bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case len(logs) > 1:
		p.batch = max(minBatch, batchBytes(logs)/4)
	case heard:
		p.stretch = min(maxTimeoutFactor, max(2, 2*p.stretch))
	default:
		p.stretch = 0
	}
}

// timeout returns the extended timeout for the transport's timeout d.
func (p *linkPacer) timeout(d time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return d * time.Duration(max(1, p.stretch))
}

// pacedConn is a connection for entries and snapshots. It extends the deadlines that the transport sets.
type pacedConn struct {
	net.Conn
	pace *linkPacer
}

func (c pacedConn) stretched(t time.Time) time.Time {
	if t.IsZero() {
		return t
	}
	now := time.Now()
	return now.Add(c.pace.timeout(t.Sub(now)))
}

func (c pacedConn) SetDeadline(t time.Time) error     { return c.Conn.SetDeadline(c.stretched(t)) }
func (c pacedConn) SetReadDeadline(t time.Time) error { return c.Conn.SetReadDeadline(c.stretched(t)) }
func (c pacedConn) SetWriteDeadline(t time.Time) error {
	return c.Conn.SetWriteDeadline(c.stretched(t))
}

// linkPacers has the linkPacer for each other node.
type linkPacers struct {
	mu sync.Mutex // guards the map below
	of map[raft.ServerID]*linkPacer
}

func (p *linkPacers) to(id raft.ServerID) *linkPacer {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.of[id] == nil {
		if len(p.of) >= maxSeen { // new identities are rare
			clear(p.of)
		}
		p.of[id] = &linkPacer{}
	}
	return p.of[id]
}

func newLinkPacers() *linkPacers { return &linkPacers{of: map[raft.ServerID]*linkPacer{}} }

// logConnSuffix is a suffix of the address for connections that carry entries and snapshots. Heartbeats and votes use
// other connections.
const logConnSuffix = "#log"

// pacedLayer dials Raft's connections. It wraps those for entries and snapshots, whose address ends in logConnSuffix,
// into a pacedConn, and those for snapshots also into a snapshotConn.
type pacedLayer struct {
	raft.StreamLayer
	paces *linkPacers
}

func (l pacedLayer) Dial(server raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	addr, log := strings.CutSuffix(string(server), logConnSuffix)
	addr, isSnapshot := strings.CutSuffix(addr, snapshotConnSuffix)
	conn, err := l.StreamLayer.Dial(raft.ServerAddress(addr), timeout)
	if err != nil {
		return nil, err
	}
	id, _, _ := strings.Cut(addr, "@")
	p := l.paces.to(raft.ServerID(id))
	conn = &pooledConn{Conn: conn, ended: &p.ended}
	if log {
		conn = pacedConn{conn, p}
	}
	if isSnapshot {
		conn = &snapshotConn{Conn: conn}
	}
	return conn, nil
}
