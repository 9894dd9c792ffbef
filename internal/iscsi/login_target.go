package iscsi

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

// Names says which initiator logs in, and to which target.
type Names struct {
	Initiator string // InitiatorName
	Alias     string // InitiatorAlias, or empty
	Target    string // TargetName; may be empty for discovery
	Discovery bool
	ISID      ISID
	TSIH      uint16 // 0 for a new session
	CID       uint16
	Vendor    []Pair // vendor keys received so far
	// RequiresCHAP says that the first request offers CHAP, and no login without authentication.
	RequiresCHAP bool
}

// Account is a pair of CHAP credentials: the initiator's, and the target's for mutual CHAP.
type Account struct{ Initiator, Own Credentials }

// Auth says how an initiator has to authenticate itself.
type Auth struct {
	// Initiator has the credentials that the initiator must prove. If the name is empty, no authentication is needed.
	Initiator Credentials
	// The field Own has the target's credentials for mutual CHAP. If they are empty, a login fails whose initiator
	// demands mutual CHAP.
	Own Credentials
	// Alternatives are further accounts that the initiator may prove instead.
	Alternatives []Account
	// FirstBurst takes the place of Preferences.FirstBurst for this initiator, unless it is 0.
	FirstBurst int
	// OnlySolicited forbids immediate and unsolicited data for this initiator, regardless of Preferences: it may send
	// data only after an R2T.
	OnlySolicited bool
}

// TargetLoginConfig configures the target's part of a login.
type TargetLoginConfig struct {
	Preferences Preferences
	PortalGroup uint16
	Rand        io.Reader // source of the challenges; usually crypto/rand.Reader
	// Auth is called once, as soon as the initiator has sent its name and the target's, and returns how it has to
	// authenticate. If it returns another status than LoginOK, the login is refused.
	Auth func(Names) (Auth, LoginStatus)
}

// TargetLogin is the target's part of a login. It has no side effects: it returns one response for each request.
type TargetLogin struct {
	cfg   TargetLoginConfig
	names Names
	auth  Auth
	neg   *negotiation

	first     BHS  // the first request
	started   bool // the first request was received
	named     bool // the names are known, and Auth was called
	grouped   bool // TargetPortalGroupTag was sent
	stage     Stage
	steps     int
	in        Text
	out       loginText
	transit   bool // change to the stage in the field next, once the outgoing text is sent
	next      Stage
	finishing bool // everything is negotiated; only Accept or Refuse is missing

	method     bool // AuthMethod was answered
	challenge  *challenger
	proved     bool // the initiator has proved its identity
	isMutual   bool // it has asked the target to prove its own
	params     Params
	request    BHS    // the request that is being answered
	finalPairs []Pair // the negotiated keys for the last response
}

// NewTargetLogin prepares to answer a login.
func NewTargetLogin(cfg TargetLoginConfig) *TargetLogin {
	return &TargetLogin{cfg: cfg, in: Text{Max: maxLoginText}}
}

// LoginStep says what to do after a call of TargetLogin.Request.
type LoginStep uint8

const (
	// LoginGoesOn means: send the response and wait for the next request.
	LoginGoesOn LoginStep = iota + 1
	// LoginReady means that everything is negotiated. There is no response yet: the caller decides, and calls Accept
	// or Refuse to get it.
	LoginReady
	// LoginFailed means: send the response and close the connection.
	LoginFailed
)

// Request handles a login request. It returns the response, and what to do next.
func (l *TargetLogin) Request(h *BHS, data []byte) (LoginPDU, LoginStep) {
	l.request = *h
	status, err := l.handleRequest(h, data)
	if status != LoginOK || err != nil {
		if status == LoginOK {
			status = statusOf(err)
		}
		return l.Refuse(status, nil), LoginFailed
	}
	if l.finishing {
		return LoginPDU{}, LoginReady
	}
	return l.respond(), LoginGoesOn
}

// Names returns the names of initiator and target. It is valid once Auth was called.
func (l *TargetLogin) Names() Names { return l.names }

// Params returns the negotiated parameters. It is valid after LoginReady.
func (l *TargetLogin) Params() Params { return l.params }

// User returns the name with which the initiator has authenticated itself by CHAP, or "".
func (l *TargetLogin) User() string {
	if l.proved {
		return l.auth.Initiator.Name
	}
	return ""
}

// IsMutual reports whether the initiator has asked the target to prove its identity.
func (l *TargetLogin) IsMutual() bool { return l.isMutual }

// Accept returns the last response of a successful login, with vendor keys (at most 2 KiB). Any vendor key of the
// initiator that the parameter keys does not answer gets NotUnderstood.
func (l *TargetLogin) Accept(tsih uint16, keys []Pair) LoginPDU {
	pairs := append(l.finalPairs, keys...)
	for _, p := range l.names.Vendor {
		if _, answered := Lookup(pairs, p.Key); !answered {
			pairs = append(pairs, Pair{p.Key, valueNotUnderstood})
		}
	}
	l.out.rest = AppendText(nil, pairs...)
	pdu := l.respond()
	pdu.BHS.SetTSIH(tsih)
	return pdu
}

// Refuse returns the response that refuses a login, with vendor keys.
func (l *TargetLogin) Refuse(status LoginStatus, keys []Pair) LoginPDU {
	var p LoginPDU
	p.BHS.Init(OpLoginResp, 0)
	p.BHS.SetStages(l.request.CSG(), 0, false, false)
	l.identify(&p.BHS)
	p.BHS.SetLoginStatus(status)
	p.Data = AppendText(nil, keys...)
	if len(p.Data) > LoginMaxData {
		p.Data = nil
	}
	return p
}

func (l *TargetLogin) identify(h *BHS) {
	h.SetISID(l.request.ISID())
	h.SetTSIH(l.request.TSIH())
	h.SetITT(l.request.ITT())
}

// respond returns the next login response, which carries the next part of the outgoing text (l.out).
func (l *TargetLogin) respond() LoginPDU {
	data, more := l.out.next()
	var p LoginPDU
	p.BHS.Init(OpLoginResp, 0)
	l.identify(&p.BHS)
	transit := l.transit && !more
	p.BHS.SetStages(l.stage, l.next, transit, more)
	p.Data = data
	if transit {
		l.stage, l.transit = l.next, false
	}
	return p
}

// handleRequest validates a login request and collects its text. When the text is complete, it prepares the response in
// the fields out, transit and finishing.
func (l *TargetLogin) handleRequest(h *BHS, data []byte) (LoginStatus, error) {
	l.steps++
	if h.Opcode() != OpLoginReq || l.steps > maxLoginSteps || l.finishing {
		return LoginInvalid, nil
	}
	if h.VersionMin() > 0 {
		return LoginBadVersion, nil
	}
	if err := checkStages(h); err != nil {
		return 0, err
	}
	if !l.started {
		l.started, l.first, l.stage = true, *h, h.CSG()
		l.names.ISID, l.names.TSIH, l.names.CID = h.ISID(), h.TSIH(), h.CID()
	}
	f := &l.first
	if h.CSG() != l.stage || h.ISID() != f.ISID() || h.TSIH() != f.TSIH() || h.CID() != f.CID() || h.ITT() != f.ITT() {
		return LoginInitiatorError, nil
	}
	if len(l.out.rest) > 0 { // This request only asks for the rest of a long response.
		if len(data) > 0 || h.Has(FlagContinue) {
			return LoginInitiatorError, nil
		}
		return LoginOK, nil
	}
	if err := l.in.Add(data); err != nil {
		return 0, err
	}
	if h.Has(FlagContinue) {
		return LoginOK, nil
	}
	pairs, err := l.in.Take()
	if err != nil {
		return 0, err
	}
	return l.answer(h, pairs)
}

// answer processes all keys of a complete text from the initiator: first the names, then authentication, then the
// operational keys. It prepares the text of the response.
func (l *TargetLogin) answer(h *BHS, pairs []Pair) (LoginStatus, error) {
	rest, err := l.takeNames(pairs)
	if err != nil {
		return 0, err
	}
	if !l.named {
		offer, _ := Lookup(rest, KeyAuthMethod)
		methods := strings.Split(offer, ",")
		l.names.RequiresCHAP = slices.Contains(methods, valueCHAP) && !slices.Contains(methods, valueNone)
		if status, err := l.authorize(); status != LoginOK || err != nil {
			return status, err
		}
	}
	var out []Pair
	if !l.grouped && !l.names.Discovery {
		l.grouped = true
		out = append(out, Pair{KeyTargetPortalGroup, strconv.Itoa(int(l.cfg.PortalGroup))})
	}
	rest, security, err := l.handleSecurityKeys(rest)
	if err != nil {
		return 0, err
	}
	out = append(out, security...)
	for _, p := range rest {
		answer, err := l.neg.receive(p)
		if err != nil {
			return 0, err
		}
		out = append(out, answer...)
	}
	return l.advanceStage(h, out, len(security) > 0)
}

// advanceStage decides whether the login enters the next stage.
func (l *TargetLogin) advanceStage(h *BHS, out []Pair, underWay bool) (LoginStatus, error) {
	transit, next := h.Has(FlagTransit), h.NSG()
	if l.auth.Initiator.Name != "" && !l.proved {
		if l.stage != StageSecurity || transit && !underWay {
			return LoginAuthFailed, nil
		}
		transit = false
	}
	if l.stage == StageOperational || next == StageFull && transit {
		if !l.neg.declared && l.stage == StageOperational {
			out = append(out, l.neg.offer(kMaxRecv))
		}
		if transit && next == StageFull {
			out = append(out, l.neg.offerNeeded()...)
			transit = !l.neg.hasOpenOffer()
		}
	}
	l.transit, l.next = transit, next
	if transit && next == StageFull {
		params, err := l.neg.result()
		if err != nil {
			return 0, err
		}
		l.params, l.finishing, l.finalPairs = params, true, out
		return LoginOK, nil
	}
	l.out.rest = AppendText(nil, out...)
	return LoginOK, nil
}

// takeNames handles the keys that identify the initiator and the target, and vendor keys. It returns the others.
func (l *TargetLogin) takeNames(pairs []Pair) (rest []Pair, err error) {
	for _, p := range pairs {
		n := &l.names
		switch p.Key {
		case KeyInitiatorName:
			err = declare(&n.Initiator, p, l.named)
		case KeyTargetName:
			err = declare(&n.Target, p, l.named)
		case KeyInitiatorAlias:
			n.Alias = p.Value
			if len(p.Value) > 255 {
				err = fmt.Errorf("%s: %w", p.Key, ErrLogin)
			}
		case KeySessionType:
			discovery := p.Value == valueDiscovery
			if !discovery && p.Value != valueNormal || l.named && discovery != n.Discovery {
				err = errSessionType
			}
			n.Discovery = discovery
		default:
			if strings.HasPrefix(p.Key, "X-") || strings.HasPrefix(p.Key, "X#") {
				n.Vendor, err = collectVendor(n.Vendor, p)
			} else {
				rest = append(rest, p)
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return rest, nil
}

// declare stores the value of an InitiatorName or TargetName key. It returns ErrLogin if the value is invalid, or
// differs from an earlier one. If the parameter fixed is true, even an empty name must not change any more.
func declare(to *string, p Pair, fixed bool) error {
	if !validName(p.Value) || (fixed || *to != "") && *to != p.Value {
		return fmt.Errorf("%s: %w", p.Key, ErrLogin)
	}
	*to = p.Value
	return nil
}

// authorize calls Auth after the first text of the initiator, which must contain the names.
func (l *TargetLogin) authorize() (LoginStatus, error) {
	l.named = true
	if l.names.Initiator == "" || l.names.Target == "" && !l.names.Discovery {
		return LoginMissingParameter, nil
	}
	wish := l.cfg.Preferences
	if l.names.Discovery { // Discovery needs no authentication, so such a session gets only as much as it needs.
		wish.MaxRecv = min(wish.MaxRecv, LoginMaxData)
	}
	auth, status := l.cfg.Auth(l.names)
	if auth.FirstBurst != 0 {
		wish.FirstBurst = min(auth.FirstBurst, wish.MaxBurst)
	}
	if auth.OnlySolicited {
		wish.InitialR2T, wish.ImmediateData = true, false
	}
	l.auth, l.neg = auth, newNegotiation(wish, l.names.Discovery)
	return status, nil
}

var (
	errSessionType = fmt.Errorf("the initiator asks for an unknown type of session: %w", ErrLogin)
	errUnauthentic = fmt.Errorf("the initiator did not authenticate itself: %w", ErrAuth)
)

func statusOf(err error) LoginStatus {
	switch {
	case errors.Is(err, ErrAuth):
		return LoginAuthFailed
	case err == errSessionType:
		return LoginBadSessionType
	case errors.Is(err, ErrLogin), errors.Is(err, ErrNegotiation), errors.Is(err, ErrText):
		return LoginInitiatorError
	}
	return LoginTargetError
}

// handleSecurityKeys handles the keys of the security stage. It returns the other keys, and its answers.
func (l *TargetLogin) handleSecurityKeys(pairs []Pair) (rest, out []Pair, err error) {
	got := map[string]string{}
	for _, p := range pairs {
		switch p.Key {
		case KeyAuthMethod, KeyCHAPAlgorithm, KeyCHAPIdentifier, KeyCHAPChallenge, KeyCHAPName, KeyCHAPResponse:
			if _, twice := got[p.Key]; twice || l.stage != StageSecurity {
				return nil, nil, fmt.Errorf("the initiator sent %s twice, or too late: %w", p.Key, ErrLogin)
			}
			got[p.Key] = p.Value
		default:
			rest = append(rest, p)
		}
	}
	if offer, ok := got[KeyAuthMethod]; ok {
		p, err := l.chooseMethod(offer)
		if err != nil {
			return nil, nil, err
		}
		out = append(out, p)
	}
	if offer, ok := got[KeyCHAPAlgorithm]; ok {
		pairs, err := l.startCHAP(offer)
		if err != nil {
			return nil, nil, err
		}
		out = append(out, pairs...)
	}
	_, named := got[KeyCHAPName]
	_, response := got[KeyCHAPResponse]
	_, id := got[KeyCHAPIdentifier]
	_, challenge := got[KeyCHAPChallenge]
	if named || response || id || challenge {
		pairs, err := l.finishCHAP(got)
		if err != nil {
			return nil, nil, err
		}
		out = append(out, pairs...)
	}
	return rest, out, nil
}

func (l *TargetLogin) chooseMethod(offer string) (Pair, error) {
	if l.method {
		return Pair{}, fmt.Errorf("the initiator sent %s again: %w", KeyAuthMethod, ErrLogin)
	}
	want := valueNone
	if l.auth.Initiator.Name != "" {
		want = valueCHAP
	}
	for v := range strings.SplitSeq(offer, ",") {
		if v == want {
			l.method = true
			return Pair{KeyAuthMethod, want}, nil
		}
	}
	return Pair{}, errUnauthentic
}

func (l *TargetLogin) startCHAP(offer string) ([]Pair, error) {
	if !l.method || l.challenge != nil || l.auth.Initiator.Name == "" {
		return nil, errUnauthentic
	}
	a, found := chooseAlgorithm(offer)
	if !found {
		return nil, errUnauthentic
	}
	c, err := newChallenger(a, l.cfg.Rand)
	if err != nil {
		return nil, err
	}
	l.challenge = c
	return append([]Pair{{KeyCHAPAlgorithm, string(a)}}, c.pairs()...), nil
}

func (l *TargetLogin) finishCHAP(got map[string]string) ([]Pair, error) {
	if l.challenge == nil || l.proved || len(got[KeyCHAPName]) > maxCHAPName {
		return nil, errUnauthentic
	}
	err := l.challenge.verify(l.auth.Initiator, got[KeyCHAPName], got[KeyCHAPResponse])
	for _, a := range l.auth.Alternatives {
		if err != nil && l.challenge.verify(a.Initiator, got[KeyCHAPName], got[KeyCHAPResponse]) == nil {
			l.auth.Initiator, l.auth.Own, err = a.Initiator, a.Own, nil
		}
	}
	if err != nil {
		return nil, err
	}
	l.proved = true
	id, asked := got[KeyCHAPIdentifier]
	challenge, asked2 := got[KeyCHAPChallenge]
	if !asked && !asked2 {
		return nil, nil
	}
	l.isMutual = true
	if l.auth.Own.Name == "" {
		return nil, errUnauthentic
	}
	if bytes.Equal(l.auth.Own.Secret, l.auth.Initiator.Secret) {
		return nil, errSameSecret
	}
	return chapResponse(l.challenge.algorithm, l.auth.Own, id, challenge, l.challenge.challenge)
}
