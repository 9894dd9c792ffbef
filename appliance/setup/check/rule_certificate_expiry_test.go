package check

import (
	"crypto/x509"
	"encoding/pem"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/config"
)

func TestAConfiguredCertificateWarnsTwoWeeksBeforeItExpires(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "api.pem")

	server := httptest.NewTLSServer(nil)
	server.Close()

	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}

	content := slices.Concat(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	if err := os.WriteFile(file, content, 0o600); err != nil {
		t.Fatal(err)
	}

	c := config.Config{State: dir, API: config.API{Certificate: file, Key: file}}
	for daysLeft, want := range map[int]bool{15: false, 13: true} {
		findings := checkCertificate(c, server.Certificate().NotAfter.AddDate(0, 0, -daysLeft))

		got := slices.ContainsFunc(findings, func(f Finding) bool { return strings.Contains(f.Text, "only until") })
		if got != want {
			t.Errorf("with %d days left: got %v, want a finding about its end: %v", daysLeft, findings, want)
		}
	}
}
