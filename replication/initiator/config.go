package initiator

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/pmsapp/pmsapp/internal/ioloop"
	"github.com/pmsapp/pmsapp/internal/iscsi"
)

// Timeouts are the timeouts of a path (INVARIANTS.md, "Timeouts"). 0 switches a timeout off; Login and Logout
// cannot be 0.
type Timeouts struct {
	Login        time.Duration // how long connecting and logging in may take together
	Logout       time.Duration // how long to wait for the response to a logout
	NoopInterval time.Duration // a path is probed when nothing has arrived for this time
	NoopTimeout  time.Duration // the path is dead when the probe has no response after this time
	Recovery     time.Duration // a path with commands under way is dead when nothing has arrived for this time
	// Command is for a target whose disk may hang while the target still answers. The path is dead when the target has
	// had a command for this time and has sent nothing for it, neither data nor a request for data. It is also dead
	// when commands wait to be sent and the target's command window has stayed closed for this time. Commands with
	// NoTimeout are exempt. The timeout restarts whenever Session.Progressed reports that the target has made progress.
	Command time.Duration
}

// HostTimeouts returns ESXi's defaults.
func HostTimeouts() Timeouts {
	return Timeouts{Login: 5 * time.Second, Logout: 15 * time.Second, NoopInterval: 15 * time.Second,
		NoopTimeout: 10 * time.Second, Recovery: 10 * time.Second}
}

// PeerTimeouts returns the defaults between nodes. They are short, so that a failover takes only seconds.
func PeerTimeouts() Timeouts {
	return Timeouts{Login: 2 * time.Second, Logout: 5 * time.Second, NoopInterval: time.Second,
		NoopTimeout: 2 * time.Second, Recovery: 3 * time.Second}
}

// Config configures a session.
type Config struct {
	Portal    string // host:port of the target
	Initiator string // the iSCSI name of this end
	Target    string // the iSCSI name of the target
	Alias     string
	ISID      iscsi.ISID // identifies the initiator port, together with Initiator; random if zero
	// Own holds the CHAP credentials of this end, and Peer those of the target. If a name is empty, that end does not
	// authenticate.
	Own, Peer iscsi.Credentials
	Vendor    []iscsi.Pair      // vendor keys to send at login
	Wish      iscsi.Preferences // iscsi.DefaultPreferences if zero; MaxR2T at most 16
	Timeouts  Timeouts          // HostTimeouts if zero
	// CurrentTimeouts returns the current Timeouts, or is nil. The session calls it repeatedly, at least once in each
	// NoopInterval. It must not block.
	CurrentTimeouts func() Timeouts
	// OnLate, if not nil, is called repeatedly while a command has waited for more than a third of Timeouts.Command.
	// The caller can then find out whether the target makes progress, and call Session.Progressed. OnLate must not
	// block, or use the session.
	OnLate func()
	Queue  int          // how many commands may be under way or waiting; 1024 if 0
	Log    *slog.Logger // slog.Default if nil
	// Dial makes the TCP connection. The default is a net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Loops serve the session while its commands are small, if the connection is an ioloop.Source. It may be nil.
	Loops *ioloop.Group
}

const (
	maxQueue = 1 << 16
	maxR2T   = 16
)

var errConfig = errors.New("invalid configuration")

// withDefaults replaces zero fields by their defaults, and checks the others.
func (c Config) withDefaults() (Config, error) {
	if c.Wish == (iscsi.Preferences{}) {
		c.Wish = iscsi.DefaultPreferences()
	}
	if c.ISID == (iscsi.ISID{}) {
		c.ISID[0] = 0x80 // the type for random values (RFC 7143, 11.12.5)
		rand.Read(c.ISID[1:])
	}
	if c.Timeouts == (Timeouts{}) {
		c.Timeouts = HostTimeouts()
	}
	if c.Queue == 0 {
		c.Queue = 1024
	}
	if c.Log == nil {
		c.Log = slog.Default()
	}
	if c.Dial == nil {
		c.Dial = (&net.Dialer{}).DialContext
	}
	t := c.Timeouts
	switch {
	case c.Queue < 1 || c.Queue > maxQueue:
		return c, fmt.Errorf("a queue cannot have %d commands: %w", c.Queue, errConfig)
	case c.Wish.MaxR2T < 1 || c.Wish.MaxR2T > maxR2T:
		return c, fmt.Errorf("MaxOutstandingR2T cannot be %d: %w", c.Wish.MaxR2T, errConfig)
	case t.Login <= 0 || t.Logout <= 0 || t.NoopInterval < 0 || t.NoopTimeout < 0 || t.Recovery < 0 || t.Command < 0:
		return c, fmt.Errorf("a timeout is negative, or the login or logout timeout is 0: %w", errConfig)
	case t.NoopInterval > 0 && t.NoopTimeout == 0:
		return c, fmt.Errorf("a noop interval needs a noop timeout: %w", errConfig)
	}
	return c, nil
}
