package webcert

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"log/slog"
	"math/big"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"software.sslmate.com/src/go-pkcs12"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/textfile/savedtest"
)

// uploadOf returns the files of a self-signed certificate for storage.example and 192.0.2.1. The function change may
// spoil it.
func uploadOf(t testing.TB, key crypto.Signer, change func(*x509.Certificate)) api.NewWebCertificate {
	t.Helper()
	c := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"storage.example"},
		IPAddresses: []net.IP{net.ParseIP("192.0.2.1")}, NotAfter: time.Now().Add(time.Hour)}
	change(c)
	der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	private, other := x509.MarshalPKCS8PrivateKey(key)
	if err != nil || other != nil {
		t.Fatal(err, other)
	}
	return api.NewWebCertificate{Certificate: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		PrivateKey: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})}
}

func newKey(t testing.TB) crypto.Signer {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func unchanged(*x509.Certificate) {}

// TestUploads: each form of a good certificate is stored as the same bytes. A wrong one is refused with its cause, at
// the field that is to blame.
func TestUploads(t *testing.T) {
	type upload = api.NewWebCertificate
	key := newKey(t)
	good := uploadOf(t, key, unchanged)
	want, pair, err := checkUpload(good, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	pfx, err := pkcs12.Modern.Encode(key, pair.Leaf, nil, "secret")
	if err != nil {
		t.Fatal(err)
	}
	forms := map[string]upload{"PFX": {Certificate: pfx, Password: "secret"},
		"DER": {Certificate: pair.Leaf.Raw, PrivateKey: good.PrivateKey}}
	for name, saved := range savedtest.Files(string(good.PrivateKey) + string(good.Certificate)) {
		forms["one file, "+name] = upload{Certificate: []byte(saved)}
	}
	for name, form := range forms {
		if got, _, err := checkUpload(form, time.Now()); err != nil || got != want {
			t.Errorf("%s: %v", name, err)
		}
	}
	_, edwards, _ := ed25519.GenerateKey(nil)
	with := func(key []byte) upload { return upload{Certificate: good.Certificate, PrivateKey: key} }
	for _, c := range []struct {
		upload          upload
		field, wantText string
	}{
		{upload{}, "certificate", "is empty"},
		{upload{Certificate: []byte("garbage")}, "certificate", "no certificate in it"},
		{upload{Certificate: good.PrivateKey, PrivateKey: good.Certificate}, "certificate", "no certificate in it"},
		{upload{Certificate: bytes.Repeat(good.Certificate, 99), PrivateKey: good.PrivateKey}, "certificate", "99"},
		{upload{Certificate: pfx, Password: "other"}, "password", "is wrong"},
		{with(nil), "private_key", "give the key file"},
		{with([]byte("garbage")), "private_key", "no private key in it"},
		{with(uploadOf(t, newKey(t), unchanged).PrivateKey), "private_key", "belongs to none"},
		{with(bytes.ReplaceAll(good.PrivateKey, []byte("PRIVATE"), []byte("ENCRYPTED PRIVATE"))), "private_key",
			"openssl pkey"},
		{uploadOf(t, edwards, unchanged), "certificate", "type of key"},
		{uploadOf(t, key, func(c *x509.Certificate) { c.NotAfter = time.Unix(0, 0) }), "certificate",
			"expired on 1970"},
		{uploadOf(t, key, func(c *x509.Certificate) { c.NotBefore = c.NotAfter }), "certificate", "is the clock right"},
		{uploadOf(t, key, func(c *x509.Certificate) { c.DNSNames, c.IPAddresses = nil, nil }), "certificate",
			"AltName"},
		{uploadOf(t, key, func(c *x509.Certificate) { c.KeyUsage = x509.KeyUsageCertSign }), "certificate", "servers"},
		{uploadOf(t, key, func(c *x509.Certificate) { c.KeyUsage = x509.KeyUsageKeyEncipherment }), "certificate",
			"digitalSignature"},
		{uploadOf(t, key, func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth} }),
			"certificate", "not for servers"},
	} {
		_, _, err := checkUpload(c.upload, time.Now())
		if e, ok := errors.AsType[*api.Error](err); !ok || !errors.Is(e, api.ErrInvalid) || e.Field != c.field ||
			!strings.Contains(e.Error(), c.wantText) {
			t.Errorf("%s, %s: %#v", c.field, c.wantText, err)
		}
	}
}

func TestUnreadableUploadIsRefusedWithAllFormats(t *testing.T) {
	key := newKey(t)
	good := uploadOf(t, key, unchanged)
	_, pair, err := checkUpload(good, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	pfx, err := pkcs12.Modern.Encode(key, pair.Leaf, nil, "secret")
	if err != nil {
		t.Fatal(err)
	}
	bundle, err := asn1.Marshal(struct {
		Type    asn1.ObjectIdentifier
		Content []byte `asn1:"explicit"`
	}{asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 2}, pair.Leaf.Raw})
	if err != nil {
		t.Fatal(err)
	}

	for name, file := range map[string][]byte{
		"PKCS #7 as Windows labels it": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: bundle}),
		"PFX with an open length":      slices.Concat([]byte{0x30, 0x80}, pfx[4:], []byte{0, 0}),
		"PKCS #7 in DER":               bundle,
	} {
		upload := api.NewWebCertificate{Certificate: file, PrivateKey: good.PrivateKey, Password: "secret"}
		_, _, err := checkUpload(upload, time.Now())

		for _, want := range []string{"DER, or PEM", "PKCS #7", "openssl pkcs7", "PFX", "openssl pkcs12"} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got the error %v, want one with %q", name, err, want)
			}
		}
	}
}

// connectionTo is a connection whose local end has an IP address.
type connectionTo struct {
	net.Conn
	ip string
}

func (c connectionTo) LocalAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.ip)} }

// TestWhoGetsTheUpload: browsers get it at its names and addresses, unless the configuration has one for the name.
// Programs that pin the cluster's CA never get it.
func TestWhoGetsTheUpload(t *testing.T) {
	dir := t.TempDir()
	own, configured := madeFor(t, dir, "node"), madeFor(t, dir, "both.example")
	stored, uploaded, err := checkUpload(uploadOf(t, newKey(t), func(c *x509.Certificate) {
		c.DNSNames = append(c.DNSNames, "both.example")
	}), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	c := &certificateChooser{own: func() *tls.Certificate { return &own },
		uploaded:   func() catalog.WebCertificate { return stored },
		configured: config.API{Certificate: filepath.Join(dir, "api.pem"), Key: filepath.Join(dir, "api.key")},
		log:        slog.New(slog.DiscardHandler)}
	gets := func(want tls.Certificate, name, ip string, protocols ...string) {
		t.Helper()
		got, err := c.get(&tls.ClientHelloInfo{ServerName: name, SupportedProtos: protocols, Conn: connectionTo{ip: ip},
			SupportedVersions: []uint16{tls.VersionTLS13, tls.VersionTLS12},
			SignatureSchemes:  []tls.SignatureScheme{tls.ECDSAWithP256AndSHA256}})
		if err != nil || !bytes.Equal(got.Certificate[0], want.Certificate[0]) {
			t.Errorf("%q at %s with %q gets the wrong certificate (%v)", name, ip, protocols, err)
		}
	}
	gets(uploaded, "storage.example", "192.0.2.2", "h2")
	gets(uploaded, "", "192.0.2.1", "http/1.1")
	gets(configured, "both.example", "192.0.2.1", "h2")
	gets(own, "other.example", "192.0.2.1", "h2")
	gets(own, "", "192.0.2.2", "h2")
	gets(own, "storage.example", "192.0.2.1")
	gets(own, "", "192.0.2.1")
	stored = catalog.WebCertificate{}
	gets(own, "storage.example", "192.0.2.1", "h2")
}

func TestEndOfUpload(t *testing.T) {
	end := time.Now().AddDate(0, 0, 10).Truncate(time.Second)
	stored, _, err := checkUpload(uploadOf(t, newKey(t), func(c *x509.Certificate) { c.NotAfter = end }), time.Now())
	if got := EndOf(stored); err != nil || !got.Equal(end) || !EndOf(catalog.WebCertificate{}).IsZero() {
		t.Errorf("the certificate ends at %v (%v), want %v", got, err, end)
	}
}

func FuzzUpload(f *testing.F) {
	good := uploadOf(f, newKey(f), unchanged)
	f.Add(good.Certificate, good.PrivateKey)
	f.Fuzz(func(t *testing.T, certificate, key []byte) {
		_, _, err := checkUpload(api.NewWebCertificate{Certificate: certificate, PrivateKey: key}, time.Now())
		if err != nil && !errors.Is(err, api.ErrInvalid) {
			t.Fatal(err)
		}
	})
}

func TestOnlyTheIssuersOfACertificateLimitItsChain(t *testing.T) {
	in := func(days int) time.Time { return time.Now().AddDate(0, 0, days).Truncate(time.Second) }
	root := issue(t, "root", issued{}, in(900))
	intermediate := issue(t, "intermediate", root, in(30))
	leaf := issue(t, "leaf", intermediate, in(60))
	former := issue(t, "intermediate", root, in(-1))
	unrelated := issue(t, "unrelated", issued{}, in(-2))

	chain := tls.Certificate{Certificate: [][]byte{leaf.Raw, unrelated.Raw, former.Raw, intermediate.Raw, root.Raw}}
	if got := EndOfChain(chain); !got.Equal(intermediate.NotAfter) {
		t.Errorf("the chain ends at %v, want the end of the present intermediate, %v", got, intermediate.NotAfter)
	}
}
