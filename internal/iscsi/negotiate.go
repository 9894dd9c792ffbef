package iscsi

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// ErrNegotiation is returned when the other end has broken the rules of negotiation, or when there is no result that
// both ends accept.
var ErrNegotiation = errors.New("iscsi: negotiation failed")

// DigestPreference says whether an end wants CRC32C digests.
type DigestPreference uint8

const (
	DigestNever  DigestPreference = iota // only None is accepted
	DigestAny                            // both are accepted; an initiator prefers None
	DigestPrefer                         // both are accepted; an initiator prefers CRC32C
	DigestAlways                         // only CRC32C is accepted; otherwise the login fails
)

// Preferences has the parameters that one end would like to have for a session. Lengths are in bytes, times in seconds.
type Preferences struct {
	HeaderDigest  DigestPreference
	DataDigest    DigestPreference
	InitialR2T    bool
	ImmediateData bool
	MaxRecv       int // the longest data segment that this end accepts, 512 to 2^24-1
	MaxBurst      int // 512 to 2^24-1
	FirstBurst    int // 512 to MaxBurst
	MaxR2T        int // 1 to 65535
	Time2Wait     int // 0 to 3600
	Time2Retain   int // 0 to 3600
}

// DefaultPreferences returns what pmsApp's initiators and targets ask for: the same segment and burst lengths as ESXi,
// no digests, and unsolicited data.
func DefaultPreferences() Preferences {
	return Preferences{
		HeaderDigest: DigestAny, DataDigest: DigestAny,
		ImmediateData: true,
		MaxRecv:       256 << 10, MaxBurst: 1 << 20, FirstBurst: 256 << 10,
		MaxR2T: 8, Time2Wait: 2,
	}
}

// Params has the result of a negotiation. In addition, MaxConnections is always 1, ErrorRecoveryLevel is 0, and data
// comes in order.
type Params struct {
	HeaderDigest  bool
	DataDigest    bool
	InitialR2T    bool
	ImmediateData bool
	MaxRecv       int // declared by this end: the longest data segment that it receives
	MaxSend       int // declared by the other end: the longest data segment that it may be sent
	MaxBurst      int
	FirstBurst    int // at most MaxBurst
	MaxR2T        int
	Time2Wait     int
	Time2Retain   int
}

// defaultParams returns the values of keys that are not negotiated (RFC 7143 13).
func defaultParams(maxRecv int) Params {
	return Params{
		InitialR2T: true, ImmediateData: true, MaxRecv: maxRecv, MaxSend: LoginMaxData, MaxBurst: 262144,
		FirstBurst: 65536,
		MaxR2T:     1, Time2Wait: 2, Time2Retain: 20,
	}
}

// maxUnknown is how many unknown keys are answered with NotUnderstood. One more makes the negotiation fail.
const maxUnknown = 32

// negotiation is the state of one end during the operational negotiation.
type negotiation struct {
	preferences Preferences
	discovery   bool
	params      Params
	offered     [kCount]bool // this end has offered the key and got no answer yet
	settled     [kCount]bool // the key has a result, or the other end has declared its value
	declared    bool         // this end has declared its MaxRecv
	unknown     int          // number of keys that were answered with NotUnderstood
}

func newNegotiation(w Preferences, discovery bool) *negotiation {
	return &negotiation{preferences: w, discovery: discovery, params: defaultParams(w.MaxRecv)}
}

// offerAll returns the operational keys that an initiator proposes: all that apply to the type of session, and were not
// offered or settled yet.
func (n *negotiation) offerAll() (out []Pair) {
	for k := range kOffered {
		if s := specs(k); !n.settled[k] && !n.offered[k] && (s.discovery || !n.discovery) {
			out = append(out, n.offer(k))
		}
	}
	return out
}

// offerNeeded returns the offers that a target has to make itself. It offers a key if the initiator has not offered it
// and the target cannot accept its default.
func (n *negotiation) offerNeeded() (out []Pair) {
	need := func(k int, is bool) {
		if is && !n.settled[k] && !n.offered[k] && (specs(k).discovery || !n.discovery) {
			out = append(out, n.offer(k))
		}
	}
	need(kHeaderDigest, n.preferences.HeaderDigest == DigestAlways)
	need(kDataDigest, n.preferences.DataDigest == DigestAlways)
	need(kImmediateData, !n.preferences.ImmediateData)
	need(kMaxBurst, n.preferences.MaxBurst < n.params.MaxBurst)
	need(kFirstBurst, n.preferences.FirstBurst < n.params.FirstBurst)
	return out
}

func (n *negotiation) offer(k int) Pair {
	s := specs(k)
	if s.rule == declared {
		n.declared = true
		return Pair{s.name, n.ownValue(k)}
	}
	n.offered[k] = true
	return Pair{s.name, n.ownValue(k)}
}

// hasOpenOffer tells whether an offer of this end has no answer yet.
func (n *negotiation) hasOpenOffer() bool {
	for _, o := range n.offered {
		if o {
			return true
		}
	}
	return false
}

// ownValue returns this end's value for a key as text.
func (n *negotiation) ownValue(k int) string {
	switch k {
	case kHeaderDigest:
		return strings.Join(digestList(n.preferences.HeaderDigest), ",")
	case kDataDigest:
		return strings.Join(digestList(n.preferences.DataDigest), ",")
	case kTaskReporting:
		return "RFC3720"
	case kInitialR2T:
		return yesNo(n.preferences.InitialR2T)
	case kImmediateData:
		return yesNo(n.preferences.ImmediateData)
	case kPDUInOrder, kSequenceInOrder:
		return valueYes
	}
	return strconv.Itoa(n.ownNumber(k))
}

func (n *negotiation) ownNumber(k int) int {
	switch k {
	case kMaxRecv:
		return n.preferences.MaxRecv
	case kMaxBurst:
		return n.preferences.MaxBurst
	case kFirstBurst:
		return n.preferences.FirstBurst
	case kMaxR2T:
		return n.preferences.MaxR2T
	case kTime2Wait:
		return n.preferences.Time2Wait
	case kTime2Retain:
		return n.preferences.Time2Retain
	case kMaxConnections, kProtocolLevel:
		return 1
	}
	return 0 // kErrorLevel
}

// receive handles a key from the other end and returns the answer, if there must be one.
func (n *negotiation) receive(p Pair) (answer []Pair, err error) {
	k := keyIndex(p.Key)
	if k < 0 {
		if n.unknown++; n.unknown > maxUnknown {
			return nil, fmt.Errorf("more than %d unknown keys: %w", maxUnknown, ErrNegotiation)
		}
		return []Pair{{p.Key, valueNotUnderstood}}, nil
	}
	s := specs(k)
	if n.offered[k] {
		n.offered[k] = false
		n.settled[k] = true
		return nil, n.handleAnswer(k, s, p.Value)
	}
	if n.settled[k] {
		return nil, fmt.Errorf("%s was negotiated already: %w", p.Key, ErrNegotiation)
	}
	n.settled[k] = true
	if n.discovery && !s.discovery {
		return []Pair{{p.Key, valueIrrelevant}}, nil
	}
	value := n.answer(k, s, p.Value)
	if value == "" {
		return nil, nil
	}
	if value == valueReject && s.rule != refused && s.rule != wrongHere {
		// The login cannot go on with the defaults, because one of the ends does not accept them.
		if k == kHeaderDigest && n.preferences.HeaderDigest == DigestAlways || k == kDataDigest &&
			n.preferences.DataDigest == DigestAlways {
			return nil, fmt.Errorf("the other end offers %s=%s, but CRC32C is required: %w", p.Key, p.Value,
				ErrNegotiation)
		}
		if s.rule == declared {
			return nil, fmt.Errorf("%s=%s: %w", p.Key, p.Value, ErrNegotiation)
		}
	}
	return []Pair{{p.Key, value}}, nil
}

// answer returns this end's answer to a key that the other end has offered, and records the result. It is empty if no
// answer is needed.
func (n *negotiation) answer(k int, s keySpec, offer string) string {
	switch s.rule {
	case byList:
		own := strings.Split(n.ownValue(k), ",")
		for v := range strings.SplitSeq(offer, ",") {
			if slices.Contains(own, v) {
				n.set(k, v, 0)
				return v
			}
		}
		return valueReject
	case byAnd, byOr:
		if offer != valueYes && offer != valueNo {
			return valueReject
		}
		own, theirs := n.ownValue(k) == valueYes, offer == valueYes
		result := own && theirs
		if s.rule == byOr {
			result = own || theirs
		}
		n.set(k, yesNo(result), 0)
		return yesNo(result)
	case byMin, byMax, declared:
		v, ok := parseNumber(offer, s)
		if !ok {
			return valueReject
		}
		switch s.rule {
		case byMin:
			v = min(v, n.ownNumber(k))
		case byMax:
			v = max(v, n.ownNumber(k))
		}
		n.set(k, "", v)
		if s.rule == declared {
			return ""
		}
		return strconv.Itoa(v)
	case alwaysNo:
		return valueNo
	}
	return valueReject
}

// handleAnswer handles the other end's answer to an offer of this end.
func (n *negotiation) handleAnswer(k int, s keySpec, value string) error {
	fail := func() error { return fmt.Errorf("%s was answered %q: %w", s.name, value, ErrNegotiation) }
	if value == valueReject || value == valueIrrelevant || value == valueNotUnderstood {
		// The key keeps its default. The login fails if this side's preferences rule that default out.
		switch {
		case k == kHeaderDigest && n.preferences.HeaderDigest == DigestAlways,
			k == kDataDigest && n.preferences.DataDigest == DigestAlways,
			k == kImmediateData && !n.preferences.ImmediateData,
			k == kMaxBurst && n.preferences.MaxBurst < n.params.MaxBurst,
			k == kFirstBurst && n.preferences.FirstBurst < n.params.FirstBurst:
			return fail()
		}
		return nil
	}
	switch s.rule {
	case byList:
		for o := range strings.SplitSeq(n.ownValue(k), ",") {
			if o == value {
				n.set(k, value, 0)
				return nil
			}
		}
		return fail()
	case byAnd, byOr:
		own := n.ownValue(k) == valueYes
		if value != valueYes && value != valueNo ||
			s.rule == byAnd && !own && value == valueYes || s.rule == byOr && own && value == valueNo {
			return fail()
		}
		n.set(k, value, 0)
		return nil
	}
	v, ok := parseNumber(value, s)
	if !ok || s.rule == byMin && v > n.ownNumber(k) || s.rule == byMax && v < n.ownNumber(k) {
		return fail()
	}
	n.set(k, "", v)
	return nil
}

// set records the result for a key.
func (n *negotiation) set(k int, text string, v int) {
	p := &n.params
	switch k {
	case kHeaderDigest:
		p.HeaderDigest = text == valueCRC32C
	case kDataDigest:
		p.DataDigest = text == valueCRC32C
	case kInitialR2T:
		p.InitialR2T = text == valueYes
	case kImmediateData:
		p.ImmediateData = text == valueYes
	case kMaxRecv:
		p.MaxSend = v
	case kMaxBurst:
		p.MaxBurst = v
	case kFirstBurst:
		p.FirstBurst = v
	case kMaxR2T:
		p.MaxR2T = v
	case kTime2Wait:
		p.Time2Wait = v
	case kTime2Retain:
		p.Time2Retain = v
	}
}

// result returns the negotiated parameters.
func (n *negotiation) result() (Params, error) {
	p := n.params
	if n.preferences.HeaderDigest == DigestAlways && !p.HeaderDigest || n.preferences.DataDigest == DigestAlways &&
		!p.DataDigest {
		return p, fmt.Errorf("the other end refuses CRC32C, which is required: %w", ErrNegotiation)
	}
	p.FirstBurst = min(p.FirstBurst, p.MaxBurst)
	if !n.declared {
		p.MaxRecv = LoginMaxData // The other end assumes the default.
	}
	return p, nil
}

func digestList(w DigestPreference) []string {
	switch w {
	case DigestAny:
		return []string{valueNone, valueCRC32C}
	case DigestPrefer:
		return []string{valueCRC32C, valueNone}
	case DigestAlways:
		return []string{valueCRC32C}
	}
	return []string{valueNone}
}

func yesNo(b bool) string {
	if b {
		return valueYes
	}
	return valueNo
}

// parseNumber parses a number in the range of s, either decimal or hexadecimal with 0x (RFC 7143 6.1).
func parseNumber(text string, s keySpec) (int, bool) {
	base, digits := 10, text
	if len(text) > 2 && (text[:2] == "0x" || text[:2] == "0X") {
		base, digits = 16, text[2:]
	}
	v, err := strconv.ParseUint(digits, base, 32)
	if err != nil || int(v) < s.low || int(v) > s.high {
		return 0, false
	}
	return int(v), true
}
