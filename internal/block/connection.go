package block

import "sync/atomic"

// Connection names the connection of a host by which a request has come; 0 names none. Only the connection that has
// written last may read from a lease (invariant 11, no stale answers).
type Connection uint64

var connections atomic.Uint64

// NewConnection returns a name that no other connection of this process has had.
func NewConnection() Connection { return Connection(connections.Add(1)) }
