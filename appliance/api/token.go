package api

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/pmsapp/pmsapp/internal/textfile"
)

// An admin token has the form "pmsapp-admin.SECRET.CA". SECRET is 32 random bytes, and CA is the SHA-256 digest of the
// CA's certificate (DER), both in base64url without padding. Clients send the whole token.
const tokenPrefix = "pmsapp-admin"

// accessPrefix takes the place of tokenPrefix in the tokens of users and programs. The rest has the same form.
const accessPrefix = "pmsapp-token"

// MakeToken makes an admin token for the cluster whose CA has this certificate.
func MakeToken(ca *x509.Certificate) string {
	digest := sha256.Sum256(ca.Raw)
	return tokenPrefix + "." + newSecret() + "." + base64.RawURLEncoding.EncodeToString(digest[:])
}

// AccessToken makes the token of a user or a program from 32 secret bytes, for the cluster whose CA has this
// certificate.
func AccessToken(ca *x509.Certificate, secret [32]byte) string {
	digest, b64 := sha256.Sum256(ca.Raw), base64.RawURLEncoding
	return accessPrefix + "." + b64.EncodeToString(secret[:]) + "." + b64.EncodeToString(digest[:])
}

func newSecret() string {
	var secret [32]byte
	rand.Read(secret[:])
	return base64.RawURLEncoding.EncodeToString(secret[:])
}

// caOf returns the digest of the CA's certificate that a token contains.
func caOf(token string) ([sha256.Size]byte, error) {
	parts := strings.Split(token, ".")
	if len(parts) != 3 || parts[0] != tokenPrefix && parts[0] != accessPrefix {
		return [32]byte{}, Errorf(ErrToken, "use the file admin.token that pmsapp init wrote",
			"this is not an admin token, or it has quotes or other text around it")
	}
	b, err := base64.RawURLEncoding.DecodeString(parts[2])
	if err != nil || len(b) != sha256.Size || strings.ContainsFunc(token, isOutsideToken) {
		return [32]byte{}, Errorf(ErrToken, "copy the file admin.token again",
			"the admin token is damaged: it has to be one line, without other text")
	}
	return [32]byte(b), nil
}

// isOutsideToken tells whether a character is one that wrapping or pasting has put into a token.
func isOutsideToken(r rune) bool { return r <= ' ' || r > '~' }

// ReadToken reads a token file.
func ReadToken(path string) (string, error) {
	text, err := textfile.ReadText(path)
	if errors.Is(err, os.ErrNotExist) {
		return "", NoTokenError(path)
	}
	if err != nil {
		return "", fmt.Errorf("reading the admin token: %w (name its file with --token-file)", err)
	}
	return strings.TrimSpace(text), nil
}

// NoTokenError returns the error for a file with a token that does not exist.
func NoTokenError(path string) error {
	return fmt.Errorf("there is no admin token %s (it is on the node where pmsapp init or pmsapp admin token "+
		"--new made it last: copy it here, or name its file with --token-file)", path)
}

var errPinned = errors.New("the node's certificate is not signed by the CA of the cluster that this admin token is for")

// clientTLS trusts only the CA whose digest is in the token, and does not compare the address with the certificate.
func clientTLS(ca [sha256.Size]byte) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		// VerifyConnection takes the place of the usual verification. The node sends the CA's certificate along with
		// its own. The digest of that CA certificate must equal the digest in the token.
		InsecureSkipVerify: true,
		VerifyConnection: func(cs tls.ConnectionState) error {
			if len(cs.PeerCertificates) == 0 {
				return errPinned
			}
			roots := x509.NewCertPool()
			for _, c := range cs.PeerCertificates[1:] {
				if sha256.Sum256(c.Raw) == ca {
					roots.AddCert(c)
				}
			}
			_, err := cs.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots,
				KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}})
			if err != nil {
				return fmt.Errorf("%w: %w", errPinned, err)
			}
			return nil
		},
	}
}
