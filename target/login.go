package target

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/sendbuffer"
)

// pendingLogin is a connection whose login is in progress.
type pendingLogin struct {
	srv             *Server
	conn            net.Conn
	reader          *iscsi.Reader
	writer          *iscsi.Writer
	negotiation     *iscsi.TargetLogin // the protocol's part of the login, without I/O
	login           Login              // what the initiator has sent so far
	credentials     iscsi.Auth         // what the provider has asked it to prove
	refusal         *Refusal           // why the provider refused the login; nil if it did not
	refusalResponse *iscsi.LoginPDU    // the response with a refusal, which is still to be sent; nil if there is none
	began           time.Time
	limit           time.Duration // how long the login may take, counted from began
	deadline        time.Time
	// retryUntil is the time until which the server asks the Provider again after a temporary refusal.
	retryUntil time.Time

	firstRequests []iscsi.LoginPDU // the requests up to the one that completes the initiator's names
	relay         *relay           // not nil: another node carries the login out

	last   iscsi.BHS // the last login request
	window int       // the session's command window, once the session exists
	statSN uint32    // the StatSN of the next response
}

// run reads and answers the Login Requests of a connection. On success it returns a session that is registered and has
// a nexus; the last Login Response has then been sent. If the login is relayed to another node, run sets l.relay, and
// the caller runs the relay. If the login fails, the caller first reports the failure, and then sends
// l.refusalResponse, if there is one.
func (l *pendingLogin) run() (*session, error) {
	cfg := &l.srv.cfg
	l.began = time.Now()
	l.reader, l.writer = iscsi.NewReader(l.conn), iscsi.NewWriter(l.conn)
	l.login.Portal, l.login.Remote = addrPort(l.conn.LocalAddr()), addrPort(l.conn.RemoteAddr())
	if from := l.login.Remote; cfg.LocalInitiatorAddr != nil && from.Addr() == l.login.Portal.Addr() {
		l.login.Remote = netip.AddrPortFrom(cfg.LocalInitiatorAddr(from.Addr()), from.Port())
	}
	l.setTimeLimit(l.srv.tuned.Load().all.LoginTimeout)
	l.login.Group = cfg.Group
	if cfg.GroupOf != nil {
		l.login.Group = cfg.GroupOf(l.login.Portal)
	}
	if err := l.acceptTLS(); err != nil {
		return nil, err
	}
	if err := l.acceptRelay(); err != nil {
		return nil, err
	}
	l.negotiation = iscsi.NewTargetLogin(iscsi.TargetLoginConfig{
		Preferences: proposedParams(cfg.Limits), PortalGroup: l.login.Group, Rand: rand.Reader, Auth: l.auth})
	for {
		h, err := l.reader.Next()
		if err != nil {
			return nil, err
		}
		if h.Opcode() != iscsi.OpLoginReq {
			return nil, fmt.Errorf("%w: a %s came before the login", ErrProtocol, h.Opcode())
		}
		if l.last.Opcode() != iscsi.OpLoginReq {
			l.login.ExpStatSN = h.ExpStatSN()
		}
		l.last = *h
		data := make([]byte, l.reader.Pending())
		if err := l.reader.ReadData(data); err != nil {
			return nil, err
		}
		if l.login.Initiator == "" && len(l.firstRequests) <= maxFirstRequests {
			l.firstRequests = append(l.firstRequests, iscsi.LoginPDU{BHS: l.last, Data: data})
		}
		pdu, step := l.negotiation.Request(&l.last, data)
		switch {
		case l.relay != nil:
			return nil, errRelayed
		case step == iscsi.LoginReady:
			return l.openSession()
		case step == iscsi.LoginFailed:
			if l.refusal != nil {
				return nil, l.refuse(l.refusal)
			}
			status := pdu.BHS.LoginStatus()
			l.refusalResponse = &pdu
			return nil, &Refusal{Status: status, Why: loginFailureHint(status)}
		}
		if err := l.send(pdu); err != nil {
			return nil, err
		}
	}
}

// setTimeLimit sets how long the login may take, counted from its beginning.
func (l *pendingLogin) setTimeLimit(limit time.Duration) {
	l.limit, l.deadline = limit, l.began.Add(limit)
	l.conn.SetDeadline(l.deadline)
	l.retryUntil = l.began.Add(l.srv.retryTimeFor(l.login.Remote.Addr(), limit))
}

// loginFailureHint returns a hint for the admin about the likely cause of a login status.
func loginFailureHint(s iscsi.LoginStatus) string {
	if s == iscsi.LoginAuthFailed {
		return "it did not prove who it is: its CHAP name or secret is missing or wrong, or is not that of this volume"
	}
	return "the initiator did not follow the iSCSI login protocol"
}

// proposedParams returns the parameters that this target proposes for a session. Time2Wait is how long an initiator
// waits after it has lost its connection; the larger value of both sides counts (RFC 7143 13.15). The target proposes
// zero, because the initiator has nothing to wait for: the target keeps no task after the connection is lost
// (Time2Retain is 0), and Server.register delays an early login until the tasks of the former session have ended.
func proposedParams(l Limits) iscsi.Preferences {
	return iscsi.Preferences{HeaderDigest: iscsi.DigestAny, DataDigest: iscsi.DigestAny, ImmediateData: true,
		MaxRecv: l.MaxRecv, MaxBurst: l.MaxBurst, FirstBurst: l.FirstBurst, MaxR2T: l.MaxR2T}
}

func addrPort(a net.Addr) netip.AddrPort {
	if t, ok := a.(*net.TCPAddr); ok {
		ap := t.AddrPort()
		return netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port())
	}
	return netip.AddrPort{}
}

// recordNames copies the initiator's name, alias and ISID, and the target's name, into the Login. If a LoginTimeout is
// configured for this initiator, it replaces the general one, and the time that the login has taken so far counts
// against it.
func (l *pendingLogin) recordNames(n iscsi.Names) {
	l.login.Discovery, l.login.Initiator, l.login.Alias = n.Discovery, n.Initiator, n.Alias
	l.login.Target, l.login.ISID, l.login.RequiresCHAP = n.Target, n.ISID, n.RequiresCHAP
	if own := l.srv.tuned.Load().of(strings.ToLower(n.Initiator)).LoginTimeout; own != l.limit {
		l.setTimeLimit(own)
	}
}

func (l *pendingLogin) auth(n iscsi.Names) (iscsi.Auth, iscsi.LoginStatus) {
	l.recordNames(n)
	var a iscsi.Auth
	err := l.retryWhileTemporary(nil, func() (err error) {
		if to := l.route(); to != nil {
			return l.connectRelay(to)
		}
		a, err = l.srv.cfg.Provider.Credentials(l.login)
		return err
	})
	if err == nil {
		// While the backlog is congested, or was recently, a new session may not send unsolicited data. Other nodes are
		// exempt, because they do their own flow control. They are recognised by the FirstBurstLength that the Provider
		// sets for them.
		a.OnlySolicited = a.FirstBurst == 0 && l.srv.budget.backlog.wasCongested(l.srv.clock.Load())
		l.credentials = a
		return a, iscsi.LoginOK
	}
	l.refusal = refusalOf(err)
	return iscsi.Auth{}, l.refusal.Status
}

func refusalOf(err error) *Refusal {
	if r, ok := errors.AsType[*Refusal](err); ok {
		return r
	}
	return &Refusal{Status: iscsi.LoginTargetError, Why: err.Error()}
}

// openSession registers the session, gets its nexus from the Provider, and sends the last Login Response. It is called
// after authentication and the negotiation of parameters have succeeded.
func (l *pendingLogin) openSession() (*session, error) {
	n := l.negotiation.Names()
	l.recordNames(n)
	l.login.Vendor, l.login.User, l.firstRequests = n.Vendor, l.negotiation.User(), nil
	account := iscsi.Account{Initiator: l.credentials.Initiator, Own: l.credentials.Own}
	l.login.IsMutual, l.login.Account = l.negotiation.IsMutual(), func() iscsi.Account { return account }
	s, err := l.srv.register(l, n)
	if err != nil {
		return nil, l.refuse(refusalOf(err))
	}
	l.login.Drop, l.login.Stop, l.login.Ping = s.drop, s.abortForOtherNexus, s.ping
	s.gauge = sendbuffer.NewGauge(s.conn)
	l.login.IsLinkFull = s.gauge.IsFull
	s.login = l.login
	var keys []iscsi.Pair
	if !l.login.Discovery {
		var o OpenResult
		err := l.retryWhileTemporary(s.dead, func() (err error) {
			o, err = l.srv.cfg.Provider.Open(l.login)
			return err
		})
		if err == nil && o.Nexus == nil {
			err = errors.New("the provider accepted the login, but returned no nexus")
		}
		if err != nil {
			l.srv.abandonSession(s, err)
			return nil, l.refuse(refusalOf(err))
		}
		s.nexus, s.trusted = o.Nexus, o.Trusted
		if o.Digests && !(s.params.HeaderDigest && s.params.DataDigest) {
			r := &Refusal{Status: iscsi.LoginInitiatorError, Why: "digests are required"}
			l.srv.abandonSession(s, r)
			return nil, l.refuse(r)
		}
		keys = o.Keys
		if o.Floating {
			l.srv.pingOtherSessions(s)
		}
	}
	s.opened.Store(true)
	l.srv.markLoggedIn(l)
	l.window = s.window.size
	if err := l.send(l.negotiation.Accept(s.tsih, keys)); err != nil {
		l.srv.abandonSession(s, err)
		return nil, err
	}
	l.reader.SetMaxData(s.params.MaxRecv)
	l.reader.SetDigests(s.params.HeaderDigest, s.params.DataDigest)
	l.writer.SetDigests(s.params.HeaderDigest, s.params.DataDigest)
	l.conn.SetDeadline(time.Time{})
	return s, nil
}

// refuse builds the login response for a refusal, and returns the error to be reported. A temporary refusal
// (Refusal.Temporary) gets no response, so that the initiator simply tries again.
func (l *pendingLogin) refuse(r *Refusal) error {
	if !r.Temporary {
		pdu := l.negotiation.Refuse(r.Status, r.Keys)
		l.refusalResponse = &pdu
	}
	return r
}

// isRefusalFinal reports whether refusalResponse may be sent. The provider has decided that for its own refusals.
func (l *pendingLogin) isRefusalFinal() bool {
	isFinal := l.srv.cfg.IsAuthFailureFinal
	if isFinal == nil || l.refusal != nil || l.refusalResponse.BHS.LoginStatus() != iscsi.LoginAuthFailed {
		return true
	}

	return isFinal(l.login, l.credentials)
}

func (l *pendingLogin) send(p iscsi.LoginPDU) error {
	h := p.BHS
	if l.statSN == 0 {
		l.statSN = l.last.ExpStatSN()
	}
	h.SetStatSN(l.statSN)
	exp := l.firstCmdSN()
	h.SetExpCmdSN(exp)
	h.SetMaxCmdSN(exp + uint32(max(l.window, minQueue)) - 1)
	l.statSN++
	if err := l.writer.Write(&h, nil, p.Data); err != nil {
		return err
	}
	return l.writer.Flush()
}

// firstCmdSN returns the CmdSN of the session's first command. Login requests are immediate and do not advance the
// CmdSN, so the first command has the same one (RFC 7143 11.12.1).
func (l *pendingLogin) firstCmdSN() uint32 {
	if l.last.Immediate() {
		return l.last.CmdSN()
	}
	return l.last.CmdSN() + 1
}
