package mirror

import (
	"slices"
	"time"
)

// suspectNotices sums up what became of suspect blocks. Each write that a crash has interrupted may leave some, and an
// event for each would displace all others.
type suspectNotices struct {
	list  []Notice      // one for each code and node
	since time.Duration // when the first of them was collected
}

// maxNoticeDelay is how long a notice waits for further blocks while copies go on.
const maxNoticeDelay = 10 * time.Second

// collectNotice adds a notice to those that are reported together.
func (c *Core) collectNotice(n Notice) {
	s := &c.suspectNotices
	if len(s.list) == 0 {
		s.since = c.now
	}

	i := slices.IndexFunc(s.list, func(x Notice) bool { return x.Code == n.Code && x.Node == n.Node })
	if i < 0 {
		s.list = append(s.list, n)
		return
	}

	s.list[i].Off = min(s.list[i].Off, n.Off)
	s.list[i].Len += n.Len
}

// pumpSuspectNotices reports the collected notices when the copies have ended, or have gone on for long.
func (c *Core) pumpSuspectNotices() {
	s := &c.suspectNotices
	if len(s.list) == 0 {
		return
	}

	isCopying := c.copying > 0 || c.rs != nil && c.rs.phase <= scanning
	if !isCopying || c.now-s.since >= maxNoticeDelay {
		c.reportSuspectNotices()
	}
}

func (c *Core) reportSuspectNotices() {
	for _, n := range c.suspectNotices.list {
		c.report(n)
	}

	c.suspectNotices.list = nil
}
