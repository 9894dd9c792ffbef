package cluster

import (
	"net"
	"time"
)

// snapshotConnSuffix comes before logConnSuffix in the address of a connection that carries one snapshot.
const snapshotConnSuffix = "#snapshot"

// snapshotConn is the connection for one snapshot. Raft sets one deadline for the whole transfer, by its size. A small
// machine that stores the snapshot more slowly would have to begin again and again. So that time counts from the last
// write that has succeeded. Only one goroutine uses the connection.
type snapshotConn struct {
	net.Conn
	timeout time.Duration // what Raft has allowed for the transfer; 0 means no limit
}

func (c *snapshotConn) SetDeadline(t time.Time) error {
	if c.timeout = 0; !t.IsZero() {
		c.timeout = time.Until(t)
	}
	return c.Conn.SetDeadline(t)
}

func (c *snapshotConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if err == nil && c.timeout > 0 {
		err = c.Conn.SetDeadline(time.Now().Add(c.timeout))
	}
	return n, err
}
