package api

import (
	"net"
	"time"
)

// deadPeerTimeout is how long a node's machine may leave packets unacknowledged before a client tries the next node. It
// does not limit how long a call takes: the machine's kernel acknowledges packets, however busy the node is.
const deadPeerTimeout = 5 * time.Second

// dialer returns a dialer whose connections quickly detect a machine that has lost power. With Linux's defaults,
// connect would wait for two minutes, and an established connection for a quarter of an hour. Dialer.Timeout is not
// set, because it would also limit the DNS lookup.
func dialer() *net.Dialer {
	return &net.Dialer{KeepAlive: deadPeerTimeout, Control: limitUnacknowledged}
}

// siteDialer returns a dialer for the line to another site, which may be silent for many seconds and then go on.
func siteDialer() *net.Dialer {
	return &net.Dialer{Timeout: 10 * time.Second, KeepAlive: 15 * time.Second}
}
