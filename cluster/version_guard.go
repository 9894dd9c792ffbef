package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file makes sure that a program never gets a log entry or a state that it is too old to read. See
// internal/catalog/DESIGN.md.

// ErrTooOld is returned to a node whose program is older than the catalog version to which the cluster's upgrade was
// finished.
var ErrTooOld = errors.New("the program of this node is too old: " +
	"the cluster's upgrade to a newer release was finished; install that")

// protocolPrefix and a catalog version form a protocol name. With these names nodes tell each other in the TLS
// handshake (ALPN) which versions they know. Programs up to version catalog.BaseVersion send no such names and ignore
// ours.
const protocolPrefix = "pmsapp commands "

func protocols() (all []string) {
	for v := catalog.Version; v > catalog.BaseVersion; v-- {
		all = append(all, protocolPrefix+strconv.Itoa(v))
	}
	return all
}

// peerVersion returns the newest catalog version that both this node and the one at the other end know.
func peerVersion(c net.Conn) int {
	if s, ok := c.(*stream); ok {
		c = s.Conn
	}
	if t, ok := c.(*tls.Conn); ok {
		name, _ := strings.CutPrefix(t.ConnectionState().NegotiatedProtocol, protocolPrefix)
		if v, err := strconv.Atoi(name); err == nil {
			return v
		}
	}
	return catalog.BaseVersion
}

// minVersion returns the catalog version that a program must know to read this node's log and state.
func (c *Cluster) minVersion() int { return max(c.store.minVersion(), c.State().Upgraded) }

// versionGuardConn is a Raft connection to a program that does not know the newest catalog version.
type versionGuardConn struct {
	net.Conn
	knows int        // the newest version that the other program knows
	needs func() int // Cluster.minVersion
}

// guardVersion returns conn if the other program knows all versions. Otherwise it returns a connection that refuses to
// send as soon as the log has an entry that the other program cannot read.
func (c *Cluster) guardVersion(conn net.Conn) net.Conn {
	if v := peerVersion(conn); v < catalog.Version {
		return versionGuardConn{conn, v, c.minVersion}
	}
	return conn
}

// Write implements net.Conn. An entry that is too new for the peer cannot slip past its check: Raft reads each entry
// from the store before it sends it, and storing the entry has already raised the store's minVersion.
func (c versionGuardConn) Write(b []byte) (int, error) {
	if n := c.needs(); n > c.knows {
		return 0, fmt.Errorf("the other node's program knows version %d, and this entry needs %d: %w", c.knows, n,
			ErrTooOld)
	}
	return c.Conn.Write(b)
}

// refuseIfTooOld returns a function that refuses all calls, if the caller's program is older than the catalog version
// to which the cluster was upgraded. Otherwise it returns nil. For a join request the error is also an ErrToken, so
// that the machine does not try again.
func (c *Cluster) refuseIfTooOld(conn net.Conn, from ids.Node) func(method string) Handler {
	if c.State().Upgraded <= peerVersion(conn) {
		return nil
	}
	// Such a node calls four times a second, so this is logged at most once a minute.
	if now, last := time.Now().Unix(), c.refusedOld.Load(); now-last >= 60 && c.refusedOld.CompareAndSwap(last, now) {
		c.log.Error("a node runs an older release than the cluster's upgrade was finished for; it takes no part "+
			"until it has a newer one",
			"node", cmp.Or(c.State().Nodes[from].Name, "one that wants to join"), "remote", conn.RemoteAddr().String())
	}
	return func(method string) Handler {
		return func(context.Context, ids.Node, json.RawMessage) (any, error) {
			if method == string(joinMethod) {
				return nil, fmt.Errorf("%w: %w", ErrToken, ErrTooOld)
			}
			return nil, ErrTooOld
		}
	}
}

// sealedEntries describes the sealed entries of a store's log, which are those that older programs cannot read.
type sealedEntries struct {
	version int    // the newest version that an entry needs; 0 if there is no such entry
	first   uint64 // the index of the first entry that needs this version
}

// noteSealed records in s.sealed which catalog version a program needs to read the entry l. The entry is in the log, or
// is about to be written there.
func (s *store) noteSealed(l *raft.Log) {
	v := entryMinVersion(l)
	if v == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if v > s.sealed.version || v == s.sealed.version && l.Index < s.sealed.first {
		s.sealed = sealedEntries{v, l.Index}
	}
}

// trimSealed is called after the log entries lo to hi were removed, because another leader has replaced them or a
// snapshot covers them. It resets s.sealed if they included the first entry that needs the recorded catalog version.
func (s *store) trimSealed(lo, hi uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if lo <= s.sealed.first && s.sealed.first <= hi {
		s.sealed = sealedEntries{}
	}
}

func (s *store) minVersion() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sealed.version
}

// entryMinVersion returns the catalog version that an entry needs, or 0 if all programs can read it.
func entryMinVersion(l *raft.Log) int {
	if l.Type != raft.LogCommand {
		return 0
	}
	return catalog.SealedVersion(l.Data)
}
