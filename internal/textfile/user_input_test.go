package textfile_test

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/textfile"
	"github.com/pmsapp/pmsapp/internal/textfile/savedtest"
)

// issue returns a certificate in DER, and its key.
func issue(t testing.TB) ([]byte, ed25519.PrivateKey) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	self := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(nil, self, self, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return der, key
}

func asPEM(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func TestCertificatesAndKeys(t *testing.T) {
	der, key := issue(t)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	certificate := asPEM("CERTIFICATE", der)
	both := asPEM("PRIVATE KEY", private) + certificate
	forms := savedtest.Files(both)
	forms["with the attributes that openssl pkcs12 writes"] = "Bag Attributes\n    friendlyName: web\n" + both
	for name, saved := range forms {
		if got, err := textfile.CAs([]byte(saved)); string(got) != certificate || err != nil {
			t.Errorf("%s: the certificates are %q, %v", name, got, err)
		}
		if got, err := textfile.PrivateKey([]byte(saved)); !key.Equal(got) || err != nil {
			t.Errorf("%s: the key is not read: %v", name, err)
		}
	}
	damaged := asPEM("CERTIFICATE", der[:len(der)/2])
	for _, saved := range []string{string(der), damaged + certificate} {
		if got, err := textfile.CAs([]byte(saved)); string(got) != certificate || err != nil {
			t.Errorf("%q: the certificates are %q, %v", saved, got, err)
		}
	}
	for saved, want := range map[string]error{"": textfile.ErrNoCertificate, damaged + certificate: textfile.ErrCorrupt,
		certificate[:100]: textfile.ErrNoCertificate, asPEM("PKCS7", der): textfile.ErrNoCertificate,
		certificate + strings.TrimSpace(certificate) + certificate: textfile.ErrCorrupt} {
		if _, err := textfile.Certificates([]byte(saved)); !errors.Is(err, want) {
			t.Errorf("%q: %v", saved, err)
		}
	}
}

func TestMangledPEMIsReadWholeOrRefusedWithTheFormats(t *testing.T) {
	der, _ := issue(t)
	certificate := asPEM("CERTIFICATE", der)

	forms := savedtest.Mangled(certificate + certificate)
	forms["the second one is indented"] = certificate + savedtest.Mangled(certificate)["indented"]

	for name, saved := range forms {
		got, err := textfile.CAs([]byte(saved))
		if string(got) != certificate+certificate && (err == nil || !strings.Contains(err.Error(), "DER, or PEM")) {
			t.Errorf("%s: got %q and the error %v, want both certificates, or the formats", name, got, err)
		}
	}
}

func TestReadRefusesLargeFiles(t *testing.T) {
	file := filepath.Join(t.TempDir(), "disk")
	if err := errors.Join(os.WriteFile(file, nil, 0o600), os.Truncate(file, 1<<40)); err != nil {
		t.Fatal(err)
	}
	if b, err := textfile.Read(file); err == nil {
		t.Errorf("%d bytes were read", len(b))
	}
}

// FuzzGiven: certificates in the strict form stay as they are.
func FuzzGiven(f *testing.F) {
	der, _ := issue(f)
	for _, saved := range savedtest.Files(asPEM("CERTIFICATE", der)) {
		f.Add(saved)
	}
	f.Fuzz(func(t *testing.T, saved string) {
		_, _ = textfile.PrivateKey([]byte(saved))
		if strict, err := textfile.CAs([]byte(saved)); err == nil {
			if again, err := textfile.CAs(strict); string(again) != string(strict) {
				t.Errorf("%q has become %q, %v", strict, again, err)
			}
		}
	})
}
