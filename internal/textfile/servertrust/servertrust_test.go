package servertrust

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net"
	"testing"
	"time"
)

// issue makes a certificate for some names, with its chain. Without an issuer it is self-signed.
func issue(t *testing.T, issuer *tls.Certificate, validFor time.Duration, names ...string) *tls.Certificate {
	public, key, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: rand.Text()}, NotAfter: time.Now().Add(validFor),
		IsCA: len(names) == 0, BasicConstraintsValid: true}

	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}

	if issuer == nil {
		issuer = &tls.Certificate{Leaf: template, PrivateKey: key}
	}

	der, err := x509.CreateCertificate(rand.Reader, template, issuer.Leaf, public, issuer.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}

	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}

	return &tls.Certificate{Certificate: append([][]byte{der}, issuer.Certificate...), PrivateKey: key, Leaf: leaf}
}

func handshake(t *testing.T, served *tls.Certificate, client *tls.Config) error {
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{*served}})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	go func() {
		if conn, err := listener.Accept(); err == nil {
			_ = conn.(*tls.Conn).Handshake() // The client reports the result.
			conn.Close()
		}
	}()

	conn, err := tls.Dial("tcp", listener.Addr().String(), client)
	if err == nil {
		conn.Close()
	}

	return err
}

func TestServerNeedsTheGivenCertificateOrOneForItsName(t *testing.T) {
	const address, name, hour = "192.0.2.1", "nas.example", time.Hour

	ca, factory, expired := issue(t, nil, hour), issue(t, nil, hour, "product"), issue(t, nil, -hour, "product")
	appended := issue(t, nil, hour, name)
	appended.Certificate = append(appended.Certificate, factory.Certificate...)

	for what, c := range map[string]struct {
		given, served *tls.Certificate
		host          string
		isTrusted     bool
	}{
		"the given certificate":          {factory, factory, address, true},
		"the given, expired one":         {expired, expired, name, true},
		"another one of the product":     {factory, issue(t, nil, hour, "product"), address, false},
		"the given one behind another":   {factory, appended, name, false},
		"signed for the name":            {ca, issue(t, ca, hour, name), name, true},
		"signed for the address":         {ca, issue(t, ca, hour, address), address, true},
		"signed by an intermediate":      {ca, issue(t, issue(t, ca, hour), hour, name), name, true},
		"signed for another name":        {ca, issue(t, ca, hour, "other.example"), name, false},
		"signed for another address":     {ca, issue(t, ca, hour, "192.0.2.2"), address, false},
		"signed, and expired":            {ca, issue(t, ca, -hour, name), name, false},
		"self-signed, and nothing given": {nil, issue(t, nil, hour, name), name, false},
	} {
		var given []byte
		if c.given != nil {
			given = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.given.Leaf.Raw})
		}

		config := Config(given, c.host)
		config.ServerName = c.host

		err := handshake(t, c.served, config)
		_, isRefused := errors.AsType[*tls.CertificateVerificationError](err)
		if c.isTrusted && err != nil || !c.isTrusted && !isRefused {
			t.Errorf("%s: expected trust to be %t, got %v", what, c.isTrusted, err)
		}
	}
}
