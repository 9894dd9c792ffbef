// Package servertrust decides whether a server outside the cluster, such as a NAS or a mail server, is the one that the
// admin has configured.
package servertrust

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
)

// Config returns the settings for TLS with a host. Without given certificates (PEM), the system's CAs are trusted.
// Otherwise the server needs a certificate for its name that one of the given ones has signed, or exactly one of them.
// In the second case, neither names nor dates count: the factory certificate of a NAS often names only the product, and
// the handshake proves that the server has its key.
func Config(given []byte, host string) *tls.Config {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if len(given) == 0 {
		return config
	}

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(given)

	config.InsecureSkipVerify = true // VerifyConnection replaces the check.
	config.VerifyConnection = func(state tls.ConnectionState) error {
		chain := state.PeerCertificates
		if contains(given, chain[0]) {
			return nil
		}

		intermediates := x509.NewCertPool()
		for _, c := range chain[1:] {
			intermediates.AddCert(c)
		}

		// The connection knows its name unless that is an IP address. It differs from host for a bucket's subdomain.
		_, err := chain[0].Verify(x509.VerifyOptions{DNSName: cmp.Or(state.ServerName, host), Roots: roots,
			Intermediates: intermediates})
		if err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
		}

		return nil
	}

	return config
}

func contains(given []byte, c *x509.Certificate) bool {
	for block, rest := pem.Decode(given); block != nil; block, rest = pem.Decode(rest) {
		if bytes.Equal(block.Bytes, c.Raw) {
			return true
		}
	}

	return false
}
