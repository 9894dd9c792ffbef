package cluster

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net"
	"strings"
)

// A join token is "pmsapp-join.SECRET.CA.ADDRESSES". SECRET is 16 random bytes, CA is the SHA-256 digest of the CA's
// certificate, and ADDRESSES are the addresses of nodes, separated by commas. Each of the three is encoded in
// base64url without padding. The catalog stores only a digest of the secret.
const joinPrefix = "pmsapp-join"

type joinToken struct {
	secret [16]byte
	ca     [sha256.Size]byte
	addrs  []string
}

func newJoinToken(ca []byte, addrs []string) joinToken {
	t := joinToken{ca: sha256.Sum256(ca), addrs: addrs}
	rand.Read(t.secret[:])
	return t
}

func (t joinToken) String() string {
	e := base64.RawURLEncoding.EncodeToString
	return strings.Join([]string{joinPrefix, e(t.secret[:]), e(t.ca[:]), e([]byte(strings.Join(t.addrs, ",")))}, ".")
}

// digest returns the digest of the secret, which the catalog stores.
func (t joinToken) digest() []byte {
	d := sha256.Sum256(t.secret[:])
	return d[:]
}

// parseJoinToken returns an ErrToken that says what is wrong with the text.
func parseJoinToken(s string) (t joinToken, err error) {
	bad := func(why string) (joinToken, error) {
		return joinToken{}, fmt.Errorf("%w: %s (pmsapp node token makes one)", ErrToken, why)
	}
	s = strings.TrimSpace(s)
	parts := strings.Split(s, ".")
	if parts[0] != joinPrefix {
		return bad("this is not a join token, or it has quotes or other text before it")
	}
	if len(parts) != 4 || len(s) > 4096 {
		return bad("it is not complete, or it is damaged")
	}
	var fields [3][]byte
	for i, p := range parts[1:] {
		if fields[i], err = base64.RawURLEncoding.DecodeString(p); err != nil {
			return bad("it is damaged: it has to be one line, without other text")
		}
	}
	if len(fields[0]) != len(t.secret) || len(fields[1]) != len(t.ca) {
		return bad("it is damaged")
	}
	copy(t.secret[:], fields[0])
	copy(t.ca[:], fields[1])
	for a := range strings.SplitSeq(string(fields[2]), ",") {
		if _, port, err := net.SplitHostPort(a); err != nil || port == "" {
			return bad("its end is missing")
		}
		t.addrs = append(t.addrs, a)
	}
	return t, nil
}
