package input

import (
	"math/big"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// This file has the parsers of release 0.5.0, without their messages. What they accept must keep its meaning.

var formerTimeUnits = map[string]time.Duration{
	"ns": time.Nanosecond, "us": time.Microsecond, "µs": time.Microsecond, "μs": time.Microsecond,
	"ms": time.Millisecond, "msec": time.Millisecond, "millisecond": time.Millisecond,
	"s": time.Second, "sec": time.Second, "second": time.Second,
	"m": time.Minute, "min": time.Minute, "minute": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hour": time.Hour,
	"d": 24 * time.Hour, "day": 24 * time.Hour, "w": 7 * 24 * time.Hour, "week": 7 * 24 * time.Hour,
}

var formerPart = regexp.MustCompile(`^\s*(\d+(?:\.\d*)?|\.\d+)\s*(\pL*)`)

func formerDuration(text string) (d time.Duration, ok bool) {
	n, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	if err == nil && n == 0 {
		return 0, true
	}

	for rest := text; strings.TrimSpace(rest) != ""; {
		m := formerPart.FindStringSubmatch(rest)
		if m == nil {
			return 0, false
		}

		n, err := strconv.ParseFloat(m[1], 64)
		unit := formerUnitLength(m[2])
		if unit == 0 || err != nil || n*float64(unit) > float64(1<<62) || d+time.Duration(n*float64(unit)) < 0 {
			return 0, false
		}

		d += time.Duration(n * float64(unit))
		rest = rest[len(m[0]):]
	}

	return d, d > 0
}

func formerUnitLength(word string) time.Duration {
	if u := formerTimeUnits[word]; u > 0 || len(word) < 2 {
		return u
	}

	word = strings.ToLower(word)
	if u := formerTimeUnits[word]; u > 0 || len(word) < 3 {
		return u
	}

	return formerTimeUnits[strings.TrimSuffix(word, "s")]
}

func formerSize(typed string) (int64, bool) {
	text := strings.TrimSuffix(strings.ToUpper(strings.Join(strings.Fields(typed), "")), "B")
	factor := int64(1)
	for i, letter := range "KMGT" {
		if t, ok := strings.CutSuffix(strings.TrimSuffix(text, "I"), string(letter)); ok {
			text, factor = t, 1<<(10*(i+1))
			break
		}
	}

	if before, after, found := strings.Cut(text, ","); found && len(after) < 3 {
		text = before + "." + after
	}

	if checkSeparator(typed) != nil || text == "" || len(text) > 30 || strings.Trim(text, "0123456789.") != "" {
		return 0, false
	}

	r, ok := new(big.Rat).SetString(text)
	if !ok {
		return 0, false
	}

	r.Mul(r, new(big.Rat).SetInt64(factor))
	n := new(big.Int).Quo(r.Num(), r.Denom())
	if !r.IsInt() {
		n.Add(n.Div(n, big.NewInt(4096)), big.NewInt(1)).Mul(n, big.NewInt(4096))
	}

	return n.Int64(), (r.IsInt() || factor > 1) && n.Sign() > 0 && n.IsInt64() && n.Int64() <= 1<<62
}

func formerInitiator(s string) (string, bool) {
	s = strings.ToLower(s)
	ok := len(s) <= 223 && (strings.HasPrefix(s, "iqn.") || strings.HasPrefix(s, "eui.") ||
		strings.HasPrefix(s, "naa."))
	for _, r := range s {
		ok = ok && (r == '-' || r == '.' || r == ':' || r >= '0' && r <= '9' || r >= 'a' && r <= 'z')
	}

	return s, ok
}

func formerNetwork(s string) (netip.Prefix, bool) {
	a, err := netip.ParseAddr(s)
	if err == nil {
		return netip.PrefixFrom(a.WithZone(""), a.BitLen()), !a.Is4In6()
	}

	p, err := netip.ParsePrefix(s)
	if err == nil && !p.Addr().Is4In6() {
		return p.Masked(), true
	}

	if p, ok := formerMask(s); ok {
		return p, true
	}

	return formerStars(s)
}

func formerMask(s string) (p netip.Prefix, ok bool) {
	net, mask, _ := strings.Cut(s, "/")
	a, err := netip.ParseAddr(net)
	m, merr := netip.ParseAddr(mask)
	if err != nil || merr != nil || !a.Is4() || !m.Is4() {
		return p, false
	}
	for bits := 0; bits <= 32; bits++ { // a valid mask is some ones, then only zeros
		if netip.PrefixFrom(netip.AddrFrom4([4]byte{255, 255, 255, 255}), bits).Masked().Addr() == m {
			return netip.PrefixFrom(a, bits).Masked(), true
		}
	}
	return p, false
}

func formerStars(s string) (p netip.Prefix, ok bool) {
	parts := strings.Split(s, ".")
	known := 0
	for known < len(parts) && parts[known] != "*" {
		known++
	}
	if len(parts) != 4 || known == 0 || known == 4 {
		return p, false
	}
	for i := known; i < 4; i++ {
		if parts[i] != "*" {
			return p, false
		}
		parts[i] = "0"
	}
	a, err := netip.ParseAddr(strings.Join(parts, "."))
	return netip.PrefixFrom(a, 8*known), err == nil
}
