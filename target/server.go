package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/internal/accept"
	"github.com/pmsapp/pmsapp/internal/iscsi"
)

// ErrClosed is returned by Serve after Shutdown.
var ErrClosed = errors.New("target: the server is shut down")

// sessionKey identifies an initiator port and the target portal group that it uses. A second login with the same port
// reinstates the session (RFC 7143 6.3.5).
type sessionKey struct {
	initiator, target string // in lower case, because iSCSI names are case-insensitive (RFC 7143 4.2.7.2)
	isid              iscsi.ISID
	group             uint16
}

// Server serves targets on any number of listeners.
//
// mu guards the fields below it. Each connection is in the map conns. Once it has logged in, its session is in the maps
// sessions and tsihs, and also in the map ports unless it is a discovery session.
type Server struct {
	cfg    Config
	log    *slog.Logger
	tuned  atomic.Pointer[tunablesSnapshot]
	budget *memoryBudget
	clock  atomic.Int64 // nanoseconds from begin to the watchdog's last tick: a cheap clock
	// lastShort is the clock at the latest SCSI command of up to ioloop.MaxSmall bytes, in any session.
	lastShort atomic.Int64
	begin     time.Time // when the server was made
	dropped   droppedSessions
	accepted  chan struct{} // wakes the watchdog for the first connection; capacity 1

	mu        sync.Mutex
	listeners map[net.Listener]struct{}
	conns     map[net.Conn]*acceptedConn // every accepted connection
	sessions  map[*session]struct{}
	// peerSessions has those of the sessions that belong to other nodes (Config.IsPeerTarget).
	peerSessions map[*session]struct{}
	// ports has the sessions by initiator port and target, to find the session that a login reinstates.
	ports map[sessionKey]*session
	// floatingSessions has the sessions with OpenResult.Floating, by target. Its slices are never changed in place.
	floatingSessions map[string][]*session
	tsihs            map[uint16]*session      // by target session identifying handle
	nextTSIH         uint16                   // the TSIH that was given last
	refused          loggedRefusals           // when refusals were last logged
	retryTimeouts    map[netip.Addr]time.Time // when a login from the address last waited without success
	closed           bool
	quit             chan struct{}  // closed by Shutdown; ends the watchdog
	work             sync.WaitGroup // the goroutines for which Shutdown waits
}

// New returns a Server. It accepts connections only when Serve is called.
func New(cfg Config) (*Server, error) {
	cfg.Limits = cfg.Limits.withDefaults()
	if cfg.Group == 0 {
		cfg.Group = 1
	}
	if cfg.Tunables == (Tunables{}) {
		cfg.Tunables = DefaultTunables()
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Provider == nil {
		return nil, fmt.Errorf("%w: no provider", ErrConfig)
	}
	if err := cfg.Limits.Validate(); err != nil {
		return nil, err
	}
	s := &Server{cfg: cfg, log: cfg.Log, budget: newMemoryBudget(cfg.Limits), begin: time.Now(),
		quit: make(chan struct{}), accepted: make(chan struct{}, 1),
		listeners: map[net.Listener]struct{}{}, conns: map[net.Conn]*acceptedConn{}, sessions: map[*session]struct{}{},
		ports: map[sessionKey]*session{}, tsihs: map[uint16]*session{}, refused: loggedRefusals{},
		retryTimeouts:    map[netip.Addr]time.Time{},
		peerSessions:     map[*session]struct{}{},
		floatingSessions: map[string][]*session{}}
	if err := s.Tune(cfg.Tunables, nil); err != nil {
		return nil, err
	}
	s.work.Add(1)
	go s.runWatchdog()
	return s, nil
}

// Serve accepts connections on l until l is closed or the server is shut down, which also closes l. It always returns
// an error: ErrClosed after Shutdown, net.ErrClosed if somebody else has closed l.
func (s *Server) Serve(l net.Listener) error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		l.Close()
		return ErrClosed
	}
	s.listeners[l] = struct{}{}
	s.work.Add(1)
	s.mu.Unlock()
	defer s.work.Done()
	defer func() {
		s.mu.Lock()
		delete(s.listeners, l)
		s.mu.Unlock()
		l.Close()
	}()
	err := accept.Loop(l, s.log, s.quit, s.startConn)
	if s.isClosed() {
		return ErrClosed
	}
	return err
}

func (s *Server) isClosed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed
}

func (s *Server) hasConns() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	return len(s.conns) > 0
}

// startConn starts the goroutine that serves a new connection, unless there are too many connections.
func (s *Server) startConn(c net.Conn) {
	s.mu.Lock()
	from := addrPort(c.RemoteAddr()).Addr()
	closed := s.closed
	if closed || len(s.conns) >= s.cfg.Connections && !s.evictPendingLogin() {
		s.mu.Unlock()
		c.Close()
		if closed {
			return
		}
		r := limitRefusal("%d connections", s.cfg.Connections)
		s.log.Warn("connection refused", "remote", c.RemoteAddr().String(), "err", r)
		if s.cfg.Refused != nil {
			s.cfg.Refused(Login{Remote: addrPort(c.RemoteAddr())}, r)
		}
		return
	}
	if len(s.conns) == 0 && len(s.accepted) == 0 {
		s.clock.Store(int64(time.Since(s.begin))) // It has stood still while the watchdog slept.
		s.accepted <- struct{}{}                  // Nobody sends without mu, so there is room.
	}

	s.conns[c] = &acceptedConn{from: from, since: time.Now()}
	s.work.Add(1)
	s.mu.Unlock()
	go s.serveConn(c)
}

// closeConn closes a connection and forgets it.
func (s *Server) closeConn(c net.Conn) {
	c.Close()
	s.mu.Lock()
	delete(s.conns, c)
	s.mu.Unlock()
	s.work.Done()
}

// acceptedConn is an accepted connection.
type acceptedConn struct {
	from     netip.Addr
	since    time.Time
	loggedIn bool // it has logged in, or evictPendingLogin has closed it
}

// evictPendingLogin closes a connection that has not logged in, so that a new one can be accepted. It finds the source
// address with the most pending logins, and closes the oldest of them. So a client that opens many silent connections
// evicts only its own. It returns false if it has closed no connection. Called with mu.
func (s *Server) evictPendingLogin() bool {
	if len(s.conns) >= 2*s.cfg.Connections {
		return false // The connections that were closed have not been removed yet.
	}
	many := map[netip.Addr]int{}
	for _, g := range s.conns {
		if !g.loggedIn {
			many[g.from]++
		}
	}
	var victim net.Conn
	var v *acceptedConn
	for c, g := range s.conns {
		if !g.loggedIn && (v == nil || many[g.from] > many[v.from] || many[g.from] == many[v.from] &&
			g.since.Before(v.since)) {
			victim, v = c, g
		}
	}
	if v == nil {
		return false
	}
	v.loggedIn = true
	victim.Close()
	return true
}

// EndLogins closes the connections to an address that have not logged in, after this machine has lost that address.
// Responses can no longer reach their initiators, which will log in again. If one of the old logins continued, it could
// reinstate, and so end, the initiator's new session.
func (s *Server) EndLogins(at netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c, g := range s.conns {
		if !g.loggedIn && addrPort(c.LocalAddr()).Addr() == at {
			c.Close()
		}
	}
}

// serveConn handles the login of a connection, and then runs its session, or its relay to another node, until that
// ends.
func (s *Server) serveConn(c net.Conn) {
	l := &pendingLogin{srv: s, conn: c}
	se, err := l.run()
	if l.relay != nil {
		l.relay.run(l)
		s.closeConn(c)
		return
	}
	if err != nil {
		if s.cfg.Refused != nil && l.login.Initiator != "" {
			s.cfg.Refused(l.login, err)
		}
		// The initiator gets its response only now. If it got it earlier, its next login could arrive before this
		// failure has been counted.
		if l.refusalResponse != nil && l.isRefusalFinal() {
			err = errors.Join(err, l.send(*l.refusalResponse))
		}
		level := slog.LevelInfo
		s.mu.Lock()
		repeat := s.refused.isRecent(l.login, err, time.Now())
		s.mu.Unlock()
		// An EOF before any initiator name means that somebody has only checked whether the port is open.
		if repeat || l.login.Initiator == "" && errors.Is(err, io.EOF) || isQuiet(err) {
			level = slog.LevelDebug
		}
		s.log.Log(context.Background(), level, "login failed", "remote", c.RemoteAddr().String(), "initiator",
			l.login.Initiator,
			"target", l.login.Target, "err", err)
		s.closeConn(c)
		return
	}
	s.log.Info("session begins", "remote", c.RemoteAddr().String(), "initiator", l.login.Initiator,
		"target", l.login.Target, "tsih", se.tsih)
	cause := se.run(l)
	s.log.Info("session ended", "remote", c.RemoteAddr().String(), "initiator", se.login.Initiator,
		"target", se.login.Target, "tsih", se.tsih, "cause", cause)
	s.closeConn(c)
}

// markLoggedIn records that a login has succeeded, before the initiator gets the response: evictPendingLogin no longer
// closes the connection.
func (s *Server) markLoggedIn(l *pendingLogin) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if g := s.conns[l.conn]; g != nil {
		g.loggedIn = true
	}
	if !l.login.Discovery {
		delete(s.retryTimeouts, l.login.Remote.Addr())
	}
}

// Shutdown stops accepting connections, asks the initiators to log out, and ends the remaining sessions when ctx is
// done or after their LogoutTimeout. It returns when all goroutines of the server have ended. If ctx was done before
// all initiators had logged out or timed out, it returns the cause of ctx.
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	first := !s.closed
	s.closed = true
	for l := range s.listeners {
		l.Close()
	}
	all := s.matchingSessions(func(*session) bool { return true })
	in := make(map[net.Conn]bool, len(all))
	for _, se := range all {
		in[se.conn] = se.opened.Load()
	}
	for c := range s.conns {
		if !in[c] {
			c.Close()
		}
	}
	s.mu.Unlock()
	if first {
		close(s.quit)
	}
	began := time.Now()
	for _, se := range all {
		se.requestLogout(se.tunables().LogoutTimeout)
	}
	slices.SortFunc(all, func(a, b *session) int {
		return cmp.Compare(a.tunables().LogoutTimeout, b.tunables().LogoutTimeout)
	})
	timer := time.NewTimer(0)
	defer timer.Stop()
	var err error
wait:
	for _, se := range all {
		timer.Reset(time.Until(began.Add(se.tunables().LogoutTimeout)))
		select {
		case <-se.gone:
		case <-timer.C:
			se.drop(ErrShutdown)
		case <-ctx.Done():
			err = context.Cause(ctx)
			break wait
		}
	}
	for _, se := range all {
		se.drop(ErrShutdown)
	}
	s.work.Wait()
	return err
}

// matchingSessions returns the sessions for which match returns true. Called with mu.
func (s *Server) matchingSessions(match func(*session) bool) (all []*session) {
	for se := range s.sessions {
		if match(se) {
			all = append(all, se)
		}
	}
	return all
}

// SessionInfo describes a session, for admins.
type SessionInfo struct {
	Login Login
	TSIH  uint16
	Since time.Time
	Nexus Nexus // nil for discovery
	// Params were negotiated at login, Tasks is the number of commands in flight, and Waits says what they wait for.
	Params iscsi.Params
	Tasks  int
	Waits  WaitCounts
}

func (s *session) info() SessionInfo {
	s.mu.Lock()
	n, w := len(s.tasks), s.countWaits()
	s.mu.Unlock()
	return SessionInfo{Login: s.login, TSIH: s.tsih, Since: s.since, Nexus: s.nexus, Params: s.params, Tasks: n,
		Waits: w}
}

// Sessions returns the sessions whose login was accepted and which have not ended or logged out.
func (s *Server) Sessions() []SessionInfo {
	s.mu.Lock()
	all := s.matchingSessions(func(se *session) bool { return se.opened.Load() && !se.ended.Load() })
	s.mu.Unlock()
	infos := make([]SessionInfo, len(all))
	for i, se := range all {
		infos[i] = se.info()
	}
	return infos
}
