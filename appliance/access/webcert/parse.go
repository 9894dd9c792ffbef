package webcert

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"software.sslmate.com/src/go-pkcs12"

	"github.com/pmsapp/pmsapp/internal/textfile"
)

// source is a certificate and its key as an admin has given them: in the configuration, or by an upload.
type source struct {
	certificate, key         []byte
	certificateName, keyName string // what errors call the two files
	password                 string // of a PFX file
}

// These errors of parse need a remedy, which depends on where the files come from.
var (
	errEncryptedKey = errors.New("is encrypted")
	errPassword     = errors.New("is wrong")
)

// keyError is an error of parse for which the key's file is to blame.
type keyError struct{ error }

func (e keyError) Unwrap() error { return e.error }

// parse reads the certificate and its key. It accepts PEM, DER and PFX. In a PEM file the certificates may be in any
// order, and a byte order mark or the line endings of another operating system are tolerated.
func (s source) parse() (tls.Certificate, error) {
	all, err := textfile.Certificates(s.certificate)
	if errors.Is(err, textfile.ErrNoCertificate) {
		return s.parsePFX(err)
	}
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("%s %w", s.certificateName, err)
	}
	key, err := textfile.PrivateKey(s.key)
	if errors.Is(err, textfile.ErrEncryptedKey) {
		return tls.Certificate{}, keyError{fmt.Errorf("the key in %s %w", s.keyName, errEncryptedKey)}
	}
	if err != nil {
		return tls.Certificate{}, keyError{fmt.Errorf("%s %w", s.keyName, err)}
	}
	return s.buildChain(all, key)
}

// buildChain returns a TLS certificate chain that begins with the certificate of the given key. If that certificate is
// the first in the slice `all`, the order is kept. Otherwise the chain is built from issuer to issuer.
func (s source) buildChain(all []*x509.Certificate, key crypto.Signer) (tls.Certificate, error) {
	out := tls.Certificate{PrivateKey: key}
	public, _ := key.Public().(interface{ Equal(crypto.PublicKey) bool })
	for _, c := range all {
		if public != nil && public.Equal(c.PublicKey) {
			out.Leaf = c
			break
		}
	}
	if out.Leaf == nil {
		return out, keyError{fmt.Errorf("the key in %s belongs to none of the certificates in %s: are both files of "+
			"one renewal?", s.keyName, s.certificateName)}
	}
	if out.Leaf == all[0] { // the usual case
		for _, c := range all {
			out.Certificate = append(out.Certificate, c.Raw)
		}
		return out, nil
	}
	for c := out.Leaf; c != nil && len(out.Certificate) < len(all); c = issuerOf(c, all) {
		out.Certificate = append(out.Certificate, c.Raw)
	}
	return out, nil
}

// issuerOf returns the certificate in the slice `all` that has signed c. It returns nil if the issuer is not in the
// slice, or if c is self-signed.
func issuerOf(c *x509.Certificate, all []*x509.Certificate) *x509.Certificate {
	for _, o := range all {
		if o != c && bytes.Equal(o.RawSubject, c.RawIssuer) && c.CheckSignatureFrom(o) == nil {
			return o
		}
	}
	return nil
}

// parsePFX reads the certificate and the key from a PFX file. If that fails, too, its error continues notPEM, so that
// it names all formats.
func (s source) parsePFX(notPEM error) (tls.Certificate, error) {
	key, leaf, more, err := pkcs12.DecodeChain(s.certificate, s.password)
	if errors.Is(err, pkcs12.ErrIncorrectPassword) {
		return tls.Certificate{}, fmt.Errorf("the PFX password for %s %w", s.certificateName, errPassword)
	}
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("%s %w. Most PFX files (PKCS #12) work, too. To convert any other, run "+
			"openssl pkcs12 -nodes -in FILE", s.certificateName, notPEM)
	}
	signer, ok := key.(crypto.Signer)
	if !ok {
		return tls.Certificate{}, fmt.Errorf("%s has a key of type %T, which signs nothing", s.certificateName, key)
	}
	return s.buildChain(append(more, leaf), signer)
}
