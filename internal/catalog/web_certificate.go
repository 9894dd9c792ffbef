package catalog

// MaxWebCertificate is how many bytes the chain and the key of an uploaded certificate may have together.
const MaxWebCertificate = 32 << 10

// WebCertificate is the TLS certificate that an admin has uploaded for the web interface and REST. The zero value means
// that there is none.
type WebCertificate struct {
	Chain string `json:"Chain"` // PEM, beginning with the server's certificate
	Key   Secret `json:"Key"`   // PEM, PKCS #8
}

// IsSet tells whether there is a certificate.
func (c WebCertificate) IsSet() bool { return c.Chain != "" }

// SetWebCertificate replaces the uploaded certificate. The zero value removes it. The proposer validates the
// certificate, because parsers differ between releases, and all nodes must reach the same state.
type SetWebCertificate struct {
	Certificate WebCertificate `json:"Certificate,omitzero"`
}

func (b SetWebCertificate) apply(s *State, _ Command) (Result, error) {
	switch c := b.Certificate; {
	case len(c.Chain)+len(c.Key) > MaxWebCertificate:
		return Result{}, invalid("the certificate's chain is too long")
	case c.IsSet() != (c.Key != ""):
		return Result{}, invalid("a certificate needs a chain and a key")
	}
	s.WebCertificate = b.Certificate
	return Result{}, nil
}
