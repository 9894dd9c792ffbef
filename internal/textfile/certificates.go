package textfile

import (
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
)

// Errors of Certificates and PrivateKey. Their messages are worded to be appended to a file's name.
var (
	// ErrNoCertificate is returned for a file without a certificate in a format that we take.
	ErrNoCertificate = errors.New("has no certificate in it that can be read")
	// ErrCorrupt is returned for a file of which only some certificates can be read.
	ErrCorrupt = errors.New("has a certificate in it that cannot be read")
	// ErrNoKey is returned for a file without a private key in a format that we take.
	ErrNoKey = errors.New("has no private key in it that can be read")
	// ErrEncryptedKey is returned for a private key that needs a password.
	ErrEncryptedKey = errors.New("has a key that is encrypted")
)

const (
	formats = "it has to be DER, or PEM in UTF-8 whose lines are not indented, quoted or joined"

	certificateFormats = formats + ". To convert PKCS #7 (.p7b), run openssl pkcs7 -print_certs -in FILE, with " +
		"-inform DER if the file is binary"
)

// Certificates reads all certificates of a file in PEM or DER. If a block of PEM is intact, but package x509 refuses
// its content, the other certificates are returned together with ErrCorrupt.
func Certificates(b []byte) (all []*x509.Certificate, err error) {
	if der, err := x509.ParseCertificates(b); err == nil && len(der) > 0 {
		return der, nil
	}

	text := ToUTF8(b)
	unread := strings.Count(text, "-----BEGIN CERTIFICATE-----") // Package pem skips a malformed block silently.

	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}

		unread--
		if c, why := x509.ParseCertificate(block.Bytes); why == nil {
			all = append(all, c)
		} else {
			err = fmt.Errorf("%w: %w", ErrCorrupt, why)
		}
	}

	switch {
	case len(all) == 0:
		return nil, fmt.Errorf("%w: %s", ErrNoCertificate, certificateFormats)
	case unread > 0:
		return nil, fmt.Errorf("%w: %s", ErrCorrupt, formats)
	}

	return all, err
}

// CAs returns the certificates of a file in the strict form of PEM, which every program reads. It leaves out private
// keys. It also leaves out certificates that it cannot read, if there are others: CA bundles often contain a
// certificate that cannot be parsed.
func CAs(b []byte) (out []byte, err error) {
	all, err := Certificates(b)
	if len(all) == 0 {
		return nil, err
	}
	for _, c := range all {
		out = append(out, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return out, nil
}

// PrivateKey reads the first private key of a file in PEM or DER.
func PrivateKey(b []byte) (crypto.Signer, error) {
	if key := parsePrivate(b); key != nil {
		return key, nil
	}

	for block, rest := pem.Decode([]byte(ToUTF8(b))); block != nil; block, rest = pem.Decode(rest) {
		if strings.HasPrefix(block.Type, "ENCRYPTED") || block.Headers["DEK-Info"] != "" {
			return nil, ErrEncryptedKey
		}
		if key := parsePrivate(block.Bytes); key != nil {
			return key, nil
		}
	}

	return nil, fmt.Errorf("%w: %s", ErrNoKey, formats)
}

// parsePrivate reads a private key in any of the usual DER forms. It returns nil if der is not a private key.
func parsePrivate(der []byte) crypto.Signer {
	if k, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		signer, _ := k.(crypto.Signer)
		return signer
	}
	if k, err := x509.ParseECPrivateKey(der); err == nil {
		return k
	}
	if k, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return k
	}
	return nil
}
