package sendbuffer

import (
	"net"
	"time"
)

// meteredLimit is a Limit with a clock of its own. While it is off, it looks at the clock and the buffer only after
// enough bytes for a backlog. So most small responses cost neither a clock read nor a system call.
type meteredLimit struct {
	Limit
	began    time.Time
	now      time.Duration // when it was last adjusted
	bytes    int           // of data since then
	isShared bool          // several users have sent since then
}

func meter(c net.Conn) meteredLimit { return meteredLimit{Limit: For(c), began: time.Now()} }

// note counts new data, and adjusts the limit if that is due. It always is while the sender has earlier data queued.
func (m *meteredLimit) note(bytes int, isShared, hasQueue bool) {
	m.bytes, m.isShared = m.bytes+bytes, m.isShared || isShared
	if m.bytes < minBacklog && !hasQueue && !m.IsOn() {
		return
	}

	m.now = time.Since(m.began)
	if m.isShared {
		m.NoteShared(m.now)
	}
	m.Adjust(m.now)
	m.bytes, m.isShared = 0, false
}
